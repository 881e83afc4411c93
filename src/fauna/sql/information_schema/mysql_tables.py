"""The grant tables of `mysql`, with MariaDB's columns, for tools that read them.

They are changed by CREATE USER, GRANT and similar statements, and by the rows of a dump (`dumped_accounts`).  The other
tables of `mysql` exist but are empty.  Reading them needs SELECT on `mysql`, as for any table.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from fauna.access.acl import StoredAccount
from fauna.access.privileges import GRANT_OPTION, Grants, Privileges
from fauna.parser.privilege_words import MARIADB
from fauna.sql.information_schema import definitions
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sqltypes import BIGINT_TYPE, BYTES_MAX, Kind, ResultColumn, Row, SqlType, Stored, decimal_type, varchar

ONLY_IN_DUMPS: Final = frozenset({
    "component", "default_roles", "engine_cost", "global_grants", "gtid_executed", "ndb_binlog_index", "password_history",
    "server_cost", "role_edges", "slave_master_info", "slave_relay_log_info", "slave_worker_info", "host",
    "replication_asynchronous_connection_failover", "replication_asynchronous_connection_failover_managed",
    "replication_group_configuration_version", "replication_group_member_actions",
})  # fmt: skip
"""System tables of MySQL or of older MariaDB versions."""
SCHEMA: Final = "mysql"
NEVER: Final = "0000-00-00 00:00:00"
"""The placeholder for a grant's time, which is recorded in the chain instead."""
_UNSAID: Final = ""  # likewise for the grantor

BITS: Final = (*MARIADB[:10], GRANT_OPTION, *MARIADB[10:])
"""The privilege that each bit of `access` in mysql.global_priv stands for."""
_SHORT: Final = {
    "SHOW DATABASES": "Show_db", "CREATE TEMPORARY TABLES": "Create_tmp_table", "REPLICATION SLAVE": "Repl_slave",
    "BINLOG MONITOR": "Repl_client", GRANT_OPTION: "Grant",
}  # fmt: skip
ON_SERVER: Final = BITS[: BITS.index("DELETE HISTORY") + 1]
ON_DATABASE: Final = (
    "SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", GRANT_OPTION, "REFERENCES", "INDEX", "ALTER",
    "CREATE TEMPORARY TABLES", "LOCK TABLES", "CREATE VIEW", "SHOW VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "EXECUTE", "EVENT",
    "TRIGGER", "DELETE HISTORY",
)  # fmt: skip
ON_TABLE: Final = {
    "SELECT": "Select", "INSERT": "Insert", "UPDATE": "Update", "DELETE": "Delete", "CREATE": "Create", "DROP": "Drop",
    GRANT_OPTION: "Grant", "REFERENCES": "References", "INDEX": "Index", "ALTER": "Alter", "CREATE VIEW": "Create View",
    "SHOW VIEW": "Show view", "TRIGGER": "Trigger", "DELETE HISTORY": "Delete versioning rows",
}  # fmt: skip
ON_COLUMN: Final = {"SELECT": "Select", "INSERT": "Insert", "UPDATE": "Update", "REFERENCES": "References"}
ON_ROUTINE: Final = {"EXECUTE": "Execute", "ALTER ROUTINE": "Alter Routine", GRANT_OPTION: "Grant"}
SSL_TYPES: Final = ("", "ANY", "X509", "SPECIFIED")


def flag_name(privilege: str) -> str:
    """Return a privilege's column name, such as Select_priv for SELECT."""
    return _SHORT.get(privilege, privilege.capitalize().replace(" ", "_")) + "_priv"


# ── types ────────────────────────────────────────────────────────────────────────────────────────────────────────

