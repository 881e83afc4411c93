"""What an agent does next: `decide(view, now_s)`, a pure function of what it sees.

Nothing is kept between two calls but what the view says, so an agent that begins anew goes on where things stand.  The
simulator of the tests runs this very function.

A server that leads has everything that was ever acknowledged, because of three facts:
  - A commit is acknowledged when one voter besides the primary has it.
  - Who takes over has first made voters acknowledge nobody (`Fence`): the last primary and one more, or all voters but that
    one.
    Among these the furthest has everything, and the new primary catches up with it.
  - Its first own commit (`Begin`) is acknowledged by a voter before the coordinator names it primary.  Until then the old one
    must not
    come back as a replica, for which it would cut off the end of its log.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final

from fauna.cluster.failover.gtid import first_of
from fauna.cluster.topology import Group, State

# How long the others have for a takeover before the last primary is started again to lead.
PATIENCE_S: Final = 4.0
# After so long without a replica that listens clients are told.  Later another node leads, if all others live: they may
# reach each other.
ALONE_S: Final = 0.5
CUT_OFF_S: Final = 6.0  # by then the leases of agents that do not live have run out


@dataclass(frozen=True, slots=True)
class Server:
    """What its agent sees of a server.

    installed  it has files of this cluster
    running    it answers
    able       it can commit, as far as one can tell: False for a full disk, too
    writable   read_only is off
    position   how far its history goes (`positions`)
    follows    whose changes it receives and applies
    failed     it cannot follow that one with the history that it has: a new copy helps, or to follow somebody else
    listeners  replicas that would acknowledge its commits
    """

    installed: bool = True
    running: bool = True
    able: bool = True
    writable: bool = False
    position: int = 0
    follows: str | None = None
    failed: bool = False
    listeners: int = 0


@dataclass(frozen=True, slots=True)
class View:
    """What an agent knows.

    group      as the coordinator had it last; None: there has never been one
    holder     of the lease of who may lead, as the coordinator had it last
    lease      the epoch of my own, while it holds; 0: I may not lead
    fenced     how far those are who acknowledge nobody under my lease, me included
    attached   the epoch in which I have told the others to follow me
    began      the epoch whose first commit of mine a replica has acknowledged
    rests_until_s  I do not stand before: I have just failed, or confirmed a primary, or begun to run
    down_since_s   when my server ended while I ran
    free_since_s   since when nobody has held the lease
    alone_since_s  since when no replica has listened to my server; infinite while one does
    others_live    the agents of all other voters do, says the coordinator
    moved          the group has another address of mine than I have
    """

    me: str
    group: Group | None
    server: Server
    holder: str | None = None
    lease: int = 0
    fenced: Mapping[str, int] = field(default_factory=dict)
    attached: int = 0
    began: int = 0
    rests_until_s: float = float("-inf")
    down_since_s: float = float("-inf")
    free_since_s: float = float("-inf")
    alone_since_s: float = float("inf")
    others_live: bool = False
    moved: bool = False
    reader: bool = False


def after_resigning(group: Group, me: str) -> Group:
    """What the group is when I give up the lease: closed if I led it, and no longer waiting for me if I have failed."""
    led = group.primary == me and group.state is not State.CLOSED
    return replace(
        group, state=State.CLOSED if led else group.state, candidate=None if group.candidate == me else group.candidate
    )


class Do(Enum):
    WAIT = auto()
    BOOTSTRAP = auto()  # make the group, of me alone
    CLONE = auto()  # copy the server of `of`, and follow it
    REGISTER = auto()  # I have caught up: I am a member
    MOVE = auto()  # publish where I am
    START = auto()  # my server, as a replica
    START_LEADING = auto()  # my server, with all that it has logged
    FOLLOW = auto()  # the server of `of`
    SHUT = auto()  # let nobody write here, within half a second
    ACQUIRE_LEASE = auto()  # ask for the lease
    RESIGN = auto()  # give it up
    FENCE = auto()  # voters acknowledge nobody any more, and say how far they are
    CATCH_UP = auto()  # with `of`, who is further
    ATTACH = auto()  # the others follow me
    BEGIN = auto()  # commit the epoch's first row and have it acknowledged
    DECIDING = auto()  # publish that I am the primary
    ALLOW = auto()  # writes on my server
    OPEN = auto()  # publish that clients may come
    TELL_ALONE = auto()  # publish that no replica listens, or that one does again
    SWITCHOVER = auto()  # end clients' work, and give the lease to who is wanted
    LEAVE = auto()  # I am no member any more


@dataclass(frozen=True, slots=True)
class Action:
    do: Do
    of: str = ""


WAIT: Final = Action(Do.WAIT)


def decide(view: View, now_s: float) -> Action:
    if view.lease:
        return _with_lease(view, now_s)
    if view.server.writable:
        return Action(Do.SHUT)
    if _may_acquire_lease(view, now_s):
        return Action(Do.ACQUIRE_LEASE)
    return _without_lease(view)


# ── who may lead ──


def _with_lease(view: View, now_s: float) -> Action:
    group, server = view.group, view.server
    if group is None:
        return Action(Do.BOOTSTRAP)
    if view.me not in group.voters:
        return Action(Do.RESIGN)
    if view.moved:
        return Action(Do.MOVE)
    if not server.running and server.installed and group.primary == view.me and view.began != view.lease:
        return Action(Do.START_LEADING)
    if not server.running or not server.able:
        return Action(Do.RESIGN)  # others are there sooner than this server would be again
    if view.began != view.lease and server.position >= first_of(view.lease):
        return Action(Do.RESIGN)  # nobody has acknowledged this epoch's first commit in time: the next attempt has its own
    if group.primary == view.me and group.state is State.OPEN and server.writable:
        return _leading(view, group, now_s)
    return _taking_over(view, group)


def _leading(view: View, group: Group, now_s: float) -> Action:
    if view.others_live and now_s >= view.alone_since_s + CUT_OFF_S:
        return Action(Do.RESIGN)
    if view.began != view.lease:
        return Action(Do.BEGIN)  # the lease had run out, and I have it again: nobody has led meanwhile
    if group.epoch != view.lease:
        return Action(Do.OPEN)
    if group.candidate is not None and group.candidate != view.me and group.candidate in group.voters:
        return Action(Do.SWITCHOVER, group.candidate)
    if group.alone != (now_s >= view.alone_since_s + ALONE_S):
        return Action(Do.TELL_ALONE)
    return WAIT


def _taking_over(view: View, group: Group) -> Action:
    if len(group.voters) < 2:
        return WAIT  # nobody could acknowledge a commit: others copy my server and join
    if view.began != view.lease:
        if not is_complete(group, view.fenced):
            return Action(Do.FENCE)
        furthest = max(view.fenced, key=lambda name: (view.fenced[name], name == view.me))
        if view.fenced[furthest] > view.server.position:
            # With another history than the furthest it is that one's turn.
            return Action(Do.RESIGN) if view.server.failed else Action(Do.CATCH_UP, furthest)
        # Whoever has come back meanwhile is told again; who cannot follow copies my server first.
        attached = view.attached == view.lease and view.server.listeners
        return Action(Do.BEGIN) if attached else Action(Do.ATTACH)
    if group.epoch != view.lease:
        return Action(Do.DECIDING)
    return Action(Do.OPEN) if view.server.writable else Action(Do.ALLOW)


def is_complete(group: Group, fenced: Mapping[str, int]) -> bool:
    """Whether the furthest of these has every acknowledged commit, and one can acknowledge the next."""
    voters = group.voters & fenced.keys()
    return len(voters) >= 2 and (group.primary in voters or voters >= group.voters - {group.primary})


# ── who may not ──


def _may_acquire_lease(view: View, now_s: float) -> bool:
    group, server = view.group, view.server
    if view.holder not in (None, view.me) or view.reader or now_s < view.rests_until_s:
        return False
    if group is None:
        return True
    if view.me not in group.voters or not server.able or not server.installed:
        return False
    if group.paused and view.me not in (group.primary, group.candidate):
        return False  # who has led last may lead again: that replaces nobody
    if group.candidate not in (None, view.me) and now_s < view.free_since_s + PATIENCE_S:
        return False  # that one first
    if group.primary == view.me:
        return server.running or now_s >= view.down_since_s + PATIENCE_S
    return server.running


def _without_lease(view: View) -> Action:
    group, server = view.group, view.server
    if group is None or group.primary is None:
        return WAIT
    if view.me not in group.members:
        return _joining(group, server)
    if view.moved:
        return Action(Do.MOVE)
    leader = view.holder if view.holder in group.members and view.holder != view.me else None
    if not server.installed or server.failed:
        if leader is not None:
            return Action(Do.CLONE, leader)
        # While nobody leads it has to say how far it is: without that another may not know whether it has everything.
        return Action(Do.START) if server.installed and not server.running else WAIT
    if group.primary == view.me:
        return WAIT  # it is started to lead again, or to follow when somebody else does
    if not server.running:
        return Action(Do.START)
    if leader == group.primary and group.state is not State.CLOSED and server.follows != leader:
        return Action(Do.FOLLOW, leader)
    return WAIT


def _joining(group: Group, server: Server) -> Action:
    assert group.primary is not None
    if server.installed and server.running and server.follows == group.primary:
        return Action(Do.REGISTER)
    return Action(Do.CLONE, group.primary)
