"""Per-session status counters for SHOW STATUS: statements by kind, and rows.

For: `StatusCounters`, which only the session's own thread writes; `counted`, the counter name for a statement; `shown`, all
counters with their values.
Not for: server-wide counters (see `global_counters`).

Only successful statements count.  A counter is incremented where the statement ends; totals over sessions are computed on
request.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from fauna.execute.run import Counts
from fauna.metrics.engine_counters import StatementStats
from fauna.parser import ast
from fauna.parser.ast import accounts as account_ast
from fauna.parser.ast import events as event_ast
from fauna.parser.ast import routines as routine_ast
from fauna.parser.ast import triggers as trigger_ast
from fauna.plan.plan import Plan
from fauna.plan.writing import InsertPlan, RowwiseDeletePlan, RowwiseUpdatePlan, UpdatePlan
from fauna.result.offload import OffloadedCounts

OFFLOADED: Final = "Fauna_reader_thread_selects"
"""The counter of SELECTs that worker threads have served.  They are added to the statement counters only for display."""
RELAYED: Final = "Fauna_relay_thread_statements"
"""The counter of statements that a query node's relay threads have forwarded; it lags by up to a second."""
PASSED: Final = "Fauna_passed_through_statements"
DIRECT_READS: Final = "Fauna_direct_reads"
DIRECT_WRITES: Final = "Fauna_direct_writes"
ASKED: Final = "texts that were sent"
_PREPARED_OFFLOADED: Final = "of these prepared"


class StatusCounters:
    """Counters by their SHOW STATUS names.  Code that runs for every statement increments `counts` directly."""

    __slots__ = ("counts",)

    def __init__(self) -> None:
        self.counts: Final[defaultdict[str, int]] = defaultdict(int)

    def get(self, name: str) -> int:
        return self.counts.get(name, 0)

    def count(self, name: str, times: int = 1) -> None:
        self.counts[name] += times

    def add(self, other: StatusCounters) -> None:
        for name, times in other.counts.copy().items():
            self.counts[name] += times

    def clear(self) -> None:
        self.counts.clear()

    def changed(self, word: str, rows: int) -> None:
        """Count an INSERT, UPDATE or DELETE that changed `rows` rows."""
        com, changed = _CHANGES[word]
        self.counts[com] += 1
        self.counts[changed] += rows

    def add_offloaded(self, answered: OffloadedCounts) -> None:
        self.count(OFFLOADED, answered.selects)
        self.count(_PREPARED_OFFLOADED, answered.prepared)

    @property
    def offloaded_count(self) -> OffloadedCounts:
        return OffloadedCounts(self.get(OFFLOADED), self.get(_PREPARED_OFFLOADED))

    @property
    def questions(self) -> int:
        return self.get(ASKED) + self.get("Com_stmt_execute") + self.get(OFFLOADED)

    def waited_for_row(self, waited_s: float) -> None:
        self.count("Innodb_row_lock_waits")
        self.count("Innodb_row_lock_time", round(waited_s * 1000))

    def worked(self, stats: StatementStats, statements: int = 1) -> None:
        """Add the combined stats of `statements` executions of one plan."""
        if stats.rows_scanned:
            self.counts["Handler_read_rnd_next"] += stats.rows_scanned
            self.counts["Select_scan"] += statements
        if stats.sorts:
            self.count("Sort_scan" if stats.rows_scanned else "Sort_range", statements)
        if stats.rows_indexed:
            self.count("Select_full_join", statements)
        if stats.sorts or stats.rows_indexed:
            self.count("Created_tmp_tables", statements)
        if stats.spills:
            self.count("Created_tmp_disk_tables", statements)
            self.count("Sort_merge_passes", stats.spills)

    def inserted(self, plan: InsertPlan, counts: Counts) -> None:
        """Count an INSERT or REPLACE.  `duplicates` are rows that already existed; a replacement counts as an update."""
        com = "Com_insert" if plan.replacement is None else "Com_replace"
        self.counts[com if plan.selected is None else f"{com}_select"] += 1
        self.counts["Innodb_rows_inserted"] += counts.records - counts.duplicates
        if not plan.ignore:
            self.counts["Innodb_rows_updated"] += counts.duplicates


_CHANGES: Final = {
    "INSERT": ("Com_insert", "Innodb_rows_inserted"),
    "UPDATE": ("Com_update", "Innodb_rows_updated"),
    "DELETE": ("Com_delete", "Innodb_rows_deleted"),
    "UPDATE MULTI": ("Com_update_multi", "Innodb_rows_updated"),
    "DELETE MULTI": ("Com_delete_multi", "Innodb_rows_deleted"),
}


