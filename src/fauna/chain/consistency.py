"""Consistency proofs: that the chains of a later checkpoint extend those of an earlier one, so nothing was rewritten."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.chain.checkpoint import SHARDS_MAX, Checkpoint, PublicKey, ShardHead
from fauna.chain.checkpoint import parse as parse_checkpoint
from fauna.chain.document import Fields, Given, ProofError, read_document, write_document
from fauna.chain.merkle import consistency_path, is_consistent, root_at
from fauna.chain.source import ChainSource, subtrees

TYPE: Final = "fauna-consistency"
VERSION: Final = 1


@dataclass(frozen=True, slots=True)
class Consistency:
    """A consistency proof: a later checkpoint, and a path from each shard's earlier tree (RFC 9162 §2.1.4)."""

    later: Checkpoint
    paths: dict[int, tuple[bytes, ...]]

    def as_json(self) -> dict[str, Any]:
        return {
            "type": TYPE,
            "version": VERSION,
            "checkpoint": self.later.as_json(),
            "shards": [{"shard": shard, "path": [each.hex() for each in path]} for shard, path in sorted(self.paths.items())],
        }

    def to_text(self) -> str:
        """Return the proof as one line of JSON."""
        return write_document(self.as_json())


def make(earlier: Checkpoint, later: Checkpoint, sources: Sequence[ChainSource]) -> Consistency:
    """Build a consistency proof; raise ProofError if the current chains do not extend the earlier checkpoint."""
    _check_pair(earlier, later)
    by_shard = {source.shard: source for source in sources}
    paths: dict[int, tuple[bytes, ...]] = {}
    for old in earlier.shards:
        new = later.head_of(old.shard)
        if new.height < old.height:
            raise _shorter(old.shard, old.height, new.height)
        source = by_shard[old.shard]
        must_continue(old, source)
        paths[old.shard] = tuple(consistency_path(old.height, new.height, subtrees(source, new.height)))
    return Consistency(later, paths)


def continues(head: ShardHead, source: ChainSource) -> bool:
    """Return whether the current chain extends `head`."""
    return head.height <= source.height() and root_at(head.height, subtrees(source, head.height)) == head.root


def must_continue(head: ShardHead, source: ChainSource) -> None:
    """Raise ProofError unless the current chain extends `head`."""
    height = source.height()
    if height < head.height:
        raise ProofError(
            f"the checkpoint has {head.height} blocks of shard {head.shard}, but the chain has only {height}",
            "the database was restored to an earlier state, or blocks were removed",
        )
    if not continues(head, source):
        raise _rewritten(head.shard, head.height)


def must_be_of(checkpoint: Checkpoint, database: str) -> None:
    """Raise ProofError if the checkpoint belongs to another database."""
    if checkpoint.database != database:
        raise ProofError(f"the checkpoint belongs to database {checkpoint.database!r}, not to {database!r}")


def verify_consistency(consistency: Given, checkpoint: Given, public_key: PublicKey | None = None) -> Checkpoint:
    """Check that the checkpoint in `consistency` extends `checkpoint`, and return the later checkpoint.

    consistency, checkpoint   each a dict, JSON text that begins with "{", or the name of a file
    public_key                the trusted key; without it, both checkpoints must be signed with the same key

    A mismatch raises ProofError. No server or network is needed.
    """
    earlier = parse_checkpoint(checkpoint)
    earlier.verify(public_key)
    found = parse(consistency)
    found.later.verify(public_key if public_key is not None else earlier.public_key)
    return check(found, earlier)


def check(consistency: Consistency, earlier: Checkpoint) -> Checkpoint:
    """Do the checks of `verify_consistency` on checkpoints whose signatures have been verified."""
    later = consistency.later
    _check_pair(earlier, later)
    if set(consistency.paths) != {each.shard for each in earlier.shards}:
        raise ProofError(
            "the consistency proof does not cover the same shards as the earlier checkpoint",
            "the proof was created for another checkpoint; create a new one with CALL fauna.consistency(checkpoint)",
        )
    for old in earlier.shards:
        new = later.head_of(old.shard)
        if new.height < old.height:
            raise _shorter(old.shard, old.height, new.height)
        same = old.height < new.height or old.head == new.head
        if not same or not is_consistent(old.height, new.height, consistency.paths[old.shard], old.root, new.root):
            raise _rewritten(old.shard, old.height)
    return later


def parse(given: Given) -> Consistency:
    """Parse a consistency proof from a dict, JSON text or a file, without verifying it. Raise ProofError if it is invalid."""
    fields = Fields("the consistency proof", read_document("the consistency proof", given))
    fields.kind(TYPE, VERSION)
    later = fields.take("checkpoint")
    if not isinstance(later, dict):
        raise ProofError("the consistency proof: 'checkpoint' must be a JSON object")
    paths: dict[int, tuple[bytes, ...]] = {}
    for each in fields.items("shards", SHARDS_MAX):
        part = Fields("a shard entry of the consistency proof", each)
        shard = part.number("shard")
        if shard in paths:
            raise ProofError(f"invalid consistency proof: duplicate entry for shard {shard}")
        paths[shard] = part.path("path")
        part.done()
    fields.done()
    return Consistency(parse_checkpoint(later), paths)


def _check_pair(earlier: Checkpoint, later: Checkpoint) -> None:
    if earlier.database != later.database:
        raise ProofError(f"the checkpoints belong to different databases: {earlier.database!r} and {later.database!r}")


def _shorter(shard: int, before: int, now: int) -> ProofError:
    return ProofError(
        f"shard {shard} had {before} blocks at the earlier checkpoint, but has only {now} at the later one",
        "blocks are missing: the database was restored to an earlier state, or the checkpoints are swapped",
    )


def _rewritten(shard: int, height: int) -> ProofError:
    return ProofError(
        f"the first {height} blocks of shard {shard} do not match the earlier checkpoint",
        "history was rewritten, or the proof or a checkpoint was modified",
    )
