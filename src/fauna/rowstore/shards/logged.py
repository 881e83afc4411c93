"""A transaction on one server that can be prepared, because it keeps a redo log."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.rowstore.layout import Layout
from fauna.rowstore.server import Effect, Reply, ShardServer, checked
from fauna.rowstore.shards.redo_log import Batch, RedoLog
from fauna.rowstore.shards.redo_rows import CONTROL
from fauna.rowstore.statements import Transaction
from fauna.rowstore.steps import Steps

_FOR_RECOVERY: Final = {"max_statement_time": 0, "innodb_snapshot_isolation": 0, "innodb_lock_wait_timeout": 50}
_OF_ONE_STATEMENT: Final = ("innodb_snapshot_isolation", "max_statement_time")


class LoggedTransaction(Transaction):
    """The base class of such transactions. A subclass sets the attributes, and calls `log` for each write."""

    shard: int
    server: ShardServer
    redo: RedoLog

    def log(self, layout: Layout, statements: Sequence[str], affected: int, *, strict: bool) -> None:
        prefix = self.prefix(layout, statements, strict=strict, **_FOR_RECOVERY)
        self.redo.add(self._applied, Batch(prefix, [*statements], affected))

    def short_prefix(self, layout: Layout) -> str:
        """Return the prefix of a write by key, which must be the next request, and leave its other settings to the connection.

        MariaDB would parse them for each statement, and copy them to the binlog."""
        values = self.settings_for(layout, strict=True)
        own = [f"{name}={values.pop(name)}" for name in _OF_ONE_STATEMENT]
        self.server.assume({**values, "sql_safe_updates": 0})
        return f"SET STATEMENT {', '.join(own)} FOR "

    def rollback_to(self, name: str | None) -> None:
        applied = self._savepoints[self._position(name)].applied
        super().rollback_to(name)
        self.redo.undo_after(applied)

    def control(self, *statements: str, effect: Effect = Effect.READS) -> list[Reply]:
        """Run statements on the shard's internal tables, inside the transaction, and raise the first error."""
        return self.server.complete(self.controlling(*statements, effect=effect))

    def controlling(self, *statements: str, effect: Effect = Effect.READS) -> Steps[list[Reply]]:
        """Do what `control` does, as steps."""
        texts = [each if each.startswith("SET ") else CONTROL + each for each in statements]
        return checked((yield from self.requesting(texts, effect, None)))
