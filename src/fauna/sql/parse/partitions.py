"""PARTITION BY …, and the actions of ALTER TABLE on partitions."""

from __future__ import annotations

from typing import Final

from fauna.errors import error, unsupported
from fauna.sql.ast import AlterAction, Expr
from fauna.sql.ast.partitions import (
    AddPartitions,
    CoalescePartitions,
    DropPartitions,
    ExchangePartition,
    LookAtPartitions,
    Method,
    PartitionBy,
    PartitionDef,
    RemovePartitioning,
    ReorganizePartitions,
    TruncatePartitions,
)
from fauna.sql.parse.core import Stream
from fauna.sql.parse.names import identifier, identifiers, table_name

_METHODS: Final[dict[str, Method]] = {"RANGE": "RANGE", "LIST": "LIST", "HASH": "HASH", "KEY": "KEY"}
_IGNORED: Final = frozenset({"ENGINE", "MAX_ROWS", "MIN_ROWS", "TABLESPACE", "NODEGROUP"})


def partition_by(p: Stream) -> PartitionBy:
    """What follows PARTITION BY."""
    linear = bool(p.accept("LINEAR"))
    if p.at("SYSTEM_TIME"):
        raise unsupported("PARTITION BY SYSTEM_TIME")
    method = _METHODS.get(p.token.key)
    if method is None or linear and method in ("RANGE", "LIST"):
        p.fail()
    p.advance()
    expression: Expr | None = None
    columns: tuple[str, ...] = ()
    if method == "KEY":
        if p.accept("ALGORITHM"):
            p.accept("=")
            p.integer()
        columns = _columns(p)
    elif method != "HASH" and p.accept("COLUMNS"):
        columns = identifiers(p)
    else:
        expression = p.parenthesised(p.expression)[0]
    count = p.integer() if p.accept("PARTITIONS") else None
    if count == 0:
        raise error("NO_PARTS", "partitions")
    sub = _subpartitions(p)
    definitions = _definitions(p, method) if p.at_words("(", "PARTITION") else ()
    if definitions and count not in (None, len(definitions)):
        p.fail()
    return PartitionBy(method, linear, expression, columns, count, definitions, sub)


def _columns(p: Stream) -> tuple[str, ...]:
    if not p.at_words("(", ")"):
        return identifiers(p)
    p.advance()
    p.advance()
    return ()


def _subpartitions(p: Stream) -> str:
    """SUBPARTITION BY [LINEAR] HASH (…) | KEY (…) [SUBPARTITIONS n], as text."""
    if not p.at("SUBPARTITION"):
        return ""
    start = p.token.start
    p.advance()
    p.expect("BY")
    p.accept("LINEAR")
    if p.expect_any("HASH", "KEY") == "KEY":
        identifiers(p)
    else:
        p.parenthesised(p.expression)
    if p.accept("SUBPARTITIONS"):
        p.integer()
    return p.source(start).strip()


def _definitions(p: Stream, method: str) -> tuple[PartitionDef, ...]:
    return p.parenthesised(lambda: _definition(p, method))


def _definition(p: Stream, method: str) -> PartitionDef:
    p.expect("PARTITION")
    name = identifier(p)
    less_than = among = None
    rest = False
    if p.accept("VALUES"):
        if p.accept("LESS"):
            p.expect("THAN")
            if method not in ("RANGE", ""):
                raise error("PARTITION_WRONG_VALUES", "RANGE", "LESS THAN")
            less_than = (None,) if p.accept("MAXVALUE") else p.parenthesised(lambda: _bound(p))
        else:
            p.expect("IN")
            if method not in ("LIST", ""):
                raise error("PARTITION_WRONG_VALUES", "LIST", "IN")
            among = p.parenthesised(lambda: _member(p))
    elif p.accept("DEFAULT"):
        rest = True
    comment = _options(p)
    if p.at_words("(", "SUBPARTITION"):
        raise unsupported("subpartitions with names")
    return PartitionDef(name, less_than, among, rest, comment)


def _bound(p: Stream) -> Expr | None:
    return None if p.accept("MAXVALUE") else p.expression()


def _member(p: Stream) -> tuple[Expr, ...]:
    return p.parenthesised(p.expression) if p.at("(") else (p.expression(),)


def _options(p: Stream) -> str:
    comment = ""
    while True:
        p.accept("STORAGE")
        if p.accept("COMMENT"):
            p.accept("=")
            comment = p.string()
        elif p.token.key in _IGNORED:
            p.advance()
            p.accept("=")
            p.advance()
        elif p.token.key in ("DATA", "INDEX"):
            p.advance()
            p.expect("DIRECTORY")
            p.accept("=")
            p.string()
        else:
            return comment


# ── ALTER TABLE ──────────────────────────────────────────────────────────────────────────────────────────────────


def add_partitions(p: Stream) -> list[AlterAction]:
    """What follows ADD PARTITION."""
    if_not_exists = p.if_not_exists()
    if p.accept("PARTITIONS"):
        return [AddPartitions(count=p.integer(), if_not_exists=if_not_exists)]
    return [AddPartitions(_definitions(p, ""), if_not_exists=if_not_exists)]


def drop_partitions(p: Stream) -> list[AlterAction]:
    """What follows DROP PARTITION."""
    if_exists = p.if_exists()
    return [DropPartitions(p.list_of(lambda: identifier(p)), if_exists)]


def change_partitions(p: Stream) -> list[AlterAction]:
    """TRUNCATE, COALESCE, REORGANIZE, EXCHANGE, REMOVE and the like."""
    word = p.advance().key
    if word == "REMOVE":
        p.expect("PARTITIONING")
        return [RemovePartitioning()]
    p.expect("PARTITION")
    if word == "COALESCE":
        return [CoalescePartitions(p.integer())]
    if word == "EXCHANGE":
        name = identifier(p)
        p.expect_words("WITH", "TABLE")
        table = table_name(p)
        validation = not p.accept("WITHOUT")
        if not validation or p.accept("WITH"):
            p.expect("VALIDATION")
        return [ExchangePartition(name, table, validation)]
    names = () if p.accept("ALL") else p.list_of(lambda: identifier(p))
    if word == "REORGANIZE":
        p.expect("INTO")
        return [ReorganizePartitions(names, _definitions(p, ""))]
    return [TruncatePartitions(names) if word == "TRUNCATE" else LookAtPartitions(names)]
