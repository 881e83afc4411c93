"""What is left of accounts and grants when a row of a table of `mysql` is gone: the other way round than `dumped_accounts`.

An account takes all it was granted with it.  In MariaDB that stays behind, and is there again for the next account of that name.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from dataclasses import replace
from typing import Final, TypeVar

from fauna.access.acl import Name, Roster
from fauna.access.privileges import Grants
from fauna.sql.information_schema.dumped_accounts import Values, holder

Key = TypeVar("Key", bound=Hashable)
Value = TypeVar("Value")


def _without(held: Mapping[Key, Value], *gone: Key) -> dict[Key, Value]:
    return {key: value for key, value in held.items() if key not in gone}


def _account(roster: Roster, row: Values) -> Roster:
    name = holder(row)
    return roster.without_accounts([name]) if name.host else roster.without_roles([name.user])


def _with_grants(roster: Roster, row: Values, changed: Callable[[Grants], Grants]) -> Roster:
    """The same, when whose they were is gone already."""
    document = roster.document(holder(row))
    if document is None:
        return roster
    return roster.with_document(holder(row), replace(document, grants=changed(document.grants)))


def _db(roster: Roster, row: Values) -> Roster:
    return _with_grants(roster, row, lambda grants: replace(grants, databases=_without(grants.databases, str(row["db"]))))


def _whole_table(roster: Roster, row: Values) -> Roster:
    table = str(row["db"]), str(row["table_name"])
    return _with_grants(roster, row, lambda grants: replace(grants, tables=_without(grants.tables, table)))


def _tables_priv(roster: Roster, row: Values) -> Roster:
    """What was granted on its columns goes with it."""
    table = str(row["db"]), str(row["table_name"])

    def changed(grants: Grants) -> Grants:
        return replace(grants, columns=_without(grants.columns, *[key for key in grants.columns if key[:2] == table]))

    return _with_grants(_whole_table(roster, row), row, changed)


def _columns_priv(roster: Roster, row: Values) -> Roster:
    column = str(row["db"]), str(row["table_name"]), str(row["column_name"])
    return _with_grants(roster, row, lambda grants: replace(grants, columns=_without(grants.columns, column)))


def _procs_priv(roster: Roster, row: Values) -> Roster:
    routine = str(row["db"]), str(row["routine_type"]), str(row["routine_name"]).lower()
    return _with_grants(roster, row, lambda grants: replace(grants, routines=_without(grants.routines, routine)))


def _roles_mapping(roster: Roster, row: Values) -> Roster:
    document = roster.document(holder(row))
    if document is None:
        return roster
    role = str(row["role"])
    default = "" if document.default_role == role else document.default_role
    return roster.with_document(holder(row), replace(document, roles=_without(document.roles, role), default_role=default))


def _proxies_priv(roster: Roster, row: Values) -> Roster:
    document = roster.document(holder(row))
    if document is None:
        return roster
    proxied = Name(str(row["proxied_user"]), str(row["proxied_host"]))
    return roster.with_document(holder(row), replace(document, proxies=_without(document.proxies, proxied)))


DELETED: Final[Mapping[str, Callable[[Roster, Values], Roster]]] = {
    "global_priv": _account, "user": _account, "db": _db, "tables_priv": _tables_priv, "columns_priv": _columns_priv,
    "procs_priv": _procs_priv, "roles_mapping": _roles_mapping, "proxies_priv": _proxies_priv,
}  # fmt: skip
"""By table."""
REPLACED: Final = {**DELETED, "tables_priv": _whole_table}
"""The same, where another row comes in its place."""
