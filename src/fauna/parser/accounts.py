"""The grammar of CREATE, ALTER, DROP and RENAME USER, of CREATE and DROP ROLE, and of SET ROLE."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Final

from fauna.errors import error, unsupported
from fauna.parser.ast.accounts import (
    CURRENT_ROLE,
    CURRENT_USER,
    UNSAID,
    AccountName,
    AccountSpec,
    AlterUser,
    Authentication,
    CreateRole,
    CreateUser,
    DropRole,
    DropUser,
    OptionValue,
    RenameUser,
    SetDefaultRole,
    SetRole,
)
from fauna.parser.core import Stream
from fauna.parser.lexer import DECIMAL, FLOAT, STRING, VARIABLE
from fauna.parser.names import identifier_or_string

Options = dict[str, OptionValue]
LIMITS: Final = {
    "MAX_QUERIES_PER_HOUR": "max_questions",
    "MAX_UPDATES_PER_HOUR": "max_updates",
    "MAX_CONNECTIONS_PER_HOUR": "max_connections",
    "MAX_USER_CONNECTIONS": "max_user_connections",
    "MAX_STATEMENT_TIME": "max_statement_time",
}
"""The resource limits of the WITH clause, and their names in mysql.global_priv."""


# ── names ──


def account_name(p: Stream) -> AccountName:
    """Parse user@host, 'user'@'host', CURRENT_USER[()], CURRENT_ROLE[()] or PUBLIC.  A missing host is UNSAID."""
    if p.token.key in ("CURRENT_USER", "CURRENT_ROLE") or (p.at("USER") and p.peek().key == "("):
        name = CURRENT_ROLE if p.advance().key == "CURRENT_ROLE" else CURRENT_USER
        if p.accept("("):
            p.expect(")")
        return name
    if p.accept("PUBLIC"):
        return "PUBLIC", ""
    user = identifier_or_string(p)
    if p.token.kind == VARIABLE:
        return user, str(p.advance().value).lower() or "%"
    if p.accept("@"):
        return user, identifier_or_string(p).lower() or "%"
    return user, UNSAID


def role_name(p: Stream) -> str:
    return identifier_or_string(p)


# ── users ──


def create_user(p: Stream, or_replace: bool) -> CreateUser:
    p.expect("USER")
    if_not_exists = p.if_not_exists()
    users = p.list_of(lambda: account_spec(p))
    return CreateUser(users, account_options(p)[0], or_replace, if_not_exists)


def alter_user(p: Stream) -> AlterUser:
    p.expect("USER")
    if_exists = p.if_exists()
    users = p.list_of(lambda: account_spec(p))
    return AlterUser(users, account_options(p)[0], if_exists)


def drop_user(p: Stream) -> DropUser:
    p.expect("USER")
    if_exists = p.if_exists()
    return DropUser(p.list_of(lambda: account_name(p)), if_exists)


def rename_user(p: Stream) -> RenameUser:
    p.expect("USER")
    return RenameUser(p.list_of(lambda: _renamed(p)))


def _renamed(p: Stream) -> tuple[AccountName, AccountName]:
    before = account_name(p)
    p.expect("TO")
    return before, account_name(p)


def account_spec(p: Stream) -> AccountSpec:
    """Parse account [IDENTIFIED …]."""
    name = account_name(p)
    if p.accept("DISCARD"):
        p.expect("OLD")
        p.expect("PASSWORD")
        return AccountSpec(name, discards=True)
    return AccountSpec(name, _changed(p) if p.accept("IDENTIFIED") else None)


def _changed(p: Stream) -> Authentication:
    """Parse an authentication clause, with MySQL's optional REPLACE 'current password'."""
    found = _authentication(p)
    if p.accept("REPLACE"):
        found = replace(found, current=p.string())
    if retains(p):
        found = replace(found, retains=True)
    if p.at("AND"):
        raise unsupported("an account with several passwords")
    return found


