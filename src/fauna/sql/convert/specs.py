"""Conversion specs: short texts that name a conversion in SQLite's SQL, as in `cv('<spec>', x)`.

The text is stable: it also stands in the schema of database files (generated columns, CHECKs).

    <mode>;<source>;<target>[;<schema>.<table>.<column>]
    a mode that begins with r rounds the fraction of a second (TIME_ROUND_FRACTIONAL)
    a type: <kind>,<length>,<scale>,<flags: u z w>,<collation>,<member>/<member>…   names and members percent-encoded
"""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar, Token
from functools import lru_cache
from typing import Any, Final
from urllib.parse import quote, unquote

import apsw

from fauna.bounded_cache import BoundedCache
from fauna.plan.context import current
from fauna.shard.supervisor import paced
from fauna.shard.work_meter import SLICE_BYTES
from fauna.sql.convert.modes import NO_LABEL, Mode, StoreLabel
from fauna.sql.convert.operand import Converter, operand_conversion
from fauna.sql.convert.rounding import ROUNDED_KINDS, rounding
from fauna.sql.runtime.functions_in_c import register_scalar
from fauna.sqltypes import TEMPORAL, Kind, SqlType, Stored

SPECS_MAX: Final = 10_000
_PLAN_ROUNDS_FRACTIONS: Final[ContextVar[bool]] = ContextVar("plan_rounds_fractions")
_FLAGS: Final = (("u", "unsigned"), ("z", "zerofill"), ("w", "wide"))


def rounding_fractions(rounds: bool) -> Token[bool]:
    """Choose the conversions of a `with` block with or without TIME_ROUND_FRACTIONAL, whatever the thread's statement has."""
    return _PLAN_ROUNDS_FRACTIONS.set(rounds)


def _same(value: Any) -> Any:
    return value


def _rounds(source: SqlType, target: SqlType, mode: Mode) -> bool:
    """Return whether a conversion chosen under the current sql_mode rounds fractions of a second."""
    if target.kind not in ROUNDED_KINDS or mode not in (Mode.STORE, Mode.CAST) and source.kind in TEMPORAL:
        return False
    rounds = _PLAN_ROUNDS_FRACTIONS.get(current().dates.round_fractions)
    return rounds and (source.kind not in TEMPORAL or source.scale > target.scale)


@lru_cache(maxsize=4096)
def _conversion(source: SqlType, target: SqlType, mode: Mode, label: StoreLabel, rounds: bool) -> Converter | None:
    """Return the converter for values that are not NULL."""
    from fauna.sql.convert.store import store_converter

    if source.kind is Kind.NULL:
        return None
    if rounds:
        exact = _conversion(source, target.with_(scale=6), mode, label, False)
        return rounding(source, target, exact, storing=mode is Mode.STORE)
    if mode is Mode.STORE:
        return store_converter(source, target, label)
    return operand_conversion(source, target, mode)


@lru_cache(maxsize=4096)
def _null_safe(source: SqlType, target: SqlType, mode: Mode, label: StoreLabel, rounds: bool) -> Converter | None:
    convert = _conversion(source, target, mode, label, rounds)
    if convert is None:
        return None
    known = convert
    return lambda value: None if value is None else known(value)


def conversion(source: SqlType, target: SqlType, mode: Mode) -> Callable[[Stored], Stored] | None:
    """Return the converter from `source` to `target`; None if none is needed.  NULL stays NULL."""
    return _null_safe(source, target, mode, NO_LABEL, _rounds(source, target, mode))


def store_conversion(source: SqlType, target: SqlType, label: StoreLabel) -> Callable[[Stored], Stored] | None:
    """Return the `conversion` for Mode.STORE, with the column's name for messages."""
    return _null_safe(source, target, Mode.STORE, label, _rounds(source, target, Mode.STORE))


# ── the text form ──────────────────────────────────────────────────────────────────────────────────────────────


@lru_cache(maxsize=SPECS_MAX)
def _quoted(name: str) -> str:
    return quote(name, safe="").replace(".", "%2E").replace("~", "%7E")


@lru_cache(maxsize=SPECS_MAX)
def _type_spec(sql_type: SqlType) -> str:
    flags = "".join(letter for letter, name in _FLAGS if getattr(sql_type, name))
    members = "/".join(_quoted(member) or "~" for member in sql_type.members)
    return f"{sql_type.kind.value},{sql_type.length},{sql_type.scale},{flags},{sql_type.collation},{members}"


def _type_of_spec(text: str) -> SqlType:
    kind, length, scale, flags, collation, members = text.split(",")
    names = tuple(unquote(member) if member != "~" else "" for member in members.split("/")) if members else ()
    return SqlType(Kind(int(kind)), int(length), int(scale), "u" in flags, "z" in flags, collation, names, "w" in flags)


def spec(source: SqlType, target: SqlType, mode: Mode, label: StoreLabel | None = None) -> str:
    """Return the text form of a conversion."""
    text = f"{'r' if _rounds(source, target, mode) else ''}{mode.value};{_type_spec(source)};{_type_spec(target)}"
    if label is None:
        return text
    return text + ";" + ".".join(map(_quoted, (label.schema, label.table, label.column)))


_by_spec: BoundedCache[str, Converter] = BoundedCache(SPECS_MAX)


def _converter_of(text: str) -> Converter:
    """Return the cached converter of a spec, for values that are not NULL."""
    mode, source, target, *rest = text.split(";")
    label = NO_LABEL
    if rest:
        schema, table, column = (unquote(name) for name in rest[0].split("."))
        label = StoreLabel(schema, table, column)
    converter = _conversion(_type_of_spec(source), _type_of_spec(target), Mode(mode[-1]), label, mode[0] == "r") or _same
    _by_spec.put(text, converter)
    return converter


def conversion_of(text: str) -> Callable[[Stored], Stored]:
    """Return the conversion that a text from `spec` describes."""
    convert = _by_spec.get(text) or _converter_of(text)
    return lambda value: None if value is None else convert(value)


def register_conversions(connection: apsw.Connection) -> None:
    """Register `cv(spec, value)`. Long conversions are interruptible, because replacing invalid characters is slow."""
    convert_long = paced(connection, lambda value, convert: convert(value))

    def cv(text: Any, value: Any) -> Any:
        if value is None:
            return None
        convert = _by_spec.get(text) or _converter_of(text)
        is_long = isinstance(value, (str, bytes)) and len(value) >= SLICE_BYTES
        return convert_long(value, convert) if is_long else convert(value)

    register_scalar(connection, "cv", cv, 2)
