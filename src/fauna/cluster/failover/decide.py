"""The failover state machine: `decide(view, now_s)` is a pure function that returns an agent's next action.

All state is in the view, so a restarted agent continues where it left off. The simulator in the tests runs this function.

The primary has every commit that was ever acknowledged, for three reasons:
  - A commit is acknowledged once one voter besides the primary has it.
  - A node that takes over first stops voters from acknowledging (`Do.FENCE`): either the last primary and one more, or all
    voters except the last primary. The most advanced of these has every commit, and the new primary catches up with it.
  - A voter acknowledges the new primary's first commit (`Do.BEGIN`) before the coordinator names it primary. Until then the
    old primary must not restart as a replica, which would truncate its log.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final

from fauna.cluster.failover.gtid import first_of
from fauna.cluster.topology import Group, State

# The time that other nodes have to take over before the last primary is restarted as primary.
PATIENCE_S: Final = 4.0
# After ALONE_S without an acknowledging replica, clients are told. After CUT_OFF_S another node takes over if all the others
# are alive, since they may be able to reach each other.
ALONE_S: Final = 0.5
CUT_OFF_S: Final = 6.0  # by then the heartbeats of dead agents have expired


@dataclass(frozen=True, slots=True)
class Server:
    """The state of a MariaDB server, as its agent observes it.

    installed  it has this cluster's data files
    running    it responds
    able       it appears able to commit; False if the disk is full
    writable   read_only is off
    position   its position in the history (see `gtid`)
    follows    the member that it replicates from
    failed     its history prevents replicating from that member; it needs a new clone or another source
    listeners  the number of replicas that would acknowledge its commits
    problem    why it is not able or has failed, as a clause for the log
    """

    installed: bool = True
    running: bool = True
    able: bool = True
    writable: bool = False
    position: int = 0
    follows: str | None = None
    failed: bool = False
    listeners: int = 0
    problem: str = ""


@dataclass(frozen=True, slots=True)
class View:
    """The input of `decide`: everything that an agent knows.

    group          the group as last read from the coordinator; None if there has never been one
    holder         the holder of the leader lease, as last read from the coordinator
    lease          the epoch of this node's valid lease; 0 if it has none
    fenced         the positions of the voters fenced under that lease, including this node
    attached       the epoch in which this node told the others to replicate from it
    began          the epoch in which a replica acknowledged this node's first commit
    backoff_until_s  no lease is requested before this time, after a failure, a confirmation of a primary or a start
    down_since_s   when the server ended while the agent was running
    free_since_s   when the lease became free
    alone_since_s  when the last acknowledging replica was lost; infinite while there is one
    others_live    the coordinator reports the agents of all other voters as alive
    moved          the group has an outdated address for this node
    """

    me: str
    group: Group | None
    server: Server
    holder: str | None = None
    lease: int = 0
    fenced: Mapping[str, int] = field(default_factory=dict)
    attached: int = 0
    began: int = 0
    backoff_until_s: float = float("-inf")
    down_since_s: float = float("-inf")
    free_since_s: float = float("-inf")
    alone_since_s: float = float("inf")
    others_live: bool = False
    moved: bool = False
    reader: bool = False


def after_resigning(group: Group, me: str) -> Group:
    """Return the group after `me` releases the lease: closed if `me` was primary, and without `me` as candidate."""
    led = group.primary == me and group.state is not State.CLOSED
    return replace(
        group, state=State.CLOSED if led else group.state, candidate=None if group.candidate == me else group.candidate
    )


class Do(Enum):
    WAIT = auto()
    BOOTSTRAP = auto()  # create the group with this node as its only member
    CLONE = auto()  # clone the server of `of` and replicate from it
    REGISTER = auto()  # become a member, after catching up
    MOVE = auto()  # publish this node's new address
    START = auto()  # start the server as a replica
    START_LEADING = auto()  # start the server without truncating its log
    FOLLOW = auto()  # replicate from the server of `of`
    SHUT = auto()  # stop all writes here within half a second
    ACQUIRE_LEASE = auto()  # request the leader lease
    RESIGN = auto()  # release the leader lease
    FENCE = auto()  # make voters stop acknowledging and report their positions
    CATCH_UP = auto()  # replicate from `of`, which is ahead
    ATTACH = auto()  # make the other nodes replicate from this one
    BEGIN = auto()  # commit the epoch's first row and have it acknowledged
    DECIDING = auto()  # publish this node as the primary
    ALLOW = auto()  # enable writes on the server
    OPEN = auto()  # publish that clients may connect
    TELL_ALONE = auto()  # publish whether any replica acknowledges commits
    SWITCHOVER = auto()  # drain clients and pass the lease to the candidate
    LEAVE = auto()  # stop, because this node is no longer a member


@dataclass(frozen=True, slots=True)
class Action:
    """An agent's next step. `of` is the other node involved, and `why` is the reason, as a clause that follows "because"."""

    do: Do
    of: str = ""
    why: str = field(default="", compare=False)


WAIT: Final = Action(Do.WAIT)
_NO_DATA: Final = "its data files are missing or incomplete"


