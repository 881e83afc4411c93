"""STORED generated columns whose values on the source differ from those that FaunaDB computes. Pure.

A value can depend on the writer's time zone or other settings, which the binlog lacks. The ledger compares the values that the
source supplies. After a difference, the table's STORED columns become ordinary columns here, and hold the source's values.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final

from fauna.catalog.lineage import present_table
from fauna.catalog.schema import Catalog, Column, Table
from fauna.ledger.state import Name, listed
from fauna.link.sql_text import replaced

_STORED: Final = re.compile(r" GENERATED ALWAYS AS \(.*\) STORED\b")


def stored_generated(table: Table) -> list[Column]:
    return [column for column in table.columns if column.generated and column.stored]


def depends_on_zone(table: Table) -> bool:
    """Tell whether the STORED values may depend on the time zone of the session that writes them."""
    return bool(table.time_zone and stored_generated(table))


def with_ordinary_columns(definition: str) -> str:
    """Remove the expressions of STORED columns from the output of SHOW CREATE TABLE."""
    return replaced(definition, _STORED, lambda _: "")


def renamed(uncomputed: Mapping[Name, list[str]], before: Catalog, after: Catalog) -> dict[Name, list[str]]:
    """Return the entries under the names that their tables have after a DDL statement. Dropped tables are omitted."""
    return {
        (table.schema, table.name): columns
        for name, columns in uncomputed.items()
        if isinstance(earlier := before.relation(*name), Table) and (table := present_table(after, earlier)) is not None
    }


def promotion_obstacle(names: Iterable[Name]) -> str:
    return (
        f"the ledger cannot be promoted, because FaunaDB computes other values than the source for the STORED columns of "
        f"{listed(names)}; on the source, drop those columns, or make them ordinary columns that a trigger sets"
    )
