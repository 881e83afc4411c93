"""Window frames: their checks, and their bounds as distances between stored values.

A frame of SQLite has constant distances.  Where MySQL's distance depends on the current row (a month is shorter or longer), the
window function is computed for each possible frame, and a CASE chooses among the results.
"""

from __future__ import annotations

import re
from decimal import ROUND_CEILING, ROUND_FLOOR, ROUND_HALF_EVEN, ROUND_HALF_UP, Decimal
from typing import Final, NamedTuple

from fauna.errors import error, unsupported
from fauna.ir.expressions import Const, Op, OrderKey, Typed, all_of, runtime_scale
from fauna.ir.operations import PLAIN, CallbackFunction
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.expressions.coerce import to_real
from fauna.sql.functions.intervals import interval_of
from fauna.sql.runtime.frame_keys import DAY, MONTH
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, DATETIMES, DOUBLE_TYPE, FLOATS, INTEGERS, Kind

_RANKS: Final = {"UNBOUNDED PRECEDING": 0, "PRECEDING": 1, "CURRENT ROW": 2, "FOLLOWING": 3, "UNBOUNDED FOLLOWING": 4}
_DISTANCE_MAX: Final = 1 << 62
_DAYS_CUT_MAX: Final = 3  # from the 31st to February 28


class Choice(NamedTuple):
    """A frame, or a bound of one, for the rows that meet the conditions."""

    conditions: tuple[Typed, ...]
    text: str

    def condition(self) -> Typed:
        return all_of(list(self.conditions))


def bind_frame(binder: Binder, frame: ast.Frame | None, order: tuple[OrderKey, ...]) -> tuple[tuple[OrderKey, ...], list[Choice]]:
    """Return the window's order and its frames, of which the first applies whose conditions hold; the last has none."""
    if frame is None:
        return order, [Choice((), "")]
    start, end = frame.start, frame.end or ast.FrameBound("CURRENT ROW")
    is_reversed = (start.kind, end.kind) == ("FOLLOWING", "PRECEDING")
    if _RANKS[start.kind] > _RANKS[end.kind] and not is_reversed or start.kind == "UNBOUNDED FOLLOWING" or not _RANKS[end.kind]:
        raise error("BAD_WINDOW_FRAME")
    if frame.unit == "ROWS" or start.offset is None and end.offset is None:
        starts, ends = _rows(binder, start), _rows(binder, end)
    else:
        if len(order) != 1 or order[0].expr is None:
            raise error("RANGE_FRAME_NEEDS_ONE_KEY")
        key, descending = order[0].expr, order[0].descending
        if start.unit or end.unit:
            key, starts, ends = _intervals(binder, key, descending, start, end)
            order = (OrderKey(key, 0, descending),)
        else:
            if key.type.is_big_unsigned:
                key = Op(BIGINT_TYPE, key.nullable, "FRAME KEY", (key,), CallbackFunction("signed_frame_key_"))
                order = (OrderKey(key, 0, descending),)
            starts = _range(binder, key, descending, start, is_start=True)
            ends = _range(binder, key, descending, end, is_start=False)
    if is_reversed:  # SQLite refuses these words, but takes a frame that is as empty
        is_current = starts[-1].text == "0 FOLLOWING" and ends[-1].text == "0 PRECEDING"
        if not is_current and frame.unit == "RANGE":
            return order, [Choice((), "RANGE BETWEEN CURRENT ROW AND CURRENT ROW EXCLUDE GROUP")]
        return order, [Choice((), f"{frame.unit} CURRENT ROW" if is_current else "ROWS CURRENT ROW EXCLUDE CURRENT ROW")]
    return order, [
        Choice(first.conditions + last.conditions, f"{frame.unit} BETWEEN {first.text} AND {last.text}")
        for first in starts
        for last in ends
    ]


def _number(binder: Binder, offset: ast.Expr, condition: str) -> Decimal:
    """Return the value of a bound; `condition` is the error for one that is no number."""
    is_decimal = isinstance(offset, ast.Literal) and offset.kind is ast.LiteralKind.DECIMAL
    value = binder.constant(offset)
    if value is None and not isinstance(offset, ast.Literal):
        raise unsupported("a frame bound that is not a literal; write a constant before PRECEDING or FOLLOWING")
    if not is_decimal and not isinstance(value, (int, float)) or Decimal(str(value)) < 0:
        raise error(condition)
    if condition == "WRONG_TYPE_FOR_ROWS_FRAME" and not isinstance(value, int):
        raise error(condition)
    return Decimal(str(value))


def _rows(binder: Binder, bound: ast.FrameBound) -> list[Choice]:
    if bound.offset is None:
        return [Choice((), bound.kind)]
    if bound.unit:
        raise error("WRONG_TYPE_FOR_ROWS_FRAME")
    return [Choice((), f"{min(int(_number(binder, bound.offset, 'WRONG_TYPE_FOR_ROWS_FRAME')), _DISTANCE_MAX)} {bound.kind}")]


