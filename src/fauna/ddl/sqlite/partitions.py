"""The SQLite objects behind a table's partitions.

p<id>        an index on the RANGE, LIST or HASH columns, unless an index of the table begins with them
p<id>_i, _u  triggers that refuse a row for which there is no partition
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from fauna.catalog import difference
from fauna.catalog.partitioning import Partitioning
from fauna.catalog.partitions import refused
from fauna.catalog.schema import Catalog, ScriptLine, Table
from fauna.catalog.sqlite.columns import update_event
from fauna.ddl.planned import DdlContext


def compiled(table: Table, text: str, context: DdlContext) -> str:
    return context.compile_expression(table, context.parse_expression(text))[0]


def must_have_partitions(table: Table, context: DdlContext) -> list[ScriptLine]:
    """Return statements that fail with error 1526 if a row belongs to no partition."""
    wrong = value_without_partition(table, context)
    return guard(f"p{table.id}_guard", f"'partition:{table.id}:' || NEW.value", wrong) if wrong else []


def value_without_partition(table: Table, context: DdlContext) -> str:
    """Return the query for the value of one row that belongs to no partition, or "" if every value has one."""
    by = table.partitioning
    if by is None or not by.refuses:
        return ""
    return f"SELECT {_value(table, by, context)} FROM {table.physical} WHERE {compiled(table, refused(by), context)} LIMIT 1"


def _value(table: Table, by: Partitioning, context: DdlContext) -> str:
    return f"coalesce({compiled(table, by.expression, context)}, 'NULL')" if by.expression else "'from column_list'"


def guard(name: str, message: str, wrong: str) -> list[ScriptLine]:
    """Fail with the message when the query gives a row; RAISE exists in triggers only."""
    return [
        (f"CREATE TABLE {name} (value ANY) STRICT", ()),
        (f"CREATE TRIGGER {name}_t BEFORE INSERT ON {name} BEGIN SELECT RAISE(ABORT, {message}); END", ()),
        (f"INSERT INTO {name} {wrong}", ()),
        (f"DROP TABLE {name}", ()),
    ]


def changes(old: Catalog, new: Catalog, context: DdlContext) -> tuple[list[ScriptLine], list[ScriptLine]]:
    """Return the statements to run before (drops) and after (creates) the script that turns `old` into `new`."""
    before = _objects(difference.lost(old, new), context)
    after = _objects(difference.made(old, new), context)
    drops: list[ScriptLine] = [
        (f"DROP {'INDEX' if text.startswith('CREATE INDEX') else 'TRIGGER'} IF EXISTS {name}", ())
        for name, text in before.items()
        if after.get(name) != text
    ]
    return drops, [(text, ()) for name, text in after.items() if before.get(name) != text]


def _objects(relations: Iterable[object], context: DdlContext) -> dict[str, str]:
    made: dict[str, str] = {}
    for table in relations:
        if isinstance(table, Table) and table.partitioning is not None:
            made |= _objects_of(table, table.partitioning, context)
    return made


def _objects_of(table: Table, by: Partitioning, context: DdlContext) -> dict[str, str]:
    made: dict[str, str] = {}
    columns = [table.by_name[name.lower()] for name in by.columns]
    if by.method != "KEY" and not _is_indexed(table, by.columns):
        made[f"p{table.id}"] = f"CREATE INDEX p{table.id} ON {table.physical}({', '.join([c.physical for c in columns])})"
    if by.refuses:
        new = ", ".join([f"NEW.{c.physical} AS {c.physical}" for c in columns])
        found = f"SELECT {_value(table, by, context)} AS value FROM (SELECT {new}) WHERE NOT fauna_replaying()"
        wrong = f"(SELECT {compiled(table, refused(by), context)} FROM (SELECT {new}))"  # the only work for a row that fits
        body = f"WHEN {wrong} BEGIN SELECT RAISE(ABORT, 'partition:{table.id}:' || value) FROM ({found}); END"
        made[f"p{table.id}_i"] = f"CREATE TRIGGER p{table.id}_i AFTER INSERT ON {table.physical} {body}"
        made[f"p{table.id}_u"] = f"CREATE TRIGGER p{table.id}_u AFTER {update_event(columns)} ON {table.physical} {body}"
    return made


def _is_indexed(table: Table, columns: Sequence[str]) -> bool:
    """Return whether a user-defined index begins with these columns."""
    wanted = [name.lower() for name in columns]
    if table.rowid_column is not None and wanted == [table.rowid_column.name.lower()]:
        return True
    heads = [[part.column.lower() for part in index.parts[: len(wanted)] if part.length is None] for index in table.indexes]
    return wanted in heads
