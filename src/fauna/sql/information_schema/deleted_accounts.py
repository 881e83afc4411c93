"""The effect on accounts and grants of deleting a row from a `mysql` table; the inverse of `dumped_accounts`.

Deleting an account also deletes its grants.  In MariaDB they remain, and apply to the next account with that name.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping
from dataclasses import replace
from typing import Final

from fauna.access.acl import AclSnapshot, Name
from fauna.access.privileges import Grants
from fauna.sql.information_schema.dumped_accounts import Values, holder


def _without[Key: Hashable, Value](held: Mapping[Key, Value], *gone: Key) -> dict[Key, Value]:
    return {key: value for key, value in held.items() if key not in gone}


def _account(acl: AclSnapshot, row: Values) -> AclSnapshot:
    name = holder(row)
    return acl.without_accounts([name]) if name.host else acl.without_roles([name.user])


def _with_grants(acl: AclSnapshot, row: Values, changed: Callable[[Grants], Grants]) -> AclSnapshot:
    """Apply `changed` to the grants of the row's grantee, unless that grantee is already gone."""
    document = acl.document(holder(row))
    if document is None:
        return acl
    return acl.with_document(holder(row), replace(document, grants=changed(document.grants)))


def _db(acl: AclSnapshot, row: Values) -> AclSnapshot:
    return _with_grants(acl, row, lambda grants: replace(grants, databases=_without(grants.databases, str(row["db"]))))


def _whole_table(acl: AclSnapshot, row: Values) -> AclSnapshot:
    table = str(row["db"]), str(row["table_name"])
    return _with_grants(acl, row, lambda grants: replace(grants, tables=_without(grants.tables, table)))


def _tables_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    """Remove a table grant together with its column grants."""
    table = str(row["db"]), str(row["table_name"])

    def changed(grants: Grants) -> Grants:
        return replace(grants, columns=_without(grants.columns, *[key for key in grants.columns if key[:2] == table]))

    return _with_grants(_whole_table(acl, row), row, changed)


def _columns_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    column = str(row["db"]), str(row["table_name"]), str(row["column_name"])
    return _with_grants(acl, row, lambda grants: replace(grants, columns=_without(grants.columns, column)))


def _procs_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    routine = str(row["db"]), str(row["routine_type"]), str(row["routine_name"]).lower()
    return _with_grants(acl, row, lambda grants: replace(grants, routines=_without(grants.routines, routine)))


def _roles_mapping(acl: AclSnapshot, row: Values) -> AclSnapshot:
    document = acl.document(holder(row))
    if document is None:
        return acl
    role = str(row["role"])
    default = "" if document.default_role == role else document.default_role
    return acl.with_document(holder(row), replace(document, roles=_without(document.roles, role), default_role=default))


def _proxies_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    document = acl.document(holder(row))
    if document is None:
        return acl
    proxied = Name(str(row["proxied_user"]), str(row["proxied_host"]))
    return acl.with_document(holder(row), replace(document, proxies=_without(document.proxies, proxied)))


DELETED: Final[Mapping[str, Callable[[AclSnapshot, Values], AclSnapshot]]] = {
    "global_priv": _account, "user": _account, "db": _db, "tables_priv": _tables_priv, "columns_priv": _columns_priv,
    "procs_priv": _procs_priv, "roles_mapping": _roles_mapping, "proxies_priv": _proxies_priv,
}  # fmt: skip
"""The handler for a deleted row, by table."""
REPLACED: Final = {**DELETED, "tables_priv": _whole_table}
"""The handler for a row that another row replaces, by table."""
