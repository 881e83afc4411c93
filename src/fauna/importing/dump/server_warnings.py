"""The server's warnings on a dump's statements, which reveal changed values."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from fauna.importing import invalid_members
from fauna.importing.dump.row_counts import TableName
from fauna.importing.dump.syntax import first_words
from fauna.importing.empty_database import SYSTEM_DATABASE
from fauna.importing.invalid_members import ServerWarning
from fauna.importing.report import Report
from fauna.importing.target import as_text
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link

# MySQL's warnings that mean that a value was changed.
_CHANGED_VALUES: Final = frozenset({1048, 1263, 1264, 1265, 1292, 1300, 1366, 1406})
# The warnings on rows that IGNORE skips, which are counted.
_SKIPPED_ROWS: Final = frozenset({1062, 1452, 1586, 3819, 4025})
# The warnings on deprecated syntax, the binary log, DELAYED and values for generated columns.  Any other one is reported.
_HARMLESS: Final = frozenset({1287, 1592, 1681, 1906, 3005, 3719})
_HANDLED: Final = _CHANGED_VALUES | _SKIPPED_ROWS | _HARMLESS


@dataclass(slots=True)
class Warnings:
    link: Link
    report: Report
    created: set[TableName]  # the tables that have the dump's own definition
    skip_bad: bool
    warned: set[tuple[TableName | None, int | str]] = field(default_factory=set)  # by table, and number or generated column

    def check(self, sql: bytes, answer: Answer, table: TableName | None = None) -> None:
        """Raise an error if the server changed a value to fit, as it does outside strict mode, which most dumps turn off.

        table  the target of an INSERT, whose other warnings are reported
        """
        warnings = last_warnings(self.link)
        changed = [each for each in warnings if each.number in _CHANGED_VALUES]
        if len(warnings) == answer.warnings:  # otherwise a warning that is not listed may be of a changed value
            changed, computed = invalid_members.other_warnings(self.link, sql, changed)
            for column, message in computed.items():  # the source may have converted the value in the same way
                effect = "so it may be wrong, and updates of such rows fail in strict mode; change its type or expression"
                self._report_once(table, column, f"the generated column {column} was changed to fit, {effect}: {message}", sql)
        if changed and self.skip_bad:  # the statement has run, and cannot be left out any more
            self.report.notes.append(f"values were changed to fit their columns: {changed[0].message} ({first_words(sql)})")
        elif changed:
            raise Error(changed[0].number, changed[0].message)
        others = [(each.number, each.message) for each in warnings if table and each.number not in _HANDLED]
        if _has_unknown_warnings(answer, warnings):
            doubt = (
                "values may have been changed to fit their columns, because the statement has more warnings than the server "
                "lists; dump with a smaller --net-buffer-length"
            )
            if table and table not in self.created and not self.skip_bad:
                raise Error(0, doubt)
            others.append((0, doubt))
        for number, message in others:
            self._report_once(table, number, message, sql)

    def _report_once(self, table: TableName | None, kind: int | str, message: str, sql: bytes) -> None:
        if (table, kind) not in self.warned or table == (SYSTEM_DATABASE, "user"):  # each names another account
            self.warned.add((table, kind))
            self.report.notes.append(f"{message} ({first_words(sql)})")


def list_all_warnings(link: Link) -> None:
    """Override the settings that hide warnings.  A rounded DECIMAL or a lost time of day is only a note."""
    for setting in ("max_error_count = 65535", "sql_notes = 1", "note_verbosity = 'basic'"):
        with suppress(Error):  # MySQL requires a privilege for the first, and lacks the last
            link.run(f"SET {setting}")


def last_warnings(link: Link) -> list[ServerWarning]:
    """Return the last statement's warnings.  The LIMIT overrides sql_select_limit."""
    return [
        ServerWarning(as_text(level), int(number), as_text(message))
        for level, number, message in link.run("SHOW WARNINGS LIMIT 65535").rows
    ]


def _has_unknown_warnings(answer: Answer, warnings: list[ServerWarning]) -> bool:
    """Tell whether the server has omitted warnings from the list, other than one for each row that IGNORE has skipped."""
    counts = re.search(r"(?:Duplicates: (\d+) +)?Warnings: (\d+)", answer.info)  # the protocol's own count has 16 bits
    duplicates, total = map(int, counts.groups("0")) if counts else (0, answer.warnings)
    skipped = sum(each.number in _SKIPPED_ROWS for each in warnings)
    return total - len(warnings) > (max(duplicates - skipped, 0) if skipped else 0)
