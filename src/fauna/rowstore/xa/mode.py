"""XA mode: the cluster-wide state in which XA transactions may be prepared.

In this mode every query node looks after prepared branches. With one shard, writes and transactions also stop passing through,
because each commit must check for orphans. The mode is a row on shard 0 that query nodes load with each catalog version.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable
from typing import Final

from fauna.errors import SqlError, error
from fauna.rowstore.server import COMMIT, Effect, Reply, ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import SHARD_STATE, VERSION, XA_MODE, XA_RECORDS

Stop = Callable[[], SqlError | None]
GENERATION_IF_ON: Final = f"SELECT generation FROM {SHARD_STATE} WHERE EXISTS (SELECT 1 FROM {XA_MODE})"
_IDLE_S: Final = 60
_POLL_INTERVAL_S: Final = 0.02
_NEXT_VERSION: Final = f"UPDATE {VERSION} SET version = version + 1"
_RUNNING_WRITES: Final = (
    "SELECT id, query_id FROM information_schema.PROCESSLIST WHERE command IN ('Query', 'Execute', 'Bulk_execute') "
    "AND id <> CONNECTION_ID() AND info RLIKE '(?i)INSERT|UPDATE|DELETE|REPLACE|LOAD|SHARE'"
)


def await_end(is_going_on: Callable[[], object], wait_s: float, stop: Stop) -> None:
    """Poll until a condition is false; raise error 1205 after `wait_s`."""
    deadline_s = time.monotonic() + wait_s
    while is_going_on():
        reason = stop() or (error("LOCK_WAIT_TIMEOUT") if time.monotonic() > deadline_s else None)
        if reason is not None:
            raise reason
        time.sleep(_POLL_INTERVAL_S)


class XaMode:
    """The switch. is_on: its state at the catalog version that this node has loaded."""

    def __init__(self, shards: Shards) -> None:
        self.is_on = False
        self._shards = shards

    def _ask(self, *statements: str, effect: Effect = Effect.AUTOCOMMITS) -> list[Reply]:
        with self._shards.admin_connection(0) as server:
            return ask(server, *statements, effect=effect)

    def enter(self, wait_s: float, stop: Stop) -> None:
        """Return once the mode holds on all query nodes. It then lasts at least as long as any record."""
        if not self.is_on:
            self._shards.create_xa_tables()
        query = f"SELECT token, is_settled, UNIX_TIMESTAMP() - used FROM {XA_MODE} LOCK IN SHARE MODE"
        while True:
            rows = self._ask(query, effect=Effect.READS)[0].rows
            if not rows:
                self._ask(f"INSERT IGNORE INTO {XA_MODE} VALUES (1, {secrets.randbits(62)}, FALSE, UNIX_TIMESTAMP())")
                continue
            token, is_settled, idle_s = [int(each or 0) for each in rows[0]]
            if is_settled and idle_s < _IDLE_S / 4:
                return
            if not is_settled:
                self._ask(_NEXT_VERSION)
                self._shards.announce()
                self._await_passed_writes(wait_s, stop)
            self._ask(f"UPDATE {XA_MODE} SET is_settled = TRUE, used = UNIX_TIMESTAMP() WHERE token = {token}")

    def _await_passed_writes(self, wait_s: float, stop: Stop) -> None:
        """Wait for the statements that were sent before the mode began, which could commit without the check."""

        def running() -> set[tuple[bytes | None, ...]]:
            return {tuple(row) for row in self._ask(_RUNNING_WRITES, effect=Effect.READS)[0].rows}

        if self._shards.count == 1 and (earlier := running()):
            await_end(lambda: earlier & running(), wait_s, stop)

    def leave_if_idle(self) -> None:
        """End the mode if there is no record, and nobody has entered it for about a minute."""
        idle, any_record = f"FROM {XA_MODE} WHERE used < UNIX_TIMESTAMP() - {_IDLE_S}", f"SELECT 1 FROM {XA_RECORDS} LIMIT 1"
        with self._shards.admin_connection(0) as server:
            if not ask(server, f"SELECT 1 {idle} AND NOT EXISTS ({any_record})")[0].rows:
                return
            _, deleted, records = ask(server, "START TRANSACTION", f"DELETE {idle}", any_record, effect=Effect.WRITES)
            if deleted.affected and not records.rows:
                ask(server, _NEXT_VERSION, COMMIT, effect=Effect.COMMITS)
                self._shards.announce()
