"""What a session has done since it began, as SHOW STATUS counts it: statements by their kind, and rows.

For: `StatusCounters`, which every session has and only its own thread writes; `counted`, the name under which a statement counts;
`shown`, all counters with their values.
Not for: what the server as a whole counts (see `counters`).

A statement counts once it is answered, not when it fails.  A counter is raised where a statement ends, by one line; sums over
sessions are made when somebody asks.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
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
"""SELECTs that reader threads have answered.  They are part of the counters of such statements only when shown."""
RELAYED: Final = "Fauna_relay_thread_statements"
"""What relay threads of a query node have handed on and back, up to a second ago."""
ASKED: Final = "texts that were sent"
_PREPARED_OFFLOADED: Final = "of these prepared"


class StatusCounters(defaultdict[str, int]):
    """Counters by the names that SHOW STATUS gives them; what never happened is not there."""

    def __init__(self) -> None:
        super().__init__(int)

    def add(self, other: Mapping[str, int]) -> None:
        for name, value in list(other.items()):
            self[name] += value

    def changed(self, word: str, rows: int) -> None:
        """An INSERT, UPDATE or DELETE has changed so many rows."""
        com, changed = _CHANGES[word]
        self[com] += 1
        self[changed] += rows

    def add_offloaded(self, answered: OffloadedCounts) -> None:
        self[OFFLOADED] += answered.selects
        self[_PREPARED_OFFLOADED] += answered.prepared

    @property
    def offloaded_count(self) -> OffloadedCounts:
        return OffloadedCounts(self.get(OFFLOADED, 0), self.get(_PREPARED_OFFLOADED, 0))

    @property
    def questions(self) -> int:
        return self.get(ASKED, 0) + self.get("Com_stmt_execute", 0) + self.get(OFFLOADED, 0)

    def waited_for_row(self, waited_s: float) -> None:
        self["Innodb_row_lock_waits"] += 1
        self["Innodb_row_lock_time"] += round(waited_s * 1000)

    def worked(self, stats: StatementStats, statements: int = 1) -> None:
        """So many statements of one plan have taken that together."""
        if stats.rows_scanned:
            self["Handler_read_rnd_next"] += stats.rows_scanned
            self["Select_scan"] += statements
        if stats.sorts:
            self["Sort_scan" if stats.rows_scanned else "Sort_range"] += statements
        if stats.rows_indexed:
            self["Select_full_join"] += statements
        if stats.sorts or stats.rows_indexed:
            self["Created_tmp_tables"] += statements
        if stats.spills:
            self["Created_tmp_disk_tables"] += statements
            self["Sort_merge_passes"] += stats.spills

    def inserted(self, plan: InsertPlan, counts: Counts) -> None:
        """An INSERT or REPLACE, of which `duplicates` have met a row that was there; to replace it is to update it."""
        com = "Com_insert" if plan.replacement is None else "Com_replace"
        self[com if plan.selected is None else f"{com}_select"] += 1
        self["Innodb_rows_inserted"] += counts.records - counts.duplicates
        if not plan.ignore:
            self["Innodb_rows_updated"] += counts.duplicates


_CHANGES: Final = {
    "INSERT": ("Com_insert", "Innodb_rows_inserted"),
    "UPDATE": ("Com_update", "Innodb_rows_updated"),
    "DELETE": ("Com_delete", "Innodb_rows_deleted"),
    "UPDATE MULTI": ("Com_update_multi", "Innodb_rows_updated"),
    "DELETE MULTI": ("Com_delete_multi", "Innodb_rows_deleted"),
}


def change_of(plan: Plan) -> str:
    """The word for `StatusCounters.changed`, of an UPDATE or a DELETE."""
    word = "UPDATE" if isinstance(plan, (UpdatePlan, RowwiseUpdatePlan)) else "DELETE"
    return f"{word} MULTI" if isinstance(plan, (RowwiseUpdatePlan, RowwiseDeletePlan)) and plan.is_multi else word


def counted(statement: ast.Statement) -> str | None:
    """For all but what `run_plans` runs; None: MariaDB has no counter for it."""
    if isinstance(statement, ast.Show):
        return _SHOWN.get(statement.what)
    if isinstance(statement, ast.AdminTables):
        return f"Com_{statement.action.lower()}" if statement.partitions is None else "Com_alter_table"
    if isinstance(statement, ast.Rollback) and statement.savepoint is not None:
        return "Com_rollback_to_savepoint"
    name = _COUNTED.get(type(statement))
    return _OF_FUNCTIONS[name] if name in _OF_FUNCTIONS and _is_of_function(statement) else name


def counted_as_sent(statement: ast.Statement) -> str | None:
    """The same for any statement, where it is not planned but handed on."""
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
_OF_SERVER: Final = ("Slow_queries", "Innodb_deadlocks", "Innodb_row_lock_time", "Innodb_row_lock_waits", RELAYED)
_OF_STATS: Final = (
    "Handler_read_rnd_next", "Select_scan", "Select_full_join", "Sort_scan", "Sort_range", "Sort_merge_passes",
    "Created_tmp_tables", "Created_tmp_disk_tables",
)  # fmt: skip
_OF_ROWS: Final = {
    "Innodb_rows_inserted": "Handler_write",
    "Innodb_rows_updated": "Handler_update",
    "Innodb_rows_deleted": "Handler_delete",
}
"""Each is also what MariaDB asks its engines for."""
_NAMES: Final = frozenset(
    {*_OF_PLANS, *_OF_TABLES, *_OF_STATS, *_OF_ROWS, *_COUNTED.values(), *_OF_FUNCTIONS.values(), *_SHOWN.values(), *_OF_SERVER}
)


def shown(all_status_counters: Iterable[Mapping[str, int]], offloaded_count: OffloadedCounts) -> list[tuple[str, str]]:
    """Each counter there is, summed up.  offloaded_count: the statements of these sessions that reader threads have answered."""
    total = StatusCounters()
    for each in all_status_counters:
        total.add(each)
    total.add({"Com_select": offloaded_count.selects, "Com_stmt_execute": offloaded_count.prepared})
    rows = [(name, str(total.get(name, 0))) for name in _NAMES]
    rows.append((OFFLOADED, str(offloaded_count.selects)))
    rows.append(("Innodb_row_lock_time_avg", str(total["Innodb_row_lock_time"] // (total["Innodb_row_lock_waits"] or 1))))
    return rows + [(handler, str(total.get(name, 0))) for name, handler in _OF_ROWS.items()]
