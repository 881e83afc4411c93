"""UPDATE and DELETE of account rows in `mysql`, as used by server hardening scripts.

The changes take effect immediately.  MariaDB waits for FLUSH PRIVILEGES, so a replaced password stays valid until then, as
the scripts expect.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from fauna.access.acl import ROOT, AclSnapshot, Name
from fauna.access.passwords import NO_PASSWORD_MATCHES, PLUGINS
from fauna.errors import SqlError, error, unsupported
from fauna.parser import ast
from fauna.result import Result
from fauna.session.accounts.changed_accounts import change
from fauna.session.accounts.names import LOCAL_ROOT, ROOT_EVERYWHERE
from fauna.session.accounts.policy_grantees import must_be_unnamed
from fauna.session.audit import hooks
from fauna.session.evaluation import queried
from fauna.session.status.session_counters import rows_matched
from fauna.sql.information_schema import mysql_tables
from fauna.sql.information_schema.deleted_accounts import DELETED, REPLACED
from fauna.sql.information_schema.dumped_accounts import TAKERS
from fauna.sqltypes import Kind, MustMove, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_ACCOUNTS: Final = ("global_priv", "user")
Values = dict[str, Any]


def write(session: State, table: str, statement: ast.Update | ast.Delete) -> Result:
    """Run the UPDATE or DELETE for a session that has all privileges."""
    if table == "user" and isinstance(statement, ast.Update):
        raise error("VIEW_INVALID", mysql_tables.SCHEMA, table)  # in MariaDB, `user` is a view that allows only DELETE
    if session.statement.inline:
        raise MustMove
    session.must_be_writable()
    if session.instance.audit.rules.on:
        hooks.stated(session, statement)
    return _delete(session, table, statement) if isinstance(statement, ast.Delete) else _update(session, table, statement)


def _change(session: State, operation: str, changed: Callable[[AclSnapshot], AclSnapshot]) -> None:
    """Apply a change of the accounts, unless it removes a name that a row policy uses."""
    before = session.instance.accounts.acl
    after = changed(before)
    roles = [Name(role) for role in before.roles if role not in after.roles]
    must_be_unnamed(session, operation, [*[name for name in before.accounts if name not in after.accounts], *roles])
    change(session, changed)


# ── DELETE ───────────────────────────────────────────────────────────────────────────────────────────────────────


def _delete(session: State, table: str, statement: ast.Delete) -> Result:
    if statement.returning:
        raise unsupported(f"RETURNING on mysql.{table}")
    found = [before for before, _ in _rows(session, table, statement, ())]
    notes: list[SqlError] = []

    def changed(acl: AclSnapshot) -> AclSnapshot:
        left = acl
        for row in found:
            left = DELETED[table](left, row)
        if ROOT_EVERYWHERE in acl.accounts and not left.of_user(ROOT):
            root = replace(acl.accounts[ROOT_EVERYWHERE], host=LOCAL_ROOT.host)
            left = left.with_account(root)
            notes[:] = [error("ROOT_STAYS", ROOT_EVERYWHERE, LOCAL_ROOT)]
        return left

    if found and table in DELETED:
        _change(session, "DELETE", changed)
    if notes:
        session.instance.sessions.renamed(ROOT_EVERYWHERE, LOCAL_ROOT)
    for note in notes:
        session.diagnostics.context.warn_error(note, "Note")
    return session.done(affected=len(found))


# ── UPDATE ───────────────────────────────────────────────────────────────────────────────────────────────────────


def _update(session: State, table: str, statement: ast.Update) -> Result:
    found = _rows(session, table, statement, statement.assignments)
    pairs = [(before, after) for before, after in found if before != after]
    for before, after in pairs:
        if table in _ACCOUNTS:
            _must_open(before, after)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for before, after in pairs:
            same = table in _ACCOUNTS and (before["host"], before["user"]) == (after["host"], after["user"])
            taken = TAKERS[table](acl if same else REPLACED[table](acl, before), after)
            acl = _until_flush(acl, taken, Name(after["user"], after["host"])) if same else taken
        return acl

    if pairs:
        _change(session, "UPDATE", changed)
    context = session.diagnostics.context
    info = rows_matched(len(found), len(pairs), context.warnings_count)
    return session.done(affected=len(pairs), info=info)


def _until_flush(before: AclSnapshot, after: AclSnapshot, name: Name) -> AclSnapshot:
    """Keep the old password valid until FLUSH PRIVILEGES, unless the account already has a secondary password."""
    if name not in before.accounts:
        return after
    old, new = before.accounts[name], after.accounts[name]
    stored = old.authentication_string
    if stored in ("", NO_PASSWORD_MATCHES, new.authentication_string) or new.document.retained:
        return after
    return after.with_account(new.with_retained(stored, until_flush=True))


def _must_open(before: Values, after: Values) -> None:
    """Raise error 1524 if the change replaces password authentication with an unavailable plugin."""
    try:
        was, document = json.loads(before["priv"]), json.loads(after["priv"] or "")
    except ValueError:
        document = None
    if not isinstance(document, dict):
        raise error("CONSTRAINT_FAILED", "global_priv.Priv", mysql_tables.SCHEMA, "global_priv")
    if was.get("authentication_string") == NO_PASSWORD_MATCHES:
        return
    ways = [document, *[way for way in document.get("auth_or", ()) if isinstance(way, dict)]]
    missing = [str(way["plugin"]) for way in ways if way.get("plugin", PLUGINS[0]) not in PLUGINS]
    if missing and document.get("authentication_string", NO_PASSWORD_MATCHES) in ("", NO_PASSWORD_MATCHES):
        raise error("PLUGIN_IS_NOT_LOADED", missing[0])


# ── rows ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def _rows(
    session: State, table: str, statement: ast.Update | ast.Delete, assignments: Sequence[ast.Assignment]
) -> list[tuple[Values, Values]]:
    """Return each matching row before and after the assignments, keyed by column name."""
    columns = {each.name.lower(): each for each in mysql_tables.COLUMNS[table]}
    names = [each.column.parts[-1].lower() for each in assignments]
    for name, assignment in zip(names, assignments, strict=True):
        if name not in columns:
            raise error("BAD_FIELD", ".".join(assignment.column.parts), "SET")
    read = [ast.SelectItem(ast.Name((column.name,)), None, "") for column in columns.values()]
    wanted = [ast.SelectItem(each.value, f"set{at}", "") for at, each in enumerate(assignments)]
    query = ast.Select((*read, *wanted), statement.source, statement.where, order_by=statement.order_by, limit=statement.limit)
    types, rows = queried(session, query)
    found = []
    for at, row in enumerate(rows, 1):
        before = {name: _shown(types[index], row[index]) for index, name in enumerate(columns)}
        after = dict(before)
        for index, name in enumerate(names, len(columns)):
            after[name] = _assigned(columns[name].name, columns[name].sql_type, row[index], at)
        found.append((before, after))
    return found


def _shown(sql_type: SqlType, value: Stored) -> Any:
    """Return ENUM and SET values as text, as in dumps."""
    if not isinstance(value, int):
        return value
    if sql_type.kind is Kind.ENUM:
        return sql_type.members[value - 1] if value else ""
    if sql_type.kind is Kind.SET:
        return ",".join([member for at, member in enumerate(sql_type.members) if value >> at & 1])
    return value


def _assigned(column: str, sql_type: SqlType, value: Stored, row: int) -> Any:
    """Validate an assigned value; raise error 1048 or 1265."""
    if value is None:
        raise error("BAD_NULL", column)
    if sql_type.kind not in (Kind.ENUM, Kind.SET):
        return value
    if isinstance(value, int):
        return _shown(sql_type, value)
    members = {member.lower(): member for member in sql_type.members}
    words = str(value).lower().split(",") if sql_type.kind is Kind.SET and value else [str(value).lower()] if value else []
    if any(word not in members for word in words):
        raise error("WARN_DATA_TRUNCATED", column, row)
    return ",".join([members[word] for word in words])
