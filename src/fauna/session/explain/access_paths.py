"""Access paths for EXPLAIN: a statement's SELECTs and how each reads its tables."""

from __future__ import annotations

from dataclasses import field

from fauna.catalog.schema import Table
from fauna.nodes import mutable


@mutable
class Access:
    """The access path of a table.

    name   the table's name in the statement
    alias  its alias in the engine's statement
    used   the key parts that are searched
    ref    the value that each of them is compared with
    """

    name: str | None
    access: str | None
    key: str | None
    extra: str
    alias: str = ""
    table: Table | None = None
    used: tuple[str, ...] = ()
    ref: tuple[str, ...] = ()


@mutable
class Select:
    """A SELECT of the statement, as EXPLAIN shows it."""

    number: int
    kind: str
    rows: list[Access] = field(default_factory=list)
    extra: list[str] = field(default_factory=list)