def retains(p: Stream) -> bool:
    """Parse [RETAIN CURRENT PASSWORD]."""
    if not p.accept("RETAIN"):
        return False
    p.expect("CURRENT")
    p.expect("PASSWORD")
    return True


def _authentication(p: Stream) -> Authentication:
    """Parse BY 'password', BY PASSWORD 'hash', VIA plugin [USING 'hash'|PASSWORD('x')] [OR …], or WITH plugin BY 'password'.

    Of several methods joined by OR, the last one that needs only a password is used: FaunaDB's dumps put the real one there.
    """
    if p.accept("BY"):
        if p.accept("PASSWORD"):
            return Authentication("mysql_native_password", p.string(), stored=True)
        if p.at("RANDOM"):
            raise unsupported("IDENTIFIED BY RANDOM PASSWORD")
        return Authentication(text=p.string())
    p.expect_any("VIA", "WITH")
    ways = [_way(p)]
    while p.accept("OR"):
        ways.append(_way(p))
    return next((way for way in reversed(ways) if way.plugin not in _OF_THE_SYSTEM), ways[0])


_OF_THE_SYSTEM: Final = frozenset({"unix_socket", "auth_socket", "pam", "gssapi", "named_pipe"})


def _way(p: Stream) -> Authentication:
    plugin = identifier_or_string(p).lower()
    if p.accept("BY"):
        return Authentication(plugin, p.string())
    if not p.accept_any("USING", "AS"):
        return Authentication(plugin)
    if p.accept("PASSWORD"):
        p.expect("(")
        password = p.string()
        p.expect(")")
        return Authentication(plugin, password)
    return Authentication(plugin, p.string(), stored=True)


# ── options ──


def account_options(p: Stream) -> tuple[Options, bool]:
    """Parse [REQUIRE …] [WITH …] [ACCOUNT …] [PASSWORD …], and whether GRANT OPTION was among them."""
    options: Options = {}
    grant_option = False
    if p.accept("DEFAULT"):
        _default_role(p, options)
    if p.accept("REQUIRE"):
        _require(p, options)
    if p.accept("WITH"):
        grant_option = _with(p, options)
    while not p.at_end():
        if p.accept("ACCOUNT"):
            options["account_locked"] = p.expect_any("LOCK", "UNLOCK") == "LOCK"
        elif p.accept("PASSWORD"):
            _password(p, options)
        elif p.accept("DEFAULT"):
            _default_role(p, options)
        elif p.accept("COMMENT"):
            options["attribute"] = json.dumps({"comment": p.string()}, ensure_ascii=False)
        elif p.accept("ATTRIBUTE"):
            options["attribute"] = p.string()
        elif p.accept("FAILED_LOGIN_ATTEMPTS"):
            options["failed_login_attempts"] = p.integer()
        elif p.accept("PASSWORD_LOCK_TIME"):
            options["password_lock_time_days"] = -1 if p.accept("UNBOUNDED") else p.integer()
        else:
            p.fail()
    return options, grant_option


def _default_role(p: Stream, options: Options) -> None:
    """Parse MySQL's DEFAULT ROLE role | NONE."""
    p.expect("ROLE")
    if p.at("ALL"):
        raise unsupported("DEFAULT ROLE ALL")
    options["default_role"] = "" if p.accept("NONE") else role_name(p)
    if p.at(","):
        raise unsupported("DEFAULT ROLE with several roles; grant them to a single role and use that")


_REQUIRED: Final = {"SUBJECT": "x509_subject", "ISSUER": "x509_issuer", "CIPHER": "ssl_cipher"}


