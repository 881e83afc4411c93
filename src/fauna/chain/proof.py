"""Inclusion proofs: that a block, and a change in it, are covered by a checkpoint. They are verified without a server.

    change  ── RFC 9162 inclusion ──>  root in the block's header  ── block hash ── inclusion ──>  root in the checkpoint

A proof is valid for one tree size, that of the checkpoint it was made for. `consistency` links an earlier checkpoint to a
later one. A proof of version 2 also proves the names of a row change's table and columns (`table_names`).

    proof = fauna.verify_proof("proof.json", "checkpoint.json", public_key="…")
    proof.header.time_us, proof.change.table_name, proof.change.values_after
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Final

from fauna.chain.checkpoint import Checkpoint, PublicKey, ShardHead
from fauna.chain.checkpoint import parse as parse_checkpoint
from fauna.chain.document import Fields, Given, ProofError, read_document, write_document
from fauna.chain.encoding import KINDS, PRUNED, Header, Malformed, block_hash, decode_change, decode_header, genesis
from fauna.chain.merkle import in_memory, includes, inclusion_path, leaf_hash
from fauna.chain.source import ChainSource, subtrees
from fauna.chain.table_names import ENTRIES, table_names
from fauna.sqltypes import Stored

TYPE: Final = "fauna-proof"
VERSION: Final = 1
NAMED_VERSION: Final = 2


@dataclass(frozen=True, slots=True)
class ChangeProof:
    """A proof that a change is number `index` of its block, counted from 0."""

    index: int
    data: bytes
    path: tuple[bytes, ...]


@dataclass(frozen=True, slots=True)
class Naming:
    """The names that a proof claims, as `TableNames.as_json` gives them, and the proofs of the changes that they follow from."""

    table: Any
    definition: Proof
    creation: Proof


@dataclass(frozen=True, slots=True)
class Proof:
    """The Merkle paths from a block, and optionally one of its changes, to the root in a checkpoint.

    header     the block's encoded header
    change     None for a proof of the block alone
    tree_size  the shard's height in the checkpoint
    path       the inclusion path of the block's hash in the tree of that size
    """

    database: str
    shard: int
    height: int
    header: bytes
    change: ChangeProof | None
    tree_size: int
    path: tuple[bytes, ...]
    naming: Naming | None = None

    def as_json(self) -> dict[str, Any]:
        change, naming = self.change, self.naming
        names = naming and {
            "table": naming.table,
            "definition": naming.definition.as_json(),
            "creation": naming.creation.as_json(),
        }
        return {
            "type": TYPE,
            "version": VERSION if naming is None else NAMED_VERSION,
            "database": self.database,
            "shard": self.shard,
            "height": self.height,
            "header": self.header.hex(),
            "change": change and {
                "index": change.index, "bytes": change.data.hex(), "path": [each.hex() for each in change.path],
            },
            "tree_size": self.tree_size,
            "path": [each.hex() for each in self.path],
            **(names or {}),
        }  # fmt: skip

    def to_text(self) -> str:
        """Return the proof as one line of JSON."""
        return write_document(self.as_json())


@dataclass(frozen=True, slots=True)
class ProvedChange:
    """A verified change, as it is recorded in its block.

    table          the table's physical name; for SCHEMA, the engine's name
    op             INSERT, UPDATE, DELETE, REWRITE, RESET or SCHEMA
    key            the row id; 0 where rows are identified only by their values
    before, after  the row's stored values; None if the kind has none
    statement      the statement of a SCHEMA change

    The other fields are None unless the proof has names:

    table_name                   database.table
    values_before, values_after  the row's Python values by column name
    defined_us                   the commit time of the definition that the names come from
    """

    index: int
    table: str
    op: str
    key: int
    before: tuple[Stored, ...] | None
    after: tuple[Stored, ...] | None
    statement: str
    table_name: str | None = None
    values_before: dict[str, Any] | None = None
    values_after: dict[str, Any] | None = None
    defined_us: int | None = None


@dataclass(frozen=True, slots=True)
class VerifiedProof:
    """The facts that a verified proof establishes.

    block_hash  the block's hash, which is in the checkpoint's tree
    header      the block's header: shard, height, time, transaction, user
    change      None for a proof of the block alone
    checkpoint  the checkpoint; its `key_id` identifies the signer
    """

    database: str
    block_hash: bytes
    header: Header
    change: ProvedChange | None
    checkpoint: Checkpoint


# ── making ──


def change_leaf(change: bytes) -> bytes:
    """Return an encoded change's leaf hash in its block's tree. A PRUNED change holds that of the original."""
    return decode_change(change).leaf if change[:1] == bytes([PRUNED]) else leaf_hash(change)


def make(database: str, source: ChainSource, height: int, change: int | None, tree_size: int) -> Proof:
    """Build the proof of a block, and of its change number `change`, in the tree over the first `tree_size` blocks.

    Raise ProofError if there is no such block or change, or retention has removed it.
    """
    if not 1 <= height <= tree_size:
        raise ProofError(
            f"shard {source.shard} has no block {height} among its first {tree_size} blocks", "blocks are numbered from 1"
        )
    path = inclusion_path(height - 1, tree_size, subtrees(source, tree_size))
    part = None if change is None else _change_proof(source, height, change)
    return Proof(database, source.shard, height, source.header(height), part, tree_size, tuple(path))


def with_names(proof: Proof, definition: Proof, creation: Proof) -> Proof:
    """Add the proofs of the table's definition and creation to the proof of a row change."""
    assert proof.change is not None and definition.change is not None and creation.change is not None
    physical, entry = decode_change(proof.change.data).table, decode_change(definition.change.data).row_after
    names = table_names(physical, entry, decode_change(creation.change.data).statement)
    return replace(proof, naming=Naming(names.as_json(), definition, creation))


