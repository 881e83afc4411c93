"""SQLite text for conversions: native where SQLite matches MySQL exactly, otherwise `cv`, which implements every rule."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.catalog.literals import sqlite_literal
from fauna.ir.operations import (
    Cast,
    Collated,
    Converted,
    Followed,
    Generated,
    Joined,
    NeverNull,
    Real,
    Rescaled,
    RescaledUnsigned,
    TimeOf,
)
from fauna.shard.sqlite.compile.text import chained

_TIMESTAMP_MAX: Final = 2147483647_999999  # the largest TIMESTAMP(6): MariaDB's row_end of a current row


def converted(operation: Converted, operands: Sequence[str]) -> str:
    return f"cv({sqlite_literal(operation.rule)}, {operands[0]})"


def cast(operation: Cast, operands: Sequence[str]) -> str:
    return f"CAST({operands[0]} AS {operation.to})"


def rescaled(operation: Rescaled, operands: Sequence[str]) -> str:
    (value,), at, scale = operands, operation.at, operation.scale
    if operation.numbers == "WIDE":
        return f"dec_rescale({value}, {at}, {scale})"
    if at > scale:
        return f"dn_round({value}, {at - scale})"
    factor = 10 ** (scale - at)
    if operation.numbers == "FITTING":
        return f"({value} * {factor})"
    return f"ckd({value} * {factor})" if factor < 10**18 else f"dn_scale({value}, {scale - at})"


def rescaled_unsigned(operation: RescaledUnsigned, operands: Sequence[str]) -> str:
    value = f"cv({sqlite_literal(operation.rule)}, {operands[0]})"
    return f"dec_rescale({value}, {operation.at}, {operation.scale})"


def real(operation: Real, operands: Sequence[str]) -> str:
    if operation.is_long and operation.scale:  # SQLite would round the integer first, and then the quotient
        return f"dn_real({operands[0]}, {operation.scale})"
    return f"({operands[0]} / {10**operation.scale}.0)"


def followed(operation: Followed, operands: Sequence[str]) -> str:
    return f"({operands[0]} || {sqlite_literal(operation.text)})"


def joined(operation: Joined, operands: Sequence[str]) -> str:
    text = f"({chained('||', operands)})"
    return f"CAST({text} AS BLOB)" if operation.in_bytes else text  # || makes text of byte strings


def collated_as(operation: Collated, operands: Sequence[str]) -> str:
    return f"{operands[0]} COLLATE {operation.collation}"


def never_null(operation: NeverNull, operands: Sequence[str]) -> str:
    instead = f"null_for({sqlite_literal(operation.column)}, {sqlite_literal(operation.instead)})"
    return f"coalesce({operands[0]}, {instead})" if operands else instead


def time_of(operation: TimeOf, operands: Sequence[str]) -> str:
    us = f"min({operands[0]}, {_TIMESTAMP_MAX})"
    return f"(strftime('%Y-%m-%d %H:%M:%S', {us} / 1000000, 'unixepoch') || printf('.%06d', {us} % 1000000))"


def generated(operation: Generated, operands: Sequence[str]) -> str:
    return f"(cv({sqlite_literal(operation.rule)}, {operands[0]}))" if operation.rule else f"({operands[0]})"
