"""The account statements of a dump (`--system=users`, `--users`), and the accounts that an import must not create.  Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final

from fauna.importing.dump import syntax
from fauna.link.sql_text import masked, replaced

_ACCOUNT: Final = re.compile(r"\b(?:USER(?: IF(?: NOT)? EXISTS)?|TO|FROM|FOR) [`'](_*)[`']@[`'](_*)[`']")
_CREDENTIAL: Final = re.compile(r"\b(?:PASSWORD|AS|USING|BY) (?:'_|0x)|\bunix_socket\b")
_ROLE_CLAUSE: Final = re.compile(r", (?:CREATE|DROP) ROLE\b| DEFAULT ROLE (?:,?`_*`@`_*`)+(?= REQUIRE )")
_MYSQL_INTERNAL: Final = frozenset({"mysql.sys", "mysql.session", "mysql.infoschema"})
Account = tuple[str, str]


@dataclass(slots=True)
class DumpedAccounts:
    own_user: str | None = None  # of the import; None until it is needed
    has_changed: bool = False
    omitted: dict[Account, str] = field(default_factory=dict)  # each with the reason

    def omits(self, sql: bytes, *, from_mysql: bool) -> bool:
        """Tell whether the statement concerns an omitted account.

        A new account with the importing user's name takes over that user's logins, so it must arrive complete."""
        account = _subject(sql)
        if account is None:
            return False
        is_passwordless = syntax.CREATE_USER.match(sql) and not _CREDENTIAL.search(masked(sql.decode("utf-8", "replace")))
        if self.own_user and account[0] == self.own_user and (from_mysql or is_passwordless):
            self.omitted[account] = f"it would lock out {self.own_user}, who keeps the present password and privileges"
        elif from_mysql and account[0] in _MYSQL_INTERNAL:
            self.omitted[account] = "it is internal to MySQL"
        return account in self.omitted

    def failed(self, sql: bytes) -> None:
        """Omit the grants of an account that was refused, because GRANT could create it without a password."""
        if syntax.CREATE_USER.match(sql) and (account := _subject(sql)):
            self.omitted[account] = "it could not be created, so its grants are skipped"

    def left_out(self) -> list[str]:
        return [f"the account {user}@{host}: {why}" for (user, host), why in self.omitted.items()]


def without_role_clauses(sql: bytes) -> tuple[bytes, list[str]]:
    """Return a statement of MySQL without its default roles and role privileges, which MariaDB's syntax lacks, and those."""
    text = sql.decode("utf-8", "surrogateescape")
    clauses = [text[slice(*found.span())].strip(", ") for found in _ROLE_CLAUSE.finditer(masked(text))]
    return replaced(text, _ROLE_CLAUSE, lambda found: "").encode("utf-8", "surrogateescape"), clauses


def _subject(sql: bytes) -> Account | None:
    text = sql.decode("utf-8", "replace")
    found = _ACCOUNT.search(masked(text))
    return (text[slice(*found.span(1))], text[slice(*found.span(2))]) if found else None
