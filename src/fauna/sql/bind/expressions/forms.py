"""Forms: what a value means beyond its type, such as JSON in a text, a point in bytes or a UUID in characters."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import AggregateOp, ColumnRef, Const, Op, OutputColumn, QueryOp, Slot, Typed, WindowOp
from fauna.ir.operations import SAME
from fauna.sql.bind.expressions.selectors import value_places
from fauna.sql.functions.results import JSON_RESULTS
from fauna.sql.functions.spatial_relations import GEOMETRIES
from fauna.sql.runtime import declared
from fauna.sql.runtime.declared import TEXTUAL
from fauna.sqltypes import CHARS, Kind, SqlType

_MADE_BY: Final = {
    "POINT": "point", "UUID": "uuid", "INET4": "inet4", "INET6": "inet6",
    **dict.fromkeys(("ST_GEOMFROMTEXT", "ST_GEOMFROMWKB", *GEOMETRIES), "geometry"),
    **{word: word.lower() for word in ("LINESTRING", "POLYGON", "MULTIPOINT")},
    **{word: word.lower() for word in ("MULTILINESTRING", "MULTIPOLYGON", "GEOMETRYCOLLECTION")},
}  # fmt: skip
_SHORT_STRINGS: Final = frozenset({Kind.CHAR, Kind.VARCHAR, Kind.BINARY, Kind.VARBINARY})
_CHOOSERS: Final = frozenset({
    "COALESCE", "IF", "NULLIF", "NVL2", "CASE", "MAX", "MIN", "ANY_VALUE", "FIRST_VALUE", "LAST_VALUE", "NTH_VALUE", "LAG",
    "LEAD", "LAST ARGUMENT", "PERCENTILE_DISC",
})  # fmt: skip
"""Functions that return one of their arguments unchanged."""
_UNIFIERS: Final = frozenset({"COALESCE", "IF", "CASE"})
IN_FORM: Final = "FORM "
_AS_COLUMN: Final = "COLUMN "


HASHED: Final = "hashed"
"""The form of a HASHED column; clients are not told."""
HASH: Final = "hash"
"""The form of a text that may be a hash, because an expression has chosen it."""
JSON_TYPED: Final = "JSON"
"""The form of JSON that has MySQL's JSON type and so compares by value, and the name of the Op that gives it that form.
It starts at `->` and CAST AS JSON.  Clients are told 'json'."""
EXTRACTED: Final = "extracted"
"""The form of a view's or derived table's column that is a call of JSON_EXTRACT: it converts to a number as that call
does.  Otherwise it counts as 'json'."""


def form_of(node: Typed) -> str:
    """Return 'json', the name of a declared type ('uuid', 'point' …, see `sql.runtime.declared`), or '' for neither."""
    form = exact_form(node)
    return "json" if form == JSON_TYPED else form


def are_formless(nodes: Iterable[Typed]) -> bool:
    """Tell whether all are columns or constants without a form, to which no rule for hashes, JSON or declared types applies."""
    return not [node for node in nodes if not isinstance(node, (ColumnRef, Slot, Const)) or exact_form(node)]


def declared_word(node: Typed) -> str:
    """Return 'uuid', 'inet4' or 'inet6' for a value of that type, else ''.  The result of UUID() counts as a text."""
    if node.type.kind is not Kind.CHAR or isinstance(node, Op) and node.name == "UUID" and not node.args:
        return ""
    form = form_of(node)
    return form if form in TEXTUAL else ""


def plain_form(form: str) -> str:
    """Return a form without the distinction between JSON text and MySQL's JSON type."""
    return "json" if form == JSON_TYPED else form


def exact_form(node: Typed) -> str:
    """Return `form_of`, or JSON_TYPED: the form that a column which holds the expression has."""
    if isinstance(node, ColumnRef):
        if node.form or node.column is None:
            return "json" if node.form == EXTRACTED else node.form
        return column_form(node.table, node.column)
    if isinstance(node, (Slot, Const)):
        return ""
    form = _form_of(node)
    return HASH if form == HASHED and not _is_shown(node) else form


def in_form(node: Typed, form: str) -> Typed:
    """Return a value as a column of that form holds it, whatever expression made it.  A hash stays one."""
    own = exact_form(node)
    if own in (HASH, HASHED) or not own and not form:
        return node
    return Op(node.type, node.nullable, IN_FORM + form, (node,), SAME)


def in_form_of(node: Typed, table: Table | None, column: Column) -> Typed:
    """Return a value of the column's type, such as its default, in the column's form.  A hash is left to `bind.hashed`."""
    return node if column.is_hashed else in_form(node, column_form(table, column))


