"""Views, routines and triggers for MariaDB.

A view is copied there so that queries on it can pass through.  Routines and triggers run on the query nodes.  MariaDB gets those
that only it understands, and while there is such a one, a copy of each routine that it might call.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.mariadb import server_collation
from fauna.catalog.schema import Catalog, Procedure, Table, View, is_reserved
from fauna.ddl.mariadb.definitions import OF_THE_SESSION, expression
from fauna.ddl.mariadb.script import Step
from fauna.parser import ast, parse
from fauna.parser.deparse import begins_with_row
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.functions import is_always_built_in
from fauna.sql.show.routines import parameters_text, returns_text

_OF_THE_QUERY_NODE: Final = (ast.SystemTime, ast.NextValue, ast.SetValue)
_WITH_INTERVAL: Final = frozenset({"DATE_ADD", "DATE_SUB", "ADDDATE", "SUBDATE", "TIMESTAMPADD"})


def may_copy(view: View) -> bool:
    """Tell whether the view would mean the same on MariaDB, if MariaDB accepts it."""
    for node in walk(parse(view.text)):
        if isinstance(node, ast.Call) and (not is_always_built_in(node) or node.name in OF_THE_SESSION):
            return False
        if isinstance(node, _OF_THE_QUERY_NODE) or isinstance(node, ast.TableName) and is_reserved(node.schema or ""):
            return False
        if isinstance(node, ast.Cast) and (node.to.collation or node.to.binary):  # MariaDB stores a cast without its collation
            return False
        if isinstance(node, ast.Call) and node.name in _WITH_INTERVAL and any(map(begins_with_row, node.args)):
            return False  # MariaDB stores such an INTERVAL without its parentheses, and then cannot read the view
    return True


def create_view(view: View) -> Step:
    columns = ", ".join([quote_name(column.name) for column in view.result_columns])
    text = (
        f"CREATE OR REPLACE ALGORITHM={view.algorithm} SQL SECURITY INVOKER VIEW {quote_name(view.schema, view.name)} "
        f"{f'({columns}) ' if columns else ''}AS {view.mariadb_only or expression(view.text)}"
    )
    option = f" WITH {view.check_option} CHECK OPTION" if view.check_option else ""
    return Step(text + option, settings=settings_of("", view.collation_connection), database=view.schema)


def settings_of(sql_mode: str, collation: str) -> str:
    """Return the settings under which a body is stored."""
    connection = f", collation_connection = {quote_text(server_collation(collation))}" if collation else ""
    return f"sql_mode = {quote_text(sql_mode)}{connection}"


def create_routine(routine: Procedure) -> Step:
    returns = ""
    if routine.returns is not None:
        returns = f" RETURNS {routine.returns.text if routine.mariadb_only else expression(returns_text(routine.returns))}"
    text = (
        f"CREATE OR REPLACE {routine.kind} {quote_name(routine.schema, routine.name)}({parameters_text(routine)}\n){returns} "
        f"{routine.data_access} {'DETERMINISTIC ' * routine.deterministic}SQL SECURITY INVOKER\n{routine.body}"
    )
    return Step(text, settings=settings_of(routine.sql_mode, routine.collation_connection), optional=not routine.mariadb_only)


def drop_routine(routine: Procedure) -> Step:
    return Step(f"DROP {routine.kind} IF EXISTS {quote_name(routine.schema, routine.name)}")


def drop_trigger(schema: str, name: str) -> Step:
    return Step(f"DROP TRIGGER IF EXISTS {quote_name(schema, name)}")


def routines(catalog: Catalog) -> Iterator[Procedure]:
    for database in catalog.databases.values():
        yield from database.procedures.values()
        yield from database.functions.values()


def has_mariadb_only_programs(catalog: Catalog) -> bool:
    """Tell whether MariaDB runs a routine, trigger or view that may call other routines."""
    relations = [relation for database in catalog.databases.values() for relation in database.relations.values()]
    return any(routine.mariadb_only for routine in routines(catalog)) or any(
        any(trigger.mariadb_only for trigger in each.triggers)
        if isinstance(each, Table)
        else isinstance(each, View) and each.mariadb_only
        for each in relations
    )


def routine_copies(before: Catalog, after: Catalog) -> list[Step]:
    """Return the steps that keep MariaDB's routines in line with the catalog's."""
    had, has = [
        {(each.kind, each.schema, each.name.lower()): each for each in routines(catalog)}
        if has_mariadb_only_programs(catalog)
        else {}
        for catalog in (before, after)
    ]
    steps = [
        drop_routine(each) for key, each in had.items() if has.get(key) != each and not (key in has and has[key].mariadb_only)
    ]
    changed = [each for key, each in has.items() if had.get(key) != each]
    return [*steps, *[create_routine(each) for each in changed]]
