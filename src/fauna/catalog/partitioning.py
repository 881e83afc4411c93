"""What is known of the partitions of a table, and how the catalog keeps it; `partitions` says which rows are where."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

MAXVALUE: Final = "MAXVALUE"
_SUB: Final = re.compile(r"SUBPARTITION BY (LINEAR )?(HASH|KEY) \((.*)\)(?:\nSUBPARTITIONS (\d+))?", re.DOTALL)


class Subpartition(NamedTuple):
    name: str
    comment: str = ""


class Subpartitioning(NamedTuple):
    """method: HASH or KEY; subject: its expression or columns, as SHOW CREATE TABLE prints them; each: SUBPARTITIONS n, or 0."""

    method: str
    linear: bool
    subject: str
    each: int

    def text(self) -> str:
        count = f"\nSUBPARTITIONS {self.each}" if self.each else ""
        return f"SUBPARTITION BY {'LINEAR ' if self.linear else ''}{self.method} ({self.subject}){count}"


class Place(NamedTuple):
    """The position of a partition, and that of a subpartition in it; None: all of the partition."""

    at: int
    sub: int | None = None


@dataclass(frozen=True, slots=True)
class Partition:
    """values   of RANGE one, LESS THAN this; of LIST those that it has; each by columns, as SHOW CREATE TABLE prints them
    rest     DEFAULT: what no other has
    subs     its subpartitions, if they were written one by one"""

    name: str
    values: tuple[tuple[str, ...], ...] = ()
    rest: bool = False
    comment: str = ""
    subs: tuple[Subpartition, ...] = ()


@dataclass(frozen=True, slots=True)
class Partitioning:
    """method      RANGE, LIST, HASH, KEY; linear: LINEAR HASH, LINEAR KEY
    expression  normalised; "": by `columns`
    columns     those that it is about
    named       partitions were written one by one
    sub         the text of its `Subpartitioning`"""

    method: str
    expression: str
    columns: tuple[str, ...]
    partitions: tuple[Partition, ...]
    linear: bool = False
    named: bool = True
    sub: str = ""

    def find(self, name: str) -> int | None:
        folded = name.lower()
        return next((at for at, each in enumerate(self.partitions) if each.name.lower() == folded), None)

    def place(self, name: str) -> Place | None:
        """Of a partition or a subpartition."""
        if (at := self.find(name)) is not None:
            return Place(at)
        subs = ((Place(at, sub), one) for at, each in enumerate(self.partitions) for sub, one in enumerate(self.subs_of(each)))
        return next((place for place, one in subs if one.name.lower() == name.lower()), None)

    @property
    def subpartitioning(self) -> Subpartitioning | None:
        found = _SUB.fullmatch(self.sub)
        return None if found is None else Subpartitioning(found[2], bool(found[1]), found[3], int(found[4] or 0))

    def subs_of(self, partition: Partition) -> tuple[Subpartition, ...]:
        sub = self.subpartitioning
        if sub is None or partition.subs:
            return partition.subs
        count = sub.each or len(self.partitions[0].subs) or 1
        return tuple([Subpartition(f"{partition.name}sp{at}", partition.comment) for at in range(count)])

    @property
    def refuses(self) -> bool:
        """Whether there may be rows for which there is no partition."""
        if self.method == "RANGE":
            return any(bound != MAXVALUE for bound in self.partitions[-1].values[0])
        return self.method == "LIST" and not any(each.rest for each in self.partitions)


def saved(by: Partitioning | None) -> dict[str, Any]:
    """Among the fields of a table's definition."""
    if by is None:
        return {}
    partitions = [[each.name, each.values, each.rest, each.comment, *each.subs] for each in by.partitions]
    fields = {"method": by.method, "expression": by.expression, "columns": by.columns, "partitions": partitions}
    return {"partitioning": {**fields, "linear": by.linear, "named": by.named, "sub": by.sub}}


def loaded(definition: dict[str, Any]) -> Partitioning | None:
    """Takes the field out."""
    found: Mapping[str, Any] | None = definition.pop("partitioning", None)
    if found is None:
        return None
    partitions = [
        Partition(name, tuple(map(tuple, values)), rest, comment, tuple([Subpartition(*each) for each in subs]))
        for name, values, rest, comment, *subs in found["partitions"]
    ]
    return Partitioning(**{**found, "columns": tuple(found["columns"]), "partitions": tuple(partitions)})
