"""Import plans for a file's columns: each column's type (inferred, given or existing), and notes on reinterpreted values."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from fauna.catalog.literals import quote_plain
from fauna.importing import literals
from fauna.importing.files import blocks, dates, inference
from fauna.importing.files.cells import Occurrences
from fauna.importing.files.columns import Column, Conventions

WORDS: Final = ("text", "number", "date", "time", "boolean")
"""The generic type names that --type accepts in addition to MySQL's types."""
SKIP: Final = "skip"
"""The --type value that leaves a column out."""
COMPUTED: Final = "the table computes this column; the file's values are not used"
NOW: Final = "the current time"
NEXT_NUMBER: Final = "the next AUTO_INCREMENT value"
NOT_DEFAULT: Final = "NULL, not the column's default, even if the JSON member is absent"


@dataclass(frozen=True, slots=True)
class ExistingColumn:
    """A column of an existing table.  `required` means NOT NULL, `computed` generated, and `counted` AUTO_INCREMENT."""

    name: str
    sql_type: str
    required: bool = False
    computed: bool = False
    counted: bool = False
    has_default: bool = False

    @property
    def for_null(self) -> str:
        """Return what the server silently stores instead of NULL, or ""."""
        if self.required and self.sql_type.lower().startswith("timestamp"):
            return NOW
        return NEXT_NUMBER if self.counted else ""


@dataclass(frozen=True, slots=True)
class ColumnPlan:
    """The import plan for one column.

    sql_type  the column's type
    literal   converts a cell to an SQL literal
    notes     notes for the user
    nothing   the literal for an empty cell
    written   False if the column is skipped or generated
    slips     cells that do not fit the inferred type, each with the reason
    rounds    the user chose the type, so rounded values are reported instead of refused
    for_null  what an empty cell gets, if the user must be told: `NOW`, `NEXT_NUMBER` or `NOT_DEFAULT`
    verbatim  the cells that need no conversion
    """

    name: str
    sql_type: str
    literal: literals.Literal
    notes: tuple[str, ...] = ()
    nothing: str = "NULL"
    written: bool = True
    slips: tuple[tuple[Occurrences, str], ...] = ()
    rounds: bool = False
    for_null: str = ""
    verbatim: blocks.Usual = blocks.ANY


def inferred(column: Column, given: Conventions, *, formulas: bool) -> ColumnPlan:
    """Choose the type by the column's values.  Raises AmbiguousInput if they can be read in several ways."""
    kind, notes = inference.kind_of(column, given)
    if kind == "number":
        inference.check_units(column, inference.as_text(column))
        inference.check_serials(column, given)
        inference.check_zeros(column)
    elif kind == "date":
        inference.check_doubtful(column, given)
        inference.check_zones(column, inference.as_text(column))
    if kind in ("date", "time"):
        inference.check_second_digits(column, "DATETIME" if kind == "date" else "TIME")
    sql_type = _type_for({"truth": "boolean"}.get(kind, kind), column, given)
    if kind == "date" and column.json_dates.count:
        notes.append(f"{column.name}: JSON strings read as {sql_type} ({column.json_dates}); {inference.as_text(column)}")
    elif kind == "number" and column.fraction and "," not in sql_type and sql_type != "DOUBLE":
        notes.append(f"{column.name}: all values are whole numbers and are stored without the trailing .0")
    found = _of_type(column, sql_type, given, formulas)
    slips = tuple((seen, _why_not(seen, kind, column)) for seen in column.slips("text" if kind == "json" else kind))
    return replace(found, notes=(*notes, *found.notes), slips=slips)


def _why_not(seen: Occurrences, kind: str, column: Column) -> str:
    if seen is column.error:
        return "a spreadsheet's error"
    infinite = kind == "number" and seen.value.lower().lstrip("+-") in ("inf", "infinity", "∞")
    return "which no numeric column can hold" if infinite else f"not a {'boolean' if kind == 'truth' else kind}"


def with_given_type(column: Column, sql_type: str, given: Conventions, *, formulas: bool) -> ColumnPlan:
    """Give the column the type that the user names: one of `WORDS`, or MySQL's."""
    word = sql_type.strip().lower()
    sql_type = _type_for(word, column, given) if word in WORDS else sql_type
    plan = replace(_of_type(column, sql_type, given, formulas, is_explicit=True), rounds=True)
    if word == "date" and sql_type != "DATE":
        return replace(plan, notes=(*plan.notes, f"{column.name}: {sql_type}, because some values have a time of day"))
    return plan


