"""JSON values as MySQL's JSON type has them: their order, CAST AS JSON, MEMBER OF and JSON_VALUE with RETURNING."""

from __future__ import annotations

from decimal import Decimal, InvalidOperation
from typing import Any, Final

from fauna.errors import SqlError, error
from fauna.plan.context import StatementContext, current, using
from fauna.sql.convert import conversion_of
from fauna.sql.functions import json_text
from fauna.sql.functions.json import from_sql
from fauna.sql.functions.json_text import JsonError, Num, Obj, dump, find_all, parse, parse_path
from fauna.sql.functions.registry import Arg, Function, register
from fauna.sql.functions.results import fixed
from fauna.sqltypes import Kind, SqlType

_EXPONENT_BIAS: Final = 1 << 63
_INVERTED: Final = bytes(range(255, -1, -1))


def document(text: str, argument: int, function: str) -> Any:
    """Parse an argument; error 3141 if it is not JSON."""
    try:
        return parse(text)
    except JsonError:
        raise error("INVALID_JSON_TEXT_IN_PARAM", argument, function) from None


def json_cast(value: Any, letter: str) -> str | None:
    """Compute CAST(value AS JSON). A string is parsed as JSON text, and any other value becomes a scalar."""
    if value is None:
        return None
    if letter not in "sj":
        return dump(from_sql(value, letter))
    document(value, 1, "cast_as_json")
    return str(value)


def json_key(text: Any) -> bytes | None:
    """Return bytes that order as JSON values do: null, numbers, strings, objects, arrays, booleans."""
    if text is None:
        return None
    try:
        return _key(parse(text))
    except JsonError:
        return _key(str(text))


def _key(value: Any) -> bytes:
    """Build a sort key. No key is a prefix of another, so the keys of an array's items can be concatenated."""
    if value is None:
        return b"\x01"
    if isinstance(value, Num):
        return b"\x02" + _number_key(value)
    if isinstance(value, str):
        return b"\x03" + value.encode("utf-8", "surrogatepass").replace(b"\0", b"\0\1") + b"\0\0"
    if isinstance(value, Obj):
        return b"\x04" + b"".join(sorted(_key(name) + _key(member) for name, member in dict(value).items())) + b"\0"
    if isinstance(value, list):
        return b"\x05" + b"".join(map(_key, value)) + b"\0"
    return b"\x07" if value else b"\x06"


def _number_key(text: str) -> bytes:
    try:
        number = Decimal(text)
    except InvalidOperation:  # the exponent has more than 18 digits
        number = Decimal(float(text))
    if not number:
        return b"\x02"
    if number.is_infinite():
        return b"\x00" if number < 0 else b"\x04"
    digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
    size = (number.adjusted() + _EXPONENT_BIAS).to_bytes(8, "big") + digits.encode() + b"\0"
    return b"\x01" + size.translate(_INVERTED) if number < 0 else b"\x03" + size


def json_value_as(text: Any, path: Any, if_empty: Any, if_error: Any, rule: str, kind: str, on_empty: str, on_error: str) -> Any:
    """Compute JSON_VALUE … RETURNING.

    rule                the conversion that stores a text in the type
    kind                'JSON', 'NUMBER' or 'TEXT': how the type takes the value
    on_empty, on_error  'ERROR', or else `if_empty` and `if_error` are the results
    """
    if text is None or path is None:
        return None
    try:
        steps = parse_path(path)
    except JsonError as failure:
        json_text.warn(failure, 2, "json_value")
        return None
    try:
        hits = find_all(document(text, 1, "json_value"), steps)
        if len(hits) > 1:
            raise error("MULTIPLE_JSON_VALUES", "json_value")
        if hits:
            return _returned(hits[0].value, rule, kind)
    except SqlError:
        if on_error == "ERROR":
            raise
        return if_error
    if on_empty == "ERROR":
        raise error("MISSING_JSON_VALUE", "json_value")
    return if_empty


def _returned(value: Any, rule: str, kind: str) -> Any:
    if value is None:
        return None
    if kind == "NUMBER" and isinstance(value, bool):
        value = Num(int(value))
    text = str(value) if isinstance(value, str) and kind != "JSON" else dump(value)
    try:
        with using(StatementContext(storing=True, session=current().session)):
            return conversion_of(rule)(text)
    except SqlError:
        raise error("DATA_OUT_OF_RANGE", kind, "json_value") from None


def _member_of(value: Any, text: str, letters: str) -> int:
    found = document(text, 2, "member of")
    items = found if isinstance(found, list) and not isinstance(found, Obj) else [found]
    return int(_key(from_sql(value, letters[0])) in map(_key, items))


register(Function("JSON_MEMBER_OF", (Arg.ANY, Arg.JSON), 2, 2, fixed(SqlType(Kind.INT, 1)), _member_of, pass_types=True))
