"""SHOW GRANTS and SHOW CREATE USER: the statements that recreate an account or role, in MariaDB's form."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from fauna.access.acl import PUBLIC, AclSnapshot, Document, Name, Option, StoredAccount
from fauna.access.blocked_accounts import UNBOUNDED
from fauna.access.granting import SERVER, Level, held
from fauna.access.passwords import MYSQL_NATIVE_PASSWORD, NO_PASSWORD_MATCHES
from fauna.access.privileges import GRANT_OPTION, Grants, Privileges, specificity
from fauna.catalog.literals import quote_name
from fauna.parser.accounts import LIMITS
from fauna.parser.privilege_words import DECRYPT, PRIVILEGES

_ESCAPES: Final = str.maketrans({"\\": "\\\\", "'": "\\'", "\n": "\\n", "\r": "\\r", "\x1a": "\\Z", "\0": "\\0"})
Columns = Mapping[str, list[str]]
"""The columns of one table on which each privilege is granted."""


Quick = Callable[[StoredAccount], str]
"""A function that returns the mysql_native_password hash of an account that uses another plugin, or ""."""


def grants_of(acl: AclSnapshot, name: Name, quick: Quick) -> list[str]:
    """Return the GRANT statements of an account, or of a role and the roles granted to it."""
    document = acl.document(name)
    assert document is not None
    lines = _roles(document, name)
    lines += _granted(document.grants, name, _proof(acl, name, quick))
    if not name.host:
        for each in acl.reached(document):
            lines += [*_roles(acl.roles[each], Name(each)), *_granted(acl.roles[each].grants, Name(each))]
    for proxied, may_grant in document.proxies.items():
        lines.append(f"GRANT PROXY ON {_to(proxied)} TO {_to(name)}" + (" WITH GRANT OPTION" if may_grant else ""))
    if document.default_role:
        lines.append(f"SET DEFAULT ROLE {quote_name(document.default_role)} FOR {_to(name)}")
    return lines


def _roles(document: Document, name: Name) -> list[str]:
    granted = document.roles.items()
    return [f"GRANT {quote_name(each)} TO {_to(name)}" + (" WITH ADMIN OPTION" if admin else "") for each, admin in granted]


def _granted(grants: Grants, name: Name, proof: tuple[str, str] = ("", "")) -> Iterator[str]:
    """Yield the GRANT statements for `grants`.  proof: the account's authentication clause and its resource limits."""
    to = _to(name)
    if name != Name(PUBLIC) or grants.server:
        yield from _lines(grants.server, SERVER, to, proof=proof)
    for database in sorted(grants.databases, key=specificity, reverse=True):
        yield from _lines(grants.databases[database], Level(database), to)
    by_table: dict[tuple[str, str], dict[str, list[str]]] = {table: {} for table in grants.tables}
    for (database, table, column), privileges in grants.columns.items():
        for privilege in privileges:
            by_table.setdefault((database, table), {}).setdefault(privilege, []).append(column)
    for (database, table), columns in by_table.items():
        level = Level(database, table)
        yield from _lines(held(grants, level), level, to, columns)
    for (database, routine, procedure), privileges in grants.routines.items():
        yield from _lines(privileges, Level(database, procedure, routine), to)


def _lines(
    privileges: Privileges, level: Level, to: str, columns: Columns | None = None, proof: tuple[str, str] = ("", "")
) -> Iterator[str]:
    """Yield the GRANT statements for one level.  DECRYPT gets its own line, in a comment that MariaDB ignores, because
    client programs split these lines at commas.
    """
    granted = _listed(privileges, level, columns or {})
    ours = [each for each in granted if each.startswith(DECRYPT)]
    theirs = ", ".join([each for each in granted if not each.startswith(DECRYPT)])
    options = (" GRANT OPTION" if GRANT_OPTION in privileges else "") + proof[1]
    if theirs or options or not ours or level == SERVER:
        yield f"GRANT {theirs or 'USAGE'} ON {_on(level)} TO {to}{proof[0]}" + (f" WITH{options}" if options else "")
    if ours:
        yield f"/*!999999 GRANT {', '.join(ours)} ON {_on(level)} TO {to} */"


def _listed(privileges: Privileges, level: Level, columns: Columns) -> list[str]:
    if privileges >= level.all and not level.routine:
        return ["ALL PRIVILEGES"]
    parts: list[str] = []
    for name in PRIVILEGES:
        if name in privileges:
            parts.append(name)
        if name in columns:
            parts.append(f"{name} ({', '.join(map(quote_name, columns[name]))})")
    return parts


