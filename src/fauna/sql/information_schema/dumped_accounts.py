"""Accounts and grants from the rows that a full dump inserts into the `mysql` tables; the inverse of `mysql_tables`.

A dump lists these tables by name, so a grant may precede its account, which cannot log in until its own row arrives.  The
rows may be from MariaDB's tables or from MySQL's, whose accounts are in `user`.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from fauna.access.acl import AclSnapshot, Document, Name, Option, StoredAccount
from fauna.access.granting import SERVER, Level, granted, held, revoked
from fauna.access.passwords import NO_PASSWORD_MATCHES, PLUGINS, is_stored_password
from fauna.access.privileges import GRANT_OPTION
from fauna.errors import error
from fauna.sql.information_schema.mysql_tables import (
    BITS,
    ON_COLUMN,
    ON_DATABASE,
    ON_ROUTINE,
    ON_SERVER,
    ON_TABLE,
    SSL_TYPES,
    flag_name,
)

Values = Mapping[str, Any]
"""The values of one row, by lower-case column name."""
_LIMITS: Final = ("max_questions", "max_updates", "max_connections", "max_user_connections")
_OPTIONS: Final = (
    "ssl_type", "ssl_cipher", "x509_issuer", "x509_subject", *_LIMITS, "max_statement_time", "account_locked",
    "password_lifetime", "password_last_changed",
)  # fmt: skip
_PASSWORD_RULES: Final = {
    "password_lifetime": "password_lifetime", "password_reuse_history": "password_history",
    "password_reuse_time": "password_reuse_days", "failed_login_attempts": "failed_login_attempts",
    "password_lock_time_days": "password_lock_time_days",
}  # fmt: skip
"""Account options by MySQL's names for them."""
_FACTORS: Final = "multi_factor_authentication"


def holder(row: Values) -> Name:
    return Name(str(row["user"]), str(row["host"] or "").lower())


def _with(acl: AclSnapshot, name: Name) -> tuple[AclSnapshot, Document]:
    """Return a snapshot in which the account or role exists, and its document."""
    if not name.host:
        return acl, acl.roles.get(name.user) or Document()
    if name not in acl.accounts:
        acl = acl.with_account(StoredAccount(*name, PLUGINS[-1], NO_PASSWORD_MATCHES))
    return acl, acl.accounts[name].document


def _granted(acl: AclSnapshot, name: Name, level: Level, privileges: Iterable[str], column: str = "") -> AclSnapshot:
    """Apply a grant row.  At the server and database levels, it replaces the privileges held before."""
    acl, document = _with(acl, name)
    grants, named = document.grants, set(privileges)
    if not column and named >= level.all & _MARIADB_S:
        named |= level.all  # DECRYPT, too, as GRANT ALL has it
    if not level.table:
        grants = revoked(grants, level, dict.fromkeys(held(grants, level), ()))
    grants = granted(grants, level, dict.fromkeys(named, (column,) if column else ()))
    return acl.with_document(name, replace(document, grants=grants))


_MARIADB_S: Final = frozenset(BITS)


# ── accounts ─────────────────────────────────────────────────────────────────────────────────────────────────────


def _global_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    """Apply a row of MariaDB's global_priv, which has a JSON document per account and role."""
    saved = json.loads(row["priv"])
    name, access = holder(row), int(saved.get("access", 0))
    privileges = [each for at, each in enumerate(BITS) if access >> at & 1]
    if saved.get("is_role"):
        return _granted(acl, Name(name.user), SERVER, privileges)
    ways = [saved | way for way in saved.get("auth_or", ())] or [saved]
    options = {key: saved[key] for key in _OPTIONS if key in saved}
    return _account(acl, name, privileges, ways, options, str(saved.get("default_role", "")))


def _user(acl: AclSnapshot, row: Values) -> AclSnapshot:
    """Apply a row of `user` from MySQL or from MariaDB before 10.4, which has a column per privilege."""
    name = holder(row)
    flags = {each: row[flag_name(each).lower()] == "Y" for each in ON_SERVER if flag_name(each).lower() in row}
    privileges = [each for each, is_held in flags.items() if is_held]
    if all(is_held or each == GRANT_OPTION for each, is_held in flags.items()):
        privileges += SERVER.all
    attributes = _attributes(row)
    withheld = _partly_revoked(attributes)
    privileges = [each for each in privileges if each not in withheld]
    if row.get("is_role") == "Y":
        return _granted(acl, Name(name.user), SERVER, privileges)
    way = {
        "plugin": _text(row.get("plugin")) or "mysql_native_password",
        "authentication_string": _text(row.get("authentication_string")) or _text(row.get("password")),
    }
    options: dict[str, Option] = {key: int(row[key]) for key in _LIMITS if int(row.get(key) or 0)}
    if row.get("ssl_type"):
        options["ssl_type"] = SSL_TYPES.index(str(row["ssl_type"]))
        options |= {key: _text(row.get(key)) for key in ("ssl_cipher", "x509_issuer", "x509_subject")}
    if row.get("account_locked") == "Y" or attributes.get(_FACTORS):
        options["account_locked"] = True
    if "metadata" in attributes:
        options["attribute"] = json.dumps(attributes["metadata"], ensure_ascii=False)
    return _account(acl, name, privileges, [way], options | _password_options(row), _text(row.get("default_role")))


