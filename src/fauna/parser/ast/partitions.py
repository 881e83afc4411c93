"""Syntax tree nodes for PARTITION BY and the partition actions of ALTER TABLE."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from fauna.parser.ast import Expr, PartitionAction, Partitioned, TableName

Method = Literal["RANGE", "LIST", "HASH", "KEY"]


@dataclass(frozen=True, slots=True)
class PartitionDef:
    """A partition definition.

    less_than, among  VALUES LESS THAN (…) and VALUES IN (…), by column; in `less_than`, None is MAXVALUE
    rest              DEFAULT
    subs              the name and comment of each SUBPARTITION
    """

    name: str
    less_than: tuple[Expr | None, ...] | None = None
    among: tuple[tuple[Expr, ...], ...] | None = None
    rest: bool = False
    comment: str = ""
    subs: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True)
class SubpartitionBy:
    """SUBPARTITION BY HASH (`expression`), or BY KEY (`columns`) if that is None.  `count` is SUBPARTITIONS n."""

    linear: bool = False
    expression: Expr | None = None
    columns: tuple[str, ...] = ()
    count: int | None = None


@dataclass(frozen=True, slots=True)
class PartitionBy(Partitioned):
    """A PARTITION BY clause.

    expression   the expression of RANGE, LIST or HASH; None if partitioned by `columns`
    count        PARTITIONS n
    definitions  the partition definitions, if any are listed
    """

    method: Method
    linear: bool = False
    expression: Expr | None = None
    columns: tuple[str, ...] = ()
    count: int | None = None
    definitions: tuple[PartitionDef, ...] = ()
    sub: SubpartitionBy | None = None


@dataclass(frozen=True, slots=True)
class AddPartitions(PartitionAction):
    definitions: tuple[PartitionDef, ...] = ()
    count: int | None = None
    if_not_exists: bool = False


@dataclass(frozen=True, slots=True)
class DropPartitions(PartitionAction):
    names: tuple[str, ...]
    if_exists: bool = False


@dataclass(frozen=True, slots=True)
class TruncatePartitions(PartitionAction):
    """TRUNCATE PARTITION.  Empty `names` means ALL."""

    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReorganizePartitions(PartitionAction):
    names: tuple[str, ...]
    definitions: tuple[PartitionDef, ...]


@dataclass(frozen=True, slots=True)
class CoalescePartitions(PartitionAction):
    count: int


@dataclass(frozen=True, slots=True)
class ExchangePartition(PartitionAction):
    name: str
    table: TableName
    validation: bool = True


@dataclass(frozen=True, slots=True)
class PartitionToTable(PartitionAction):
    """CONVERT PARTITION … TO TABLE"""

    name: str
    table: TableName


@dataclass(frozen=True, slots=True)
class TableToPartition(PartitionAction):
    """CONVERT TABLE … TO PARTITION"""

    table: TableName
    definition: PartitionDef
    validation: bool = True


@dataclass(frozen=True, slots=True)
class RebuildPartitions(PartitionAction):
    """REBUILD PARTITION.  Empty `names` means ALL."""

    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RemovePartitioning(PartitionAction):
    pass
