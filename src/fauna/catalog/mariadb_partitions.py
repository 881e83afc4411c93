"""MariaDB's assignment of rows to partitions, as SQL text.

On a cluster MariaDB stores the partitions, so a planned statement that names one must select the rows that MariaDB keeps there.
The conditions of `partitions` differ from that for KEY, for HASH values of 2⁶³ and above, and for dates with a zero part.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from fauna import deferred
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.literals import quote_name
from fauna.catalog.partitioning import MAXVALUE, Partitioning, Place
from fauna.catalog.schema import Column, Table
from fauna.errors import unsupported
from fauna.sqltypes import INT64_MAX, INT_BYTES, UINT64_MAX, Kind

KEY_HASH: Final = "FAUNA_KEY_HASH"
"""The internal function that hashes its arguments' bytes as PARTITION BY KEY does."""
_NAME: Final = deferred.pattern(r"`((?:[^`]|``)+)`")
_DAYS_PAST_MONTH_MAX: Final = 3  # TO_DAYS counts February 31 as March 3


def mariadb_condition(table: Table, places: Sequence[Place]) -> str:
    """Return the condition that MariaDB keeps a row in one of these places. Raise error 1235 if it cannot be computed."""
    from fauna.catalog.partitions import GROWING, condition_of_places

    by = table.partitioning
    assert by is not None
    exact = by
    if by.method in ("HASH", "KEY"):
        exact = replace(by, method="HASH", expression=_signed(by.expression) if by.expression else _key_hash(table, by.columns))
    sub = by.subpartitioning
    if sub is not None and any(place.sub is not None for place in places):
        names = [name.replace("``", "`") for name in _NAME.findall(sub.subject)]
        subject = _signed(sub.subject) if sub.method == "HASH" else _key_hash(table, names)
        exact = replace(exact, sub=sub._replace(method="HASH", subject=subject).text())
    growing = GROWING.fullmatch(by.expression) if by.method == "RANGE" else None
    if growing is None:
        return condition_of_places(exact, places)
    function, column = growing.groups()
    is_whole = f"month({column}) and dayofmonth({column})" if function == "to_days" else "true"
    exact = replace(exact, expression=f"if({is_whole}, {by.expression}, null)")
    return " and ".join([*_date_range(by, function, column, places), condition_of_places(exact, places)])


def _date_range(by: Partitioning, function: str, column: str, places: Sequence[Place]) -> list[str]:
    """Return comparisons of the column that all rows of the places satisfy, so that MariaDB need not send the other rows."""
    from fauna.catalog.partitions import first_day

    first, last = min(place.at for place in places), max(place.at for place in places)
    if not first:  # the first partition has the dates without a day number, whatever their year
        return []
    (low,), (high,) = by.partitions[first - 1].values[0], by.partitions[last].values[0]
    earliest = int(low) - (1 if function == "year" else _DAYS_PAST_MONTH_MAX)
    terms = [f"{column} >= {first_day(function, str(earliest))}"] if earliest > 366 else []
    return terms if high == MAXVALUE else [*terms, f"{column} <= {first_day(function, high)}"]


def _signed(value: str) -> str:
    """Return the expression with which MariaDB reads a HASH value as a signed number."""
    return f"if(({value}) > {INT64_MAX}, -1 - cast({UINT64_MAX} - ({value}) as signed), {value})"


def _key_hash(table: Table, names: Iterable[str]) -> str:
    """Return the expression for the hash of these columns, which MariaDB takes in the table's order."""
    wanted = {name.lower() for name in names}
    return f"{KEY_HASH}({', '.join([_hashed_bytes(column) for column in table.columns if column.name.lower() in wanted])})"


def _hashed_bytes(column: Column) -> str:
    """Return the expression for the bytes that MariaDB hashes for a column's value."""
    name, kind = quote_name(column.name), column.sql_type.kind
    collation = public_name(column.sql_type.collation or "")
    if kind in INT_BYTES:  # its bytes are hashed as if they were latin1 text
        return f"weight_string(rtrim(convert({_little_endian(name, INT_BYTES[kind])} using latin1) collate latin1_swedish_ci))"
    if kind is Kind.DATE:
        return _little_endian(f"year({name}) * 512 + month({name}) * 32 + dayofmonth({name})", 3)
    if kind in (Kind.BINARY, Kind.VARBINARY) and not column.declared:
        return name
    if kind in (Kind.CHAR, Kind.VARCHAR) and not column.declared:
        if collation in ("utf8mb4_bin", "utf8mb3_bin", "latin1_bin", "ascii_bin"):
            return f"cast(rtrim({name}) as binary)"
        if collation in ("utf8mb4_general_ci", "utf8mb3_general_ci", "latin1_swedish_ci", "ascii_general_ci"):
            return f"reverse(weight_string(reverse(rtrim({name}))))"  # each weight has its low byte first
    raise unsupported(
        f"selecting a KEY partition by a column of the type or collation of {name}, in a statement that the query node executes"
    )


def _little_endian(number: str, size: int) -> str:
    return f"reverse(unhex(right(lpad(hex({number}), 16, '0'), {2 * size})))"
