"""SQL text for partitions: row conditions, and the clause of SHOW CREATE TABLE.

All rows of a table on a shard are in one SQLite table.  A partition is only a condition that selects, counts or drops rows.
An index on the partitioning columns (`ddl.sqlite.partitions`) makes the cost of dropping a partition proportional to its
rows.

Conditions are MySQL text over the table's columns.  If a RANGE function is monotonic (YEAR, TO_DAYS), they compare the column
itself, so that indexes can be used.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Final

from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.partitioning import MAXVALUE, Partition, Partitioning, Place, Subpartition

GROWING: Final = re.compile(r"(year|to_days)\((`(?:[^`]|``)+`)\)")
_DAYS_BEFORE_ORDINALS: Final = 365  # TO_DAYS('0001-01-01') is 366
_LEAST: Final = -(1 << 63)  # what HASH takes NULL for


# ── conditions ───────────────────────────────────────────────────────────────────────────────────────────────────


def condition(by: Partitioning, positions: Iterable[int]) -> str:
    """Return the condition that a row is in one of these partitions."""
    return _any([_condition(by, at) for at in positions])


def condition_of_places(by: Partitioning, places: Iterable[Place]) -> str:
    """Return the condition that a row is in one of these partitions or subpartitions."""
    return _any([
        _condition(by, at) if sub is None else f"({_condition(by, at)}) and {sub_number(by)} = {sub}" for at, sub in places
    ])  # fmt: skip


def _any(conditions: Sequence[str]) -> str:
    """Join conditions with OR as a balanced tree, so that thousands stay within the parser's depth limit."""
    if len(conditions) < 2:
        return f"({conditions[0]})" if conditions else "false"
    half = len(conditions) // 2
    return f"({_any(conditions[:half])} or {_any(conditions[half:])})"


def refused(by: Partitioning) -> str:
    """Return the condition that a row belongs to no partition."""
    if by.method == "RANGE":
        return f"not ({_below(by, len(by.partitions) - 1)})"
    return f"not coalesce({condition(by, range(len(by.partitions)))}, 0)"


def number(by: Partitioning) -> str:
    """Return the expression for the position of a row's partition, which is NULL if there is none."""
    if by.method == "RANGE":
        return _searched(by, 0, len(by.partitions))
    if by.method == "LIST":
        return f"case {' '.join([f'when {_condition(by, at)} then {at}' for at in range(len(by.partitions))])} end"
    return _hashed(by)


def _searched(by: Partitioning, first: int, last: int) -> str:
    """Return a binary search over these positions; the position after the last partition gives NULL."""
    if first == last:
        return str(first) if first < len(by.partitions) else "null"
    middle = (first + last) // 2
    return f"if({_below(by, middle)}, {_searched(by, first, middle)}, {_searched(by, middle + 1, last)})"


def sub_number(by: Partitioning) -> str:
    """Return the expression for the position of a row's subpartition within its partition."""
    sub = by.subpartitioning
    if sub is None:
        return "0"
    value = sub.subject if sub.method == "HASH" else _key_hash(sub.subject)
    return _by_hash(value, len(by.subs_of(by.partitions[0])), linear=sub.linear)


def _condition(by: Partitioning, at: int) -> str:
    if by.method == "RANGE":
        if not at:
            return _below(by, 0)
        subject, bounds = _compared(by, at - 1, at)
        if len(by.columns) == 1 or by.expression:
            last = bounds[1][0]
            return f"{subject[0]} >= {bounds[0][0]}" + (f" and {subject[0]} < {last}" if last != MAXVALUE else "")
        return f"({_below(by, at)}) and not ({_below(by, at - 1)})"
    if by.method == "LIST":
        return _listed(by, at)
    return f"{_hashed(by)} = {at}"


def _compared(by: Partitioning, *positions: int) -> tuple[Sequence[str], list[tuple[str, ...]]]:
    """Return the expressions to compare and the bounds of these RANGE partitions."""
    bounds = [by.partitions[at].values[0] for at in positions]
    if not by.expression:
        return [quote_name(name) for name in by.columns], bounds
    growing = GROWING.fullmatch(by.expression)
    if growing is None:
        return [by.expression], bounds
    return [growing[2]], [(first_day(growing[1], bound),) for (bound,) in bounds]