@lru_cache(maxsize=64)
def rows_matched(matched: int, changed: int, warnings: int) -> str:
    """Return the message that answers an UPDATE."""
    return f"Rows matched: {matched}  Changed: {changed}  Warnings: {warnings}"


def change_of(plan: Plan) -> str:
    """Return the `word` that `StatusCounters.changed` takes for an UPDATE or DELETE plan."""
    word = "UPDATE" if isinstance(plan, (UpdatePlan, RowwiseUpdatePlan)) else "DELETE"
    return f"{word} MULTI" if isinstance(plan, (RowwiseUpdatePlan, RowwiseDeletePlan)) and plan.is_multi else word


def counted(statement: ast.Statement) -> str | None:
    """Return the counter of a statement that `run_plans` does not run, or None if MariaDB has none."""
    name = _COUNTED.get(type(statement))
    if name in _TRANSACTION_BOUNDS:
        return name
    if type(statement) is ast.Show:
        return _SHOWN.get(statement.what)
    if type(statement) is ast.AdminTables:
        return f"Com_{statement.action.lower()}" if statement.partitions is None else "Com_alter_table"
    if type(statement) is ast.Rollback and statement.savepoint is not None:
        return "Com_rollback_to_savepoint"
    return _OF_FUNCTIONS[name] if name in _OF_FUNCTIONS and _is_of_function(statement) else name


def counted_as_sent(statement: ast.Statement) -> str | None:
    """Return the counter of any statement that is forwarded instead of planned."""
    if isinstance(statement, ast.QueryStatement):
        return "Com_select"
    if isinstance(statement, ast.Insert):
        return ("Com_replace" if statement.replace else "Com_insert") + ("_select" if statement.query is not None else "")
    if isinstance(statement, ast.Update):
        return "Com_update" if isinstance(statement.source, ast.NamedTable) else "Com_update_multi"
    if isinstance(statement, ast.Delete):
        return "Com_delete_multi" if statement.targets else "Com_delete"
    return counted(statement)


def _is_of_function(statement: ast.Statement) -> bool:
    if isinstance(statement, ast.CreateProcedure):
        return statement.returns is not None
    return isinstance(statement, (ast.DropProcedure, routine_ast.AlterRoutine)) and statement.kind == "FUNCTION"


