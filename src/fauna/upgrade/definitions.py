"""Detection of generated columns, functional indexes and checks that an earlier release compiled differently.

SQLite stores the compiled text, so a correction of the compiler reaches a table only when it is rebuilt. The rebuild is left to
the operator, because it can change stored values or refuse existing rows.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table
from fauna.ddl.partitions import has_uuid_or_inet_ranges
from fauna.ddl.sqlite.stored_expressions import compiled_expressions
from fauna.errors import SqlError
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.state import State
from fauna.upgrade.policies import policy_advice

STORED_TEXTS: Final = "SELECT tbl_name, group_concat(sql, ';') FROM sqlite_schema WHERE type IN ('table', 'trigger') GROUP BY 1"


def advice(session: State, tables: Sequence[Table], stored: Iterable[Sequence[object]] | None = None) -> Iterator[str]:
    """Yield a message for each outdated definition.  `stored` is the result of `STORED_TEXTS`; by default, the session's."""
    if session.remote is None:
        if computing := [each for each in tables if each.checks or any(column.generated for column in each.columns)]:
            if stored is None:
                stored = session.storage.shards[0].autocommit_query(STORED_TEXTS, (), inline=False)
            yield from _rebuild_advice(session, computing, {name: str(sql) for name, sql in stored})
        yield from _partition_advice(tables)
    yield from policy_advice(tables)


def _rebuild_advice(session: State, tables: Iterable[Table], definitions: Mapping[object, str]) -> Iterator[str]:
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


def _partition_advice(tables: Iterable[Table]) -> Iterator[str]:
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
