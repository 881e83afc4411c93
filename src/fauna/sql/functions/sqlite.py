"""Registration of the function library with an SQLite connection.

The names are `f_<name>` for functions, `a_<name>` for aggregates, and `with_setting(name, value, …)` for a function whose
setting is not the default.

The wrappers convert between SQLite's values and the plain values that functions take: NULL in, NULL out; a BIGINT UNSIGNED
may arrive and leave as 8 bytes; a DECIMAL arrives as text.  They also count large arguments and results (`shard.work_meter`),
and have long calls supervised.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from decimal import Decimal
from functools import cache, lru_cache, partial
from operator import length_hint
from types import MethodType
from typing import Any, Final

import apsw

from fauna import native
from fauna.catalog.values import format_scaled
from fauna.shard.supervisor import supervised
from fauna.shard.work_meter import SLICE_BYTES, SMALL_BYTES, WorkMeter, work_meter_of
from fauna.sql.functions import load
from fauna.sql.functions.aggregates import VARIANCES
from fauna.sql.functions.limits import Deferred
from fauna.sql.functions.registry import AGGREGATES, Aggregate, Arg, Function
from fauna.sql.functions.time_zone import steady_offset_s, zone_of
from fauna.sql.runtime.functions_in_c import register_scalar
from fauna.sqltypes import INT64_MAX, scaled_of

FUNCTIONS: Final = load()
Call = Callable[..., Any]
Values = tuple[Any, ...]
_MANY: Final = 8  # arguments, from which on a function may be going through its first one for each of the others
_KEPT_BYTES: Final = 64  # that an aggregate may keep for a row, besides its strings


def _extras(function: Function) -> int:
    """Return the number of arguments that are appended to the statement's own."""
    return len(function.session) + function.pass_scale + function.collate_args + function.pass_types


def _stored(value: Any) -> Any:
    """Convert a function's result to its stored form."""
    return value.to_bytes(8, "big") if type(value) is int and value > INT64_MAX else value


def _decode(value: Any, form: Arg, letter: str) -> Any:
    if type(value) is bytes:
        if form in (Arg.INTEGER, Arg.BITS, Arg.DECIMAL) or (letter in "ib" and letter):
            return int.from_bytes(value, "big")
    elif form is Arg.DECIMAL and type(value) is str:
        return Decimal(value)
    return value


def wrapped(function: Function) -> Call:
    """Return `function.call` over SQLite's values, for use without a connection."""
    return MethodType(_wrapped(function), WorkMeter())


def _wrapped(function: Function) -> Call:
    """Return `function.call` over SQLite's values, which follow the connection's `WorkMeter`."""
    call = function.call
    assert call is not None, function.name
    if Arg.BYTES in function.args:
        call = _given_bytes(call, function.args, _extras(function))
    if any(form in (Arg.INTEGER, Arg.BITS, Arg.DECIMAL, Arg.ANY, Arg.TEMPORAL) for form in function.args):
        return _paced(call, function, _decoder(function))
    return _paced(call, function, None)


