"""Helper objects on the data node for writes under row policies.

A view WITH CHECK OPTION checks new rows, and a function refuses changed ones.  They are created on first use and kept.
"""

from __future__ import annotations

import hashlib
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.errors import error, unsupported
from fauna.parser import parse_flags_of
from fauna.parser.deparse import quote_name, quote_string
from fauna.parser.lexer import tokenize
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.schema_tracker import SHARED
from fauna.router.rewrite.key_errors import with_last

FORBIDDEN: Final = f"{SHARED}.forbidden"
REFUSED: Final = 1369
_FUNCTION: Final = (
    f"CREATE FUNCTION IF NOT EXISTS {FORBIDDEN} (told TEXT) RETURNS BIGINT NOT DETERMINISTIC NO SQL "
    f"BEGIN SIGNAL SQLSTATE '44000' SET MYSQL_ERRNO = {REFUSED}, MESSAGE_TEXT = told; RETURN NULL; END"
)
_TRIGGERS: Final = (
    "SELECT ACTION_STATEMENT, SQL_MODE FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = {} "
    "AND EVENT_OBJECT_TABLE = {} AND EVENT_MANIPULATION = 'UPDATE' AND ACTION_TIMING = 'BEFORE'"
)


def _set_by(body: str, flags: int) -> set[str]:
    """Return the columns of NEW that a trigger may set: by an assignment, or as an argument of CALL."""
    tokens = tokenize(body, flags)
    calls = any(token.key == "CALL" for token in tokens)
    return {
        str(column.value).lower() for row, dot, column, after in zip(tokens, tokens[1:], tokens[2:], tokens[3:], strict=False)
        if str(row.value).upper() == "NEW" and dot.key == "." and (calls or after.key in ("=", ":="))
    }  # fmt: skip


class RowView(NamedTuple):
    """A view of the rows of a table that may be written."""

    table: Table
    condition: str

    @property
    def name(self) -> str:
        """Return the view's name, which depends on the columns, because a view keeps those that it was created with."""
        columns = [column.name for column in self.table.columns]
        digest = hashlib.sha256(repr((self.table.schema, self.table.name, columns, self.condition)).encode("utf-8", "replace"))
        return f"{SHARED}.rows_{digest.hexdigest()[:32]}"


class RowViews:
    """The row views, shared by all clients of a query node."""

    def __init__(self, control: ControlConnection) -> None:
        self._control = control
        self._made: dict[str, str] = {}
        self._harmless: set[tuple[str, str, frozenset[str]]] = set()  # tables whose triggers leave these columns alone
        self._definitions = -1  # the schema log position at which that was found

    async def have(self, view: RowView) -> None:
        if view.name not in self._made:
            table = f"{quote_name(view.table.schema)}.{quote_name(view.table.name)}"
            await self._control.ask(
                f"CREATE SQL SECURITY INVOKER VIEW IF NOT EXISTS {view.name} AS SELECT * FROM {table} WHERE {view.condition} "
                "WITH CHECK OPTION"
            )
            self._made[view.name] = f"{view.table.schema}.{view.table.name}"

    async def must_have_no_trigger(self, table: Table, columns: set[str], definitions: int) -> None:
        """Refuse an UPDATE whose BEFORE trigger may set a column of a policy: the new row is checked before the trigger runs."""
        if definitions != self._definitions:
            self._harmless, self._definitions = set(), definitions
        key, harmless = (table.schema, table.name, frozenset(columns)), self._harmless
        if key in harmless:
            return
        if any(each.generated and each.name.lower() in columns for each in table.columns):
            columns = {each.name.lower() for each in table.columns}
        for body, mode in await self._control.ask(_TRIGGERS.format(quote_string(table.schema), quote_string(table.name))):
            if not columns.isdisjoint(_set_by(body or "", parse_flags_of(mode or ""))):
                raise unsupported("UPDATE under a row policy with a BEFORE UPDATE trigger on the policy's columns, on a cluster")
        harmless.add(key)

    async def have_function(self) -> None:
        if FORBIDDEN not in self._made:
            await self._control.ask(_FUNCTION)
            self._made[FORBIDDEN] = ""

    def named(self, reply: bytes) -> bytes:
        """Rewrite a reply that ends with error 1369 to name the table instead of the view."""
        start = reply.rindex(b"\xff" + REFUSED.to_bytes(2, "little") + b"#")
        for name, table in self._made.items():
            if name.partition(".")[2].encode() in reply[start:]:
                return with_last(reply, start, error("POLICY_REFUSES_ROW", *table.split(".", 1)))
        return reply
