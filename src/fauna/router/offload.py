"""Offload of a client's commands to a relay thread, for commands that were recently forwarded to the primary unchanged.

An offload begins between transactions and lasts across them.  It may end during a command, which the event loop then
continues: only the loop handles errors, long replies, KILL and a lost primary.

With several shards, the thread forwards the queries whose shard follows from one integer argument, or is always the first.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog.slot_map import SlotMap
from fauna.cluster.chain.stamp import templates
from fauna.parser.normalize import normalize
from fauna.parser.text_template import Hole, text_template
from fauna.result.offload import OffloadedSocket
from fauna.router.backend.session import READ, BackendSession
from fauna.router.classify import Route
from fauna.router.prepared import RouterPrepared
from fauna.router.relay_threads import NOT_UNDER_WAY, SHARDS_MAX, Left, Relayed, Stamps
from fauna.router.session import RouterSession
from fauna.router.shards.reads import key_of
from fauna.session.lifecycle import end_batch
from fauna.session.statement import Batch
from fauna.session.status.session_counters import ASKED, RELAYED
from fauna.sql.pass_through.allow_list import INTEGER_TEXT
from fauna.sql.pass_through.verdict import Guard
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.connection import Connection
from fauna.wire.protocol import COM_QUERY, COM_STMT_EXECUTE

if TYPE_CHECKING:
    from fauna.native.library import RelayOffload

OFFLOADED_MAX: Final = 64
"""The limit on offloaded prepared statements, and separately on text digests."""
RECENT_MAX: Final = 32
PAYLOAD_BYTES_MAX: Final = 4096
_OWNERS: Final[BoundedCache[int, tuple[SlotMap, bytes]]] = BoundedCache(2)  # keeping a map keeps its id unique
Adopt = Callable[[bytes, Route, BackendSession], None]
"""A callback that continues a command sent by a relay thread."""


class CommandOffloader:
    """The offload state of one client.

    earned  enough commands were forwarded in a row, so `offload_socket` must be called when the reply is complete
    """

    def __init__(
        self, connection: Connection, statements: RouterSession, prepared: RouterPrepared, charsets: ClientCharsets,
        adopt: Adopt,
    ) -> None:  # fmt: skip
        self.earned = False
        self._connection = connection
        self._statements = statements
        self._prepared = prepared
        self._charsets = charsets
        self._adopt = adopt
        self._recent: deque[bytes] = deque(maxlen=RECENT_MAX)
        self._numbers: dict[int, None] = {}
        self._texts: dict[str, str] = {}  # one for each digest

    def forwarded(self, payload: bytes) -> None:
        """Note a command that is forwarded to the primary."""
        if len(payload) <= PAYLOAD_BYTES_MAX:
            self._recent.append(payload)
            self.earned = self._connection.offloader.streak_reached()

    def offload_socket(self) -> None:
        self.earned = False
        if not self._statements.server.in_transaction:
            self._connection.offloader.offload_socket(self._start_offload, _Offload.take_count)

    def _start_offload(self, socket: OffloadedSocket) -> _Offload | None:
        statements, server = self._statements, self._statements.server
        session = statements.session
        # Read before the state that they guard
        generations = [(each, each.number()) for each in (session.storage.catalogs, session.asked)]
        is_plain = not session.transactions.explicit and session.variables.values["read_from"] != "replica"
        is_plain = is_plain and not session.variables.values["idle_transaction_timeout"]  # only the loop enforces it
        slots = session.current_scope().slots
        if session.security.restricted or not is_plain or slots.shards > SHARDS_MAX:
            return None
        sessions = statements.for_offload()
        if len(sessions) != slots.shards or not any(sessions):
            return None
        self._learn()
        if slots.shards > 1:
            found = [self._prepared.relayed_to_shards(number, sessions) for number in self._numbers]
            found += map(self._of_text_to_shards, self._texts.values())
        else:
            found = [*map(self._of_prepared, self._numbers), *map(self._of_text, self._texts.values())]
        offloaded = [each for each in found if each is not None]
        if not offloaded:
            return None
        texts = [self._prepared.text_by_number(each[0].number) for each in offloaded if each[0].number]
        texts += [text for text, each in zip(self._texts.values(), found[len(self._numbers) :], strict=True) if each]
        statements.route_kill_to_all_shards()  # checking the privileges above may have reset it
        relayed, owners = [_with_effects(*each) for each in offloaded], _owners(slots)
        since_us = time.time_ns() // 1000
        offload = server.offload_socket(
            socket, generations, relayed, self._connection.offloader.recall, sessions, owners, self._stamps()
        )
        return _Offload(offload, statements, sessions, offloaded, texts, self._adopt, since_us) if offload is not None else None

    def _stamps(self) -> Stamps:
        server, commits = self._statements.server, self._statements.session.stamped_commits
        if server.backend is None or not server.backend.keeps_chain:
            return Stamps()
        return Stamps(*templates(server.author, commits.tag_start), commits.count)

    def _learn(self) -> None:
        """Add the recent commands, evicting the oldest."""
        flags = self._statements.session.scope.flags
        while self._recent:
            payload = self._recent.popleft()
            if payload[0] == COM_STMT_EXECUTE:
                self._numbers[int.from_bytes(payload[1:5], "little")] = None
            elif payload[0] == COM_QUERY:
                text = payload[1:].decode("utf-8", "surrogateescape")
                template = _template(text, flags)
                if template is not None:
                    self._texts[template] = text
        self._numbers = dict.fromkeys([*self._numbers][-OFFLOADED_MAX:])
        self._texts = dict([*self._texts.items()][-OFFLOADED_MAX:])

    def _of_prepared(self, number: int) -> tuple[Relayed, Route] | None:
        prepared = self._statements.server.remembered.prepared.get(number)
        route = self._prepared.plain_route(number)
        if prepared is None or route is None or not prepared.is_ready:
            return None
        return Relayed(number, prepared.backend_id, prepared.types, b"", route.command is READ), route

    def _of_text(self, text: str) -> tuple[Relayed, Route] | None:
        """Return the relayed form and route of a text.  Its literals depend on the current sql_mode and character set."""
        route = self._statements.plain_route(text) if self._charsets.client_utf8 else None
        template = self._guarded_template(route, text) if route is not None else None
        if template is None or route is None:
            return None
        return Relayed(0, 0, b"", template.encode("utf-8", "surrogateescape"), route.command is READ), route

    def _of_text_to_shards(self, text: str) -> tuple[Relayed, Route] | None:
        """Do the same with several shards.  The template keeps the literals on whose values the plan depends."""
        session = self._statements.session
        scope = session.scope
        normalized = normalize(text, scope.flags) if self._charsets.client_utf8 else None
        cached = session.instance.plans.kept(normalized.digest, scope.key, normalized) if normalized is not None else None
        if normalized is None or cached is None:
            return None
        count = len(normalized.literals)
        holes, key = next((at for at in range(count) if cached.depends_on(at)), count), key_of(session, cached.plan)
        route = self._statements.plain_route_to_shards(text)
        template = self._guarded_template(route, text, holes) if route is not None else None
        if key is None or key >= holes or template is None or route is None:
            return None
        return Relayed(0, 0, b"", template.encode("utf-8", "surrogateescape"), True, key), route

    def _guarded_template(self, route: Route, text: str, holes: int = -1) -> str | None:
        """Return a template that only fits texts which pass the guards of the verdict, as this one does."""
        verdict = self._statements.verdict(route, text) if not route.controls else None
        return _template(text, self._statements.session.scope.flags, holes, verdict.guards if verdict is not None else ())


def _with_effects(statement: Relayed, route: Route) -> Relayed:
    return statement._replace(writes=route.command.writes, commits=route.command.commits)


def _template(text: str, flags: int, holes: int = -1, guards: Sequence[Guard] = ()) -> str | None:
    """Return the template of a single statement, with a placeholder for its first literals, or for all."""
    normalized = normalize(text, flags)
    if normalized is None or not normalized.digest or ";" in normalized.digest or normalized.rows > 1 or normalized.more:
        return None
    kinds = {each.argument: Hole.DIGITS for each in guards if each.text.pattern == INTEGER_TEXT}
    kinds |= {each.argument: Hole.FIXED for each in guards if each.text.pattern != INTEGER_TEXT}
    count = holes if holes >= 0 else len(normalized.literals)
    return text_template(text, normalized, [kinds.get(at, Hole.ANY) for at in range(count)], flags)


def _owners(slots: SlotMap) -> bytes:
    """Return the shard of each slot, or nothing for one shard."""
    if slots.shards == 1:
        return b""
    found = _OWNERS.get(id(slots))
    return (found or _OWNERS.put(id(slots), (slots, bytes(slots.owners))))[1]


class _Offload:
    """A `result.offload.Offload` that also gives the backend connections back."""

    def __init__(
        self,
        offload: RelayOffload,
        statements: RouterSession,
        sessions: Sequence[BackendSession | None],
        offloaded: list[tuple[Relayed, Route]],
        texts: list[str],
        adopt: Adopt,
        since_us: int,
    ) -> None:
        self._offload = offload
        self._statements = statements
        self._sessions = sessions
        self._server = statements.answered  # the one that has the outcome
        self._offloaded = offloaded
        self._texts = texts
        self._adopt = adopt
        self._since_us = since_us

    def is_over(self) -> bool:
        return self._offload.is_over()

    def take_count(self) -> int:
        """Count the statements that the thread has relayed since the last call."""
        session, total = self._statements.session, 0
        for place, durations in enumerate(self._offload.take_durations()):
            if durations:
                batch = Batch(self._texts[place], durations)
                self._count(place, batch.executions)
                total += batch.executions
                end_batch(session, batch)
        session.status_counters.count(RELAYED, total)
        return total

    def _count(self, place: int, times: int) -> None:
        statement, route = self._offloaded[place]
        self._statements.asked("Com_stmt_execute" if statement.number else ASKED, times)
        self._statements.count(route, times, self._server)

    def take_back(self) -> tuple[bytes, bytes]:
        left = Left(*self._offload.take_back())
        if left.tags > (commits := self._statements.session.stamped_commits).count:
            commits.note_tags(0, left.tags, self._since_us)  # only a cluster with one shard has its writes relayed
        last = self._sessions[left.shard] if left.shard >= 0 else None
        if last is not None:
            self._server = last
            self._statements.move_outcome(last)
        for (statement, _), types in zip(self._offloaded, left.types, strict=True):
            if statement.number and len(self._sessions) == 1:
                self._statements.server.remembered.prepared[statement.number].types = types
        if left.under_way != NOT_UNDER_WAY:
            self._count(left.under_way, 1)
            self._adopt(left.payload, self._offloaded[left.under_way][1], self._server)
        for each in self._sessions:
            if each is not None:
                each.taken_back(left if each is last else None)
        return left.unsent, left.unanswered
