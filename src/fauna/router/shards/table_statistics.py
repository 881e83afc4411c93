"""Row counts, sizes and AUTO_INCREMENT counters of tables, added up over the shards."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import astuple
from functools import cached_property, partial

from fauna.catalog.literals import quote_text
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Table
from fauna.router.backend.replies import Row, texts_of
from fauna.router.metadata.table_statistics import TableFacts
from fauna.rowstore.server import ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import COUNTERS
from fauna.session.ddl.cluster_catalog import ServerStatistics
from fauna.sql.fauna_schema import ShardFacts
from fauna.sql.information_schema import TableStatistics


class ShardedFacts:
    """The figures for one statement.  They leave out a shard that is down, so that definitions can still be listed."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards
        self._facts = {shard: TableFacts(partial(self._ask, shard)) for shard in filter(shards.is_up, range(shards.count))}

    def of(self, table: Table) -> ServerStatistics:
        found = [facts.of(table) for facts in self._holders(table)]
        sizes = TableStatistics(*[sum(each) for each in zip(*[astuple(each.sizes) for each in found], strict=True)])
        counter = self._counters.get(table.id, 1) if table.auto_column is not None else 1
        return ServerStatistics(sizes, max([counter, *[each.next_auto_increment for each in found]]))

    def partition_rows(self, table: Table) -> dict[tuple[int, int], int]:
        total: Counter[tuple[int, int]] = Counter()
        for facts in self._holders(table):
            total.update(facts.partition_rows(table))
        return total

    def _holders(self, table: Table) -> list[TableFacts]:
        return [facts for shard, facts in self._facts.items() if shard == 0 or placement_of(table).kind == "HASH"]

    @cached_property
    def _counters(self) -> dict[int, int]:
        rows = self._ask(0, f"SELECT id, next FROM {COUNTERS}") if 0 in self._facts else ()
        return {int(table or 0): int(following or 0) for table, following in rows}

    def _ask(self, shard: int, query: str) -> Sequence[Row]:
        with self._shards.admin_connection(shard) as server:
            return texts_of(ask(server, query)[0])


def facts_of(shards: Shards, shard: int, catalog: Catalog) -> ShardFacts:
    """Return a shard's estimated rows and bytes, and its primary's commits since it started; zeros if it is down."""
    if not shards.is_up(shard):
        return ShardFacts(0, 0, 0, 0.0, "mariadb")
    names = ", ".join([quote_text(name) for name in (*catalog.databases, "")])
    status = "(SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = '{}')"
    query = (
        f"SELECT SUM(TABLE_ROWS), SUM(DATA_LENGTH + INDEX_LENGTH), {status.format('BINLOG_COMMITS')}, {status.format('UPTIME')} "
        f"FROM information_schema.TABLES WHERE TABLE_SCHEMA IN ({names}) AND TABLE_TYPE = 'BASE TABLE'"
    )
    with shards.admin_connection(shard) as server:
        rows, size, commits, seconds = [int(number or 0) for number in ask(server, query)[0].rows[0]]
    return ShardFacts(rows, size, commits, seconds, "mariadb")