_TRANSACTION_BOUNDS: Final = frozenset({"Com_begin", "Com_commit"})  # the most frequent by far
_COUNTED: Final[dict[type[ast.Statement], str]] = {
    ast.CreateTable: "Com_create_table", ast.AlterTable: "Com_alter_table", ast.DropTable: "Com_drop_table",
    ast.TruncateTable: "Com_truncate", ast.RenameTable: "Com_rename_table", ast.CreateView: "Com_create_view",
    ast.DropView: "Com_drop_view", ast.CreateDatabase: "Com_create_db", ast.AlterDatabase: "Com_alter_db",
    ast.DropDatabase: "Com_drop_db", ast.CreateSequence: "Com_create_sequence", ast.DropSequence: "Com_drop_sequence",
    ast.CreateProcedure: "Com_create_procedure", ast.DropProcedure: "Com_drop_procedure",
    routine_ast.AlterRoutine: "Com_alter_procedure", trigger_ast.CreateTrigger: "Com_create_trigger",
    trigger_ast.DropTrigger: "Com_drop_trigger", event_ast.CreateEvent: "Com_create_event",
    event_ast.AlterEvent: "Com_alter_event", event_ast.DropEvent: "Com_drop_event",
    ast.StartTransaction: "Com_begin", ast.Commit: "Com_commit", ast.Rollback: "Com_rollback", ast.Savepoint: "Com_savepoint",
    ast.ReleaseSavepoint: "Com_release_savepoint", ast.SetTransaction: "Com_set_option", ast.LockTables: "Com_lock_tables",
    ast.UnlockTables: "Com_unlock_tables", ast.XaStart: "Com_xa_start", ast.XaEnd: "Com_xa_end", ast.XaPrepare: "Com_xa_prepare",
    ast.XaCommit: "Com_xa_commit", ast.XaRollback: "Com_xa_rollback", ast.XaRecover: "Com_xa_recover",
    ast.SetStatement: "Com_set_option", ast.Use: "Com_change_db", ast.Do: "Com_do", ast.PrepareStatement: "Com_prepare_sql",
    ast.ExecuteStatement: "Com_execute_sql", ast.ExecuteImmediate: "Com_execute_immediate",
    ast.DeallocateStatement: "Com_dealloc_sql", ast.CallProcedure: "Com_call_procedure",
    ast.Describe: "Com_show_fields", ast.LoadData: "Com_load", ast.Flush: "Com_flush", ast.Kill: "Com_kill",
    ast.SetPassword: "Com_set_option", account_ast.CreateUser: "Com_create_user", account_ast.AlterUser: "Com_alter_user",
    account_ast.DropUser: "Com_drop_user", account_ast.RenameUser: "Com_rename_user", account_ast.CreateRole: "Com_create_role",
    account_ast.DropRole: "Com_drop_role", account_ast.Grant: "Com_grant", account_ast.Revoke: "Com_revoke",
    account_ast.RevokeAll: "Com_revoke_all", account_ast.GrantRole: "Com_grant_role", account_ast.RevokeRole: "Com_revoke_role",
}  # fmt: skip
_OF_FUNCTIONS: Final = {f"Com_{verb}_procedure": f"Com_{verb}_function" for verb in ("create", "alter", "drop")}
_SHOWN: Final = {
    "CHARACTER SET": "Com_show_charsets", "COLLATION": "Com_show_collations", "CREATE DATABASE": "Com_show_create_db",
    "CREATE TABLE": "Com_show_create_table", "CREATE VIEW": "Com_show_create_table", "CREATE PROCEDURE": "Com_show_create_proc",
    "CREATE FUNCTION": "Com_show_create_func", "CREATE TRIGGER": "Com_show_create_trigger",
    "CREATE EVENT": "Com_show_create_event",
    "CREATE USER": "Com_show_create_user", "DATABASES": "Com_show_databases", "ENGINE STATUS": "Com_show_engine_status",
    "ERRORS": "Com_show_errors", "EVENTS": "Com_show_events", "COLUMNS": "Com_show_fields", "GRANTS": "Com_show_grants",
    "FUNCTION STATUS": "Com_show_function_status", "INDEX": "Com_show_keys", "OPEN TABLES": "Com_show_open_tables",
    "PLUGINS": "Com_show_plugins", "PRIVILEGES": "Com_show_privileges", "PROCEDURE STATUS": "Com_show_procedure_status",
    "PROCESSLIST": "Com_show_processlist", "SLAVE STATUS": "Com_show_slave_status", "STATUS": "Com_show_status",
    "ENGINES": "Com_show_storage_engines", "TABLE STATUS": "Com_show_table_status", "TABLES": "Com_show_tables",
    "TRIGGERS": "Com_show_triggers", "VARIABLES": "Com_show_variables", "WARNINGS": "Com_show_warnings",
}  # fmt: skip
_OF_PLANS: Final = (
    "Com_select", "Com_insert", "Com_insert_select", "Com_replace", "Com_replace_select", "Com_update", "Com_delete",
    "Com_update_multi", "Com_delete_multi", "Com_stmt_prepare", "Com_stmt_execute", "Com_stmt_close",
)  # fmt: skip
_OF_TABLES: Final = ("Com_analyze", "Com_check", "Com_checksum", "Com_optimize", "Com_repair", "Com_rollback_to_savepoint")
_OF_SERVER: Final = (
    "Slow_queries",
    "Innodb_deadlocks",
    "Innodb_row_lock_time",
    "Innodb_row_lock_waits",
    RELAYED,
    PASSED,
    DIRECT_READS,
    DIRECT_WRITES,
)
_OF_STATS: Final = (
    "Handler_read_rnd_next", "Select_scan", "Select_full_join", "Sort_scan", "Sort_range", "Sort_merge_passes",
    "Created_tmp_tables", "Created_tmp_disk_tables",
)  # fmt: skip
_OF_ROWS: Final = {
    "Innodb_rows_inserted": "Handler_write",
    "Innodb_rows_updated": "Handler_update",
    "Innodb_rows_deleted": "Handler_delete",
}
"""The counters that are also counted as requests to MariaDB's storage engines."""
_NAMES: Final = frozenset(
    {*_OF_PLANS, *_OF_TABLES, *_OF_STATS, *_OF_ROWS, *_COUNTED.values(), *_OF_FUNCTIONS.values(), *_SHOWN.values(), *_OF_SERVER}
)


def shown(all_status_counters: Iterable[StatusCounters], offloaded_count: OffloadedCounts) -> list[tuple[str, str]]:
    """Return the total of every counter.  `offloaded_count` covers these sessions' statements that worker threads served."""
    total = StatusCounters()
    for each in all_status_counters:
        total.add(each)
    total.count("Com_select", offloaded_count.selects)
    total.count("Com_stmt_execute", offloaded_count.prepared)
    rows = [(name, str(total.get(name))) for name in _NAMES]
    rows.append((OFFLOADED, str(offloaded_count.selects)))
    rows.append(("Innodb_row_lock_time_avg", str(total.get("Innodb_row_lock_time") // (total.get("Innodb_row_lock_waits") or 1))))
    return rows + [(handler, str(total.get(name))) for name, handler in _OF_ROWS.items()]
