"""JSON_TABLE: its columns and their types, and the call that makes its rows (see `sql.runtime.json_table`)."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Final

from fauna.errors import error, unsupported
from fauna.ir.expressions import Op, OutputColumn, Typed
from fauna.ir.operations import CallbackFunction, Named
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.arguments import argument
from fauna.sql.bind.queries.lateral import PACKED_TYPE
from fauna.sql.bind.security.hashed import must_not_have
from fauna.sql.column_types import column_type
from fauna.sql.convert import Mode, StoreLabel, spec
from fauna.sql.functions.registry import Arg
from fauna.sql.runtime.declared import DECLARED, TEXTUAL
from fauna.sql.runtime.json_table import checked_path
from fauna.sqltypes import BYTES_MAX, STRINGS, TEMPORAL, Kind, SqlType

_TRUTH: Final = SqlType(Kind.INT, 11)
_TEXT: Final = SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")
_ORDINAL: Final = SqlType(Kind.INT, 11)
_COLLATION: Final = "utf8mb4_general_ci"


def bind_json_table(binder: Binder, ref: ast.JsonTable) -> tuple[Typed, tuple[OutputColumn, ...]]:
    """Return the expression whose value is the packed rows, and their columns."""
    context = binder.context
    document = binder.scalar(ref.document)
    must_not_have("JSON_TABLE", [document])
    text = argument(context, document, Arg.JSON, _TEXT.collation, False)
    outputs: list[OutputColumn] = []
    definition = json.dumps([ref.alias, _level(context, ref.path, ref.columns, outputs)])
    return Op(PACKED_TYPE, True, "JSON_TABLE", (text,), CallbackFunction("json_table_", (definition,))), tuple(outputs)


def _level(context: BindContext, path: str, columns: tuple[ast.JsonColumn, ...], outputs: list[OutputColumn]) -> list[object]:
    """Return the fields of a `json_table.Level`, and append the columns to `outputs`."""
    checked_path(path)
    own: list[object] = []
    nested: list[object] = []
    for column in columns:
        if column.kind == "NESTED":
            nested.append(_level(context, column.path, column.columns, outputs))
            continue
        if any(each.name.lower() == column.name.lower() for each in outputs):
            raise error("DUP_FIELDNAME", column.name)
        sql_type, form = _type(context, column)
        if column.kind != "ORDINALITY":
            checked_path(column.path)
        label = StoreLabel("*any*", "json_table", column.name)
        conversions = spec(_TEXT, sql_type, Mode.STORE, label), spec(_TRUTH, sql_type, Mode.STORE, label)
        responses = [(each.kind, each.value) for each in (column.on_empty, column.on_error)]
        takes_text = sql_type.kind in STRINGS | TEMPORAL
        own.append([len(outputs), column.name, column.kind, column.path, conversions, form, takes_text, *responses])
        alias = f"k{len(outputs) + 1}"
        outputs.append(OutputColumn(column.name, alias, Op(sql_type, True, "VALUE", (), Named(alias)), form))
    return [path, own, nested]


def _type(context: BindContext, column: ast.JsonColumn) -> tuple[SqlType, str]:
    """Return the column's type and its form, see `forms`."""
    written = column.type
    if written is None:
        return _ORDINAL, ""
    word = written.name.lower()
    if written.name in DECLARED and word not in TEXTUAL:
        raise unsupported(f"a column of type {written.name} in JSON_TABLE")
    if written.name == "TIMESTAMP":  # the document has wall-clock times, and nothing is stored
        written = replace(written, name="DATETIME")
    sql_type = column_type(written, column.name, _COLLATION, True, lambda *note: context.notes.append(note))
    return sql_type, word if word == "json" or word in TEXTUAL else ""
