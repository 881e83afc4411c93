"""Benchmark results: throughput and CPU time relative to a baseline, and the release targets."""

from __future__ import annotations

import statistics
from dataclasses import dataclass, field
from itertools import chain
from typing import Final

MARIADB: Final = "MariaDB"
WITH_BINLOG: Final = "MariaDB with a synced binlog"
BINLOG_OPTIONS: Final = ("--log-bin=binlog", "--sync-binlog=1", "--binlog-format=ROW", "--server-id=1")

SYSBENCH: Final = ("point_select", "read_only", "read_write", "write_only")
POINT: Final = "point SELECT in the program"
INSERT: Final = "INSERT in the program"
FRAME: Final = "db.insert of a pandas frame"
FOUR_INSERTS: Final = "INSERT from four processes"
FOUR_TRANSFERS: Final = "BEGIN, UPDATE, INSERT, COMMIT from four processes"
TWO_SHARDS: Final = "a transaction on two shards"
CHAIN: Final = "write_only with the chain"
ON_SHARDS: Final = [
    (f"read_only, {where}", f"write_only, {where}")
    for where in ("4 embedded shards", "cluster of 1 shard", "cluster of 2 shards")
]
MANY_WRITERS: Final = "write_only, cluster of 1 shard, 64 clients"
REPLICATED: Final = "three replicated MariaDB servers"
LOAD: Final = "load"
LOAD_DATA: Final = "LOAD DATA"
RESTORE: Final = "restore of a dump"
SCAN: Final = "all rows to a client"
ORDERED: Final = "ORDER BY text LIMIT 10"
ADD_INDEX: Final = "ADD INDEX on text"

# The rows of the table, with the target for the ratio of FaunaDB's speed or CPU time to the baseline's.
TARGETS: Final = {
    **dict(zip(SYSBENCH, ("speed ≥ 1.3", "speed ≥ 1", "speed ≥ 0.8", "speed ≥ 0.7"), strict=True)),
    POINT: "speed ≥ 0.6", INSERT: "speed ≥ 0.7", FRAME: "time ≤ 1", TWO_SHARDS: "time ≤ 2.5", CHAIN: "speed ≥ 0.9",
    **{name: f"speed ≥ {ratio}" for name, ratio in zip(chain(*ON_SHARDS), (0.5, 0.45, 0.5, 0.12, 0.2, 0.04), strict=True)},
    MANY_WRITERS: "speed ≥ 2",
    FOUR_INSERTS: "speed ≥ 1", FOUR_TRANSFERS: "speed ≥ 1",
    LOAD: "time ≤ 2", LOAD_DATA: "time ≤ 2", RESTORE: "time ≤ 2", SCAN: "time ≤ 1.5", ORDERED: "time ≤ 1.2",
    ADD_INDEX: "time ≤ 2",
}  # fmt: skip
OF_ROWS: Final = (LOAD, LOAD_DATA, RESTORE, SCAN, ORDERED, ADD_INDEX)
GROWTH_MAX: Final = 1.2
# Display names.  The names above are also the keys of results/figures.json.
LABELS: Final = {
    POINT: "embedded point SELECT",
    INSERT: "embedded INSERT",
    TWO_SHARDS: "transaction on two shards",
    LOAD: "multi-row INSERT",
    SCAN: "full scan sent to a client",
    "the same rows on one shard": "FaunaDB, one shard",
    "none": "FaunaDB, chain off",
}


@dataclass(frozen=True)
class Speed:
    """The throughput of transactions, statements or rows, and the CPU time of one."""

    per_s: float
    cpu_us: float


@dataclass
class Figure:
    """The result of one workload.  `what` is a key of TARGETS; each round has the baseline's speed, then FaunaDB's."""

    what: str
    rows: int
    beside: str = MARIADB
    rounds: list[tuple[Speed, Speed]] = field(default_factory=list)

    def speed(self) -> float:
        return statistics.median(ours.per_s / other.per_s for other, ours in self.rounds)

    def time(self) -> float:
        return statistics.median(ours.cpu_us / other.cpu_us for other, ours in self.rounds)

    def meets_target(self) -> bool:
        what, sign, limit = TARGETS[self.what].split()
        found = round(self.speed() if what == "speed" else self.time(), 2)
        return found >= float(limit) if sign == "≥" else found <= float(limit)

    def cells(self) -> list[str]:
        """Return the cells of this result's table row."""
        other, ours = ([pair[side] for pair in self.rounds] for side in range(2))
        speeds = [f"{statistics.median(each.per_s for each in side):,.0f}" for side in (other, ours)]
        times = [_us(statistics.median(each.cpu_us for each in side)) for side in (other, ours)]
        workload, baseline = LABELS.get(self.what, self.what), LABELS.get(self.beside, self.beside)
        target = "" if self.beside == WITH_BINLOG else TARGETS[self.what] + ("" if self.meets_target() else ", missed")
        return [workload, baseline, f"{self.rows:,}", *speeds, f"{self.speed():.2f}", *times, f"{self.time():.2f}", target]


HEAD: Final = (
    "workload",
    "baseline",
    "rows",
    "baseline /s",
    "FaunaDB /s",
    "speed",
    "baseline µs",
    "FaunaDB µs",
    "time",
    "target",
)


def table(figures: list[Figure]) -> str:
    lines = [f"| {' | '.join(HEAD)} |", "|---|---|" + "---:|" * (len(HEAD) - 2)]
    order = list(TARGETS)
    figures = sorted(figures, key=lambda each: (order.index(each.what), each.beside, each.rows))
    return "\n".join([*lines, *(f"| {' | '.join(each.cells())} |" for each in figures)])


def growth(figures: list[Figure]) -> str:
    """Describe how the CPU time per row grows between the two largest table sizes, using the rounds that both have."""
    sizes: dict[str, list[Figure]] = {}
    for each in sorted(figures, key=lambda each: each.rows):
        if each.what in OF_ROWS:
            sizes.setdefault(each.what, []).append(each)
    grown = {what: _grown(*found[-2:]) for what, found in sizes.items() if len(found) > 1}
    if not grown:
        return ""
    ratios = ", ".join(f"{LABELS.get(what, what)} {times:.2f}" for what, times in grown.items())
    outcome = "met" if max(grown.values()) <= GROWTH_MAX else "missed"
    return (
        f"CPU time per row at the largest table size, divided by that at the next smaller size: {ratios}. "
        f"The target of at most {GROWTH_MAX} is {outcome}."
    )


def _grown(small: Figure, large: Figure) -> float:
    pairs = zip(small.rounds, large.rounds, strict=False)
    return statistics.median(more.cpu_us / less.cpu_us for (_, less), (_, more) in pairs)


def _us(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