def _change_proof(source: ChainSource, height: int, index: int) -> ChangeProof:
    changes = source.changes(height)
    if not 0 <= index < len(changes):
        raise ProofError(
            f"block {height} of shard {source.shard} has no change {index}: it has only {len(changes)} changes",
            "changes are numbered from 0",
        )
    if changes[index][:1] == bytes([PRUNED]):
        raise ProofError(
            f"retention has removed change {index} of block {height} of shard {source.shard}",
            "the block itself can still be proved, without the change",
        )
    leaves = [change_leaf(each) for each in changes]
    return ChangeProof(index, changes[index], tuple(inclusion_path(index, len(leaves), in_memory(leaves))))


# ── reading and checking ──


def parse(given: Given) -> Proof:
    """Parse a proof from a dict, JSON text or a file, without verifying it. Raise ProofError if it is invalid."""
    return _parse("a proof", read_document("a proof", given), VERSION, NAMED_VERSION)


def _parse(what: str, document: Any, *versions: int) -> Proof:
    fields, naming = Fields(what, document), None
    if fields.kind(TYPE, *versions) == NAMED_VERSION:
        parts = [_parse(f"the {name} in the proof", fields.take(name), VERSION) for name in ("definition", "creation")]
        naming = Naming(fields.take("table"), *parts)
    proof = Proof(
        fields.text("database"),
        fields.number("shard"),
        fields.number("height"),
        fields.hexadecimal("header"),
        _parse_change(fields.take("change")),
        fields.number("tree_size"),
        fields.path("path"),
        naming,
    )
    fields.done()
    return proof


def _parse_change(found: Any) -> ChangeProof | None:
    if found is None:
        return None
    fields = Fields("the change in the proof", found)
    change = ChangeProof(fields.number("index"), fields.hexadecimal("bytes"), fields.path("path"))
    fields.done()
    return change


def verify_proof(proof: Given, checkpoint: Given, public_key: PublicKey | None = None) -> VerifiedProof:
    """Verify a proof against a checkpoint. No server or network is needed.

    proof, checkpoint   each a dict, JSON text that begins with "{", or the name of a file
    public_key          the trusted key: 32 bytes, 64 hexadecimal digits, or PEM. Without it the checkpoint is self-signed, so
                        it must have been kept where it could not be changed.

    ProofError describes a mismatch and what was expected.
    """
    signed = parse_checkpoint(checkpoint)
    signed.verify(public_key)
    return check(parse(proof), signed)


