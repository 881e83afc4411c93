"""Type inference: a column gets a type only if every value converts back to what the file says.

Each column is judged by its own values.  Where they can be read in several ways, the column stays text or `AmbiguousInput` names
the option that decides.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterator
from typing import Final

from fauna.importing.files import dates, numbers
from fauna.importing.files.columns import TEXT_SIZES, AmbiguousInput, Column, Conventions

SECOND_DIGITS: Final = 6
_INT_DIGITS, _BIGINT_DIGITS, _DECIMAL_DIGITS, _DECIMAL_SCALE = 9, 18, 65, 30
_NAMED_AS_VERSION: Final = re.compile(r"(?:^|[\W_])(?:version|release)|版本", re.IGNORECASE)
_NAMED_AS_DATE: Final = re.compile(
    r"(?:^|[\W_])(?:date|day|datum|born|birth|fecha|geburt)|(?:date|_at|_on|datum|tag|time|zeit)$|日期|时间|時間|日付|날짜|дата",
    re.IGNORECASE,
)


def as_text(column: Column) -> str:
    if column.is_existing:
        return "a text column would take them as they are"
    return f"--type '{column.name}=text' imports them as text"


def kind_of(column: Column, given: Conventions) -> tuple[str, list[str]]:
    """Return 'number', 'date', 'time', 'truth', 'json' or 'text', and why a column that looks like more stays text."""
    if column.documents.count and column.documents.count == column.count and not column.missing.count + column.empty.count:
        return "json", []
    kind = column.kind()
    reason = next(_reasons_for_text(column, kind, given), None)
    return (kind, []) if reason is None else ("text", [f"{column.name}: text, {reason}"])


def _reasons_for_text(column: Column, kind: str, given: Conventions) -> Iterator[str]:
    convert = f"; --type '{column.name}={'boolean' if kind == 'truth' else kind}' converts them" if kind != "text" else ""
    found = column.kinds["number"]
    if column.documents.count:
        yield f"because only some values are JSON objects or arrays ({column.documents})"
    if column.declared.count:
        yield f"as the file declares ({column.declared}){convert}"
    code = column.code if column.code.count or column.signed else column.plus
    if code.count and found.count:
        yield f"because some values are codes: they begin with a zero or a plus sign, are addresses or have other digits ({code})"
    if kind == "text" and found.count:
        others = [seen for seen in (*column.slips("number"), column.documents) if seen.count]
        other = column.kinds["text"] if column.kinds["text"].count else next(iter(others), None)
        yield f"though some values are numbers ({found}); others are not ({other})"
    if column.json_dates.count and not _uniform_dates(column):
        yield f"because not all values are dates in a single format that DATE or DATETIME can hold ({column.json_dates})"
    for minority, what in (("date", "dates"), ("time", "times"), ("truth", "booleans")):
        if kind == "text" and column.kinds[minority].count:
            yield f"though some values are {what} ({column.kinds[minority]})"
    if kind == "number":
        yield from _doubts_about_numbers(column, given, convert)
    elif kind == "date" and not _NAMED_AS_DATE.search(column.name):
        if column.year_versions.count and given.order_for(column) != "ymd":
            yield f"because its values may be versions ({column.year_versions}){convert}"
        mixed = column.kinds["date"].count < column.count
        if column.doubtful.count and column.name.lower() not in given.orders and (column.versions.count or mixed):
            yield f"because its values may be versions or part numbers ({column.doubtful}){convert}"


def _uniform_dates(column: Column) -> bool:
    mixed = column.zoned.count and column.unzoned.count or column.has_time and column.lacks_time
    return column.kinds["date"].count == column.count and not (mixed or column.missing.count or column.digits > SECOND_DIGITS)


def _doubts_about_numbers(column: Column, given: Conventions, convert: str) -> Iterator[str]:
    mark, shown = given.mark_for(column), _marks_shown(column)
    if column.like_code and given.mark_for(column) != ",":
        yield f"because its values look like addresses, phone numbers or identifiers ({column.kinds['number']}){convert}"
    if column.exponent_code.count and not column.quantities:
        yield f"because some values look like identifiers ({column.exponent_code}){convert}"
    if column.respelled.count:
        yield f"because different values would become equal numbers ({column.respelled}){convert}"
    if column.uneven_zeros and _NAMED_AS_VERSION.search(column.name):
        yield f"because its values look like versions ({column.uneven_zeros}){convert}"
    if column.beyond_double.count and not _fits_decimal(column.whole, column.fraction):
        yield f"because no numeric type keeps all digits ({column.beyond_double}){convert}"
    if mark is not None and len(shown) == 1 and mark not in shown and column.name.lower() not in given.marks:
        ((other, example),) = shown.items()
        yield f"because its values lack the decimal mark {mark!r} ({example}); --decimal '{column.name}={other}' converts them"


def text_type(chars: int) -> str:
    return "VARCHAR(255)" if chars <= TEXT_SIZES[0] else "TEXT" if chars <= TEXT_SIZES[1] else "LONGTEXT"


def _marks_shown(column: Column) -> dict[str, str]:
    return {numbers.MARKS[form]: str(seen) for form, seen in column.marks.items() if form in numbers.MARKS}


def mark_of(column: Column, given: Conventions) -> str:
    """Return the column's decimal mark; raise AmbiguousInput if its values do not show it."""
    mark, shown = given.mark_for(column), _marks_shown(column)
    if mark is not None:
        return mark
    if len(shown) == 2:
        raise AmbiguousInput(
            f"{column.name} has decimal points and decimal commas ({shown['.']}; {shown[',']}): choose one with "
            f"--decimal . or --decimal ,; {as_text(column)}"
        )
    either = column.marks.get("either_comma") or (None if given.point else column.marks.get("either_point"))
    if shown or either is None:
        return next(iter(shown), ".")
    readings = " or ".join(numbers.number(either.value, mark) for mark in ".,")
    raise AmbiguousInput(
        f"{column.name}, line {either.line}: {either.value} can be {readings}: choose the decimal mark with "
        f"--decimal . or --decimal , (for this column only: --decimal '{column.name}=.')"
    )