def first_day(function: str, bound: str) -> str:
    """Return the first day for which the function reaches `bound`.  Days before year 1 are below every bound."""
    if bound == MAXVALUE:
        return bound
    try:
        day = date(int(bound), 1, 1) if function == "year" else date.fromordinal(int(bound) - _DAYS_BEFORE_ORDINALS)
    except ValueError, OverflowError:
        return f"'{date.min.isoformat()}'" if int(bound) <= _DAYS_BEFORE_ORDINALS else f"'{date.max.isoformat()} 23:59:59.999999'"
    return f"'{day.isoformat()}'"


def _below(by: Partitioning, at: int) -> str:
    """Return the condition that a row is below a partition's bound.  NULL is below every bound."""
    subject, (bound,) = _compared(by, at)
    return _less(subject, bound)


def _less(subject: Sequence[str], bound: Sequence[str]) -> str:
    first, value = subject[0], bound[0]
    if value == MAXVALUE:
        return "true"
    text = f"{first} is null or {first} < {value}"
    return f"{text} or {first} = {value} and ({_less(subject[1:], bound[1:])})" if len(subject) > 1 else text


def _listed(by: Partitioning, at: int) -> str:
    partition = by.partitions[at]
    if partition.rest:
        others = [other for other in range(len(by.partitions)) if other != at]
        return f"not coalesce({condition(by, others)}, 0)" if others else "true"
    subject = [by.expression] if by.expression else [quote_name(name) for name in by.columns]
    if len(subject) > 1:
        rows = [zip(subject, row, strict=True) for row in partition.values]
        return _any([" and ".join([f"{each} <=> {value}" for each, value in row]) for row in rows])
    values = [value for (value,) in partition.values if value != "NULL"]
    terms = [f"{subject[0]} in ({','.join(values)})"] if values else []
    return " or ".join([*terms, *([f"{subject[0]} is null"] if len(values) < len(partition.values) else [])])


def _hashed(by: Partitioning) -> str:
    """Return the partition expression for HASH, which matches MariaDB's, or for KEY, which does not."""
    return _by_hash(by.expression or _key_hash(shown_expression(by)), len(by.partitions), linear=by.linear)


def _key_hash(columns: str) -> str:
    return f"crc32(concat_ws(',', {columns}))"


def _by_hash(value: str, count: int, *, linear: bool) -> str:
    if not linear:
        return f"coalesce(abs(({value}) mod {count}), {-_LEAST % count})"
    mask = (1 << (count - 1).bit_length()) - 1
    masked = f"(coalesce({value}, 0) & {mask})"
    return f"if({masked} < {count}, {masked}, {masked} & {mask >> 1})"


# ── text ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def clause(by: Partitioning) -> str:
    """Return the PARTITION BY clause as SHOW CREATE TABLE prints it."""
    word = f"{'LINEAR ' if by.linear else ''}{by.method}"
    columns = "  COLUMNS" if not by.expression and by.method != "KEY" else " "
    text = f"\n PARTITION BY {word}{columns}({shown_expression(by)})"
    if by.sub:
        text += f"\n{by.sub}"
    if not by.named:
        return f"{text}\nPARTITIONS {len(by.partitions)}" if len(by.partitions) > 1 else text
    return f"{text}\n({f',{chr(10)} '.join([partition_definition(by, each) for each in by.partitions])})"


def partition_definition(by: Partitioning, partition: Partition) -> str:
    text = f"PARTITION {quote_name(partition.name)}"
    if partition.rest:
        text += " DEFAULT"
    elif partition.values:
        described = description(by, partition)
        if by.method == "RANGE":
            bare = described == MAXVALUE and bool(by.expression)
            text += f" VALUES LESS THAN {described if bare else f'({described})'}"
        else:
            text += f" VALUES IN ({described})"
    if any(each.subs for each in by.partitions[:1]):
        return f"{text}\n ({f',{chr(10)}  '.join(map(_sub_definition, by.subs_of(partition)))})"
    return text + _options(partition.comment)


def _sub_definition(sub: Subpartition) -> str:
    return f"SUBPARTITION {quote_name(sub.name)}{_options(sub.comment)}"


def _options(comment: str) -> str:
    return f" COMMENT = {quote_text(comment)} ENGINE = InnoDB" if comment else " ENGINE = InnoDB"


def shown_expression(by: Partitioning) -> str:
    return by.expression or ",".join(map(quote_name, by.columns))


def description(by: Partitioning, partition: Partition) -> str | None:
    """Return PARTITION_DESCRIPTION for `information_schema`."""
    if partition.rest:
        return "DEFAULT"
    if not partition.values:
        return None
    if by.method == "RANGE":
        return ",".join(partition.values[0])
    return ",".join([",".join(row) if len(row) == 1 else f"({','.join(row)})" for row in partition.values])
