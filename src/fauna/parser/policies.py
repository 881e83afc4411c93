"""CREATE, ALTER and DROP POLICY; ROW LEVEL SECURITY and POLICY among a table's options."""

from __future__ import annotations

from typing import Any, Final

from fauna.parser.accounts import account_name
from fauna.parser.ast import Expr, TableName
from fauna.parser.ast.accounts import CURRENT_USER, AccountName
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy, DropPolicy
from fauna.parser.core import Stream
from fauna.parser.names import identifier, table_name

_COMMANDS: Final = ("ALL", "SELECT", "INSERT", "UPDATE", "DELETE")


def create_policy(p: Stream, or_replace: bool) -> CreatePolicy:
    """Parse POLICY [IF NOT EXISTS] name ON t …, after CREATE [OR REPLACE]."""
    p.expect("POLICY")
    if_not_exists = p.if_not_exists()
    name = identifier(p)
    p.expect("ON")
    table = table_name(p)
    return CreatePolicy(name, table, **_definition(p), or_replace=or_replace, if_not_exists=if_not_exists)


def alter_policy(p: Stream) -> AlterPolicy:
    """Parse POLICY name ON t RENAME TO name | [TO …] [USING (…)] [WITH CHECK (…)], after ALTER."""
    p.expect("POLICY")
    name = identifier(p)
    p.expect("ON")
    table = table_name(p)
    if p.accept("RENAME"):
        p.expect("TO")
        return AlterPolicy(name, table, identifier(p))
    to = _grantees(p) if p.accept("TO") else None
    return AlterPolicy(name, table, None, to, *_conditions(p))


def drop_policy(p: Stream) -> DropPolicy:
    """Parse POLICY [IF EXISTS] name ON t [CASCADE | RESTRICT], after DROP."""
    p.expect("POLICY")
    if_exists = p.if_exists()
    name = identifier(p)
    p.expect("ON")
    table = table_name(p)
    p.accept_any("CASCADE", "RESTRICT")
    return DropPolicy(name, table, if_exists)


def _definition(p: Stream) -> dict[str, Any]:
    """Parse [AS PERMISSIVE|RESTRICTIVE] [FOR command] [TO …] [USING (…)] [WITH CHECK (…)]."""
    restrictive = p.accept("AS") and p.expect_any("PERMISSIVE", "RESTRICTIVE") == "RESTRICTIVE"
    command = p.expect_any(*_COMMANDS) if p.accept("FOR") else "ALL"
    to = _grantees(p) if p.accept("TO") else ()
    using, check = _conditions(p)
    return {"restrictive": restrictive, "command": command, "to": to, "using": using, "check": check}


def _grantees(p: Stream) -> tuple[AccountName, ...]:
    return p.list_of(lambda: _grantee(p))


def _grantee(p: Stream) -> AccountName:
    if p.accept("SESSION_USER"):
        if p.accept("("):
            p.expect(")")
        return CURRENT_USER
    return account_name(p)


def _conditions(p: Stream) -> tuple[Expr | None, Expr | None]:
    using = _condition(p) if p.accept("USING") else None
    return using, _condition(p) if p.accept_words("WITH", "CHECK") else None


def _condition(p: Stream) -> Expr:
    p.expect("(")
    found = p.expression()
    p.expect(")")
    return found


# ── a table's options ──


def row_security(p: Stream, found: dict[str, Any]) -> bool:
    """Parse ENABLE | DISABLE | FORCE | NO FORCE ROW LEVEL SECURITY."""
    if p.at("NO"):
        if p.peek().key != "FORCE":
            return False
    elif p.peek().key != "ROW":
        return False
    word = p.advance().key
    if word == "NO":
        p.expect("FORCE")
    p.expect_words("ROW", "LEVEL", "SECURITY")
    if word in ("ENABLE", "DISABLE"):
        found["row_security"] = word == "ENABLE"
    else:
        found["row_security_forced"] = word == "FORCE"
    return True


def policy_option(p: Stream, found: dict[str, Any]) -> bool:
    """Parse the table option POLICY name …, which SHOW CREATE TABLE prints."""
    p.expect("POLICY")
    found["policies"] = (*found.get("policies", ()), CreatePolicy(identifier(p), TableName(""), **_definition(p)))
    return True