_BINARY: Final = "utf8mb3_bin"
_HOST: Final = ("Host", SqlType(Kind.CHAR, 255, collation=_BINARY))
_USER: Final = ("User", SqlType(Kind.CHAR, 128, collation=_BINARY))
_DATABASE: Final = ("Db", SqlType(Kind.CHAR, 64, collation=_BINARY))
_TEXT: Final = SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")
_COUNT: Final = SqlType(Kind.BIGINT, 20, unsigned=True)
_FLAG: Final = SqlType(Kind.ENUM, 1, collation="utf8mb3_general_ci", members=("N", "Y"))
_GRANTED_AT: Final = ("Timestamp", SqlType(Kind.TIMESTAMP, 0))
_GRANTOR: Final = ("Grantor", SqlType(Kind.VARCHAR, 384, collation=_BINARY))


def _name(column: str) -> tuple[str, SqlType]:
    return column, SqlType(Kind.CHAR, 64, collation=_BINARY)


def _set(members: Iterable[str]) -> SqlType:
    names = tuple(members)
    return SqlType(Kind.SET, len(",".join(names)), collation="utf8mb3_general_ci", members=names)


def _columns(table: str, *columns: tuple[str, SqlType]) -> tuple[ResultColumn, ...]:
    return tuple([ResultColumn(name, sql_type, False, SCHEMA, table, table, name) for name, sql_type in columns])


# ── rows ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def _flags(privileges: Privileges, wanted: Iterable[str]) -> list[Stored]:
    return [2 if each in privileges else 1 for each in wanted]


def _bits(privileges: Privileges, wanted: Iterable[str]) -> int:
    return sum(1 << at for at, each in enumerate(wanted) if each in privileges)