def check(proof: Proof, checkpoint: Checkpoint) -> VerifiedProof:
    """Do the checks of `verify_proof` with a checkpoint whose signature has been verified."""
    if proof.database != checkpoint.database:
        raise ProofError(
            f"the proof belongs to database {proof.database!r}, but the checkpoint belongs to {checkpoint.database!r}"
        )
    head = checkpoint.head_of(proof.shard)
    if proof.tree_size != head.height:
        raise ProofError(
            f"the proof is for {proof.tree_size} blocks of shard {proof.shard}, but the checkpoint has {head.height}",
            "a proof is valid only with the checkpoint it was created for; use CALL fauna.proof(block, shard, "
            "change, checkpoint)",
        )
    header = _check_header(proof)
    found = block_hash(proof.header)
    if not includes(found, proof.height - 1, head.height, proof.path, head.root):
        raise ProofError(
            f"block {proof.height} of shard {proof.shard} is not in the checkpoint's history",
            "the block's header or Merkle path was modified, or the block belongs to another history",
        )
    _check_ends(proof, header, found, head)
    change = None if proof.change is None else _check_change(proof.change, header)
    if proof.naming is not None:
        change = _check_names(proof.naming, header, change, checkpoint)
    return VerifiedProof(proof.database, found, header, change, checkpoint)


def _check_names(naming: Naming, header: Header, change: ProvedChange | None, checkpoint: Checkpoint) -> ProvedChange:
    definition, creation = check(naming.definition, checkpoint), check(naming.creation, checkpoint)
    if change is None or definition.change is None or creation.change is None:
        raise ProofError(
            "a proof that names its table must include proofs of the change, the table's definition and its creation"
        )
    if (definition.header.shard, definition.change.table) != (0, ENTRIES):
        raise ProofError("invalid proof: the table definition is not from the catalog")
    if creation.header.shard != header.shard:
        raise ProofError("invalid proof: the CREATE TABLE record is from another shard than the row change")
    if definition.header.time_us > header.time_us:
        raise ProofError("the table definition in the proof is newer than the row change")
    names = table_names(change.table, definition.change.after, creation.change.statement)
    if naming.table != names.as_json():
        raise ProofError("the table and column names do not match the proved definition", "the names have been altered")
    return replace(
        change, table_name=f"{names.database}.{names.name}", values_before=names.values(change.before),
        values_after=names.values(change.after), defined_us=definition.header.time_us,
    )  # fmt: skip


def _check_header(proof: Proof) -> Header:
    try:
        header = decode_header(proof.header)
    except Malformed as problem:
        raise ProofError(f"the block's header is damaged: {problem}") from None
    if (header.shard, header.height) != (proof.shard, proof.height):
        raise ProofError(
            f"the header belongs to block {header.height} of shard {header.shard}, "
            f"but the proof is for block {proof.height} of shard {proof.shard}"
        )
    return header


def _check_ends(proof: Proof, header: Header, found: bytes, head: ShardHead) -> None:
    """Check what the tree does not: block 1 must follow this database's genesis, and the last block must be the head."""
    if proof.height == 1 and header.previous != genesis(proof.database, proof.shard):
        raise ProofError(f"block 1 of shard {proof.shard} does not belong to database {proof.database!r}")
    if proof.height == head.height and found != head.head:
        raise ProofError(f"block {proof.height} of shard {proof.shard} does not match the latest block in the checkpoint")


def _check_change(proof: ChangeProof, header: Header) -> ProvedChange:
    where = f"change {proof.index} of block {header.height} of shard {header.shard}"
    if proof.index >= header.changes:
        raise ProofError(f"there is no {where}: the block has only {header.changes} changes", "changes are numbered from 0")
    if not includes(leaf_hash(proof.data), proof.index, header.changes, proof.path, header.root):
        raise ProofError(f"{where} does not match the block", "the change or its path has been altered")
    try:
        change = decode_change(proof.data)
        before, after = change.row_before, change.row_after
    except Malformed as problem:
        raise ProofError(f"{where} is damaged: {problem}") from None
    return ProvedChange(proof.index, change.table, KINDS[change.kind], change.key, before, after, change.statement)