def _on(level: Level) -> str:
    if level == SERVER:
        return "*.*"
    kind = f"{level.routine} " if level.routine else ""
    return f"{kind}{quote_name(level.database)}.{quote_name(level.table) if level.table else '*'}"


def create_user(account: StoredAccount, quick: Quick) -> str:
    """Return the CREATE USER statement.  It can state either that the password is expired or its lifetime.  MariaDB adds a
    second statement, which `mariadb-dump --insert-ignore` turns into invalid SQL, so FaunaDB uses a comment instead.
    """
    options = account.document.options
    limits = _limits(options)
    text = f"CREATE USER {_to(account.name)}{_identified(account, quick)}{_required(options)}"
    text += (f" WITH{limits}" if limits else "") + (" ACCOUNT LOCK" if options.get("account_locked") else "")
    if options.get("password_last_changed", 1) == 0:
        return text + " PASSWORD EXPIRE" + _comment(_lifetime(options) + _mysql_s_rules(options))
    return text + _lifetime(options) + _comment(_mysql_s_rules(options))


def _proof(acl: AclSnapshot, name: Name, quick: Quick) -> tuple[str, str]:
    account = acl.accounts.get(name) if name.host else None
    if account is None:
        return "", ""
    options = account.document.options
    return _identified(account, quick) + _required(options), _limits(options)


def _identified(account: StoredAccount, quick: Quick) -> str:
    """Return the IDENTIFIED clause.  MariaDB 10.11 knows only mysql_native_password, so it gets that hash or one that
    matches no password; the real hash is in a comment that it ignores.
    """
    stored = account.authentication_string
    if not stored:
        return ""
    if account.plugin == MYSQL_NATIVE_PASSWORD:
        return f" IDENTIFIED BY PASSWORD '{stored}'"
    ours = _text(stored).replace("/", "\\/")  # an unescaped slash could end the comment
    known = quick(account) or NO_PASSWORD_MATCHES
    return f" IDENTIFIED VIA {MYSQL_NATIVE_PASSWORD} USING '{known}' /*!999999 OR {account.plugin} USING {ours} */"


def _required(options: Mapping[str, Option]) -> str:
    wanted = int(options.get("ssl_type", 0))
    if wanted < 3:
        return ("", " REQUIRE SSL", " REQUIRE X509")[wanted]
    parts = [("ISSUER", "x509_issuer"), ("SUBJECT", "x509_subject"), ("CIPHER", "ssl_cipher")]
    return " REQUIRE" + "".join([f" {word} {_text(str(options[key]))}" for word, key in parts if options.get(key)])


def _limits(options: Mapping[str, Option]) -> str:
    found = [(word, options.get(key, 0)) for word, key in LIMITS.items()]
    shown = [(word, f"{limit:.6f}" if word == "MAX_STATEMENT_TIME" else limit) for word, limit in found if limit]
    return "".join([f" {word} {limit}" for word, limit in shown])


def _lifetime(options: Mapping[str, Option]) -> str:
    days = options.get("password_lifetime", -1)
    return "" if days == -1 else f" PASSWORD EXPIRE INTERVAL {days} DAY" if days else " PASSWORD EXPIRE NEVER"


def _mysql_s_rules(options: Mapping[str, Option]) -> str:
    ours = ""
    if options.get("password_history", -1) != -1:
        ours += f" PASSWORD HISTORY {options['password_history']}"
    if options.get("password_reuse_days", -1) != -1:
        ours += f" PASSWORD REUSE INTERVAL {options['password_reuse_days']} DAY"
    if options.get("password_require_current"):
        ours += " PASSWORD REQUIRE CURRENT"
    if options.get("failed_login_attempts"):
        ours += f" FAILED_LOGIN_ATTEMPTS {options['failed_login_attempts']}"
    if options.get("password_lock_time_days"):
        days = options["password_lock_time_days"]
        ours += f" PASSWORD_LOCK_TIME {'UNBOUNDED' if days == UNBOUNDED else days}"
    if options.get("attribute"):
        ours += f" ATTRIBUTE {_text(str(options['attribute']))}".replace("*/", "*\\/")  # an unescaped */ would end the comment
    return ours


def _comment(ours: str) -> str:
    """Wrap a clause in a versioned comment that MariaDB ignores."""
    return f" /*!999999{ours} */" if ours else ""


def _to(name: Name) -> str:
    if name == Name(PUBLIC):
        return PUBLIC
    return quote_name(name.user) + (f"@{quote_name(name.host)}" if name.host else "")


def _text(value: str) -> str:
    return f"'{value.translate(_ESCAPES)}'"