def _user(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        account, options = context.acl.accounts.get(name), document.options
        stored = account.authentication_string if account is not None else ""
        plugin = account.plugin if account is not None else ""
        yield (
            name.host, name.user, stored if plugin == "mysql_native_password" else "",
            *["Y" if each in document.grants.server else "N" for each in ON_SERVER],
            SSL_TYPES[int(options.get("ssl_type", 0))],
            *[str(options.get(each, "")) for each in ("ssl_cipher", "x509_issuer", "x509_subject")],
            *[int(options.get(each, 0)) for each in ("max_questions", "max_updates", "max_connections", "max_user_connections")],
            plugin, stored, "Y" if options.get("password_last_changed", 1) == 0 else "N", "N" if name.host else "Y",
            document.default_role, round(float(options.get("max_statement_time", 0)) * 1_000_000),
        )  # fmt: skip


def _global_priv(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        account = context.acl.accounts.get(name)
        saved: dict[str, object] = {"access": _bits(document.grants.server, BITS)}
        saved |= _proof(account) if account is not None else {"is_role": True}
        saved |= {"default_role": document.default_role} if document.default_role else {}
        yield name.host, name.user, json.dumps(saved | dict(document.options), ensure_ascii=False, separators=(",", ":"))


def _proof(account: StoredAccount) -> dict[str, object]:
    return {"plugin": account.plugin, "authentication_string": account.authentication_string}


def _db(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        for database, privileges in document.grants.databases.items():
            yield name.host, database, name.user, *_flags(privileges, ON_DATABASE)


def _tables_priv(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        columns = _of_columns(document.grants)
        for table in dict.fromkeys([*document.grants.tables, *columns]):
            whole = _bits(document.grants.tables.get(table, frozenset()), ON_TABLE)
            single = _bits(columns.get(table, frozenset()), ON_COLUMN)
            yield name.host, table[0], name.user, table[1], _UNSAID, NEVER, whole, single


def _of_columns(grants: Grants) -> dict[tuple[str, str], Privileges]:
    """Return, by table, the privileges granted on any of its columns."""
    found: dict[tuple[str, str], Privileges] = {}
    for (database, table, _), privileges in grants.columns.items():
        found[database, table] = found.get((database, table), frozenset()) | privileges
    return found


def _columns_priv(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        for (database, table, column), privileges in document.grants.columns.items():
            yield name.host, database, name.user, table, column, NEVER, _bits(privileges, ON_COLUMN)


def _procs_priv(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        for (database, kind, routine), privileges in document.grants.routines.items():
            number = 1 if kind == "FUNCTION" else 2
            yield name.host, database, name.user, routine, number, _UNSAID, _bits(privileges, ON_ROUTINE), NEVER


def _roles_mapping(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        for role, admin in document.roles.items():
            yield name.host, name.user, role, 2 if admin else 1


def _proxies_priv(context: InfoContext) -> Iterator[Row]:
    for name, document in context.acl.documents():
        for proxied, may_grant in document.proxies.items():
            yield name.host, name.user, proxied.host, proxied.user, int(may_grant), _UNSAID, NEVER


def _nothing(context: InfoContext) -> Iterator[Row]:
    yield from ()


_OTHERS: Final = definitions.load("mysql_definitions.json", SCHEMA)
COLUMNS: Final[dict[str, tuple[ResultColumn, ...]]] = {
    "user": _columns(
        "user", _HOST, _USER, ("Password", _TEXT), *[(flag_name(each), varchar(1)) for each in ON_SERVER],
        ("ssl_type", varchar(9)), *[(each, _TEXT) for each in ("ssl_cipher", "x509_issuer", "x509_subject")],
        *[(each, _COUNT) for each in ("max_questions", "max_updates", "max_connections")], ("max_user_connections", BIGINT_TYPE),
        ("plugin", _TEXT), ("authentication_string", _TEXT), ("password_expired", varchar(1)), ("is_role", varchar(1)),
        ("default_role", _TEXT), ("max_statement_time", decimal_type(12, 6)),
    ),
    "global_priv": _columns("global_priv", _HOST, _USER, ("Priv", _TEXT)),
    "db": _columns("db", _HOST, _DATABASE, _USER, *[(flag_name(each), _FLAG) for each in ON_DATABASE]),
    "tables_priv": _columns(
        "tables_priv", _HOST, _DATABASE, _USER, _name("Table_name"), _GRANTOR, _GRANTED_AT,
        ("Table_priv", _set(ON_TABLE.values())), ("Column_priv", _set(ON_COLUMN.values())),
    ),
    "columns_priv": _columns(
        "columns_priv", _HOST, _DATABASE, _USER, _name("Table_name"), _name("Column_name"), _GRANTED_AT,
        ("Column_priv", _set(ON_COLUMN.values())),
    ),
    "procs_priv": _columns(
        "procs_priv", _HOST, _DATABASE, _USER, ("Routine_name", SqlType(Kind.CHAR, 64, collation="utf8mb3_general_ci")),
        ("Routine_type", SqlType(Kind.ENUM, 12, collation=_BINARY, members=("FUNCTION", "PROCEDURE", "PACKAGE", "PACKAGE BODY"))),
        _GRANTOR, ("Proc_priv", _set(ON_ROUTINE.values())), _GRANTED_AT,
    ),
    "roles_mapping": _columns(
        "roles_mapping", _HOST, _USER, ("Role", SqlType(Kind.CHAR, 128, collation=_BINARY)), ("Admin_option", _FLAG)
    ),
    "proxies_priv": _columns(
        "proxies_priv", _HOST, _USER, ("Proxied_host", _HOST[1]), ("Proxied_user", _USER[1]),
        ("With_grant", SqlType(Kind.TINYINT, 1)), _GRANTOR, _GRANTED_AT,
    ),
    **_OTHERS,
}  # fmt: skip
ROWS: Final[dict[str, Callable[[InfoContext], Iterable[Row]]]] = {
    "user": _user, "global_priv": _global_priv, "db": _db, "tables_priv": _tables_priv, "columns_priv": _columns_priv,
    "procs_priv": _procs_priv, "roles_mapping": _roles_mapping, "proxies_priv": _proxies_priv,
    **dict.fromkeys(_OTHERS, _nothing),
}  # fmt: skip