def number_type(column: Column, mark: str) -> str:
    decimal, grouped = ("either_point", "either_comma") if mark == "." else ("either_comma", "either_point")
    whole = max(column.whole, 3 * (decimal in column.marks), 6 * (grouped in column.marks))
    scale = max(column.fraction, 3) if decimal in column.marks else column.fraction if column.cents else 0
    if not _fits_decimal(whole, scale):
        return "DOUBLE"
    if not scale:
        return "INT" if whole <= _INT_DIGITS else "BIGINT" if whole <= _BIGINT_DIGITS else f"DECIMAL({whole})"
    return f"DECIMAL({max(whole + scale, 10)},{scale})"


def _fits_decimal(whole: int, scale: int) -> bool:
    return scale <= _DECIMAL_SCALE and whole + scale <= _DECIMAL_DIGITS


def check_units(column: Column, way_out: str) -> None:
    """Raise AmbiguousInput if the numbers would become comparable by losing their units."""
    if len(column.units) > 1:
        shown = ", ".join(sorted(unit or "none" for unit in column.units))
        raise AmbiguousInput(f"{column.name} has numbers with different units ({shown}; {column.styled}): {way_out}")
    if column.units - {""} and column.bare:
        raise AmbiguousInput(f"{column.name}: some numbers have a unit, and some have none ({column.styled}): {way_out}")


def check_serials(column: Column, given: Conventions) -> None:
    """Raise AmbiguousInput if a column that is named like a date has the numbers by which spreadsheets count days."""
    seen = column.kinds["number"]
    if _NAMED_AS_DATE.search(column.name) and column.whole == 5 and dates.is_serial(seen.value):
        raise AmbiguousInput(
            f"{column.name} has numbers such as {seen.value} (line {seen.line}), as spreadsheets store dates; this would be "
            f"{dates.of_serial(seen.value, given.day_zero)}: --type '{column.name}=date' reads them as dates, "
            f"--type '{column.name}=number' keeps them as numbers"
        )


def check_zeros(column: Column) -> None:
    if seen := column.uneven_zeros:
        raise AmbiguousInput(
            f"{column.name} may have versions, in which 3.10 is not 3.1 ({seen}): {as_text(column)}, "
            f"--type '{column.name}=number' as numbers"
        )


