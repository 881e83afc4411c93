"""The process list: the open sessions of an instance, their statements, and KILL."""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Protocol

from fauna.access.acl import Name
from fauna.access.redaction import without_secrets
from fauna.catalog.schema import Catalog, Table
from fauna.catalog.secret_names import secret_names
from fauna.errors import error
from fauna.session.plan_scope import PlanScope
from fauna.session.privileges.admission import Admission
from fauna.session.privileges.security_context import SecurityContext
from fauna.session.statement import Statement
from fauna.session.status.digests import Digests
from fauna.session.status.global_counters import Counters, PreparedCount
from fauna.session.status.session_counters import StatusCounters
from fauna.session.temporary_tables import TemporaryTables
from fauna.session.transactions import Transactions
from fauna.session.variables import SessionVariables
from fauna.shard.interrupt import Watch
from fauna.sql.information_schema import Process

if TYPE_CHECKING:
    from fauna.session.client_info import ClientInfo


class Connected(Protocol):
    """The thread-safe view of a session that other sessions use."""

    client: ClientInfo
    database: str | None
    killed: bool
    routed: Statement | None
    scope: PlanScope
    security: SecurityContext
    statement: Statement
    status_counters: StatusCounters
    temporaries: TemporaryTables
    transactions: Transactions
    variables: SessionVariables
    watch: Watch

    def refresh_privileges(self) -> None: ...
    def interrupt(self) -> None: ...
    def disconnect(self) -> None: ...
    def close(self) -> None: ...


def _current(session: Connected) -> Statement:
    """Return the statement that a query node is passing through, or else the session's own latest one."""
    return session.routed or session.statement


def shown_text(session: Connected, catalog: Catalog) -> str | None:
    """Return the text of a session's statement without its secrets.  Safe to call from any thread."""
    names = secret_names(catalog, list(session.temporaries.by_name.values()))
    return without_secrets(_current(session).text, session.scope.flags, names) or None


class Sessions:
    """The thread-safe registry of open sessions.

    closing    the instance is being closed
    admission  login checks and per-account resource limits
    """

    def __init__(self) -> None:
        self.closing = False
        self.counters = Counters()
        self.digests = Digests()
        self.admission = Admission()
        self.prepared_count = PreparedCount()
        self._gone = StatusCounters()  # totals of closed sessions
        self.temporaries_left: list[Table] = []  # left by closed sessions
        self.started = self.flushed = time.monotonic()
        self._changing = threading.Lock()
        self._by_id: dict[int, Connected] = {}

    def __len__(self) -> int:
        return len(self._by_id)

    @property
    def running(self) -> int:
        """Return the number of sessions that have a statement."""
        return sum(bool(session.statement.text) for session in list(self._by_id.values()))

    def opened(self, session: Connected) -> None:
        with self._changing:
            self._by_id[session.client.connection_id] = session

    def closed(self, session: Connected) -> None:
        with self._changing:
            if self._by_id.get(session.client.connection_id) is session:
                del self._by_id[session.client.connection_id]
                session.watch.report_stats()
                self._gone.add(session.status_counters)

    def restart(self, status_counters: StatusCounters) -> None:
        """Run FLUSH STATUS: move a session's counters into the server totals."""
        with self._changing:
            self._gone.add(status_counters)
            status_counters.clear()
            self.flushed = time.monotonic()

    def all_status_counters(self) -> list[StatusCounters]:
        """Return the counters of all sessions since the server started."""
        with self._changing:
            untold = StatusCounters()
            for session in self._by_id.values():
                stats = session.watch.stats
                if stats is not None and not session.statement.runs:
                    untold.worked(stats)
            return [self._gone, untold, *[session.status_counters for session in self._by_id.values()]]

    def listed(self) -> list[Connected]:
        return list(self._by_id.values())

    def owner(self, connection_id: int) -> Name | None:
        """Return the account of a connection."""
        session = self._by_id.get(connection_id)
        return session.security.account if session is not None else None

    def kill(self, connection_id: int, *, query_only: bool) -> None:
        """Run KILL: stop the connection's statement, and close the connection unless `query_only`."""
        session = self._by_id.get(connection_id)
        if session is None:
            raise error("NO_SUCH_THREAD", connection_id)
        session.interrupt()
        if not query_only:
            session.disconnect()

    def count_of(self, account: Name) -> int:
        """Return the number of the account's sessions."""
        return sum(session.security.account == account for session in list(self._by_id.values()))

    def renamed(self, before: Name, after: Name) -> None:
        """Update the sessions of a renamed account."""
        for session in list(self._by_id.values()):
            if session.security.account == before:
                session.security.renamed(after)
                session.refresh_privileges()

    def refresh_privileges(self) -> None:
        """Reload the privileges of all sessions after accounts have changed."""
        for session in list(self._by_id.values()):
            session.refresh_privileges()

    def statistics(self) -> str:
        """Return the reply to COM_STATISTICS."""
        uptime = int(time.monotonic() - self.started)
        questions = self.counters.questions + self.counters.offloaded_count().selects
        return (
            f"Uptime: {uptime}  Threads: {len(self._by_id)}  Questions: {questions}  "
            f"Slow queries: {sum(each.get('Slow_queries') for each in self.all_status_counters())}  Opens: 0  Open tables: 0  "
            f"Queries per second avg: {questions / max(uptime, 1):.3f}"
        )

    def processes(self, catalog: Catalog) -> list[Process]:
        """List the sessions.  The catalog tells which statements may hold secrets."""
        now = time.time()
        return [
            Process(
                s.client.connection_id,
                s.client.user,
                s.client.host,
                s.database,
                "Query" if _current(s).runs else "Sleep",
                int(now - _current(s).started_s),
                stage,
                shown_text(s, catalog) if _current(s).runs else None,
                progress=percent,
            )
            for s in list(self._by_id.values())
            for stage, percent in [s.watch.progress or ("", 0.0)]
        ]

    def close(self) -> None:
        for session in list(self._by_id.values()):
            session.close()