def _password_options(row: Values) -> dict[str, Option]:
    given = {**row, **_attributes(row).get("Password_locking", {})}
    options: dict[str, Option] = {
        option: int(given[key]) for key, option in _PASSWORD_RULES.items() if given.get(key) is not None
    }
    if row.get("password_require_current") == "Y":
        options["password_require_current"] = True
    if row.get("password_expired") == "Y":
        options["password_last_changed"] = 0
    elif (changed := _text(row.get("password_last_changed"))) > "1970":  # dumps are in UTC
        options["password_last_changed"] = int(datetime.fromisoformat(changed).replace(tzinfo=UTC).timestamp())
    return options


def _attributes(row: Values) -> Mapping[str, Any]:
    """Return MySQL's User_attributes."""
    return dict(json.loads(row.get("user_attributes") or "{}"))


def _partly_revoked(attributes: Mapping[str, Any]) -> set[str]:
    """Return the global privileges that MySQL withholds for some database, which a grant here cannot express."""
    named = {privilege for each in attributes.get("Restrictions", ()) for privilege in each["Privileges"]}
    return {GRANT_OPTION if each == "GRANT" else each for each in named}


def lost_access(row: Values) -> Iterator[str]:
    """Describe the access that an account loses because it uses a feature of MySQL that FaunaDB lacks."""
    attributes, name = _attributes(row), holder(row)
    if withheld := _partly_revoked(attributes):
        yield f"partial revokes, so {name} loses {', '.join(sorted(withheld))} ON *.*; grant that for each database"
    if attributes.get(_FACTORS):
        yield f"multifactor authentication, so {name} is locked"
    if attributes.get("additional_password"):
        yield f"loading a secondary password, so {name} has only its primary one"


def _account(
    acl: AclSnapshot, name: Name, privileges: list[str], ways: list[Any], options: Mapping[str, Option], default_role: str
) -> AclSnapshot:
    """Apply an account row.  `ways` lists the authentication methods; the last password-based one is used."""
    found = [(way["plugin"], way.get("authentication_string", "")) for way in ways if way.get("plugin") in PLUGINS]
    plugin, stored = next((way for way in reversed(found) if is_stored_password(*way)), (PLUGINS[-1], NO_PASSWORD_MATCHES))
    acl, document = _with(acl, name)
    account = acl.accounts[name]
    document = replace(account.document, options=dict(options), default_role=default_role)
    account = replace(account, plugin=plugin, authentication_string=stored, document=document)
    return _granted(acl.with_account(account), name, SERVER, privileges)


def _text(value: Any) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else str(value or "")


# ── what has been granted ────────────────────────────────────────────────────────────────────────────────────────


def _db(acl: AclSnapshot, row: Values) -> AclSnapshot:
    privileges = [each for each in ON_DATABASE if row.get(flag_name(each).lower()) == "Y"]
    return _granted(acl, holder(row), Level(str(row["db"])), privileges)


def _listed(text: Any, words: Mapping[str, str]) -> list[str]:
    """Parse a privilege list such as 'Select,Insert'."""
    named = set(_text(text).lower().split(","))
    return [privilege for privilege, word in words.items() if word.lower() in named]


def _tables_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    privileges = _listed(row["table_priv"], ON_TABLE)
    return _granted(acl, holder(row), Level(str(row["db"]), str(row["table_name"])), privileges) if privileges else acl


def _columns_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    level, column = Level(str(row["db"]), str(row["table_name"])), str(row["column_name"])
    return _granted(acl, holder(row), level, _listed(row["column_priv"], ON_COLUMN), column)


def _procs_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    level = Level(str(row["db"]), str(row["routine_name"]).lower(), str(row["routine_type"]))
    return _granted(acl, holder(row), level, _listed(row["proc_priv"], ON_ROUTINE))


def _roles_mapping(acl: AclSnapshot, row: Values) -> AclSnapshot:
    role, name = str(row["role"]), holder(row)
    acl, document = _with(acl, name)
    if not name.host and name.user not in acl.roles:
        acl = acl.with_document(name, document)
    if role not in acl.roles:
        acl = acl.with_document(Name(role), Document())
    return acl.with_role_granted(role, name, admin=row["admin_option"] == "Y")


def _proxies_priv(acl: AclSnapshot, row: Values) -> AclSnapshot:
    name = holder(row)
    acl, document = _with(acl, name)
    proxied = Name(str(row["proxied_user"]), str(row["proxied_host"]).lower() or "%")
    return acl.with_document(name, replace(document, proxies={**document.proxies, proxied: bool(row["with_grant"])}))


TAKERS: Final[Mapping[str, Callable[[AclSnapshot, Values], AclSnapshot]]] = {
    "global_priv": _global_priv, "user": _user, "db": _db, "tables_priv": _tables_priv, "columns_priv": _columns_priv,
    "procs_priv": _procs_priv, "roles_mapping": _roles_mapping,
    "proxies_priv": _proxies_priv,
}  # fmt: skip
"""The handler for an inserted row, by table."""


def with_row(acl: AclSnapshot, table: str, row: Values) -> AclSnapshot:
    """Apply an inserted row; raise error 1292 if it lacks a column or has a value that no server writes."""
    try:
        return TAKERS[table](acl, row)
    except AttributeError, KeyError, OverflowError, RecursionError, TypeError, ValueError:
        # The values stay out of the message, because they include password hashes.
        raise error("WRONG_VALUE", f"mysql.{table}", f"the row of {row['user']}; use CREATE USER and GRANT instead") from None
