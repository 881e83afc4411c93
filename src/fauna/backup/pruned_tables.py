"""The tables of a restored shard whose changes retention had pruned before they were backed up.

Replay leaves such a table with only the rows that were written after its last pruned change. Its other rows come from a later
copy of the shard: as of the restored time if that copy has the history back to it, and otherwise as of its oldest kept state.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from fauna.backup.manifest import shown_utc
from fauna.backup.progress import Step, Watcher
from fauna.catalog import foreign_keys
from fauna.catalog.schema import Catalog
from fauna.chain.encoding import INSERT, encode_change, encode_reset, encode_row, text
from fauna.execute.engine import configure
from fauna.shard.reading_blocks import DoesNotFit
from fauna.shard.sqlite.chain.replay import Gap, Replay
from fauna.shard.sqlite.history.layouts import Layout
from fauna.shard.sqlite.history.versions import Versions


@dataclass(frozen=True, slots=True)
class InexactTable:
    """A table that is not as it was at the restored time.

    holds         "later": its rows as of `at_us`. "part": only the rows that were written after `at_us`, possibly none
    shards        the shards on which that is so. It is exact on those that no entry names
    foreign_keys  those from and to it, which its rows may violate
    """

    database: str
    table: str
    holds: str
    at_us: int
    shards: tuple[int, ...]
    foreign_keys: tuple[str, ...]

    def __str__(self) -> str:
        what = f"its oldest kept rows, those of {shown_utc(self.at_us)}"
        if self.holds == "part":
            what = f"only the rows written after {shown_utc(self.at_us)}, possibly none"
        keys = f". `faunadb doctor` lists the rows that violate {', '.join(self.foreign_keys)}" if self.foreign_keys else ""
        where = f"shard{'s' * (len(self.shards) > 1)} {', '.join(map(str, self.shards))}"
        return f"{self.database}.{self.table} is not exact, because retention has pruned it: on {where} it holds {what}{keys}"


def refill(
    replay: Replay, copy: Path, gaps: Mapping[str, Gap], time_us: int, watcher: Watcher, *, only_exact: bool
) -> dict[str, int]:
    """Replace the rows of these tables from a later copy, where possible, and return the time that each is then as of."""
    filled: dict[str, int] = {}
    with closing(Versions(copy, configure)) as versions:
        for name in gaps:
            at_us = max(time_us, versions.kept_from(name))
            if only_exact and at_us > time_us:
                continue
            versions.build(name, pace=lambda done: watcher(Step("reading the kept history", round(100 * done), 100, "%")))
            history = versions.defined.history(name)
            restored, kept = history.layout_at(time_us), history.layout_at(at_us)
            if restored is None or kept is None or not restored.rowid or versions.lost_until(name):
                continue
            applying = replay.begin()
            try:
                applying.add_unsealed(lambda: _rows(versions, restored, kept, at_us))  # noqa: B023 (called at once)
            except BaseException as problem:
                applying.rollback()
                if not isinstance(problem, DoesNotFit) or at_us == time_us:  # later rows may violate an earlier unique key
                    raise
            else:
                applying.commit().wait()
                filled[name] = at_us
    return filled


def _rows(versions: Versions, restored: Layout, kept: Layout, at_us: int) -> Iterator[bytes]:
    """Yield changes that replace a table's rows by those of a time, without the columns that were added later."""
    columns, name = ", ".join([f'"{each}"' for each in (restored.rowid, *restored.columns)]), text(restored.name)
    yield encode_reset(restored.name)
    sql = f"SELECT {columns} FROM {kept.table} WHERE row_start <= ?1 AND ?1 < row_end"
    for row in versions.select(kept.table, sql, (at_us,)):
        yield encode_change(INSERT, name, row[0], encode_row(row[1:]), b"")


def inexact_tables(catalog: Catalog, states: Mapping[tuple[str, str], Mapping[int, int]]) -> tuple[InexactTable, ...]:
    """Describe the inexact tables, given the time on each shard by physical name and `holds`."""
    found = []
    for table in catalog.tables():
        for holds in [each for each in ("later", "part") if (table.physical, each) in states]:
            keys = [
                f"{child.schema}.{child.name}.{key.name}"
                for child in catalog.tables() for key in child.foreign_keys
                if child is table or foreign_keys.parent_of(child, key, catalog) is table
            ]  # fmt: skip
            times = states[table.physical, holds]
            found.append(InexactTable(table.schema, table.name, holds, max(times.values()), tuple(times), tuple(keys)))
    return tuple(found)
