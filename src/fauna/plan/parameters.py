"""Parameter building: the values of an engine statement, from a run's arguments and the session."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import field
from functools import partial
from struct import Struct
from typing import Any, Final

import apsw

from fauna.errors import SqlError, error
from fauna.ir.expressions import DIRECT_MAX, BoundSelect, Const, ParamSource, SessionValue, Slot, ValueList
from fauna.native.library import build_values
from fauna.nodes import immutable
from fauna.plan.context import current
from fauna.shard.searches import Search
from fauna.sqltypes import INT64_MAX, INT64_MIN, Stored

# Any: a stored value, or an object that only our SQL functions understand.
Supply = Callable[[str], Any]
Build = Callable[[Sequence[Stored], Supply], Sequence[Any]]
BuildOne = Callable[[Sequence[Stored], Supply], Any]
_SOURCE: Final = Struct("4q")
_ALWAYS_MADE: Final = _SOURCE.pack(-1, 0, 0, 0)


class ConstantRefused(Exception):
    """A warning or error from a constant in SET, CASE, IF or COALESCE.  It matters only if a row gets the value, so the
    statement is bound again with `RebindOptions.constants_by_row`.
    """

    def __init__(self, problem: SqlError) -> None:
        super().__init__(problem.message)
        self.problem = problem


@immutable
class Parameters:
    """The parameter builder of one SQLite statement.

    as_given  a run with this many arguments passes them through unchanged; -1 for never
    """

    sources: tuple[ParamSource, ...]
    build: Build
    as_given: int = -1


def parameters(sources: Sequence[ParamSource]) -> Parameters:
    """Return the builder for these sources.  The common case, arguments passed through, costs nothing."""
    sources = tuple(sources)
    if len(sources) <= DIRECT_MAX and all(isinstance(s, Slot) and not s.convert and s.index == i for i, s in enumerate(sources)):
        count = len(sources)
        return Parameters(sources, lambda args, supply: args if len(args) == count else args[:count], count)
    build: Build = partial(build_values, b"".join(map(_packed, sources)), tuple(map(value_of, sources)))
    if len(sources) <= DIRECT_MAX:
        return Parameters(sources, build)
    return Parameters(sources, lambda args, supply: [*(made := build(args, supply))[:DIRECT_MAX], gathered(made[DIRECT_MAX:])])


def _packed(source: ParamSource) -> bytes:
    """Tell `build_values` which argument a source takes, and which values of it need no conversion."""
    if isinstance(source, Slot):
        if not source.convert:
            return _SOURCE.pack(source.index, 0, 0, INT64_MAX)
        if (same := source.unchanged) is not None and same.steps == len(source.convert):
            return _SOURCE.pack(source.index, max(same.low, INT64_MIN), min(same.high, INT64_MAX), min(same.characters, 1 << 32))
    return _ALWAYS_MADE


def assignments(params: Parameters, args: Sequence[Stored], supply: Supply) -> Sequence[Stored]:
    """Build the parameters of a statement whose SET has constants; may raise ConstantRefused."""
    try:
        return params.build(args, supply)
    except SqlError as problem:
        raise ConstantRefused(problem) from None


def value_of(source: ParamSource) -> BuildOne:
    """Return a function that computes one value from a run's arguments and the session."""
    if isinstance(source, Const):
        value = source.value
        return lambda args, supply: value
    if isinstance(source, Slot):
        maker = _slot_maker(source)
        return partial(_conditional, maker) if source.conditional and source.convert else maker
    if isinstance(source, ValueList):
        return _list_maker(source)
    name, convert = source.name, source.convert

    def session_value(args: Sequence[Stored], supply: Supply) -> Any:
        value = supply(name)
        for function in convert:
            value = function(value)
        return value

    return session_value


def _conditional(maker: BuildOne, args: Sequence[Stored], supply: Supply) -> Any:
    """Compute a value that may go unused; raise ConstantRefused on any warning or error."""
    context = current()
    earlier_warnings = context.warnings_count
    try:
        value = maker(args, supply)
    except SqlError as problem:
        raise ConstantRefused(problem) from None
    if context.warnings_count != earlier_warnings:
        del context.warnings[earlier_warnings:]  # they are issued again if the value is used
        context.warnings_count = earlier_warnings
        raise ConstantRefused(error("TRUNCATED_WRONG_VALUE", "constant", args))
    return value


def _list_maker(source: ValueList) -> BuildOne:
    """Return a builder of the list as JSON, which is lossless for numbers and texts."""
    width = source.width
    if not width:
        only = source.items[0]
        if isinstance(only, SessionValue):
            return value_of(only)
        assert isinstance(only, Slot)
        return partial(_whole_list, only.index, only.convert)
    makers = [value_of(item) for item in source.items]  # type: ignore[arg-type]

    def listed(args: Sequence[Stored], supply: Supply) -> Stored:
        values: list[object] = [make(args, supply) for make in makers]
        if width > 1:
            values = [values[i : i + width] for i in range(0, len(values), width)]
        return json.dumps(values, ensure_ascii=False, separators=(",", ":"))

    return listed


def _whole_list(index: int, convert: Sequence[Callable[[Any], Any]], args: Sequence[Any], supply: Supply) -> Stored:
    values: Iterable[object] = args[index]
    for function in convert:
        values = map(function, values)
    return json.dumps(list(values), ensure_ascii=False, separators=(",", ":"))


def _slot_maker(source: Slot) -> BuildOne:
    index, convert = source.index, source.convert
    if not convert:
        return lambda args, supply: args[index]
    if len(convert) == 1:
        only = convert[0]
        return lambda args, supply: only(args[index])

    def converted(args: Sequence[Stored], supply: Supply) -> Stored:
        value = args[index]
        for function in convert:
            value = function(value)
        return value

    return converted


@immutable
class TypedQuery:
    """The typed form of a SELECT, from which a cluster's row store writes it for MariaDB.

    sources  its parameters
    pushed   the row store's texts, once they are written
    """

    select: BoundSelect
    sources: Sequence[ParamSource]
    pushed: dict[bool, object] = field(default_factory=dict, compare=False)


@immutable
class ShardStatement:
    """A SQLite statement with its parameters.

    tables      the physical tables whose present rows it reads or writes
    searches    returns what it reads of them, for the parameters that `params.build` returns.  An upsert's target has none
    is_pure     running it has no effect, apart from warnings and the rows that it writes
    calls       it calls stored functions, which may use any table
    reads_past  it reads row versions
    is_repeatable  it would be pure without its stored functions, and these have no effects
    """

    sql: str
    params: Parameters
    typed: TypedQuery | None = None
    tables: tuple[str, ...] = ()
    searches: Callable[[], tuple[Search, ...]] = field(default=tuple, compare=False)
    is_pure: bool = True
    calls: bool = False
    reads_past: bool = False
    is_repeatable: bool = False


def gathered(values: Sequence[Any]) -> Any:
    """Wrap the values beyond DIRECT_MAX in one object."""
    return apsw.pyobject(values)


def pick(values: Sequence[Any], number: int) -> Any:
    """Return one value from that object; this is a SQL function."""
    return values[number]
