"""A transaction on one server that can be prepared, because it keeps a redo log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

from fauna.rowstore.layout import Layout
from fauna.rowstore.server import Effect, Reply, ShardServer, checked, counts_of_update
from fauna.rowstore.shards.redo_log import Batch, RedoLog
from fauna.rowstore.shards.redo_rows import CONTROL
from fauna.rowstore.statements import FIXED, Transaction
from fauna.rowstore.steps import Steps

_FOR_RECOVERY: Final = {"max_statement_time": 0, "innodb_snapshot_isolation": 0, "innodb_lock_wait_timeout": 50}
_SNAPSHOT_CHECK: Final = "innodb_snapshot_isolation"  # MariaDB 10.11 loses a session's OFF after any SET STATEMENT of it


class LoggedTransaction(Transaction):
    """The base class of such transactions. A subclass sets the attributes, and calls `log` for each write."""

    shard: int
    server: ShardServer
    redo: RedoLog

    def log(self, layout: Layout, statements: Sequence[str], replies: Sequence[Reply], *, strict: bool) -> None:
        """Add writes, with the count that recovery's connection gets for them whatever the client's flags are."""
        affected = sum([
            counts_of_update(reply)[1] if text.startswith("UPDATE") else reply.affected
            for text, reply in zip(statements, replies, strict=True)
        ])  # fmt: skip
        prefix = self.prefix(layout, statements, strict=strict, **_FOR_RECOVERY)
        self.redo.add(self._applied, Batch(prefix, [*statements], affected))

    def short_prefix(self, layout: Layout) -> str:
        """Return the prefix of a statement that locks rows by key, and leave its other settings to the connection.

        MariaDB would parse them for each statement, and copy them to the binlog.  The statement must be the next request; a
        consistent read may leave the prefix out."""
        if self.alone:  # the next statement may pass through, which would have to restore them
            return self.prefix(layout, strict=True)
        prefix, assignments = _divided(*self.settings_for(layout, strict=True).items())
        self.server.assume(assignments)
        return prefix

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


@lru_cache(maxsize=64)
def _divided(*settings: tuple[str, object]) -> tuple[str, Mapping[str, str]]:
    """Return the short prefix, and the connection's assignments by name."""
    assignments = {name: f"{name}={value}" for name, value in (*FIXED.items(), *settings)}
    del assignments["sql_big_selects"]  # it is tied to max_join_size; a refused query is planned
    return f"SET STATEMENT {assignments.pop(_SNAPSHOT_CHECK)} FOR ", assignments
