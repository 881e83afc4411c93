"""The settings under which a copied row keeps the values of its STORED generated columns.

MariaDB computes these columns for every inserted row, and does not record the time zone and date modes of the session that wrote
the original. A copy therefore tries settings on a temporary table until they reproduce the row.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from fauna.catalog.mariadb import SHARED, has_generated_key
from fauna.catalog.schema import Table
from fauna.ddl.mariadb.definitions import create_table
from fauna.parser import ast
from fauna.rowstore.layout import Layout
from fauna.rowstore.server import Effect, Server, ask
from fauna.rowstore.values import AMBIGUOUS_TIME
from fauna.sqltypes import DATETIMES, Stored

Row = dict[int, Stored]
"""The values of a row by their positions in its `Layout`."""
_SYSTEM: Final = "'SYSTEM'"
_MINUTES: Final = sorted(range(-12 * 60, 13 * 60 + 1, 15), key=lambda minutes: (minutes % 60 != 0, abs(minutes)))
_OFFSETS: Final = [f"'{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}'" for minutes in _MINUTES]
_MODES: Final = (
    "ALLOW_INVALID_DATES", "", "NO_ZERO_DATE,NO_ZERO_IN_DATE", "NO_ZERO_DATE", "NO_ZERO_IN_DATE", "TIME_ROUND_FRACTIONAL",
)  # fmt: skip


class Settings(NamedTuple):
    """A time zone as SQL, and the date modes."""

    zone: str = _OFFSETS[0]
    modes: str = _MODES[0]

    @property
    def prefix(self) -> str:
        checks = "check_constraint_checks=0, foreign_key_checks=0"
        return f"SET STATEMENT sql_mode='NO_AUTO_VALUE_ON_ZERO,{self.modes}', {checks}, time_zone={self.zone} FOR "


def by_settings(server: Server, layout: Layout, rows: Sequence[Row], preferred: Settings) -> dict[Settings | None, list[Row]]:
    """Group rows by settings that reproduce them. The search ends at a row that none reproduce; None then has the rest."""
    probe = _Probe(server, layout.table)
    groups: dict[Settings | None, list[Row]] = {}
    untried = dict.fromkeys([preferred, *_candidates(layout)])
    # A virtual key must get the same value in a rehearsal and in the move, so a row's settings may not depend on its batch.
    may_have_virtual_key = has_generated_key(layout.table) and any(c.generated and not c.stored for c in layout.table.columns)
    while rows:
        sample = rows if may_have_virtual_key else rows[:1]
        settings = next((each for each in untried if any(probe.reproduces(sample, each))), None)
        if settings is None:
            groups[None] = list(rows)
            break
        del untried[settings]
        results = list(zip(rows, probe.reproduces(rows, settings), strict=True))
        groups[settings] = [row for row, is_same in results if is_same]
        rows = [row for row, is_same in results if not is_same]
    probe.drop()
    return groups


def _candidates(layout: Layout) -> Iterator[Settings]:
    zones = [_OFFSETS[0], _SYSTEM, *_OFFSETS[1:]] if layout.zoned else _OFFSETS[:1]
    return (Settings(zone, modes) for modes in _MODES for zone in zones)


class _Probe:
    """A temporary table with a table's columns and no keys. It has the checks, which tell MariaDB that a column is JSON."""

    def __init__(self, server: Server, table: Table) -> None:
        columns = [replace(each, auto_increment=False, default_expr="", invisible=False) for each in table.columns]
        bare = Table(SHARED, "generated_probe", table.id, tuple(columns), collation=table.collation, checks=table.checks)
        self._server = server
        self._layout = layout = Layout(bare)
        dates = [at for at in layout.written if columns[at].sql_type.kind in DATETIMES]  # the date modes could change them
        self._compared = [*layout.stored_generated, *dates]
        definition = create_table(bare, ast.TableOptions()).removeprefix("CREATE ")
        ask(server, f"{Settings().prefix}CREATE OR REPLACE TEMPORARY {definition}")

    def reproduces(self, rows: Sequence[Row], settings: Settings) -> list[bool]:
        """Tell for each row whether it would be stored unchanged."""
        layout = self._layout
        texts = [layout.row_text([row.get(at) for at in range(layout.width)]) for row in rows]
        tried = [number for number, text in enumerate(texts) if _SYSTEM not in settings.zone or AMBIGUOUS_TIME not in text]
        results = [False] * len(rows)
        if tried:
            insert = settings.prefix + layout.insert([texts[number] for number in tried], self._compared)
            for number, found in zip(tried, ask(self._server, insert, effect=Effect.WRITES)[0].rows, strict=True):
                results[number] = layout.decoded(self._compared, found).items() <= rows[number].items()
        return results

    def drop(self) -> None:
        ask(self._server, f"DROP TEMPORARY TABLE {self._layout.name}")
