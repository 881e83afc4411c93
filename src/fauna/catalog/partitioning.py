"""Partition definitions and their stored form.  `partitions` maps rows to partitions."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from fauna import deferred
from fauna.nodes import immutable

MAXVALUE: Final = "MAXVALUE"
_SUB: Final = deferred.pattern(r"SUBPARTITION BY (LINEAR )?(HASH|KEY) \((.*)\)(?:\nSUBPARTITIONS (\d+))?", re.DOTALL)


class Subpartition(NamedTuple):
    name: str
    comment: str = ""


class Subpartitioning(NamedTuple):
    """A SUBPARTITION BY clause.

    method   HASH or KEY
    subject  the expression or columns, as SHOW CREATE TABLE prints them
    each     the n of SUBPARTITIONS n, or 0
    """

    method: str
    linear: bool
    subject: str
    each: int

    def text(self) -> str:
        count = f"\nSUBPARTITIONS {self.each}" if self.each else ""
        return f"SUBPARTITION BY {'LINEAR ' if self.linear else ''}{self.method} ({self.subject}){count}"


class Place(NamedTuple):
    """The positions of a partition and of one of its subpartitions; None means the whole partition."""

    at: int
    sub: int | None = None


@immutable
class Partition:
    """A partition of a table.

    values  the LESS THAN bound (RANGE) or the listed values (LIST), each by column, as SHOW CREATE TABLE prints it
    rest    this is the DEFAULT partition
    subs    the subpartitions, if they were listed individually
    """

    name: str
    values: tuple[tuple[str, ...], ...] = ()
    rest: bool = False
    comment: str = ""
    subs: tuple[Subpartition, ...] = ()


@immutable
class Partitioning:
    """A table's PARTITION BY clause.

    method      RANGE, LIST, HASH or KEY
    linear      LINEAR HASH or LINEAR KEY
    expression  the normalized expression; "" if partitioned by `columns`
    columns     the columns that the partitioning uses
    named       the partitions were listed individually
    sub         the text of the `Subpartitioning`
    by_value    its RANGE bounds on UUID or INET columns were checked in the order of their values, not of their text
    """

    method: str
    expression: str
    columns: tuple[str, ...]
    partitions: tuple[Partition, ...]
    linear: bool = False
    named: bool = True
    sub: str = ""
    by_value: bool = False

    def find(self, name: str) -> int | None:
        folded = name.lower()
        return next((at for at, each in enumerate(self.partitions) if each.name.lower() == folded), None)

    def place(self, name: str) -> Place | None:
        """Return the position of the named partition or subpartition, or None."""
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
        """Return whether some rows may belong to no partition."""
        if self.method == "RANGE":
            return any(bound != MAXVALUE for bound in self.partitions[-1].values[0])
        return self.method == "LIST" and not any(each.rest for each in self.partitions)


def saved(by: Partitioning | None) -> dict[str, Any]:
    """Return the partitioning as fields of the stored table definition."""
    if by is None:
        return {}
    partitions = [[each.name, each.values, each.rest, each.comment, *each.subs] for each in by.partitions]
    fields: dict[str, Any] = {"method": by.method, "expression": by.expression, "columns": by.columns, "partitions": partitions}
    return {"partitioning": {**fields, "by_value": by.by_value, "linear": by.linear, "named": by.named, "sub": by.sub}}


def loaded(definition: dict[str, Any]) -> Partitioning | None:
    """Remove the partitioning field from a stored table definition, and decode it."""
    found: Mapping[str, Any] | None = definition.pop("partitioning", None)
    if found is None:
        return None
    partitions = [
        Partition(name, tuple(map(tuple, values)), rest, comment, tuple([Subpartition(*each) for each in subs]))
        for name, values, rest, comment, *subs in found["partitions"]
    ]
    return Partitioning(**{**found, "columns": tuple(found["columns"]), "partitions": tuple(partitions)})
