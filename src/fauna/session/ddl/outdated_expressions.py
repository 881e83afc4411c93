"""Detection of generated columns, functional indexes and checks that an earlier release compiled differently.

SQLite stores the compiled text, so a correction of the compiler reaches a table only when it is rebuilt. The rebuild is left to
the operator, because it can change stored values or refuse existing rows.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table
from fauna.ddl.partitions import has_uuid_or_inet_ranges
from fauna.ddl.sqlite.stored_expressions import compiled_expressions
from fauna.errors import SqlError
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.state import State


def rebuild_advice(session: State, tables: Iterable[Table]) -> Iterator[str]:
    """Yield a message for each of the embedded tables whose stored expressions are outdated."""
    query = "SELECT tbl_name, group_concat(sql, ';') FROM sqlite_schema WHERE type IN ('table', 'trigger') GROUP BY tbl_name"
    definitions = {name: str(sql) for name, sql in session.storage.shards[0].autocommit_query(query, (), inline=False)}
    context = ddl_context(session)
    for table in tables:
        enforced = replace(table, checks=tuple(check for check in table.checks if check.enforced))
        try:
            is_current = all(f"{sql})" in definitions.get(table.physical, "") for sql in compiled_expressions(context, enforced))
        except SqlError:
            is_current = False
        if not is_current or _misses_updates(table, definitions.get(table.physical, "")):
            yield (
                "An earlier release compiled this table's generated columns, functional indexes or checks, which may give "
                f"wrong results; run ALTER TABLE {quote_name(table.schema, table.name)} FORCE"
            )


def partition_advice(tables: Iterable[Table]) -> Iterator[str]:
    """Yield a message for each of the embedded tables that an earlier release partitioned by the text of UUID or INET values."""
    for table in tables:
        by = table.partitioning
        if by is not None and not by.by_value and has_uuid_or_inet_ranges(table, by):
            yield (
                "An earlier release compared this table's partition bounds as text, so its rows may now belong to other "
                f"partitions; check the bounds and run ALTER TABLE {quote_name(table.schema, table.name)} PARTITION BY … again"
            )


def _misses_updates(table: Table, definitions: str) -> bool:
    """Tell whether the trigger of a foreign key or a partitioning waits for a generated column to be assigned."""
    awaited = {name for names in re.findall(r"AFTER UPDATE OF ([\w, ]+?) ON ", definitions) for name in names.split(", ")}
    return any(column.generated and column.physical in awaited for column in table.columns)
