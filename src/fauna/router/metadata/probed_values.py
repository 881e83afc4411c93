"""The exact defaults and ENUM or SET members of a table on a data node, which SHOW CREATE TABLE can misprint."""

from __future__ import annotations

from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import SHARED
from fauna.ddl.mariadb.script import Name
from fauna.link.exact_definition import DefinitionValues
from fauna.router.metadata.intents import Ask

_PROBE: Final = f"{SHARED}.probe"
# The client whose ALTER TABLE is being recorded may itself hold LOCK TABLES, so a probe must give up.
_BRIEFLY: Final = "SET STATEMENT lock_wait_timeout = 5 FOR "


class ProbedValues(DefinitionValues):
    """A reader that gets texts from a temporary copy of the column, so it needs no rows.  A copy would round a FLOAT default."""

    def __init__(self, ask: Ask, table: Name) -> None:
        super().__init__(lambda sql: next(iter(ask(_BRIEFLY + sql)), (None,))[0], quote_name(*table))
        self._ask = ask
        self.has_binary_member = False  # the catalog can hold a member only as text

    def member(self, column: str, place: int, *, is_set: bool) -> str | None:
        value = self._probe(column, str(1 << place if is_set else place + 1))
        try:
            return value.decode() if isinstance(value, bytes) else value
        except UnicodeDecodeError:
            self.has_binary_member = True
            return None

    def text_default(self, column: str) -> str | bytes | None:
        return self._probe(column, "DEFAULT")

    def _probe(self, column: str, value: str) -> str | bytes | None:
        """Store a value in the copy, and read it back."""
        [(text, charset)] = self._ask(
            f"BEGIN NOT ATOMIC {_BRIEFLY}CREATE OR REPLACE TEMPORARY TABLE {_PROBE} SELECT {column} FROM {self._table} LIMIT 0; "
            f"SET STATEMENT check_constraint_checks = 0 FOR INSERT INTO {_PROBE} VALUES ({value}); "
            f"SELECT {column}, CHARSET({column}) FROM {_PROBE}; DROP TEMPORARY TABLE {_PROBE}; END"
        )
        return text.encode("utf-8", "surrogateescape") if text is not None and charset == "binary" else text
