"""Row counts, sizes and AUTO_INCREMENT counters of a cluster's tables, which only MariaDB knows."""

from __future__ import annotations

from typing import Final

from fauna.catalog.literals import quote_text
from fauna.catalog.schema import Table
from fauna.router.metadata.intents import Ask
from fauna.session.ddl.cluster_catalog import ServerStatistics
from fauna.sql.information_schema import TableStatistics

_ONE_BY_ONE_MAX: Final = 4


class TableFacts:
    """The figures for one statement.  After a few tables, each database is read whole.  Its methods block."""

    def __init__(self, ask: Ask) -> None:
        self._ask = ask
        self._known: dict[tuple[str, str], ServerStatistics] = {}

    def of(self, table: Table) -> ServerStatistics:
        key = table.schema, table.name
        if key not in self._known:
            self._known[key] = ServerStatistics()
            one = f" AND TABLE_NAME = {quote_text(table.name)}" if len(self._known) <= _ONE_BY_ONE_MAX else ""
            for name, *numbers in self._rows(
                "SELECT TABLE_NAME, TABLE_ROWS, DATA_LENGTH, INDEX_LENGTH, AUTO_INCREMENT FROM information_schema.TABLES "
                f"WHERE TABLE_SCHEMA = {quote_text(table.schema)}{one}"
            ):
                rows, data, index, following = [int(number or 0) for number in numbers]
                self._known[table.schema, name] = ServerStatistics(TableStatistics(rows, data, index), following or 1)
        return self._known[key]

    def partition_rows(self, table: Table) -> dict[tuple[int, int], int]:
        rows = self._rows(
            "SELECT PARTITION_ORDINAL_POSITION, SUBPARTITION_ORDINAL_POSITION, TABLE_ROWS FROM information_schema.PARTITIONS "
            f"WHERE TABLE_SCHEMA = {quote_text(table.schema)} AND TABLE_NAME = {quote_text(table.name)}"
        )
        return {(int(at or 1) - 1, int(sub or 1) - 1): int(count or 0) for at, sub, count in rows}

    def _rows(self, query: str) -> list[list[str]]:
        return [[value or "" for value in row] for row in self._ask(query)]