def _require(p: Stream, options: Options) -> None:
    """Parse NONE, SSL, X509, or the requirements on the client's certificate."""
    options.update(ssl_type=0, ssl_cipher="", x509_issuer="", x509_subject="")
    simple = p.accept_any("NONE", "SSL", "X509")
    if simple:
        options["ssl_type"] = ("NONE", "SSL", "X509").index(simple)
        return
    options["ssl_type"] = 3
    while True:
        word = p.expect_any(*_REQUIRED)
        if options[_REQUIRED[word]]:
            raise error("DUP_ARGUMENT", word)
        options[_REQUIRED[word]] = p.string()
        if not (p.accept("AND") or p.token.key in _REQUIRED):
            return


def _with(p: Stream, options: Options) -> bool:
    grant_option = False
    first = True
    while first or p.token.key in LIMITS or p.at("GRANT"):
        first = False
        if p.accept("GRANT"):
            p.expect("OPTION")
            grant_option = True
            continue
        limit = p.expect_any(*LIMITS)
        if limit == "MAX_STATEMENT_TIME" and p.token.kind in (DECIMAL, FLOAT):
            options[LIMITS[limit]] = float(str(p.advance().value))
        else:
            options[LIMITS[limit]] = p.signed_integer() if limit == "MAX_USER_CONNECTIONS" else p.integer()
    return grant_option


def _password(p: Stream, options: Options) -> None:
    """Parse EXPIRE [NEVER | DEFAULT | INTERVAL n DAY]; MySQL's HISTORY n, REUSE INTERVAL n DAY."""
    if p.accept("HISTORY"):
        options["password_history"] = -1 if p.accept("DEFAULT") else p.integer()
        return
    if p.accept("REUSE"):
        p.expect("INTERVAL")
        options["password_reuse_days"] = -1 if p.accept("DEFAULT") else _days(p)
        return
    if p.accept_words("REQUIRE", "CURRENT"):
        options["password_require_current"] = not p.accept_any("OPTIONAL", "DEFAULT")
        return
    p.expect("EXPIRE")
    if p.accept("NEVER"):
        options["password_lifetime"] = 0
    elif p.accept("DEFAULT"):
        options["password_lifetime"] = -1
    elif p.accept("INTERVAL"):
        options["password_lifetime"] = _days(p)
    else:
        options["password_last_changed"] = 0


def _days(p: Stream) -> int:
    days = p.integer()
    p.expect("DAY")
    if not days:
        raise error("WRONG_DAYS", days)
    return days


# ── roles ──


def create_role(p: Stream, or_replace: bool) -> CreateRole:
    p.expect("ROLE")
    if_not_exists = p.if_not_exists()
    roles = p.list_of(lambda: role_name(p))
    admin = CURRENT_USER
    if p.accept("WITH"):
        p.expect("ADMIN")
        if p.accept("CURRENT_ROLE"):
            raise unsupported("CREATE ROLE … WITH ADMIN CURRENT_ROLE")
        admin = account_name(p)
    return CreateRole(roles, admin, or_replace, if_not_exists)


def drop_role(p: Stream) -> DropRole:
    p.expect("ROLE")
    if_exists = p.if_exists()
    return DropRole(p.list_of(lambda: role_name(p)), if_exists)


def set_role(p: Stream) -> SetRole:
    """Parse SET ROLE role | NONE.  MySQL's forms with several roles are not supported."""
    p.expect("ROLE")
    if p.accept("NONE"):
        return SetRole(None)
    if p.token.key in ("ALL", "DEFAULT") and p.token.kind != STRING:
        raise unsupported(f"SET ROLE {p.token.key}")
    role = role_name(p)
    if p.at(","):
        raise unsupported("SET ROLE with several roles; grant them to a single role and use that")
    return SetRole(role)


def set_default_role(p: Stream) -> SetDefaultRole:
    """Parse SET DEFAULT ROLE role | NONE [FOR account], MySQL's TO account."""
    p.expect_words("DEFAULT", "ROLE")
    role = None if p.accept("NONE") else role_name(p)
    return SetDefaultRole(role, account_name(p) if p.accept_any("FOR", "TO") else CURRENT_USER)