def _is_upwards(bound: ast.FrameBound, descending: bool) -> bool:
    return (bound.kind == "FOLLOWING") != descending


def _range(binder: Binder, key: Typed, descending: bool, bound: ast.FrameBound, *, is_start: bool) -> list[Choice]:
    if bound.offset is None:
        return [Choice((), bound.kind)]
    distance = _number(binder, bound.offset, "WRONG_TYPE_FOR_RANGE_FRAME")
    kind = key.type.kind
    if kind is Kind.DECIMAL:
        if key.type.wide:
            raise unsupported("a RANGE frame with an offset on a DECIMAL of more than 18 digits")
        # The stored keys are integers, and SQLite would add a fraction to them as a DOUBLE.  Round towards the frame's inside.
        rounding = ROUND_FLOOR if (bound.kind == "PRECEDING") == is_start else ROUND_CEILING
        distance = distance.scaleb(runtime_scale(key)).to_integral_value(rounding)
    elif kind in INTEGERS or kind in (Kind.YEAR, Kind.BIT):
        # MariaDB rounds the value at which the frame ends, with halves away from zero.
        is_float = isinstance(binder.constant(bound.offset), float)
        if distance - int(distance) == Decimal("0.5") and not is_float:
            upwards = _is_upwards(bound, descending)
            limit = Const(DOUBLE_TYPE, False, float(-distance if upwards else distance))
            operator = ">" if upwards else "<"
            is_longer = Op(BOOL_TYPE, True, operator, (to_real(key), limit), PLAIN[operator])
            return [Choice((is_longer,), f"{int(distance) + 1} {bound.kind}"), Choice((), f"{int(distance)} {bound.kind}")]
        distance = distance.to_integral_value(ROUND_HALF_EVEN if is_float else ROUND_HALF_UP)
    elif kind not in FLOATS and kind is not Kind.NULL:
        raise error("WRONG_TYPE_FOR_RANGE_FRAME")
    return [Choice((), f"{distance:f} {bound.kind}")]


def _intervals(
    binder: Binder, key: Typed, descending: bool, start: ast.FrameBound, end: ast.FrameBound
) -> tuple[Typed, list[Choice], list[Choice]]:
    """Return a number that sorts as the temporal key does, and the bounds as distances from it."""
    is_time = key.type.kind is Kind.TIME
    if not is_time and key.type.kind not in DATETIMES or any(each.offset is not None and not each.unit for each in (start, end)):
        raise error("WRONG_TYPE_FOR_RANGE_FRAME")
    lengths = [_interval(binder, each) for each in (start, end)]
    by_month = any(months for months, _ in lengths)
    if by_month and (is_time or any(microseconds for _, microseconds in lengths)):
        raise unsupported("a RANGE frame that mixes months with days or times")
    bounds = []
    for bound, (months, microseconds) in zip((start, end), lengths, strict=True):
        if bound.offset is None:
            bounds.append([Choice((), bound.kind)])
        elif not months:
            bounds.append([Choice((), f"{min(microseconds, _DISTANCE_MAX)} {bound.kind}")])
        else:
            bounds.append(_months(key, min(months, 120_000), bound.kind, _is_upwards(bound, descending)))
    number = key if is_time else Op(BIGINT_TYPE, True, "FRAME KEY", (key,), CallbackFunction("frame_key_", (int(by_month),)))
    return number, bounds[0], bounds[1]


def _months(key: Typed, months: int, kind: str, upwards: bool) -> list[Choice]:
    """Return the bound for each number of days by which the month that it falls in is too short for the current row's day."""
    cut = Op(BIGINT_TYPE, True, "DAYS CUT", (key,), CallbackFunction("days_cut_", (months if upwards else -months,)))
    choices = []
    for days in range(_DAYS_CUT_MAX, -1, -1):
        test = Op(BOOL_TYPE, True, "=", (cut, Const(BIGINT_TYPE, False, days)), PLAIN["="])
        choices.append(Choice((test,) if days else (), f"{months * MONTH + (-days if upwards else days) * DAY} {kind}"))
    return choices


def _interval(binder: Binder, bound: ast.FrameBound) -> tuple[int, int]:
    """Return the months and the microseconds of INTERVAL n unit."""
    if bound.offset is None:
        return 0, 0
    value = binder.constant(bound.offset)
    if not isinstance(value, (int, float, str)):
        raise unsupported("a frame bound that is not a literal; write a constant before PRECEDING or FOLLOWING")
    text = str(value).strip()
    is_valid = re.fullmatch(r"(?!-)\D*[0-9].*" if "_" in bound.unit else r"[0-9]{1,18}(\.[0-9]*)?", text, re.DOTALL)
    length = interval_of(text, "d", bound.unit) if is_valid else None
    if length is None:
        raise error("WRONG_TYPE_FOR_RANGE_FRAME")
    return length
