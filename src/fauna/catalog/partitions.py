"""The partitions of a table in words: conditions, and SHOW CREATE TABLE.

All rows of a table on a shard are in one table of the engine.  A partition is a condition on the row: it picks, counts and drops
them.  An index on what it is about serves that (`ddl.partitions_in_engine`), so a month is dropped at the cost of its rows.

Conditions are in the words of MySQL, over the table's columns.  Where the function of RANGE grows with its column (YEAR, TO_DAYS)
they compare the column itself, which indexes serve.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from datetime import date
from typing import Final

from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.partitioning import MAXVALUE, Partition, Partitioning

_GROWING: Final = re.compile(r"(year|to_days)\((`(?:[^`]|``)+`)\)")
_DAYS_BEFORE_ORDINALS: Final = 365  # TO_DAYS('0001-01-01') is 366


# ── conditions ───────────────────────────────────────────────────────────────────────────────────────────────────


def condition(by: Partitioning, positions: Iterable[int]) -> str:
    """That a row is in one of these partitions."""
    return " or ".join([f"({_condition(by, at)})" for at in positions]) or "false"


def refused(by: Partitioning) -> str:
    """That there is no partition for a row."""
    if by.method == "RANGE":
        return f"not ({_below(by, len(by.partitions) - 1)})"
    return f"not coalesce({condition(by, range(len(by.partitions)))}, 0)"


def number(by: Partitioning) -> str:
    """The position of a row's partition; NULL for none."""
    if by.method == "RANGE":
        cases = [f"when {_below(by, at)} then {at}" for at in range(len(by.partitions))]
    elif by.method == "LIST":
        cases = [f"when {_condition(by, at)} then {at}" for at in range(len(by.partitions))]
    else:
        return _hashed(by)
    return f"case {' '.join(cases)} end"


def _condition(by: Partitioning, at: int) -> str:
    if by.method == "RANGE":
        if not at:
            return _below(by, 0)
        subject, bounds = _compared(by)
        if len(by.columns) == 1 or by.expression:
            last = bounds[at][0]
            return f"{subject[0]} >= {bounds[at - 1][0]}" + (f" and {subject[0]} < {last}" if last != MAXVALUE else "")
        return f"({_below(by, at)}) and not ({_below(by, at - 1)})"
    if by.method == "LIST":
        return _listed(by, at)
    return f"{_hashed(by)} = {at}"


def _compared(by: Partitioning) -> tuple[Sequence[str], list[tuple[str, ...]]]:
    """What is compared with the bounds of RANGE, and these."""
    bounds = [each.values[0] for each in by.partitions]
    if not by.expression:
        return [quote_name(name) for name in by.columns], bounds
    growing = _GROWING.fullmatch(by.expression)
    dates = [_first_day(growing[1], bound) for bound, in bounds] if growing is not None else [None]
    if growing is None or None in dates:
        return [by.expression], bounds
    return [growing[2]], [(each or "",) for each in dates]


def _first_day(function: str, bound: str) -> str | None:
    """The first for which the function gives no less."""
    if bound == MAXVALUE:
        return bound
    try:
        day = date(int(bound), 1, 1) if function == "year" else date.fromordinal(int(bound) - _DAYS_BEFORE_ORDINALS)
    except (ValueError, OverflowError):
        return None
    return f"'{day.isoformat()}'"


def _below(by: Partitioning, at: int) -> str:
    """That a row is below the bound of that partition.  NULL is less than all."""
    subject, bounds = _compared(by)
    return _less(subject, bounds[at])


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
        return " or ".join([f"({' and '.join([f'{each} <=> {value}' for each, value in row])})" for row in rows])
    values = [value for value, in partition.values if value != "NULL"]
    terms = [f"{subject[0]} in ({','.join(values)})"] if values else []
    return " or ".join([*terms, *([f"{subject[0]} is null"] if len(values) < len(partition.values) else [])])


def _hashed(by: Partitioning) -> str:
    """MariaDB's for HASH; which partition a row of KEY is in is our own."""
    count = len(by.partitions)
    value = f"({by.expression})"
    if not by.expression:
        value = f"crc32(concat_ws(',', {', '.join(map(quote_name, by.columns))}))"
    if not by.linear:
        return f"coalesce(abs({value} mod {count}), 0)"
    mask = (1 << (count - 1).bit_length()) - 1
    masked = f"(coalesce({value}, 0) & {mask})"
    return f"if({masked} < {count}, {masked}, {masked} & {mask >> 1})"


# ── text ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def clause(by: Partitioning) -> str:
    """PARTITION BY … as SHOW CREATE TABLE prints it."""
    word = f"{'LINEAR ' if by.linear else ''}{by.method}"
    columns = "  COLUMNS" if not by.expression and by.method != "KEY" else " "
    text = f"\n PARTITION BY {word}{columns}({shown_expression(by)})"
    if by.sub:
        text += f"\n{by.sub}"
    if not by.named:
        return f"{text}\nPARTITIONS {len(by.partitions)}" if len(by.partitions) > 1 else text
    return f"{text}\n({f',{chr(10)} '.join([_definition(by, each) for each in by.partitions])})"


def _definition(by: Partitioning, partition: Partition) -> str:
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
    if partition.comment:
        text += f" COMMENT = {quote_text(partition.comment)}"
    return f"{text} ENGINE = InnoDB"


def shown_expression(by: Partitioning) -> str:
    return by.expression or ",".join(map(quote_name, by.columns))


def description(by: Partitioning, partition: Partition) -> str | None:
    """PARTITION_DESCRIPTION of `information_schema`."""
    if partition.rest:
        return "DEFAULT"
    if not partition.values:
        return None
    if by.method == "RANGE":
        return ",".join(partition.values[0])
    return ",".join([",".join(row) if len(row) == 1 else f"({','.join(row)})" for row in partition.values])
