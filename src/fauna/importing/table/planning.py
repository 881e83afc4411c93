"""The choice of a name, type and conversion for each column of a tabular file.  Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from fauna.importing.files import column_plans, keys
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.files.columns import AmbiguousInput, Column, Conventions
from fauna.importing.files.options import TableOptions
from fauna.importing.files.table_source import TableSource
from fauna.importing.literals import family
from fauna.importing.table.scan import unescaped_name
from fauna.link.exceptions import InterfaceError


def name_columns(
    source: TableSource, columns: list[Column], table: list[column_plans.ExistingColumn], options: TableOptions
) -> TableSource:
    """Give the columns the names of an existing `table`, if the file has exactly these names or has no header."""
    known = [each.name for each in table]
    names, notes = [unescaped_name(each, source, options) for each in source.layout.written], list(source.notes)
    if escaped := [written for written, name in zip(source.layout.written, names, strict=True) if written != name]:
        notes.append(f"the apostrophe before the column name {escaped[0]!r} is removed; --formulas keeps it")
    by_position = not names and options.header is False and len(columns) == len(known)
    if by_position:
        names = known
        notes.append(f"the file has no header, so its columns are matched by position: {', '.join(known)}")
    elif not names and {name.lower() for name in known} & set(source.layout.names):
        notes.append("the file has no header, so its first column goes to column_1, its second to column_2, and so on")
    named = {name.lower() for name in (*options.types, *options.key, *options.conventions.column_names)}
    if not named.isdisjoint(map(str.lower, names)) or column_plans.places(names, table):
        source = replace(source, layout=replace(source.layout, dubious=False))
    if names and len(set(names)) == len(names) and set(known).issuperset(names):
        source = replace(source, layout=replace(source.layout, renamed=()))
        for column, name in zip(columns, names, strict=True):
            column.name, column.is_unnamed = name, False
    if known and (shared := source.layout.shared_name()):
        notes.append(
            f"several columns share the name {shared!r}, so only their order matches them to the table's; check that order"
        )
    given = {column.name.lower(): sql_type for column, sql_type in zip(columns, source.types, strict=False)}
    given |= {name.lower(): sql_type for name, sql_type in options.types.items()}
    given |= {name.lower(): each.sql_type for name, each in column_plans.places([c.name for c in columns], table).items()}
    for column in columns:
        column.may_be_text = family(given.get(column.name.lower(), "text")) in ("text", "binary")
    return replace(source, notes=tuple(notes))


def plan_columns(
    source: TableSource, columns: list[Column], known: list[column_plans.ExistingColumn], options: TableOptions
) -> tuple[list[ColumnPlan], list[str], list[str]]:
    """Return the plan for each column, notes on columns that only one side has, and the clauses of a new table's key."""
    with _conventions(source, options) as given:
        _require_columns(columns, [*(name.lower() for name in options.types), *given.marks, *given.orders])
        _must_have_current_names(source, columns, [*options.types, *options.key, *options.conventions.column_names])
        if given.mark == "," and options.delimiter is None and _may_be_one_column(source, columns):
            raise AmbiguousInput(
                "the comma may be the decimal mark (--delimiter ';') or separate two columns (--delimiter ,); "
                "give one of these options"
            )
        if known and options.key:
            raise AmbiguousInput("--primary-key applies only to a new table; use ALTER TABLE to add a key to an existing one")
        if known:
            decisions, notes = _known_columns(columns, known, options, given)
            optional = {each.name for each in known if source.sparse and each.has_default and not each.required}
            return (
                [replace(each, for_null=column_plans.NOT_DEFAULT) if each.name in optional else each for each in decisions],
                notes,
                [],
            )
        decisions, key = keys.laid_out(_new_columns(columns, source.types, options, given), columns, options.key)
        return decisions, [], key


def _may_be_one_column(source: TableSource, columns: list[Column]) -> bool:
    """Tell whether a file without a header has only lines such as 1,50, which were split at their commas."""
    is_pair = len(columns) == 2 and not source.layout.header and source.recognised.get("delimiter") == "comma"
    return is_pair and all(each.kinds["number"].count + each.code.count == each.count and not each.cents for each in columns)


def adapt_to_created(
    source: TableSource,
    plans: list[ColumnPlan],
    columns: list[Column],
    created: list[column_plans.ExistingColumn],
    options: TableOptions,
) -> list[ColumnPlan]:
    """Adapt the plans to the new table, whose last columns are the file's."""
    remaining = iter(created[-sum(plan.written for plan in plans) :])
    with _conventions(source, options) as given:
        return [
            column_plans.as_created(plan, column, next(remaining), given, formulas=options.formulas) if plan.written else plan
            for plan, column in zip(plans, columns, strict=True)
        ]


