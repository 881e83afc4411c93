"""User-defined Python functions of an embedded database."""

from __future__ import annotations

import datetime
import inspect
import json
import types
import typing
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.values import from_python, to_python
from fauna.ddl.column_definition import define_type
from fauna.ddl.planned import Notes
from fauna.errors import FaunaError, SqlError, error
from fauna.parser import parse_type
from fauna.plan.program_functions import ProgramFunction
from fauna.session.ddl.ddl_context import ddl_context
from fauna.sql.bind.expressions.functions import is_built_in
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sqltypes import (
    BIGINT_TYPE,
    BOOL_TYPE,
    BYTES_MAX,
    DATE_TYPE,
    DOUBLE_TYPE,
    Kind,
    SqlType,
    Stored,
    datetime_type,
    decimal_type,
    time_type,
)

if TYPE_CHECKING:
    from fauna.session.state import State

_TEXT: Final = SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_general_ci")
_TYPES: Final[dict[object, SqlType]] = {
    int: BIGINT_TYPE,
    bool: BOOL_TYPE,
    float: DOUBLE_TYPE,
    str: _TEXT,
    bytes: SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB], collation="binary"),
    Decimal: decimal_type(38, 10),
    datetime.datetime: datetime_type(6),
    datetime.date: DATE_TYPE,
    datetime.timedelta: time_type(6),
    dict: _TEXT.with_(collation="utf8mb4_bin"),
    list: _TEXT.with_(collation="utf8mb4_bin"),
}
ANY_COUNT: Final = 1 << 30


def defined(
    session: State, name: str, call: Callable[..., Any], arguments: Sequence[object] | None, returns: object
) -> ProgramFunction:
    """Define a function; raise ValueError if it is invalid.

    `arguments` and `returns` are Python types or SQL type names; None uses the function's annotations.
    """
    if not callable(call):
        raise ValueError(f"{name}: expected a function, not {call!r}")
    if not name.isidentifier():
        raise ValueError(f"{name!r} is not a valid function name")
    if is_built_in(name.upper()):
        raise ValueError(f"{name} is a built-in function; choose another name")
    low, high, annotated = _signature(call)
    found = [_type(session, name, each) for each in (arguments if arguments is not None else annotated[:-1])]
    if arguments is not None:
        low = high = len(found)
    result = _type(session, name, returns if returns is not None else annotated[-1])
    if result is None:
        raise ValueError(f"{name}: specify the return type with an annotation or returns=")
    return ProgramFunction(name, call, tuple(found), result, low, high)


def _signature(call: Callable[..., Any]) -> tuple[int, int, list[object]]:
    """Return the minimum and maximum argument counts, and the annotations of the arguments and the result."""
    try:
        signature = inspect.signature(call, eval_str=True)
    except TypeError, ValueError, NameError:  # for example, a C function
        return 0, ANY_COUNT, [None]
    annotations: list[object] = []
    low = high = 0
    for parameter in signature.parameters.values():
        if parameter.kind in (parameter.KEYWORD_ONLY, parameter.VAR_KEYWORD):
            continue
        if parameter.kind is parameter.VAR_POSITIONAL:
            high = ANY_COUNT
            continue
        annotations.append(None if parameter.annotation is parameter.empty else parameter.annotation)
        low += parameter.default is parameter.empty
        high += high < ANY_COUNT
    returned = signature.return_annotation
    return low, high, [*annotations, None if returned is signature.empty else returned]


def _type(session: State, name: str, given: object) -> SqlType | None:
    """Return the SQL type for an annotation or type name; None means no conversion."""
    if isinstance(given, str):
        written = parse_type(given)
        collation = str(session.variables.values["collation_connection"])
        defined = define_type(written, name, collation, ddl_context(session), Notes())
        return defined.with_(kind=Kind.DATETIME) if defined.kind is Kind.TIMESTAMP else defined  # Python sees local times
    if typing.get_origin(given) in (typing.Union, types.UnionType):  # X | None
        left = [each for each in typing.get_args(given) if each is not type(None)]
        given = left[0] if len(left) == 1 else None
    given = typing.get_origin(given) or given
    if given is None or given is Any or given is object:
        return None
    found = _TYPES.get(given)
    if found is None:
        raise ValueError(f"{name}: {given!r} has no SQL equivalent; give the type as a string, such as 'INT'")
    return found


def value_of(function: ProgramFunction, given: Sequence[tuple[SqlType, Stored]]) -> Stored:
    """Call the function; an exception in it becomes error 3200."""
    values = []
    for at, (source, value) in enumerate(given):
        wanted = function.parameters[at] if at < len(function.parameters) else None
        if value is not None and wanted is not None:
            convert = store_conversion(source, wanted, StoreLabel("", "", function.name))
            value, source = value if convert is None else convert(value), wanted
        values.append(None if value is None else to_python(source)(value))
    try:
        result = function.call(*values)
    except FaunaError:
        raise
    except Exception as problem:
        raise error("UDF_ERROR", function.name, f"{type(problem).__name__}: {problem}"[:400]) from problem
    if result is None:
        return None
    if isinstance(result, (dict, list)):
        result = json.dumps(result, ensure_ascii=False)
    try:
        source, stored = from_python(result)
    except SqlError, TypeError, ValueError:
        raise error(
            "UDF_ERROR", function.name, f"the function returned a {type(result).__name__}, which cannot be represented in SQL"
        ) from None
    convert = store_conversion(source, function.returns, StoreLabel("", "", f"{function.name}()"))
    return stored if stored is None or convert is None else convert(stored)
