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
from typing import TYPE_CHECKING, Any, Final

from fauna import deferred
from fauna.catalog.schema import Catalog
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.ast import events as event_ast
from fauna.parser.ast import policies as policy_ast
from fauna.parser.ast import triggers as trigger_ast
from fauna.parser.ast.routines import AlterRoutine

if TYPE_CHECKING:
    from fauna.ddl.ddl_work import DdlWork
    from fauna.ddl.planned import DdlContext, DdlPlan


def _planner(module: str, function: str) -> Callable[[DdlWork, Any], None]:
    """Return a function from a module of this package, which is imported on first use."""
    return deferred.function(f"fauna.ddl.{module}", function)


_PLANNERS: Final[dict[type[ast.Statement], Callable[[DdlWork, Any], None]]] = {
    ast.CreateTable: _planner("create_table", "create_table"),
    ast.AlterTable: _planner("alter_table", "alter_table"),
    ast.DropTable: _planner("drop", "drop_tables"),
    ast.TruncateTable: _planner("drop", "truncate_table"),
    ast.RenameTable: _planner("alter_table", "rename_tables"),
    ast.CreateView: _planner("views", "create_view"),
    ast.DropView: _planner("views", "drop_views"),
    ast.CreateDatabase: _planner("databases", "create_database"),
    ast.AlterDatabase: _planner("databases", "alter_database"),
    ast.DropDatabase: _planner("databases", "drop_database"),
    ast.CreateSequence: _planner("sequences", "create_sequence"),
    ast.DropSequence: _planner("sequences", "drop_sequences"),
    ast.CreateProcedure: _planner("procedures", "create_routine"),
    ast.DropProcedure: _planner("procedures", "drop_routine"),
    AlterRoutine: _planner("procedures", "alter_routine"),
    trigger_ast.CreateTrigger: _planner("triggers", "create_trigger"),
    trigger_ast.DropTrigger: _planner("triggers", "drop_trigger"),
    event_ast.CreateEvent: _planner("events", "create_event"),
    event_ast.AlterEvent: _planner("events", "alter_event"),
    event_ast.DropEvent: _planner("events", "drop_event"),
    policy_ast.CreatePolicy: _planner("policies", "create_policy"),
    policy_ast.AlterPolicy: _planner("policies", "alter_policy"),
    policy_ast.DropPolicy: _planner("policies", "drop_policy"),
    policy_ast.SetGrantees: _planner("policies", "set_grantees"),
}
DDL_STATEMENTS: Final = tuple(_PLANNERS)


def plan_ddl(statement: ast.Statement, catalog: Catalog, context: DdlContext) -> DdlPlan:
    """Return the plan for a DDL statement, or raise MySQL's error if it is not allowed or not possible."""
    from fauna.ddl.ddl_work import DdlWork

    planner = _PLANNERS.get(type(statement))
    if planner is None:
        raise unsupported(type(statement).__name__)
    work = DdlWork(catalog, context)
    planner(work, statement)
    return work.finish()