@contextmanager
def _conventions(source: TableSource, options: TableOptions) -> Iterator[Conventions]:
    """Yield the conventions for planning columns, and report an ambiguity as an error in the file."""
    try:
        yield replace(options.conventions.in_lower_case(), point=source.is_json, day_zero=source.day_zero)
    except AmbiguousInput as question:
        raise InterfaceError(0, f"{source.name}: {question}") from None


def _new_columns(columns: list[Column], declared: tuple[str, ...], options: TableOptions, given: Conventions) -> list[ColumnPlan]:
    explicit = {name.lower(): sql_type for name, sql_type in options.types.items()}
    if options.skipped_columns.issuperset(column.name.lower() for column in columns):
        raise AmbiguousInput("no columns to import: every column is skipped; remove a --type NAME=skip option")
    found = []
    for place, column in enumerate(columns):
        sql_type = column_plans.SKIP if column.is_margin else explicit.get(column.name.lower())
        if sql_type is None and declared:
            found.append(replace(column_plans.with_given_type(column, declared[place], given, formulas=True), rounds=False))
        elif sql_type is None:
            found.append(column_plans.inferred(column, given, formulas=options.formulas))
        elif sql_type == column_plans.SKIP:
            found.append(column_plans.without(column))
        else:
            found.append(column_plans.with_given_type(column, sql_type, given, formulas=options.formulas))
    return found


def _require_columns(columns: list[Column], explicit: Iterable[str]) -> None:
    unknown = set(explicit) - {column.name.lower() for column in columns}
    if unknown:
        raise AmbiguousInput(
            f"there is no column {unknown.pop()!r}; the columns are {', '.join(column.name for column in columns)}"
        )


def _must_have_current_names(source: TableSource, columns: list[Column], named: list[str]) -> None:
    """Refuse a renamed column's old name, which would select the column that differs from it only in letter case."""
    current = {column.name for column in columns}
    for written, column in zip(source.layout.written, columns, strict=False):
        if written in named and written not in current:
            raise AmbiguousInput(f"the column {written!r} is renamed to {column.name}; use that name in options")


def _known_columns(
    columns: list[Column], known: list[column_plans.ExistingColumn], options: TableOptions, given: Conventions
) -> tuple[list[ColumnPlan], list[str]]:
    """Match the file's columns to an existing table; also return notes on columns that only one side has."""
    explicit = {name.lower() for name in options.types}
    skipped = options.skipped_columns | {column.name for column in columns if column.is_margin}
    places = column_plans.places([column.name for column in columns if column.name.lower() not in skipped], known)
    taken = [each.name for each in places.values()]
    absent = [each.name for each in known if each.name not in taken and not each.computed and not each.counted]
    more = [column.name for column in columns if column.name not in places and column.name.lower() not in skipped]
    if len(set(taken)) < len(taken):
        raise AmbiguousInput(
            f"two columns of the file match the table's {max(taken, key=taken.count)!r}: --type 'NAME=skip' leaves one out"
        )
    if not taken:
        hint = (
            "; use --header to treat the first row as the header, or --header-line N if it is shorter than the rows; "
            "--no-header matches the columns by position, if the file "
            f"has all {len(known)}"
        )
        if options.header is False:
            hint = f"; matching by position needs {len(known)} columns, and the file has {len(columns)}, including empty ones"
        raise AmbiguousInput(
            f"no column of the file matches the table, whose columns are {', '.join(each.name for each in known)}{hint}"
        )
    if more and absent:
        hint = f"rename the column in the file, or leave it out with --type '{more[0]}=skip'"
        raise AmbiguousInput(f"the table has no column {more[0]!r}, and no column of the file goes to {absent[0]!r}: {hint}")
    notes = [f"columns left out because the table does not have them: {', '.join(more)}"] if more else []
    notes += [f"columns that are not in the file get their default values: {', '.join(absent)}"] if absent else []
    notes += column_plans.inexact_matches(places)
    notes += column_plans.unused_types(places, options.types)
    return [
        column_plans.into(
            column, places[column.name], given, formulas=options.formulas, is_explicit=column.name.lower() in explicit
        )
        if column.name in places
        else column_plans.without(column)
        for column in columns
    ], notes
