"""The warnings that MariaDB raises while it computes the generated columns of a planned write. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.plan.context import Warning_
from fauna.rowstore.server import RawRow

WARNINGS_MAX: Final = 65535
SHOW_WARNINGS: Final = f"SHOW WARNINGS LIMIT {WARNINGS_MAX}"
_AT_ROW: Final = re.compile(r"(.*) at row ([0-9]+)", re.DOTALL)


def relayed(shown: Sequence[RawRow], table: Table, row_numbers: Sequence[int]) -> Iterator[Warning_]:
    """Yield the client's warnings. `row_numbers` are those of the written rows in the client's statement.

    Warnings about ordinary columns are left out, because the query node has already converted their values."""
    names = [column.name for column in table.columns if not column.generated]
    converted = tuple([ending for name in names for ending in (f" column '{name}'", f".`{name}`")])
    for row in shown:
        level, errno, message = [(cell or b"").decode(errors="replace") for cell in row]
        found = _AT_ROW.fullmatch(message)
        if found is None:
            yield Warning_(level, int(errno), message, row=row_numbers[0] if len(row_numbers) == 1 else 0)
        elif not found[1].endswith(converted):
            number = max(row_numbers[min(int(found[2]), len(row_numbers)) - 1], 1)
            yield Warning_(level, int(errno), f"{found[1]} at row {number}", row=number)
