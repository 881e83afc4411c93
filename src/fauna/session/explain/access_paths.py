"""What EXPLAIN tells of a statement: its SELECTs, and how the tables of each are read."""

from __future__ import annotations

from dataclasses import dataclass, field

from fauna.catalog.schema import Table


@dataclass(slots=True)
class Access:
    """How a table is read.  name: in the statement; alias: in the engine's; used: the parts of the key that are searched by;
    ref: what each of them is compared with."""

    name: str | None
    access: str | None
    key: str | None
    extra: str
    alias: str = ""
    table: Table | None = None
    used: tuple[str, ...] = ()
    ref: tuple[str, ...] = ()


@dataclass(slots=True)
class Select:
    """One SELECT of the statement, as the rows of the answer show it."""

    number: int
    kind: str
    rows: list[Access] = field(default_factory=list)
    extra: list[str] = field(default_factory=list)
