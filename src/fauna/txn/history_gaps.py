"""Gaps: the periods for which a table's history is not exact.

A standalone database has them if it is or was a ledger, or if a restore could not make a table exact. They are stored in its
first shard (`gap_recorder`).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.clock import shown
from fauna.errors import SqlError, error
from fauna.plan.context import current

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard

GAPS_TABLE: Final = "ledger_gaps"
"""Its rows have a table's id, the start of a gap, and the height of the block that ends it (NULL while it lasts)."""
FIRST_COPY_US: Final = 1
"""The start of the gap that ends with a ledger's first copy. The history begins there, so the gap hides no part of it."""
STATE_TABLE: Final = "ledger_state"
"""The table that only a ledger or a former ledger has."""
_LEDGER_REASON: Final = "the ledger cannot confirm that the source had the same rows"
_RESTORE_REASON: Final = "a restore found the table's rows pruned"


class Gap(NamedTuple):
    """A period, without its end. `end_us` is CURRENT while it lasts."""

    start_us: int
    end_us: int
    reason: str = _LEDGER_REASON

    def __str__(self) -> str:
        start, is_open = shown(self.start_us), self.end_us == CURRENT
        if self.start_us == FIRST_COPY_US:
            return f"until the ledger's first copy {'ends' if is_open else f'ended at {shown(self.end_us)} UTC'}"
        period = f"since {start}" if is_open else f"from {start} to {shown(self.end_us)}"
        return f"{period} UTC: {self.reason}"

    def refusal(self, time_us: int) -> SqlError:
        return error("WRONG_SYSTEM_TIME", shown(time_us), f"the history has a gap {self}")

    def warn(self) -> None:
        """Add a warning to the running statement, unless it has this one."""
        context, text = current(), str(self)
        if not any(each.message.endswith(text) for each in context.warnings):
            context.warn("HISTORY_GAP", text)


class Gaps:
    """The stored gaps, in memory so that the event loop can read them. One thread at a time may change them.

    are_of_ledger  the rows in a gap may be wrong, and not only missing, so nothing may show them
    version        increases with every change
    """

    def __init__(self) -> None:
        self._by_table: dict[int, tuple[Gap, ...]] = {}
        self.are_of_ledger = False
        self.version = 0

    def at(self, table_id: int, time_us: int) -> Gap | None:
        return next((gap for gap in self._by_table.get(table_id, ()) if gap.start_us <= time_us < gap.end_us), None)

    def first(self, table_id: int, from_us: int, until_us: int) -> Gap | None:
        """Return the first gap that may hide a table's row versions of a period, which includes its end."""
        for gap in self._by_table.get(table_id, ()):
            precedes_history = gap.start_us == FIRST_COPY_US and gap.end_us <= until_us and gap.end_us != CURRENT
            if gap.start_us <= until_us and from_us < gap.end_us and not precedes_history:
                return gap
        return None

    def bounds(self) -> tuple[dict[int, int], dict[int, dict[int, Gap]]]:
        """Return the start of a ledger's open gaps by table id, and its other gaps by their end and table id.

        The time before the first copy is left out."""
        starts, ends = dict[int, int](), dict[int, dict[int, Gap]]()
        for table_id, gaps in list(self._by_table.items()) if self.are_of_ledger else ():
            for gap in [each for each in gaps if each.start_us != FIRST_COPY_US]:
                if gap.end_us == CURRENT:
                    starts[table_id] = gap.start_us
                else:
                    ends.setdefault(gap.end_us, {})[table_id] = gap
        return starts, ends

    def hidden_periods(self, table_id: int) -> list[tuple[int, int]]:
        """Return the periods in which a ledger's table may have had wrong rows."""
        gaps = self._by_table.get(table_id, ()) if self.are_of_ledger else ()
        return [(gap.start_us, gap.end_us) for gap in gaps if gap.start_us != FIRST_COPY_US]

    def hides(self, table_id: int, from_us: int, until_us: int) -> bool:
        """Tell whether a period lies within one of those, so that a row version of that period may be wrong."""
        return any(start_us <= from_us < end_us and until_us <= end_us for start_us, end_us in self.hidden_periods(table_id))

    def begin(self, table_id: int, start_us: int) -> None:
        """Announce a gap that is about to be committed."""
        self._by_table[table_id] = (*self._by_table.get(table_id, ()), Gap(start_us, CURRENT))
        self.version += 1

    def load(self, shard: ChainedShard, table_ids: Iterable[int] | None = None) -> None:
        """Read the committed gaps of these tables; by default, of all."""
        if not has_table(shard, GAPS_TABLE):
            return
        self.are_of_ledger = has_table(shard, STATE_TABLE)
        reason = _LEDGER_REASON if self.are_of_ledger else _RESTORE_REASON
        if table_ids is None:
            table_ids = [row[0] for row in _numbers(shard, f"SELECT DISTINCT table_id FROM {GAPS_TABLE}")]
        for table_id in table_ids:
            sql = f"SELECT start_us, ifnull(end_height, 0) FROM {GAPS_TABLE} WHERE table_id = {table_id} ORDER BY id"
            self._by_table[table_id] = tuple(
                [Gap(start_us, _time_of(shard, height), reason) for start_us, height in _numbers(shard, sql)]
            )
        self.version += 1


def has_table(shard: ChainedShard, name: str) -> bool:
    return bool(_numbers(shard, f"SELECT 1 FROM sqlite_schema WHERE name = '{name}'"))


def _numbers(shard: ChainedShard, sql: str) -> list[tuple[int, ...]]:
    return cast("list[tuple[int, ...]]", list(shard.autocommit_query(sql, (), inline=False)))


def _time_of(shard: ChainedShard, height: int) -> int:
    header = shard.chain.header(height) if height else None
    return CURRENT if header is None else header.time_us
