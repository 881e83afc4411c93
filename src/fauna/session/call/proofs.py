"""CALL fauna.proof, checkpoint and their relatives: JSON documents for verifying the chains externally."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.past_columns import decrypt_place, protected_since
from fauna.catalog.placement import SINGLE_SHARD
from fauna.chain import checkpoint, consistency, proof
from fauna.chain.checkpoint import Checkpoint
from fauna.chain.checkpoint_key import public_pem
from fauna.chain.document import ProofError
from fauna.chain.encoding import Change, decode_change, decode_header
from fauna.chain.source import ChainSource
from fauna.changes import change_places
from fauna.changes.change_places import Place
from fauna.errors import SqlError, error, unsupported
from fauna.parser.privilege_words import DECRYPT
from fauna.result import Result
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_whole_chain
from fauna.session.system_time import fate_of
from fauna.sqltypes import DEFAULT_COLLATION, Kind, ResultColumn, SqlType, Stored, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_DOCUMENT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)
_USER_TABLE: Final = re.compile(r"t\d+")
_KEY_COLUMNS: Final = (
    ResultColumn("key_id", varchar(16), False),
    ResultColumn("public_key", varchar(64), False),
    ResultColumn("pem", varchar(255), False),
)


def prove(session: State, block: int, shard: int | None, change: int | None, given: str | None) -> Result:
    """Run proof(block[, shard[, change[, checkpoint]]]): prove a block (of shard 0 by default) and optionally one change.

    The proof refers to the given checkpoint, else to the latest one that covers the block, else to a new one.
    """
    return _document(session, proof=_proved(session, Place(shard or 0, block, change), given)[0])


def prove_block(session: State, block: int, shard: int | None, change: int | None, given: str | None) -> Result:
    """Run block_proof(…), which is proof(…) with the checkpoint as a second column."""
    made, signed = _proved(session, Place(shard or 0, block, change), given)
    return _document(session, proof=made, checkpoint=signed)


def prove_change(session: State, position: str, given: str | None) -> Result:
    """Run change_proof(position[, checkpoint]): `prove_block` for each change that records the event at this position."""
    must_see_whole_chain(session, "fauna.proof")
    _sources(session)
    assert session.instance.chain is not None
    places = change_places.of_event(session.instance.chain.changes, position)
    results = [prove_block(session, place.height, place.shard, place.change, given) for place in places]
    return Result(results[0].columns, iter([row for each in results for row in each.rows]), status=session.status, ready=True)


def _proved(session: State, place: Place, given: str | None) -> tuple[str, str]:
    """Return the texts of a proof and of its checkpoint."""
    must_see_whole_chain(session, "fauna.proof")
    source = _source(session, place.shard)
    try:
        signed = _checkpoint_for(session, source, place.height) if given is None else _given(given)
        consistency.must_be_of(signed, session.instance.checkpoints.database)
        made = _made(session, place, signed)
        _must_see_secrets(session, made)
        defining = _defining(session, place, made)
        # The heads of a checkpoint are read one after the other, so it may lack the definition on another shard.
        if defining is not None and all(each.height <= signed.head_of(each.shard).height for each in defining):
            made = proof.with_names(made, *[_made(session, each, signed) for each in defining])
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return made.to_text(), signed.to_text()


def _made(session: State, place: Place, signed: Checkpoint) -> proof.Proof:
    source, head = _source(session, place.shard), signed.head_of(place.shard)
    consistency.must_continue(head, source)
    return proof.make(session.instance.checkpoints.database, source, place.height, place.change, head.height)


def _row_change(made: proof.Proof) -> Change | None:
    """Return the proved change if it is one of a user's row."""
    change = decode_change(made.change.data) if made.change is not None else None
    return change if change is not None and (change.before or change.after) and _USER_TABLE.fullmatch(change.table) else None


def _must_see_secrets(session: State, made: proof.Proof) -> None:
    """Refuse a change with a value that has since been dropped, hashed or encrypted, and require DECRYPT for one with a hash.

    A proof has the row as it was stored, cannot mask a part of it, and is made to be handed to others."""
    change, past = _row_change(made), session.instance.past
    if change is None or past is None:
        return
    present = session.storage.catalog.table_by_id(int(change.table[1:]))
    is_whole = present is not None and len(present.columns) == present.next_column - 1
    if present is not None and is_whole and not any(column.secret for column in present.columns):
        return
    time_us = decode_header(made.header).time_us
    then = None
    with suppress(SqlError):  # the definitions of that time are not known
        then = past.catalog_at(time_us).table_by_id(int(change.table[1:]))
    if then is None:
        must_hold(session, [RequiredPrivilege(DECRYPT)])
        return
    now = fate_of(session, then, session.storage.catalog).granted
    if protected_since(then, now) or then.dropped_columns:
        blank = {f"c{number}": None for number in protected_since(then, now)} | {
            c.physical: c.filler for c in then.dropped_columns
        }
        names = [layout.columns for layout in past.layouts(then.id) if layout.row_start <= time_us][-1]
        stored = [pair for row in (change.row_before, change.row_after) for pair in zip(names, row or (), strict=False)]
        if any(name in blank and value not in (None, blank[name]) for name, value in stored):
            raise error("PROOF_DISCLOSES", then.name)
    for column in then.columns:
        if column.is_hashed and not session.security.may_decrypt(*decrypt_place(now, column.number)):
            raise error("COLUMNACCESS_DENIED", DECRYPT, *session.security.account, column.name, now.name)


def _defining(session: State, place: Place, made: proof.Proof) -> tuple[Place, Place] | None:
    """Return the places that define the table, if the proved change is one of a user's row."""
    change = _row_change(made)
    if change is None:
        return None
    return change_places.of_definition(_source(session, SINGLE_SHARD), _source(session, place.shard), place.height, change.table)


def make_checkpoint(session: State) -> Result:
    """Run checkpoint(): sign the current heads of all chains."""
    _sources(session)
    try:
        made = _new_checkpoint(session)
    except ProofError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return _document(session, checkpoint=made.to_text())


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
    return _document(session, consistency=made.to_text())


def _sources(session: State) -> Sequence[ChainSource]:
    found = session.instance.checkpoints.sources()
    if not found:
        raise unsupported("proofs and checkpoints: this database has no chain (the commit history that --chain on keeps)")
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
    session.must_be_writable(local=True)
    return session.instance.checkpoints.make()


def _document(session: State, **texts: str) -> Result:
    if sum(map(len, texts.values())) > session.instance.settings.max_allowed_packet:
        raise error("TOO_LONG_STRING")
    row: tuple[Stored, ...] = tuple(texts.values())
    return Result(tuple([ResultColumn(name, _DOCUMENT, False) for name in texts]), iter([row]), status=session.status, ready=True)