def _paced(call: Call, function: Function, decode: Callable[[Values], Values] | None) -> Call:
    """Wrap a call with all checks in a single closure, because it runs for every row."""
    null_aware, cost, has_decimal = function.null_aware, function.cost, Arg.DECIMAL in function.args
    small, is_pure = SMALL_BYTES // cost, not function.blocking

    def large(pace: WorkMeter, size: int, values: Values) -> Any:
        work = size * cost * (1 if len(values) < _MANY else len(values) // 4)
        pace.spend(work)
        watch = pace.watch
        return call(*values) if work < SLICE_BYTES or watch is None or not is_pure else supervised(watch, call, values)

    def run(pace: WorkMeter, *values: Any) -> Any:
        size, has_bytes = 0, has_decimal
        for value in values:
            kind = type(value)
            if kind is str:
                size += len(value)
            elif kind is bytes:
                size += len(value)
                has_bytes = True
            elif value is None and not null_aware:
                return None
        if has_bytes and decode is not None:
            values = decode(values)
        try:
            if size <= small:
                result = call(*values)
            elif len(values) < _MANY and (spent := pace.spent + size * cost) < SLICE_BYTES:
                pace.spent = spent
                result = call(*values)
            else:
                result = large(pace, size, values)
        except TypeError, AttributeError:
            result = run(pace, *_as_text(values))
        except Deferred as deferred:
            pace.spend(SLICE_BYTES)
            result = deferred.finish(pace.watch)
        kind = type(result)
        if kind is int:
            return result if result <= INT64_MAX else _stored(result)
        if (kind is str or kind is bytes) and len(result) > SMALL_BYTES:
            pace.spend(len(result))
        return result

    return run


def _given_bytes(call: Call, forms: Sequence[Arg], extras: int) -> Call:
    """Wrap `call` to encode byte arguments that arrive as text, such as the '' of a binary MAKE_SET or CONCAT_WS."""
    last = len(forms) - 1

    def run(*values: Any) -> Any:
        if str not in map(type, values):
            return call(*values)
        own = len(values) - extras
        wanted = [i < own and forms[min(i, last)] is Arg.BYTES for i in range(len(values))]
        return call(
            *[
                value.encode("utf-8", "surrogateescape") if as_bytes and type(value) is str else value
                for value, as_bytes in zip(values, wanted, strict=True)
            ]
        )

    return run


def _as_text(values: tuple[Any, ...]) -> tuple[Any, ...]:
    """Decode the byte strings among the values; without any, re-raise the current exception. A function of a BLOB may return
    bytes although its type is VARCHAR."""
    if bytes not in map(type, values):
        raise  # noqa: PLE0704 (called while the exception is being handled)
    return tuple(value.decode("latin-1") if type(value) is bytes else value for value in values)


def _decoder(function: Function) -> Callable[[Values], Values]:
    extras, forms, letters_passed = _extras(function), function.args, function.pass_types

    def decode(values: Values) -> Values:
        count = len(values) - extras
        letters = values[-1] if letters_passed else ""
        return tuple(
            _decode(value, forms[min(index, len(forms) - 1)] if index < count else Arg.STRING, letters[index : index + 1])
            for index, value in enumerate(values)
        )

    return decode


class _Window:
    """An adapter from an aggregate to apsw's window function interface, which decodes stored values."""

    __slots__ = ("_forms", "_inner")

    def __init__(self, aggregate: Aggregate) -> None:
        self._inner = aggregate.factory()
        self._forms = aggregate.args if Arg.INTEGER in aggregate.args else ()

    def _decoded(self, values: tuple[Any, ...]) -> tuple[Any, ...]:
        if not self._forms:
            return values
        return tuple(
            int.from_bytes(value, "big")
            if type(value) is bytes and index < len(self._forms) and self._forms[index] is Arg.INTEGER
            else value
            for index, value in enumerate(values)
        )

    def step(self, *values: Any) -> None:
        self._inner.step(*self._decoded(values))

    def inverse(self, *values: Any) -> None:
        self._inner.inverse(*self._decoded(values))

    def value(self) -> Any:
        return _stored(self._inner.value())

    def final(self) -> Any:
        return _stored(self._inner.final())


class _PacedWindow(_Window):
    """A window wrapper that meters the work of an aggregate that may keep its arguments."""

    __slots__ = ("_pace",)

    def __init__(self, aggregate: Aggregate, pace: WorkMeter) -> None:
        super().__init__(aggregate)
        self._pace = pace

    def step(self, *values: Any) -> None:
        size = _KEPT_BYTES
        for value in values:
            if type(value) is str or type(value) is bytes:
                size += len(value)
        self._pace.spend(size)
        watch = self._pace.watch
        if size < SLICE_BYTES or watch is None:
            self._inner.step(*values)
        else:
            supervised(watch, self._inner.step, values)

    def value(self) -> Any:
        result = self._inner.value()
        self._pace.spend(length_hint(result))
        return result


def _window_factory(aggregate: Aggregate, pace: WorkMeter) -> Callable[[], _Window]:
    keeps = aggregate.pass_types
    return partial(_PacedWindow, aggregate, pace) if keeps else partial(_Window, aggregate)


@cache
def _scalars() -> tuple[tuple[str, str, Call, bool], ...]:
    return tuple(
        (f"f_{name.lower()}", f"f_{function.name.lower()}", _wrapped(function), function.deterministic)
        for name, function in FUNCTIONS.items()
        if function.call is not None
    )


@lru_cache(maxsize=256)
def _variant(name: str, value: str | int) -> Call:
    function = FUNCTIONS[name]
    assert function.call is not None, name
    return _wrapped(replace(function, call=partial(function.call, **{function.setting: value})))


def _with_setting(pace: WorkMeter, *values: Any) -> Any:
    return _variant(values[0], values[1])(pace, *values[2:])


def _decimal_argument(*values: Any) -> Any:
    """Format a stored DECIMAL, given with its scale, as the text that functions receive."""
    value, scale = values
    return value if value is None else format_scaled(scaled_of(value), scale)


_OFFSET: Final[Call] = partial(steady_offset_s, zone_of)
_LOOKUPS: Final[dict[str, Call]] = dict.fromkeys(("f_convert_tz", "f_unix_timestamp", "f_from_unixtime"), _OFFSET)


def register_all(connection: apsw.Connection) -> None:
    """Register the whole library with a connection: a few milliseconds."""
    pace = work_meter_of(connection)
    library = native.library(connection)
    for name, main, call, deterministic in _scalars():
        bound, lookup = MethodType(call, pace), _LOOKUPS.get(main)
        register_scalar(connection, name, bound, deterministic=deterministic, synonym_of=main, meter=pace, lookup=lookup)
    for name, aggregate in AGGREGATES.items():
        if name in VARIANCES:
            library.register_variance(connection, f"a_{name.lower()}", *VARIANCES[name])
        else:
            connection.create_window_function(f"a_{name.lower()}", _window_factory(aggregate, pace))
    register_scalar(connection, "count_item_", pace.count_item, 3)
    connection.create_scalar_function("with_setting", MethodType(_with_setting, pace), deterministic=True)
    connection.create_scalar_function("d_arg", _decimal_argument, 2, deterministic=True)