def read_as_column(node: Typed, table: Table, column: Column) -> Typed:
    """Return a value that was converted for `column` as an expression reads that column, whatever made the value.

    It has the column's type, form and coercibility, and is no literal and no truth value.  A hash is left to `bind.hashed`."""
    if column.is_hashed or exact_form(node) in (HASH, HASHED):
        return node
    return column_value(node, column.sql_type, column_form(table, column))


def column_value(node: Typed, sql_type: SqlType, form: str) -> Typed:
    """Mark a value as that of a column with this type and form."""
    return Op(sql_type, node.nullable, _AS_COLUMN + form, (node,), SAME)


def is_column(node: Typed) -> bool:
    """Tell whether MariaDB's rules for columns apply to the expression: it names a column, or holds the value of one."""
    return isinstance(node, ColumnRef) or isinstance(node, Op) and node.name.startswith(_AS_COLUMN)


def _is_shown(node: Typed) -> bool:
    return isinstance(node, Op) and node.name == "HASHED"


def _form_of(node: Typed) -> str:
    if isinstance(node, QueryOp):
        return output_form(node.query.outputs[0]) if node.name == "SUBQUERY" else ""
    if isinstance(node, WindowOp):
        return exact_form(node.function)
    if not isinstance(node, (Op, AggregateOp)):
        return ""
    if node.name.startswith((IN_FORM, _AS_COLUMN)):
        return node.name.partition(" ")[2]
    if node.name == ":=":
        return HASH if exact_form(node.args[0]) in (HASH, HASHED) else ""
    if node.name in JSON_RESULTS:
        return "" if node.type.kind not in CHARS else JSON_TYPED if node.name == JSON_TYPED else "json"
    if node.name in _CHOOSERS:
        values = [node.args[place] for place in value_places(node)]
        forms = _one_json({exact_form(each) for each in values if each.type.kind is not Kind.NULL})
        if HASHED in forms or HASH in forms:
            return HASH
        if len(forms) > 1 and node.name in _UNIFIERS:
            forms = _one_geometry(forms) or forms & TEXTUAL  # the others have been made such values
        return forms.pop() if len(forms) == 1 else ""
    return HASHED if _is_shown(node) else _MADE_BY.get(node.name, "")


def _one_json(forms: set[str]) -> set[str]:
    """Merge JSON text and the JSON type into the JSON type."""
    return forms - {"json"} if JSON_TYPED in forms else forms


def _one_geometry(forms: set[str]) -> set[str]:
    """Merge different geometry types into 'geometry'."""
    return {"geometry"} if len(forms) > 1 and all(form.upper() in declared.GEOMETRIES for form in forms) else set()


LONG: Final = "long"
"""The form of a text or byte string that an expression makes and that may be of more than 512 characters: a column made for it is
TEXT or BLOB.  Clients are not told."""
_VARCHAR_MAX: Final = 512
_OF_COLUMNS: Final = frozenset({"MAX", "MIN"})


def output_form(output: OutputColumn) -> str:
    form = output.form or exact_form(output.expr)
    if isinstance(output.expr, ColumnRef):
        return form
    return HASH if form == HASHED else form or (LONG if _is_long(output.expr) else "")  # a HASHED one may be the mask


def _is_long(node: Typed) -> bool:
    if node.type.kind not in _SHORT_STRINGS or node.type.length <= _VARCHAR_MAX or is_column(node):
        return False
    if isinstance(node, AggregateOp) and node.name in _OF_COLUMNS:
        return _is_long(node.args[0])
    return not (isinstance(node, Op) and node.name.startswith("UNION"))


def common_form(outputs: Iterable[OutputColumn]) -> str:
    """Return the form of a UNION column, on which all members must agree."""
    forms = _one_json({output_form(each) for each in outputs if each.expr.type.kind is not Kind.NULL})
    if not forms.isdisjoint((HASHED, HASH)):
        return HASH
    forms = _one_geometry(forms) or forms
    return forms.pop() if len(forms) == 1 and LONG not in forms else ""


def column_form(table: Table | None, column: Column) -> str:
    """Return a column's form.  A text with a JSON check counts as JSON, because dumps write JSON columns that way."""
    if column.secret and column.is_hashed:
        return HASHED
    if column.declared or column.declared_json:
        return column.declared or "json"
    for check in table.checks if table is not None and column.sql_type.kind in CHARS else ():
        if check.column == column.name and check.text == f"json_valid({quote_name(column.name)})":
            return "json"
    return ""
