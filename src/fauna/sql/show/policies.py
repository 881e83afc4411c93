"""Row policies as CREATE statements, and as rows of `fauna.policies`."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.policies import Policy
from fauna.catalog.schema import Table
from fauna.parser.lexer import PLACEMENT_VERSION
from fauna.sqltypes import Row

_QUOTED: Final = re.compile(r"(?P<name>`[^`]*`)|'(?:[^'\\]|\\.|'')*'", re.DOTALL)
_COMMENT_MARK: Final = re.compile(r"(?<=\*)/|(?<=/)\*")


def show_create_policy(table: Table, policy: Policy) -> str:
    return f"CREATE POLICY {quote_name(policy.name)} ON {quote_name(table.name)}{_definition(policy)}"


def table_options(table: Table) -> str:
    """Return the policy options for SHOW CREATE TABLE, each in a form that MariaDB reads as a comment."""
    words = ["ENABLE ROW LEVEL SECURITY"] if table.row_security.enabled else []
    words += ["FORCE ROW LEVEL SECURITY"] if table.row_security.forced else []
    words += [_in_comment(f"POLICY {quote_name(policy.name)}{_definition(policy)}") for policy in table.row_security.policies]
    return "".join([f" /*!{PLACEMENT_VERSION} {each} */" for each in words])


def _in_comment(text: str) -> str:
    """Escape the comment delimiters in strings with a backslash. Those in names cannot be escaped."""
    return _QUOTED.sub(lambda found: found["name"] or _COMMENT_MARK.sub(lambda mark: "\\" + mark[0], found[0]), text)


def fits_comment(policy: Policy) -> bool:
    return _COMMENT_MARK.search(_in_comment(quote_name(policy.name) + _definition(policy))) is None


def _definition(policy: Policy) -> str:
    text = " AS RESTRICTIVE" if policy.restrictive else ""
    text += f" FOR {policy.command}" if policy.command != "ALL" else ""
    text += f" TO {', '.join(map(_grantee, policy.to))}" if policy.to else ""
    text += f" USING ({policy.using})" if policy.using else ""
    return text + (f" WITH CHECK ({policy.check})" if policy.check else "")


def _grantee(name: tuple[str, str]) -> str:
    user, host = name
    return f"{quote_name(user)}@{quote_name(host)}" if host else quote_name(user)


def row(table: Table, policy: Policy) -> Row:
    """Return a policy's row in `fauna.policies`."""
    return (
        table.schema, table.name, policy.name, "RESTRICTIVE" if policy.restrictive else "PERMISSIVE",
        _grantees(policy.to), policy.command, policy.using or None, policy.check or None, int(table.row_security.enabled),
    )  # fmt: skip


def _grantees(to: Iterable[tuple[str, str]]) -> str:
    return ", ".join([f"{user}@{host}" if host else user for user, host in to]) or "PUBLIC"
