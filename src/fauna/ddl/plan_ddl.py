"""The entry point of DDL planning, which computes the next catalog and its SQLite script but executes nothing.

    plan = plan_ddl(statement, catalog, context)

On each shard, `plan.script` runs in one transaction with the rows that store the new catalog (`store.save_statements`), so a
crash leaves all of the change or none.  The statements are planned in create_table, alter_table, drop, views, sequences,
databases and so on.

Deliberate differences from MariaDB: DROP TABLE of several tables drops none if one does not exist, and one statement may drop
parents and their children.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fauna.catalog.schema import Catalog
from fauna.ddl import create_table, databases, drop, events, policies, procedures, sequences, triggers, views
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.planned import DdlContext, DdlPlan
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.ast import events as event_ast
from fauna.parser.ast import policies as policy_ast
from fauna.parser.ast import triggers as trigger_ast
from fauna.parser.ast.routines import AlterRoutine


def _alter(work: DdlWork, statement: ast.AlterTable | ast.RenameTable) -> None:
    from fauna.ddl import alter_table  # on first use, which keeps it out of an idle server's memory

    if isinstance(statement, ast.AlterTable):
        alter_table.alter_table(work, statement)
    else:
        alter_table.rename_tables(work, statement)


_PLANNERS: Final[dict[type[ast.Statement], Callable[[DdlWork, Any], None]]] = {
    ast.CreateTable: create_table.create_table,
    ast.AlterTable: _alter,
    ast.DropTable: drop.drop_tables,
    ast.TruncateTable: drop.truncate_table,
    ast.RenameTable: _alter,
    ast.CreateView: views.create_view,
    ast.DropView: views.drop_views,
    ast.CreateDatabase: databases.create_database,
    ast.AlterDatabase: databases.alter_database,
    ast.DropDatabase: databases.drop_database,
    ast.CreateSequence: sequences.create_sequence,
    ast.DropSequence: sequences.drop_sequences,
    ast.CreateProcedure: procedures.create_routine,
    ast.DropProcedure: procedures.drop_routine,
    AlterRoutine: procedures.alter_routine,
    trigger_ast.CreateTrigger: triggers.create_trigger,
    trigger_ast.DropTrigger: triggers.drop_trigger,
    event_ast.CreateEvent: events.create_event,
    event_ast.AlterEvent: events.alter_event,
    event_ast.DropEvent: events.drop_event,
    policy_ast.CreatePolicy: policies.create_policy,
    policy_ast.AlterPolicy: policies.alter_policy,
    policy_ast.DropPolicy: policies.drop_policy,
    policy_ast.SetGrantees: policies.set_grantees,
}
DDL_STATEMENTS: Final = tuple(_PLANNERS)


def plan_ddl(statement: ast.Statement, catalog: Catalog, context: DdlContext) -> DdlPlan:
    """Return the plan for a DDL statement, or raise MySQL's error if it is not allowed or not possible."""
    planner = _PLANNERS.get(type(statement))
    if planner is None:
        raise unsupported(type(statement).__name__)
    work = DdlWork(catalog, context)
    planner(work, statement)
    return work.finish()
