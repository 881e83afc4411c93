"""SET, and SET STATEMENT … FOR."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

from fauna.catalog.values import to_python
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.result import LocalInfile, Result
from fauna.session import as_of, table_access
from fauna.session.audit import hooks
from fauna.session.function_calls import atomically, has_side_effects, one_state
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.required_set import required_to_set
from fauna.session.remote.limits import must_be_settable
from fauna.session.routines.execution_context import OWN
from fauna.session.state import State
from fauna.session.statements import stop_words
from fauna.session.variable_definitions import must_variable
from fauna.session.variables import checked, global_changes
from fauna.sql import user_variables
from fauna.sql.user_variables import kept
from fauna.sqltypes import Kind, MustMove

AUDIT: Final = "server_audit_"
# Variables that neither plans nor functions depend on; a dump sets them for each table.
_OF_NO_PLAN = frozenset({"character_set_results", "sql_quote_show_create"})
_RETENTION: Final = "history_retention"
_READING: Final = frozenset(stop_words.TABLE_VARIABLES)  # checking their values reads a table
_Saved = tuple[dict[str, Any], dict[str, Any]]
_Item = ast.SetNames | ast.SetUserVariable | ast.SetSystemVariable


def set_variables(session: State, statement: ast.SetStatement) -> Result:
    """Run SET atomically: all values are computed before the first is assigned, and a failure undoes every assignment.

    As in MariaDB, an error keeps what `:=` and stored functions have assigned while the values were computed."""
    items = statement.items
    system = [item for item in items if isinstance(item, ast.SetSystemVariable)]
    names = [item.name.lower() for item in system]
    audits = bool([name for name in names if name.startswith(AUDIT)])
    is_global = "GLOBAL" in [item.scope for item in system]
    if (audits or _RETENTION in names or is_global and session.instance.node is not None) and session.statement.inline:
        raise MustMove
    session.set_count += 1
    before = _saved(session)
    computed: list[_Saved] = []  # the variables after the values were computed, once they are
    new_globals: dict[str, Any] = {}  # assigned last, because undoing them could overwrite another session's change
    ticket = None
    try:
        if _READING.isdisjoint(names) and all(map(_is_constant, items)):  # no query runs, and nothing changes meanwhile
            computed.append(before)
            commits = _assign(session, [(item, _value_of(session, item)) for item in items], new_globals)
        else:
            commits = atomically(session, partial(_assign_all, session, items, new_globals, computed))
        if commits:
            table_access.check_commit(session)
            ticket = session.transactions.commit()
        if _RETENTION in new_globals:
            _store_retention(session, new_globals.pop(_RETENTION))
        old_globals = {name: session.instance.variables.values[name] for name in new_globals}
        assign_globals(session, new_globals)
    except BaseException as problem:
        if not isinstance(problem, SqlError):  # the statement may run again
            session.variables.values, session.variables.user_defined = before
        elif computed:
            session.variables.values, session.variables.user_defined = computed[-1]
        session.variables.names_set = {}
        raise
    if len(system) < len(items) or not _OF_NO_PLAN.issuperset(names):
        session.scope_changed()
    if audits:
        try:
            session.instance.audit.follow(session.instance.variables.values)
        except BaseException:
            session.instance.variables.values.update(old_globals)
            raise
        if session.statement.note is None and session.instance.audit.rules.on:
            hooks.stated(session, statement)  # this statement turns auditing on
    if "event_scheduler" in new_globals:
        session.instance.event_runs.changed()
    result = session.done()
    result.durable = ticket
    return result


def _store_retention(session: State, retention: str) -> None:
    from fauna.session import cluster_ddl, server_ddl

    session.must_be_writable(local=True)
    session.transactions.must_be_outermost()
    if session.transactions.explicit:
        raise SqlError(1179, "25000", f"{_RETENTION} cannot be set in a transaction; commit or roll back first")
    text = server_ddl.retention_ddl(session.storage.catalog, retention)
    if text is not None and session.instance.cluster is not None:
        cluster_ddl.run_on_cluster(session, text)
    elif text is not None:
        with session.storage.engine.space.freeing():
            server_ddl.run_locally(session.storage, text)


def assign_globals(session: State, changes: Mapping[str, Any]) -> None:
    """Assign validated global values; on a cluster, for all query nodes."""
    if session.instance.node is None:
        session.instance.variables.values.update(changes)
    elif changes:
        session.instance.node.share_globals(changes)


def _saved(session: State) -> _Saved:
    return session.variables.values.copy(), session.variables.user_defined.copy()


def _assign_all(session: State, items: Sequence[_Item], new_globals: dict[str, Any], saved: list[_Saved]) -> bool:
    """Compute all values, then `_assign` them."""
    with one_state(session, len(items)):
        computed = [(item, _value_of(session, item)) for item in items]
    saved.append(_saved(session))
    return _assign(session, computed, new_globals)


def _assign(session: State, computed: Sequence[tuple[_Item, Any]], new_globals: dict[str, Any]) -> bool:
    """Assign the session's values and collect the global ones.

    Return whether autocommit was turned on, which commits the transaction."""
    variables, commits = session.variables, False
    for item, value in computed:
        was_auto = variables.values["autocommit"]
        if isinstance(item, ast.SetNames):
            _set_names(session, item)
        elif isinstance(item, ast.SetUserVariable):
            user_variables.store(variables.user_defined, item.name, value)
        else:
            _set_variable(session, item, value, new_globals)
        commits = commits or bool(variables.values["autocommit"] and not was_auto)
    return commits


def _set_names(session: State, item: ast.SetNames) -> None:
    if item.character_set_only:
        charset = item.charset or "utf8mb4"
        values = session.variables.values
        session.variables.names(charset, None)
        values["collation_connection"] = values["collation_database"]
        values["character_set_connection"] = values["collation_database"].partition("_")[0]
        return
    session.variables.names(item.charset or "utf8mb4", item.collation)


def _value_of(session: State, item: _Item) -> Any:
    """Check that the session may make an assignment, and compute its right-hand side if that is an expression."""
    if isinstance(item, ast.SetNames):
        return None
    if isinstance(item, ast.SetUserVariable):
        from fauna.session.evaluation import evaluate

        return kept(*evaluate(session, item.value))
    variable = must_variable(item.name)
    name, of_server = variable.name, item.scope == "GLOBAL"
    if (
        session.security.granted_privileges is not None
        and not variable.read_only
        and (variable.scope != "session" or not of_server)
    ):
        must_hold(session, required_to_set(name, of_server=of_server))
    if session.remote is not None:
        must_be_settable(name, of_server=of_server)
    return _variable_value(session, item.value) if item.value is not None else None


def _set_variable(session: State, item: ast.SetSystemVariable, value: Any, new_globals: dict[str, Any]) -> None:
    variable = must_variable(item.name)
    name, given, of_server = variable.name, item.name, item.scope == "GLOBAL"
    variables = session.variables
    if item.value is None:
        is_built_in = of_server or name == "system_versioning_asof"  # its DEFAULT is the present
        value = new_globals[name] if name in new_globals and not is_built_in else variables.default(name, of_global=is_built_in)
    elif name == "system_versioning_asof":
        value = as_of.as_of_value(given, value, str(variables.values["time_zone"]))
    elif name in stop_words.TABLE_VARIABLES:
        stop_words.check_table(session, name, value)
    if of_server:
        if name == "read_only" and session.instance.is_read_only:
            raise error("OPTION_PREVENTS_STATEMENT", "--read-only")
        new_globals.update(global_changes(given, value))
        return
    if item.for_next_transaction:
        value = checked(variable, value, given)
        session.transactions.set_next(*((value, None) if isinstance(value, str) else (None, bool(value))))
        return
    if name == "max_allowed_packet" and checked(variable, value, given) != session.instance.variables.values[name]:
        # A higher value lifts a limit of the server, and a lower one turns the strings in a row policy into NULL.
        must_hold(session, required_to_set(name, of_server=True))
    if session.transactions.within and name not in OWN:
        session.bodies.overwritten.setdefault(name, variables.values.get(name))
    variables.set(given, value)
    session.transactions.session_default_changed(name)
    if name == "last_insert_id":
        session.diagnostics.last_insert_id = int(variables.values[name])


def _is_constant(item: _Item) -> bool:
    return isinstance(item, ast.SetNames) or isinstance(item, ast.SetSystemVariable) and _as_written(item.value) is not None


def _as_written(expr: ast.Expr | None) -> object:
    """Return the value of a word, a string or an integer; None for an expression that must be computed."""
    if isinstance(expr, ast.Name) and len(expr.parts) == 1:
        return expr.parts[0]
    if isinstance(expr, ast.Literal) and expr.kind is ast.LiteralKind.STRING and expr.charset is None:
        return expr.value
    return expr.value if isinstance(expr, ast.Literal) and isinstance(expr.value, int) and abs(expr.value) < 1 << 63 else None


def _variable_value(session: State, expr: ast.Expr) -> Any:
    if (written := _as_written(expr)) is not None:
        return written
    from fauna.session.evaluation import argument_value

    sql_type, value = argument_value(session, expr)
    if value is None:
        return None
    plain = to_python(sql_type)(value)
    if sql_type.kind is Kind.DECIMAL:
        return float(plain)
    return plain.decode("utf-8", "replace") if isinstance(plain, bytes) else plain


def set_for(session: State, statement: ast.SetForStatement) -> Result | LocalInfile:
    with holding(session, statement.settings) as held:
        result = session.run_inner(statement.statement)
        inside = {name: session.variables.values[name] for name in held}
    if isinstance(result, LocalInfile):
        return result.within(partial(_held_again, session, inside))
    return _held_for_later_results(session, inside, result)


def _held_for_later_results(session: State, inside: dict[str, Any], result: Result) -> Result:
    """Apply the statement's settings again when a CALL continues after this result."""
    if result.then is None:
        return result
    then = result.then

    def proceed(*, inline: bool) -> Result:
        with _held_again(session, inside):
            return _held_for_later_results(session, inside, then(inline=inline))

    result.then = proceed
    return result


