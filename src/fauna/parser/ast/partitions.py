"""Syntax tree nodes for PARTITION BY and the partition actions of ALTER TABLE."""

from __future__ import annotations

from typing import Literal

from fauna.nodes import immutable
from fauna.parser.ast import Expr, PartitionAction, Partitioned, TableName

Method = Literal["RANGE", "LIST", "HASH", "KEY"]


@immutable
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


@immutable
class SubpartitionBy:
    """SUBPARTITION BY HASH (`expression`), or BY KEY (`columns`) if that is None.  `count` is SUBPARTITIONS n."""

    linear: bool = False
    expression: Expr | None = None
    columns: tuple[str, ...] = ()
    count: int | None = None


@immutable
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


@immutable
class AddPartitions(PartitionAction):
    definitions: tuple[PartitionDef, ...] = ()
    count: int | None = None
    if_not_exists: bool = False


@immutable
class DropPartitions(PartitionAction):
    names: tuple[str, ...]
    if_exists: bool = False


@immutable
class TruncatePartitions(PartitionAction):
    """TRUNCATE PARTITION.  Empty `names` means ALL."""

    names: tuple[str, ...]


@immutable
class ReorganizePartitions(PartitionAction):
    names: tuple[str, ...]
    definitions: tuple[PartitionDef, ...]


@immutable
class CoalescePartitions(PartitionAction):
    count: int


@immutable
class ExchangePartition(PartitionAction):
    name: str
    table: TableName
    validation: bool = True


@immutable
class PartitionToTable(PartitionAction):
    """CONVERT PARTITION … TO TABLE"""

    name: str
    table: TableName


@immutable
class TableToPartition(PartitionAction):
    """CONVERT TABLE … TO PARTITION"""

    table: TableName
    definition: PartitionDef
    validation: bool = True


@immutable
class RebuildPartitions(PartitionAction):
    """REBUILD PARTITION.  Empty `names` means ALL."""

    names: tuple[str, ...]


@immutable
class RemovePartitioning(PartitionAction):
    pass
