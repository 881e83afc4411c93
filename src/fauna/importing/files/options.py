"""The options of a tabular import."""

from __future__ import annotations

from dataclasses import dataclass, field

from fauna.importing.files import column_plans
from fauna.importing.files.columns import Conventions


@dataclass(frozen=True, slots=True)
class TableOptions:
    """The user's options for a tabular file.  None means that the setting is detected.

    types        column types by name, as `column_plans.with_given_type` accepts them
    skipped      lines whose rows are skipped
    sums         whether a row of totals or units is imported like any other row
    skip_bad     skip unreadable rows instead of stopping
    add          allow a table that already has rows
    formulas     keep an apostrophe before a formula as part of the text
    sheet        the sheet of a workbook
    header       whether there is a header row, or its line number
    rows         the member of a JSON object that holds the rows
    quotes       whether quotes enclose cells, or are ordinary characters
    rounds       let an existing column round or truncate values instead of stopping
    key          the columns of a new table's primary key; NAME=auto adds an AUTO_INCREMENT column
    backslashes  one of `delimited.BACKSLASHES`
    keeps_spaces  spaces around an unquoted cell belong to it
    """

    encoding: str | None = None
    delimiter: str | None = None
    header: bool | int | None = None
    conventions: Conventions = Conventions()
    types: dict[str, str] = field(default_factory=dict)
    skipped: frozenset[int] = frozenset()
    sums: bool | None = None
    skip_bad: bool = False
    add: bool = False
    formulas: bool = False
    sheet: str | None = None
    rows: str | None = None
    quotes: bool | None = None
    rounds: bool = False
    key: tuple[str, ...] = ()
    backslashes: str | None = None
    keeps_spaces: bool = False

    @property
    def skipped_columns(self) -> set[str]:
        """Return the names, in lower case, of the columns that --type leaves out."""
        return {name.lower() for name, sql_type in self.types.items() if sql_type == column_plans.SKIP}

    def unused(self, form: str, *used: str) -> tuple[str, ...]:
        """Return notes on the format-specific options other than `used`."""
        given = {
            "--encoding": self.encoding, "--delimiter": self.delimiter, "--no-quotes": self.quotes is False,
            "--backslashes": self.backslashes, "--sheet": self.sheet, "--rows": self.rows,
        }  # fmt: skip
        return tuple(f"{option} does not apply to {form}" for option, value in given.items() if value and option not in used)
