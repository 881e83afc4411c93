"""The columns of every table of information_schema, and of those of `mysql` that are empty here, as MariaDB 10.11 has them
(definitions.json and mysql_definitions.json, recorded from one)."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Final

from fauna import deferred
from fauna.sqltypes import BYTES_MAX, Kind, ResultColumn, SqlType, decimal_type

SCHEMA: Final = "information_schema"
COLLATION: Final = "utf8mb3_general_ci"
_TYPE: Final = deferred.pattern(r"(\w+)(?:\((.*)\))?( unsigned)?")


def type_of(text: str) -> SqlType:
    """Parse a type such as 'bigint(21) unsigned'."""
    found = _TYPE.fullmatch(text)
    assert found is not None, text
    name, inside, unsigned = found[1], found[2], bool(found[3])
    kind = Kind[name.upper()]
    if kind in (Kind.ENUM, Kind.SET):
        members = tuple(member[1:-1] for member in inside.split(","))
        length = max(map(len, members)) if kind is Kind.ENUM else len(",".join(members))
        return SqlType(kind, length, collation=COLLATION, members=members)
    if kind is Kind.DECIMAL:
        precision, _, scale = inside.partition(",")
        return decimal_type(int(precision), int(scale or 0))
    if kind in (Kind.DATETIME, Kind.TIMESTAMP, Kind.TIME):
        return SqlType(kind, 0, int(inside or 0))
    if kind in (Kind.FLOAT, Kind.DOUBLE):
        return SqlType(kind, 12 if kind is Kind.FLOAT else 22, 31)
    if kind in (Kind.BLOB, Kind.LONGBLOB, Kind.VARBINARY):
        return SqlType(kind, int(inside) if inside else BYTES_MAX[kind], collation="binary")
    if kind in (Kind.LONGTEXT, Kind.MEDIUMTEXT, Kind.TEXT, Kind.VARCHAR, Kind.CHAR):
        return SqlType(kind, int(inside) if inside else BYTES_MAX[kind], collation=COLLATION)
    return SqlType(kind, int(inside or 0), unsigned=unsigned)


def _columns(schema: str, table: str, text: str) -> tuple[ResultColumn, ...]:
    columns = []
    for item in text.split("; "):
        name, _, rest = item.partition(" ")
        required = rest.endswith(" NOT NULL")
        sql_type = type_of(rest.removesuffix(" NOT NULL"))
        columns.append(ResultColumn(name, sql_type, not required, schema, table, table, name))
    return tuple(columns)


def load(file: str = "definitions.json", schema: str = SCHEMA) -> dict[str, tuple[ResultColumn, ...]]:
    """Load the columns of each table, by table name."""
    text = Path(__file__).parent.joinpath(file).read_text("utf-8")
    saved: dict[str, str] = json.loads(text)
    return {table: _columns(schema, table, definition) for table, definition in saved.items()}