def decide(view: View, now_s: float) -> Action:
    if view.lease:
        return _with_lease(view, now_s)
    if view.server.writable:
        return Action(Do.SHUT, why="it no longer holds the leader lease")
    if _may_acquire_lease(view, now_s):
        return Action(Do.ACQUIRE_LEASE)
    return _without_lease(view)


# ── with the lease ──


def _with_lease(view: View, now_s: float) -> Action:
    group, server = view.group, view.server
    if group is None:
        return Action(Do.BOOTSTRAP)
    if view.me not in group.voters:
        return Action(Do.RESIGN, why="it is no longer a voting member of the group")
    if view.moved:
        return Action(Do.MOVE)
    if not server.running and server.installed and group.primary == view.me and view.began != view.lease:
        return Action(Do.START_LEADING)
    if not server.running or not server.able:
        # Another node can take over before this server recovers.
        return Action(Do.RESIGN, why=server.problem if server.running else "its MariaDB server is not running")
    if view.began != view.lease and server.position >= first_of(view.lease):
        return Action(Do.RESIGN, why="no replica acknowledged the first commit of its epoch in time")  # it retries in a new one
    if group.primary == view.me and group.state is State.OPEN and server.writable:
        return _leading(view, group, now_s)
    return _taking_over(view, group)


def _leading(view: View, group: Group, now_s: float) -> Action:
    if view.others_live and now_s >= view.alone_since_s + CUT_OFF_S:
        return Action(Do.RESIGN, why=f"no replica has acknowledged a commit for {CUT_OFF_S:g} s, although their agents are alive")
    if view.began != view.lease:
        return Action(Do.BEGIN)  # the lease expired and was reacquired, with no other primary in between
    if group.epoch != view.lease:
        return Action(Do.OPEN)
    if group.candidate is not None and group.candidate != view.me and group.candidate in group.voters:
        return Action(Do.SWITCHOVER, group.candidate, group.why_candidate)
    if group.alone != (now_s >= view.alone_since_s + ALONE_S):
        return Action(Do.TELL_ALONE, why=f"{'a' if group.alone else 'no'} replica is acknowledging commits now")
    return WAIT


def _taking_over(view: View, group: Group) -> Action:
    if len(group.voters) < 2:
        return WAIT  # no replica could acknowledge a commit until others clone and join
    if view.began != view.lease:
        if not is_complete(group, view.fenced):
            return Action(Do.FENCE)
        furthest = max(view.fenced, key=lambda name: (view.fenced[name], name == view.me))
        if view.fenced[furthest] > view.server.position:
            # If the history here has diverged from that of the most advanced node, that node must take over.
            if view.server.failed:
                return Action(Do.RESIGN, why=f"it cannot replicate the newer transactions of {furthest}")
            return Action(Do.CATCH_UP, furthest)
        # Nodes that have come back are told again; a node that cannot replicate clones this server first.
        attached = view.attached == view.lease and view.server.listeners
        return Action(Do.BEGIN) if attached else Action(Do.ATTACH)
    if group.epoch != view.lease:
        return Action(Do.DECIDING, why=_why_promoted(view.me, group))
    return Action(Do.OPEN) if view.server.writable else Action(Do.ALLOW)


def _why_promoted(me: str, group: Group) -> str:
    if not group.epoch:
        return "it created the group"
    if group.primary == me:
        return "it was the last primary and no other node took over"
    if group.candidate == me:
        return f"{group.why_candidate} from {group.primary}"
    if group.state is State.CLOSED:
        return f"the previous primary, {group.primary}, resigned"
    return f"the leader lease of {group.primary} expired: that node died, froze or lost its connection to the coordinator"


def is_complete(group: Group, fenced: Mapping[str, int]) -> bool:
    """Return whether the most advanced fenced voter has every acknowledged commit, and another can acknowledge the next."""
    voters = group.voters & fenced.keys()
    return len(voters) >= 2 and (group.primary in voters or voters >= group.voters - {group.primary})


# ── without the lease ──


def _may_acquire_lease(view: View, now_s: float) -> bool:
    group, server = view.group, view.server
    if view.holder not in (None, view.me) or view.reader or now_s < view.backoff_until_s:
        return False
    if group is None:
        return True
    if view.me not in group.voters or not server.able or not server.installed:
        return False
    if group.paused and view.me not in (group.primary, group.candidate):
        return False  # only the last primary may resume, since that is not a failover
    if group.candidate not in (None, view.me) and now_s < view.free_since_s + PATIENCE_S:
        return False  # the switchover candidate goes first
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
            return Action(Do.CLONE, leader, server.problem if server.installed else _NO_DATA)
        # Without a primary, the server must run to report its position, or no node may be able to tell that it has every
        # commit.
        return Action(Do.START) if server.installed and not server.running else WAIT
    if group.primary == view.me:
        return WAIT  # the server starts later, as primary again or as a replica of the new one
    if not server.running:
        return Action(Do.START)
    if leader == group.primary and group.state is not State.CLOSED and server.follows != leader:
        return Action(Do.FOLLOW, leader, "its server was not replicating from the current primary")
    return WAIT


def _joining(group: Group, server: Server) -> Action:
    assert group.primary is not None
    if server.installed and server.running and server.follows == group.primary:
        return Action(Do.REGISTER)
    return Action(Do.CLONE, group.primary, "it is joining the group")