def as_created(plan: ColumnPlan, column: Column, created: ExistingColumn, given: Conventions, *, formulas: bool) -> ColumnPlan:
    """Adapt a plan to the column that the server created, which resolves synonyms such as INT8 and implied attributes."""
    if plan.rounds:
        resolved = _of_type(column, created.sql_type, given, formulas, is_explicit=True)
        notes = tuple(dict.fromkeys((*plan.notes, *resolved.notes)))
        plan = replace(plan, literal=resolved.literal, notes=notes, verbatim=resolved.verbatim)
    return replace(plan, for_null=created.for_null)


def _type_for(word: str, column: Column, given: Conventions) -> str:
    if word == "number":
        measured = column.kinds["number"].count or column.code.count
        return inference.number_type(column, inference.mark_of(column, given)) if measured else "DOUBLE"
    if word == "date":
        return inference.with_digits("DATETIME", column) if column.has_time or column.cents else "DATE"
    if word == "time":
        return inference.with_digits("TIME", column)
    return inference.text_type(column.longest) if word == "text" else word.upper()


def into(column: Column, known: ExistingColumn, given: Conventions, *, formulas: bool, is_explicit: bool) -> ColumnPlan:
    """Plan the import into an existing column.  An empty cell becomes an empty string if the column is NOT NULL.

    is_explicit  the user specified a type, and so accepts the loss of units and time zones
    """
    if known.computed:
        return replace(without(column), notes=(f"{known.name}: {COMPUTED}",))
    kind = literals.family(known.sql_type)
    if kind == "number" and not is_explicit:
        inference.check_units(column, f"correct them, or drop the units with --type '{column.name}=number'")
    elif kind == "date" and not is_explicit:
        inference.check_zones(column, f"correct them, or read those without a zone as UTC with --type '{column.name}=date'")
    nothing = "''" if known.required and kind in ("text", "binary") else "NULL"
    if known.required and known.sql_type == "json":
        nothing = "'null'" if given.point else "NULL"  # only a JSON file can mean JSON null
    found = _of_type(replace(column, is_existing=True), known.sql_type, given, formulas, is_explicit=is_explicit)
    return replace(found, name=known.name, nothing=nothing, for_null=known.for_null)


def without(column: Column) -> ColumnPlan:
    """Return the plan for a column that is skipped."""
    return ColumnPlan(column.name, SKIP, quote_plain, written=False)


def places(names: Sequence[str], known: Sequence[ExistingColumn]) -> dict[str, ExistingColumn]:
    """Match names to a table's columns: first ignoring letter case, then spaces, then symbols.  An ambiguous name gets none."""
    matched: dict[str, ExistingColumn] = {}
    for key_of in (str.lower, _without_spaces, _key):
        taken, free = set(matched.values()), dict[str, list[ExistingColumn]]()
        for each in known:
            if each not in taken and (key := key_of(each.name)):
                free.setdefault(key, []).append(each)
        matched |= {name: found[0] for name in names if name not in matched and len(found := free.get(key_of(name), [])) == 1}
    return matched


def inexact_matches(matched: dict[str, ExistingColumn]) -> list[str]:
    """Return a note for each match that ignores a symbol, which may be a unit: `price €` and `price $`."""
    return [
        f"the file's column {name!r} is imported into {each.name!r}"
        for name, each in matched.items()
        if _without_spaces(name) != _without_spaces(each.name)
    ]


def unused_types(matched: dict[str, ExistingColumn], types: dict[str, str]) -> Iterator[str]:
    """Yield a note for each --type that differs from the type of the existing column."""
    given = {name.lower(): sql_type.lower() for name, sql_type in types.items()}
    for name, each in matched.items():
        wanted = given.get(name.lower(), each.sql_type)
        if literals.family(wanted) != literals.family(each.sql_type) or wanted not in (*WORDS, each.sql_type):
            yield f"{each.name}: the existing column keeps its type {each.sql_type}, which --type does not change"


def _without_spaces(name: str) -> str:
    name = re.sub(r"(?<=\d)[\s_]+(?=\d)", "\0", name)  # q1_1 and q11 are different names
    return re.sub(r"\s+|(?<=[^\W_])_+(?=[^\W_])|(?<=[^\W\d])-(?=[^\W\d])", "", unicodedata.normalize("NFC", name)).lower()


