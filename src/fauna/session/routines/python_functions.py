"""User-defined Python functions of an embedded database."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.values import from_python, to_python
from fauna.ddl.column_definition import define_type
from fauna.ddl.planned import Notes
from fauna.errors import FaunaError, SqlError, error
from fauna.link.declarations import Declaration, DeclaredType, as_returned
from fauna.parser import parse_type
from fauna.plan.context import current, using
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
_TYPES: Final = {
    "int": BIGINT_TYPE,
    "bool": BOOL_TYPE,
    "float": DOUBLE_TYPE,
    "str": _TEXT,
    "bytes": SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB], collation="binary"),
    "Decimal": decimal_type(38, 10),
    "datetime": datetime_type(6),
    "date": DATE_TYPE,
    "timedelta": time_type(6),
    "dict": _TEXT.with_(collation="utf8mb4_bin"),
    "list": _TEXT.with_(collation="utf8mb4_bin"),
}


def defined(session: State, name: str, declaration: Declaration, call: Callable[..., Any]) -> ProgramFunction:
    """Define a function; raise ValueError if its name is taken."""
    if is_built_in(name.upper()):
        raise ValueError(f"{name} is a built-in function; choose another name")
    parameters = tuple([each and _type(session, name, each) for each in declaration.parameters])
    return ProgramFunction(name, call, parameters, _type(session, name, declaration.returns), declaration.low, declaration.high)


def _type(session: State, name: str, given: DeclaredType) -> SqlType:
    is_python, text = given
    if is_python:
        return _TYPES[text]
    collation = str(session.variables.values["collation_connection"])
    found = define_type(parse_type(text), name, collation, ddl_context(session), Notes())
    return found.with_(kind=Kind.DATETIME) if found.kind is Kind.TIMESTAMP else found  # Python sees local times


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
        with using(current()):  # the function may run statements on another connection
            result = as_returned(function.call(*values))
    except FaunaError:
        raise
    except Exception as problem:
        raise error("UDF_ERROR", function.name, f"{type(problem).__name__}: {problem}"[:400]) from problem
    if result is None:
        return None
    try:
        source, stored = from_python(result)
    except SqlError, TypeError, ValueError:
        raise error(
            "UDF_ERROR", function.name, f"the function returned a {type(result).__name__}, which cannot be represented in SQL"
        ) from None
    convert = store_conversion(source, function.returns, StoreLabel("", "", f"{function.name}()"))
    return stored if stored is None or convert is None else convert(stored)
