"""The XA state machine, as in MariaDB, in pure functions.

    XA START -> ACTIVE -> XA END -> IDLE -> XA PREPARE -> PREPARED -> XA COMMIT or XA ROLLBACK
                                    IDLE -> XA COMMIT … ONE PHASE, XA ROLLBACK; XA START … RESUME -> ACTIVE
    ACTIVE -> (a deadlock) -> ROLLBACK ONLY -> XA COMMIT, which reports the reason, or XA ROLLBACK

`own` is the session's XA transaction, if any.  `outside` means that it has another transaction open, or autocommit=0.
"""

from __future__ import annotations

from dataclasses import replace
from enum import Enum
from typing import Final

from fauna.errors import SqlError, error
from fauna.nodes import immutable
from fauna.parser.ast import Xid

_REASONS: Final = {1205: "XA_RBTIMEOUT", 1213: "XA_RBDEADLOCK"}


class XaState(Enum):
    ACTIVE = "ACTIVE"
    IDLE = "IDLE"
    PREPARED = "PREPARED"
    ROLLBACK_ONLY = "ROLLBACK ONLY"


class Ending(Enum):
    """The way in which an XA transaction ends."""

    ONE_PHASE = "one phase"
    PREPARED = "prepared"  # the session's own, second phase
    BY_NAME = "by name"  # detached from any session
    FAILED = "failed"  # already rolled back; the client gets the reason
    OPEN = "open"  # rolled back without having been prepared


@immutable
class Own:
    """A session's XA transaction.  `reason` is the name of the error that made it ROLLBACK ONLY."""

    xid: Xid
    state: XaState = XaState.ACTIVE
    reason: str = ""


def refusal(own: Own | None) -> SqlError:
    """Return error 1399, naming the state."""
    return error("XAER_RMFAIL", own.state.value if own is not None else "NON-EXISTING")


def _is(own: Own | None, xid: Xid) -> bool:
    return own is not None and own.xid.key == xid.key


def start(own: Own | None, xid: Xid, option: str, *, outside: bool) -> Own:
    """Return the state after XA START.  `option` is JOIN, RESUME or ''."""
    if own is not None and own.state is XaState.IDLE and option == "RESUME":
        if not _is(own, xid):
            raise error("XAER_NOTA")
        return replace(own, state=XaState.ACTIVE)
    if option or not xid.gtrid:
        raise error("XAER_INVAL")
    if own is not None:
        raise refusal(own)
    if outside:
        raise error("XAER_OUTSIDE")
    return Own(xid)


def end(own: Own | None, xid: Xid, *, suspend: bool) -> Own:
    if suspend:
        raise error("XAER_INVAL")
    if own is None or own.state is not XaState.ACTIVE:
        raise refusal(own)
    if not _is(own, xid):
        raise error("XAER_NOTA")
    return replace(own, state=XaState.IDLE)


def prepare(own: Own | None, xid: Xid) -> Own:
    if own is None or own.state is not XaState.IDLE:
        raise refusal(own)
    if not _is(own, xid):
        raise error("XAER_NOTA")
    return replace(own, state=XaState.PREPARED)


def commit(own: Own | None, xid: Xid, *, one_phase: bool, outside: bool) -> Ending:
    if own is None or not _is(own, xid):
        if outside or own is not None:
            raise error("XAER_OUTSIDE")
        if one_phase:
            raise error("XAER_INVAL")
        return Ending.BY_NAME
    if own.state is XaState.ROLLBACK_ONLY:
        return Ending.FAILED
    if own.state is XaState.PREPARED:
        if one_phase:
            raise error("XAER_INVAL")
        return Ending.PREPARED
    if own.state is XaState.IDLE and one_phase:
        return Ending.ONE_PHASE
    raise refusal(own)


def rollback(own: Own | None, xid: Xid, *, outside: bool) -> Ending:
    if own is None or not _is(own, xid):
        if outside or own is not None:
            raise error("XAER_OUTSIDE")
        return Ending.BY_NAME
    if own.state is XaState.ACTIVE:
        raise refusal(own)
    return Ending.PREPARED if own.state is XaState.PREPARED else Ending.OPEN


def failed(own: Own, errno: int) -> Own:
    """Return the state after a statement's error has rolled back the whole transaction."""
    return replace(own, state=XaState.ROLLBACK_ONLY, reason=_REASONS.get(errno, "XA_RBROLLBACK"))
