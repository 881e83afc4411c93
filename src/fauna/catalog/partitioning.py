"""What is known of the partitions of a table, and how the catalog keeps it; `partitions` says which rows are where."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

MAXVALUE: Final = "MAXVALUE"


@dataclass(frozen=True, slots=True)
class Partition:
    """values   of RANGE one, LESS THAN this; of LIST those that it has; each by columns, as SHOW CREATE TABLE prints them
    rest     DEFAULT: what no other has"""

    name: str
    values: tuple[tuple[str, ...], ...] = ()
    rest: bool = False
    comment: str = ""


@dataclass(frozen=True, slots=True)
class Partitioning:
    """method      RANGE, LIST, HASH, KEY; linear: LINEAR HASH, LINEAR KEY
    expression  normalised; "": by `columns`
    columns     those that it is about
    named       partitions were written one by one
    sub         SUBPARTITION BY …, which is kept and shown"""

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
    partitions = [[each.name, each.values, each.rest, each.comment] for each in by.partitions]
    fields = {"method": by.method, "expression": by.expression, "columns": by.columns, "partitions": partitions}
    return {"partitioning": {**fields, "linear": by.linear, "named": by.named, "sub": by.sub}}


def loaded(definition: dict[str, Any]) -> Partitioning | None:
    """Takes the field out."""
    found: Mapping[str, Any] | None = definition.pop("partitioning", None)
    if found is None:
        return None
    partitions = [Partition(name, tuple(map(tuple, values)), *others) for name, values, *others in found["partitions"]]
    return Partitioning(**{**found, "columns": tuple(found["columns"]), "partitions": tuple(partitions)})
