"""PARTITION BY …, and the actions of ALTER TABLE on partitions."""

from __future__ import annotations

from typing import Final

from fauna.errors import error, unsupported
from fauna.parser.ast import AdminTables, AlterAction, Expr, TableName
from fauna.parser.ast.partitions import (
    AddPartitions,
    CoalescePartitions,
    DropPartitions,
    ExchangePartition,
    Method,
    PartitionBy,
    PartitionDef,
    PartitionToTable,
    RebuildPartitions,
    RemovePartitioning,
    ReorganizePartitions,
    SubpartitionBy,
    TableToPartition,
    TruncatePartitions,
)
from fauna.parser.core import Stream
from fauna.parser.names import identifier, identifiers, table_name

_METHODS: Final[dict[str, Method]] = {"RANGE": "RANGE", "LIST": "LIST", "HASH": "HASH", "KEY": "KEY"}
_IGNORED: Final = frozenset({"ENGINE", "MAX_ROWS", "MIN_ROWS", "TABLESPACE", "NODEGROUP"})
# What is done to partitions as to tables, and the words that may follow.
MAINTENANCE: Final = {
    "ANALYZE": (), "OPTIMIZE": (), "REPAIR": ("QUICK", "EXTENDED", "USE_FRM"),
    "CHECK": ("FOR", "UPGRADE", "QUICK", "FAST", "MEDIUM", "EXTENDED", "CHANGED"),
}  # fmt: skip


def partition_by(p: Stream) -> PartitionBy:
    """Parse the clause after PARTITION BY."""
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
    listed = p.at("(") and p.peek().key not in ("SELECT", "WITH", "(")
    definitions = _definitions(p, method) if listed else ()
    if definitions and count not in (None, len(definitions)):
        p.fail()
    return PartitionBy(method, linear, expression, columns, count, definitions, sub)


def _columns(p: Stream) -> tuple[str, ...]:
    if not p.at_words("(", ")"):
        return identifiers(p)
    p.advance()
    p.advance()
    return ()


def _subpartitions(p: Stream) -> SubpartitionBy | None:
    """Parse SUBPARTITION BY [LINEAR] HASH (…) | KEY (…) [SUBPARTITIONS n]."""
    if not p.accept("SUBPARTITION"):
        return None
    p.expect("BY")
    linear = bool(p.accept("LINEAR"))
    by_key = p.expect_any("HASH", "KEY") == "KEY"
    if by_key and p.accept("ALGORITHM"):
        p.accept("=")
        p.integer()
    columns = identifiers(p) if by_key else ()
    expression = None if by_key else p.parenthesised(p.expression)[0]
    count = p.integer() if p.accept("SUBPARTITIONS") else None
    if count == 0:
        raise error("NO_PARTS", "subpartitions")
    return SubpartitionBy(linear, expression, columns, count)


def _definitions(p: Stream, method: str) -> tuple[PartitionDef, ...]:
    return p.parenthesised(lambda: _definition(p, method))


def _definition(p: Stream, method: str) -> PartitionDef:
    p.accept("PARTITION")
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
            rest = p.at_words("(", "DEFAULT") and bool(p.parenthesised(p.advance))
            among = None if rest else p.parenthesised(lambda: _member(p))
    elif p.accept("DEFAULT"):
        rest = True
    comment = _options(p)
    subs = p.parenthesised(lambda: _subpartition(p, comment)) if p.at_words("(", "SUBPARTITION") else ()
    return PartitionDef(name, less_than, among, rest, comment, subs)


def _subpartition(p: Stream, comment: str) -> tuple[str, str]:
    """Parse a subpartition, which inherits its partition's `comment` unless it has its own."""
    p.expect("SUBPARTITION")
    return identifier(p), _options(p) or comment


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
    """Parse the rest of ADD PARTITION."""
    if_not_exists = p.if_not_exists()
    p.accept_any("NO_WRITE_TO_BINLOG", "LOCAL")
    if p.accept("PARTITIONS"):
        return [AddPartitions(count=p.integer(), if_not_exists=if_not_exists)]
    return [AddPartitions(_definitions(p, ""), if_not_exists=if_not_exists)]


def drop_partitions(p: Stream) -> list[AlterAction]:
    """Parse the rest of DROP PARTITION."""
    if_exists = p.if_exists()
    return [DropPartitions(p.list_of(lambda: identifier(p)), if_exists)]


def change_partitions(p: Stream) -> list[AlterAction]:
    """Parse TRUNCATE, COALESCE, REORGANIZE, EXCHANGE, REMOVE and the like."""
    word = p.advance().key
    if word == "REMOVE":
        p.expect("PARTITIONING")
        return [RemovePartitioning()]
    p.expect("PARTITION")
    if word == "EXCHANGE":
        name = identifier(p)
        p.expect_words("WITH", "TABLE")
        return [ExchangePartition(name, table_name(p), _validation(p))]
    p.accept_any("NO_WRITE_TO_BINLOG", "LOCAL")
    if word == "COALESCE":
        return [CoalescePartitions(p.integer())]
    names = _names(p)
    if word == "REORGANIZE":
        p.expect("INTO")
        return [ReorganizePartitions(names, _definitions(p, ""))]
    return [TruncatePartitions(names) if word == "TRUNCATE" else RebuildPartitions(names)]


def convert_partition(p: Stream) -> list[AlterAction]:
    """Parse PARTITION … TO TABLE … or TABLE … TO PARTITION …, after CONVERT."""
    if p.accept("PARTITION"):
        name = identifier(p)
        p.expect_words("TO", "TABLE")
        return [PartitionToTable(name, table_name(p))]
    p.expect("TABLE")
    table = table_name(p)
    p.expect("TO")
    return [TableToPartition(table, _definition(p, ""), _validation(p))]


def maintain_partitions(p: Stream, table: TableName) -> AdminTables:
    """Parse ANALYZE, CHECK, OPTIMIZE or REPAIR PARTITION, which return the same results as for a table."""
    action = p.advance().key
    p.expect("PARTITION")
    p.accept_any("NO_WRITE_TO_BINLOG", "LOCAL")
    names = _names(p)
    options = []
    while word := p.accept_any(*MAINTENANCE[action]):
        options.append(word)
    return AdminTables(action, (table,), tuple(options), names)


def _names(p: Stream) -> tuple[str, ...]:
    return () if p.accept("ALL") else p.list_of(lambda: identifier(p))


def _validation(p: Stream) -> bool:
    word = p.accept_any("WITH", "WITHOUT")
    if word:
        p.expect("VALIDATION")
    return word != "WITHOUT"
