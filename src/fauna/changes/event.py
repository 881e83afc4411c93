"""Change events as JSON. Both formats have the fields of Debezium's envelope.

https://debezium.io/documentation/reference/stable/connectors/mysql.html#mysql-events
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from fauna.catalog.lineage import continues
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column, Table
from fauna.catalog.values import type_text
from fauna.chain.encoding import Header
from fauna.settings import VERSION

CREATE: Final = "c"
UPDATE: Final = "u"
DELETE: Final = "d"
READ: Final = "r"
"""The op of a row that was rewritten by DDL or copied into a new table."""
TRUNCATE: Final = "t"
DDL: Final = "ddl"

Values = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class ChangeEvent:
    """A change event as `json`. A stream opened at `position` continues after this event."""

    position: str
    json: str


@dataclass(frozen=True, slots=True)
class TableChange:
    """The effect of DDL on a table. `before` is None for a new table, and `after` is None for a dropped one."""

    before: Table | None
    after: Table | None
    has_history: bool = True

    @property
    def table(self) -> Table:
        table = self.after or self.before
        assert table is not None
        return table


class Origin(NamedTuple):
    """The origin of an event.

    database      the database's name
    position      a stream opened here continues after the event
    header        the header of the block that contains the change
    transaction   the transaction's name
    number        the event's number within its transaction
    of_table      its number among that transaction's events for the same table
    """

    database: str
    position: str
    header: Header
    transaction: str
    number: int
    of_table: int


def envelope(origin: Origin, op: str, table: Table, key: Values | None, before: Values | None, after: Values | None) -> str:
    return _dump({
        **({"key": key} if key is not None else {}),
        "before": before, "after": after,
        **_common(origin, op, table),
    })  # fmt: skip


def ddl_envelope(origin: Origin, changes: Sequence[TableChange]) -> str:
    return _dump({
        "before": None, "after": None,
        **_common(origin, DDL, changes[0].table),
        "ddl": _ddl(changes), "tableChanges": [_table_change(change) for change in changes],
    })  # fmt: skip


def _common(origin: Origin, op: str, table: Table) -> dict[str, Any]:
    header = origin.header
    return {
        "source": {
            "version": VERSION, "connector": "faunadb", "name": origin.database,
            "ts_ms": header.time_us // 1000, "ts_us": header.time_us, "snapshot": "incremental" if op == READ else "false",
            "db": table.schema, "table": table.name, "shard": header.shard, "block": header.height,
            "txId": origin.transaction, "user": header.user, "sequence": origin.position,
        },
        "op": op, "ts_ms": header.time_us // 1000,
        "transaction": {
            "id": origin.transaction, "total_order": origin.number, "data_collection_order": origin.of_table,
        },
    }  # fmt: skip


def _ddl(changes: Sequence[TableChange]) -> str | None:
    """Return equivalent DDL statements, if they are known. An ALTER TABLE is described only by its result."""
    from fauna.sql.show.create import show_create_table

    statements = []
    for change in changes:
        before, after = change.before, change.after
        if before is None and after is not None:
            statements.append(show_create_table(after))
        elif after is None and before is not None:
            statements.append(f"DROP TABLE {_quoted(before)}")
        elif before is not None and after is not None and before.id == after.id and before.columns == after.columns:
            if _quoted(before) == _quoted(after) or len(changes) > 1:
                return None
            statements.append(f"RENAME TABLE {_quoted(before)} TO {_quoted(after)}")
        else:
            return None
    return "; ".join(statements)


def _quoted(table: Table) -> str:
    return quote_name(table.schema, table.name)


def _table_change(change: TableChange) -> dict[str, Any]:
    kind = "CREATE" if change.before is None else "DROP" if change.after is None else "ALTER"
    renamed = kind == "ALTER" and change.before is not None and _id(change.before) != _id(change.table)
    return {
        "type": kind, "id": _id(change.table), "previousId": _id(change.before) if renamed and change.before else None,
        "table": _definition(change) if change.after is not None else None,
    }  # fmt: skip


def _id(table: Table) -> str:
    return f'"{table.schema}"."{table.name}"'


def _definition(change: TableChange) -> dict[str, Any]:
    table, before = change.table, change.before
    key, names = table.primary_key, {column.number: column.name for column in before.columns} if before else {}
    if before is not None and (
        before.mariadb_only or table.mariadb_only or not continues(before, table)
    ):  # the numbers are unrelated
        names = {column.number: column.name for column in table.columns if before.column(column.name)}
    columns = enumerate(table.declared_columns, 1)
    return {
        "defaultCharsetName": table.collation.partition("_")[0],
        "primaryKeyColumnNames": [part.column for part in key.parts] if key is not None else [],
        "columns": [_column(column, place, names.get(column.number), change.has_history) for place, column in columns],
        "comment": table.comment or None,
    }  # fmt: skip


def _column(column: Column, place: int, previous: str | None, has_history: bool) -> dict[str, Any]:
    sql_type = column.sql_type
    return {
        "name": column.name, "previousName": previous, "typeName": (column.declared or sql_type.kind.name).upper(),
        "typeExpression": column.declared or type_text(sql_type),
        "charsetName": sql_type.collation.partition("_")[0] or None,
        "length": sql_type.length or None, "scale": sql_type.scale or None, "position": place,
        "optional": column.nullable, "autoIncremented": column.auto_increment, "generated": bool(column.generated),
        "inEvents": has_history and (not column.generated or column.stored),
        "enumValues": list(sql_type.members) or None, "comment": column.comment or None,
    }  # fmt: skip


def _dump(event: dict[str, Any]) -> str:
    return json.dumps(event, ensure_ascii=False, separators=(",", ":"))
