"""The rows that a dump writes to each table, and the notes on those that it loses."""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.client.statements import Piece
from fauna.foreign.notes import listed
from fauna.importing.dump.syntax import name_in, summary
from fauna.importing.empty_database import SYSTEM_DATABASE, holds_accounts
from fauna.importing.report import Report
from fauna.importing.target import as_text, value_of
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link

# The column types that lose decimals without a warning.
_ROUNDING_TYPE: Final = re.compile(r"(?:tiny|small|medium|big)?int|float|double\(|(?:datetime|timestamp|time)\b(?!\(6)")
TableName = tuple[str, str]
"""The database and the name of a table or view."""


@dataclass(slots=True)
class RowCounts:
    link: Link
    report: Report
    rows: Counter[TableName] = field(default_factory=Counter)
    created: set[TableName] = field(default_factory=set)  # the tables that have the dump's own definition
    rounding: set[TableName] = field(default_factory=set)  # the other tables that have received values with decimals
    skipped: Counter[tuple[str, str]] = field(default_factory=Counter)  # by table and reason

    def _count(self, table: TableName) -> int:
        return int(value_of(self.link, f"SELECT COUNT(*) FROM {quote_name(*table)}") or 0)

    def report_emptied(self, piece: Piece, table: TableName) -> None:
        """Report the rows of a table that the dump drops or empties."""
        with suppress(Error):  # it does not exist
            if count := self._count(table):
                if table in self.rows:
                    self.rows[table] = max(self.rows[table] - count, 0)
                self.report.notes.append(f"line {piece.line}: {summary(piece)} has removed {count:,} rows of the target")

    def check(self) -> None:
        """Report the losses that cause no warning: rows that are gone, and decimals that existing columns cannot hold."""
        for table in sorted((self.created & self.rows.keys()) - {(SYSTEM_DATABASE, "proc")}):  # which skips the routines of `sys`
            with suppress(Error):  # the script has dropped or renamed it
                if (count := self._count(table)) < self.rows[table]:
                    self.report.notes.append(f"{table[1]}: it has {count:,} of the {self.rows[table]:,} rows that were written")
                    self.rows[table] = count
        for table in sorted(self.rounding):
            with suppress(Error):
                columns = self.link.run(f"SHOW COLUMNS FROM {quote_name(*table)}").rows
                if names := listed(as_text(row[0]) for row in columns if _ROUNDING_TYPE.match(as_text(row[1]))):
                    self.report.notes.append(
                        f"{table[1]}: the existing columns {names} drop any extra decimals or fractional seconds without a "
                        "warning; check that they have the source's types"
                    )

    def has_loaded_accounts(self) -> bool:
        return any(database == SYSTEM_DATABASE and count for (database, _), count in self.rows.items())

    def by_name(self) -> Counter[str]:
        """Return the numbers of rows by table name, over all databases."""
        rows = Counter[str]()
        for (_, name), count in self.rows.items():
            rows[name] += count
        return rows

    def added_rows(self, table: TableName, insert: re.Match[bytes], answer: Answer) -> int:
        """Return how many rows a statement has added, and count those that REPLACE or IGNORE has lost."""
        records = re.match(r"Records: (\d+)", answer.info)
        given, affected = int(records[1]) if records else 1, answer.affected_rows
        if insert["verb"].upper() == b"REPLACE" and affected > given:
            self.skipped[name_in(insert), "REPLACE has overwritten because their keys are equal here"] += affected - given
            return max(2 * given - affected, 0)
        if insert["ignore"] and affected < given and not holds_accounts(self.link, table[0]):
            self.skipped[name_in(insert), "INSERT IGNORE has skipped because they break a key or check here"] += given - affected
        return affected

    def count_dropped_duplicates(self, table: TableName, answer: Answer) -> None:
        """Count the rows that ALTER IGNORE or CREATE … IGNORE SELECT has dropped."""
        if (duplicates := re.search(r"Duplicates: (\d+)", answer.info)) and int(duplicates[1]):
            self.skipped[table[1], "IGNORE has removed because they break a key"] += int(duplicates[1])
            self.rows[table] = max(self.rows[table] - int(duplicates[1]), 0)