def _key(name: str) -> str:
    return "".join(char for char in unicodedata.normalize("NFKC", name).casefold() if unicodedata.category(char)[0] in "LMN")


def _of_type(column: Column, sql_type: str, given: Conventions, formulas: bool, *, is_explicit: bool = False) -> ColumnPlan:
    kind, mark, first_year = literals.family(sql_type), ".", given.first_year or dates.FIRST_YEAR
    if kind == "number":
        mark, is_boolean = inference.mark_of(column, given), sql_type.lower().startswith(("bool", "tinyint(1)", "bit(1)"))
        literal = literals.for_numbers(sql_type, mark, first_year)
        notes = list(_number_notes(column, mark, given, is_boolean))
    elif kind == "date":
        order = inference.order_of(column, given)
        inference.check_century(column, order, given)
        literal = literals.for_dates(sql_type, order, first_year, given.day_zero)
        notes = list(_date_notes(column, order, given))
    elif kind == "time":
        literal = literals.for_times(sql_type)
        notes = [f"read as hours and minutes ({column.no_seconds})"] if column.no_seconds.count else []
    else:
        literal, notes = literals.for_texts(sql_type, formulas=formulas, decodes=is_explicit), list(_text_notes(column, formulas))
        if sql_type.lower().startswith("binary"):
            notes.append(f"{sql_type} pads shorter values with zero bytes")
        if column.encoded.count and sql_type.lower() == "json":
            effect = "are decoded" if is_explicit else f"stay strings; --type '{column.name}=json' decodes them"
            notes.append(f"strings that hold an object or array ({column.encoded}) {effect}")
    if kind in ("number", "date", "time"):
        notes += [f"read as NULL: {seen}" for seen in (column.missing, column.empty) if seen.count]
    is_styled = kind == "number" and column.styled.count or kind == "date" and not column.has_iso_dates
    verbatim = blocks.ANY if is_styled else literals.verbatim(sql_type, mark, column.kinds["date"].value)
    return ColumnPlan(column.name, sql_type, literal, tuple(f"{column.name}: {note}" for note in notes), verbatim=verbatim)


def _number_notes(column: Column, mark: str, given: Conventions, is_boolean: bool) -> Iterator[str]:
    either = column.marks.get("either_point")
    if either is not None and mark == "." and given.mark_for(column) is None and "point" not in column.marks:
        yield f"the point is read as a decimal point ({either}); --decimal , reads it as a thousands separator"
    units = sorted(column.units - {""})
    if units:
        yield f"the unit {', '.join(map(repr, units))} is removed from the numbers"
    if column.shortened.count:
        yield f"a spreadsheet may have shortened long numbers; their missing digits are stored as zeros ({column.shortened})"
    if column.kinds["truth"].count and (column.kinds["number"].count or not is_boolean):
        yield f"true and false are stored as 1 and 0 ({column.kinds['truth']})"
    if column.code.count:
        yield f"leading zeros are removed from the numbers, with any text that their format adds ({column.code})"
    if column.uneven_zeros:
        yield f"values that differ only in trailing zeros, such as 3.1 and 3.10, become equal numbers ({column.uneven_zeros})"


def _date_notes(column: Column, order: str, given: Conventions) -> Iterator[str]:
    if column.open_dates.count and given.order_for(column) is None:
        proof = f", the only order that fits {column.orders[order]}" if order in column.orders else ""
        yield f"dates such as {column.open_dates.value} are read as {dates.ORDERS[order]}{proof}"
    if column.zoned.count:
        yield f"times are converted from their time zones to UTC ({column.zoned})"
    if column.short_years.count:
        first = given.first_year or dates.FIRST_YEAR
        yield f"two-digit years are read as {first} to {first + 99} ({column.short_years}); --first-year YEAR moves this range"
    if column.serial:
        example = f"{column.serial} is {dates.of_serial(column.serial, given.day_zero)}"
        yield f"numbers are read as spreadsheet date serials ({example}), rounded to the second"


def _text_notes(column: Column, formulas: bool) -> Iterator[str]:
    if column.formula.count and not formulas:
        yield (f"the leading apostrophe that escapes spreadsheet formulas is removed ({column.formula}); --formulas keeps it")
    if column.error.count:
        yield f"spreadsheet errors are stored as text ({column.error})"
    if column.hard_spaces.count:
        yield f"no-break spaces are kept ({column.hard_spaces})"