@contextmanager
def _held_again(session: State, inside: dict[str, Any]) -> Iterator[None]:
    """Apply the values in `inside` within the context, and update them for the statement's next part."""
    outside = {name: session.variables.values[name] for name in inside}
    outer_sql_mode = session.outer_sql_mode
    if outer_sql_mode is None:
        session.outer_sql_mode = outside.get("sql_mode")
    session.variables.values.update(inside)
    session.scope_changed()
    try:
        yield
    finally:
        session.outer_sql_mode = outer_sql_mode
        inside.update({name: session.variables.values[name] for name in outside})
        session.variables.values.update(outside)
        session.scope_changed()


@contextmanager
def holding(session: State, settings: Sequence[ast.SetSystemVariable]) -> Iterator[set[str]]:
    """Apply the settings of SET STATEMENT … FOR within the context, and yield their names.  Only they are restored."""
    if session.statement.inline and has_side_effects(tuple(settings)):
        raise MustMove  # moving later would evaluate them again
    before, names_set_before = dict(session.variables.values), dict(session.variables.names_set)
    insert_id = session.diagnostics.last_insert_id
    held: set[str] = set()
    outer_sql_mode = session.outer_sql_mode
    if outer_sql_mode is None and any(item.name.lower() == "sql_mode" for item in settings):
        session.outer_sql_mode = before["sql_mode"]
    try:
        if _assign_all(session, settings, {}, []):
            table_access.check_commit(session)
            session.transactions.commit()
        session.scope_changed()
        session.current_scope()
        if session.bodies.frame is None:  # in a body, the client statement's time limit applies
            session.watch.clear(max_statement_time_s=session.variables.values["max_statement_time"])
        held = {must_variable(item.name).name for item in settings}
        # Setting one variable can change another, as a collation changes its character set.
        held |= {name for name, value in session.variables.values.items() if value != before.get(name)}
        yield held
    finally:
        session.outer_sql_mode = outer_sql_mode
        if held:
            before |= {name: value for name, value in session.variables.values.items() if name not in held}
            names_set_before |= {name: None for name in session.variables.names_set if name not in held}
        session.variables.values, session.variables.names_set = before, names_set_before
        if any(item.name.lower() in ("last_insert_id", "identity") for item in settings):
            session.diagnostics.last_insert_id = insert_id
        session.scope_changed()
