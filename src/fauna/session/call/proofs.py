"""CALL fauna.proof, checkpoint, checkpoint_key and consistency: JSON documents for verifying the chains externally."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from fauna.chain import checkpoint, consistency, proof
from fauna.chain.checkpoint import Checkpoint
from fauna.chain.checkpoint_key import public_pem
from fauna.chain.document import ProofError
from fauna.chain.source import ChainSource
from fauna.errors import error, unsupported
from fauna.result import Result
from fauna.session.privileges.row_visibility import must_see_all
from fauna.sqltypes import DEFAULT_COLLATION, Kind, ResultColumn, SqlType, Stored, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_DOCUMENT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)
_KEY_COLUMNS: Final = (
    ResultColumn("key_id", varchar(16), False),
    ResultColumn("public_key", varchar(64), False),
    ResultColumn("pem", varchar(255), False),
)


def prove(session: State, block: int, shard: int | None, change: int | None, given: str | None) -> Result:
    """Run proof(block[, shard[, change[, checkpoint]]]): prove a block (of shard 0 by default) and optionally one change.

    The proof refers to the given checkpoint, else to the latest one that covers the block, else to a new one.
    """
    must_see_all(session, session.catalog.secured_tables(), "fauna.proof")
    source = _source(session, shard or 0)
    try:
        signed = _checkpoint_for(session, source, block) if given is None else _given(given)
        consistency.must_be_of(signed, session.instance.checkpoints.database)
        head = signed.head_of(source.shard)
        consistency.must_continue(head, source)
        made = proof.make(session.instance.checkpoints.database, source, block, change, head.height)
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return _document(session, "proof", made.to_text())


def make_checkpoint(session: State) -> Result:
    """Run checkpoint(): sign the current heads of all chains."""
    _sources(session)
    try:
        made = _new_checkpoint(session)
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return _document(session, "checkpoint", made.to_text())


def show_key(session: State) -> Result:
    """Run checkpoint_key(): return the public key that verifies checkpoints."""
    try:
        key = session.instance.checkpoints.public_key()
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    row = (checkpoint.key_id(key), key.hex(), public_pem(key))
    return Result(_KEY_COLUMNS, iter([row]), status=session.status, ready=True)


def prove_consistency(session: State, given: str) -> Result:
    """Run consistency(checkpoint): prove that a new checkpoint extends the given one."""
    sources = _sources(session)
    try:
        earlier = _given(given)
        consistency.must_be_of(earlier, session.instance.checkpoints.database)
        made = consistency.make(earlier, _new_checkpoint(session), sources)
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return _document(session, "consistency", made.to_text())


def _sources(session: State) -> Sequence[ChainSource]:
    found = session.instance.checkpoints.sources()
    if not found:
        raise unsupported("proofs and checkpoints: this database has no chain")
    return found


def _source(session: State, shard: int) -> ChainSource:
    for each in _sources(session):
        if each.shard == shard:
            return each
    raise error("UNKNOWN_ERROR", f"There is no shard {shard}")


def _given(text: str) -> Checkpoint:
    # Accept only the document itself: a file name would refer to the server's disk.
    if text.lstrip()[:1] != "{":
        raise ProofError("a checkpoint must be given as its JSON text", "create one with CALL fauna.checkpoint()")
    found = checkpoint.parse(text)
    found.verify()
    return found


def _checkpoint_for(session: State, source: ChainSource, block: int) -> Checkpoint:
    height = source.height()
    if not 1 <= block <= height:
        raise ProofError(f"shard {source.shard} has no block {block}; its latest block is {height}", "blocks are numbered from 1")
    found = session.instance.checkpoints.covering(source.shard, block)
    if found is not None and consistency.continues(found.head_of(source.shard), source):
        return found
    return _new_checkpoint(session)


def _new_checkpoint(session: State) -> Checkpoint:
    session.must_be_writable()
    return session.instance.checkpoints.make()


def _document(session: State, name: str, text: str) -> Result:
    if len(text) > session.instance.settings.max_allowed_packet:
        raise error("TOO_LONG_STRING")
    row: tuple[Stored, ...] = (text,)
    return Result((ResultColumn(name, _DOCUMENT, False),), iter([row]), status=session.status, ready=True)