def check_century(column: Column, order: str, given: Conventions) -> None:
    if given.first_year is None and (seen := column.future.get(order) or order != "ymd" and column.future.get("")):
        raise AmbiguousInput(
            f"{column.name} has two-digit years that may be past or future ({seen}): give the earliest possible year, "
            f"such as --first-year 1930 or --first-year {dates.FIRST_YEAR}"
        )


def check_zones(column: Column, way_out: str) -> None:
    if column.zoned.count and column.unzoned.count:
        raise AmbiguousInput(
            f"{column.name} has times with and without a time zone ({column.zoned}; {column.unzoned}): {way_out}"
        )


def check_second_digits(column: Column, sql_type: str) -> None:
    if column.digits > SECOND_DIGITS:
        example = column.zoned.value or column.unzoned.value or column.kinds["time"].value
        raise AmbiguousInput(
            f"{column.name} has times with more than 6 fractional digits ({example!r}): {as_text(column)}, "
            f"--type '{column.name}={sql_type}(6)' cuts them to 6"
        )


def check_doubtful(column: Column, given: Conventions) -> None:
    """Raise AmbiguousInput for values such as 10-11-12, unless the user or the column's name says that they are dates."""
    if column.doubtful.count and given.order_for(column) is None and not _NAMED_AS_DATE.search(column.name):
        _check_year_first(column)
        raise _which_order(column, column.doubtful.line, column.doubtful.value, column.orders or column.open_orders)


def _check_year_first(column: Column) -> None:
    """Raise AmbiguousInput if only dates such as 31/04/24, which may be typing errors, suggest that the year comes first."""
    if "ymd" in column.orders and not column.year_first:
        raise AmbiguousInput(
            f"{column.name} has dates that are valid only if the year comes first ({column.orders['ymd']}): correct them, or "
            f"choose the order with --dates dmy, --dates mdy or --dates ymd; {as_text(column)}"
        )


def with_digits(sql_type: str, column: Column) -> str:
    return f"{sql_type}({min(column.digits, SECOND_DIGITS)})" if column.digits else sql_type


def order_of(column: Column, given: Conventions) -> str:
    """Return the order of day, month and year in the column; raise AmbiguousInput if its values do not show it."""
    order = given.order_for(column)
    if order is not None:
        return order
    if len(column.orders) > 1:
        shown = "; ".join(f"{dates.ORDERS[order]}: {seen}" for order, seen in column.orders.items())
        raise AmbiguousInput(f"{column.name} has dates in several orders ({shown}): correct them, or {as_text(column)}")
    _check_year_first(column)
    if column.orders and column.open_orders.isdisjoint(column.orders):
        ((order, seen),) = column.orders.items()
        raise AmbiguousInput(
            f"{column.name} has dates in several orders ({dates.ORDERS[order]}: {seen}; others are invalid in that order): "
            f"correct them, or {as_text(column)}"
        )
    for notation in column.notations.values():  # 05.03.2024 is no evidence about 1/2/2024
        if len(notation.orders) > 1 and notation.ambiguous.count:
            raise _which_order(column, notation.ambiguous.line, notation.ambiguous.value, notation.orders)
    if column.orders or not column.open_dates.count:
        return next(iter(column.orders), "dmy")
    if len(column.open_orders) == 1:
        return next(iter(column.open_orders))
    raise _which_order(column, column.open_dates.line, column.open_dates.value, column.open_orders)


def _which_order(column: Column, line: int, value: str, possible: Container[str]) -> AmbiguousInput:
    found = dates.moment(value)
    assert found is not None
    orders = [order for order in found.orders if order in possible] or list(found.orders)
    readings = " or ".join(dict.fromkeys(found.literal(order) for order in orders))
    options = " or ".join(f"--dates {order}" for order in orders)
    choice = ": choose the order" if len(orders) > 1 else " or a code, such as a part number: confirm the date"
    return AmbiguousInput(f"{column.name}, line {line}: {value} can be {readings}{choice} with {options}; {as_text(column)}")
