"""MATCH (a, b) AGAINST (…): which key answers, and what a row that matches is worth."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.answer import BIGINT_TYPE, Kind, SqlType
from fauna.catalog.schema import Index, Table
from fauna.errors import error, unsupported
from fauna.shard.operations import Searched
from fauna.shard.typed import BoundSelect, ColumnRef, Op, OrderKey, Typed
from fauna.sql import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.coerce import to_text
from fauna.sql.bind.terms import conjuncts
from fauna.sql.fulltext.words import Rules

RELEVANCE: Final = SqlType(Kind.DOUBLE)
_ROWID: Final = "_rowid_"
_MODES: Final = {
    "": "NATURAL", "IN NATURAL LANGUAGE MODE": "NATURAL", "IN BOOLEAN MODE": "BOOLEAN",
    "WITH QUERY EXPANSION": "EXPANSION", "IN NATURAL LANGUAGE MODE WITH QUERY EXPANSION": "EXPANSION",
}  # fmt: skip


def match(binder: Binder, node: ast.Match) -> Typed:
    """The relevance of a row, 0 where it does not match."""
    columns: list[ColumnRef] = []
    for name in node.columns:
        found = binder.scope.resolve(name.parts)
        binder.context.needed.read(found)
        if not isinstance(found, ColumnRef) or columns and found.source != columns[0].source:
            raise error("WRONG_ARGUMENTS", "MATCH")
        columns.append(found)
    table = columns[0].table
    index = _key_of(table, {column.name.lower() for column in columns}) if table is not None else None
    if table is None or index is None:
        raise error("FT_MATCHING_KEY_NOT_FOUND")
    against = binder.scalar(node.against)
    if _names_columns(against):
        raise error("WRONG_ARGUMENTS", "AGAINST")
    alias = columns[0].source
    shards = binder.context.catalog.slots.shards
    searched = Searched(index.physical, index.words, _MODES[node.mode], alone=shards > 1 or not index.physical)
    if searched.mode == "EXPANSION" and searched.alone:
        raise unsupported("WITH QUERY EXPANSION over several shards, or in the past")
    rowid = ColumnRef(BIGINT_TYPE, columns[0].outer, alias, _ROWID, _ROWID)
    texts = [
        ColumnRef(column.sql_type, column.nullable, alias, column.physical, column.name, columns[0].source_name, table, column)
        for part in index.parts if (column := table.column(part.column)) is not None
    ]  # fmt: skip
    return Op(RELEVANCE, False, "MATCH", (to_text(against, Rules.load(index.words).collation), rowid, *texts), searched)


def _key_of(table: Table, columns: set[str]) -> Index | None:
    """The FULLTEXT key of exactly these columns, in any order."""
    return next(
        (
            index for index in table.indexes
            if index.kind == "FULLTEXT" and {part.column.lower() for part in index.parts} == columns
        ),
        None,
    )  # fmt: skip


def _names_columns(node: Typed) -> bool:
    return isinstance(node, ColumnRef) or isinstance(node, Op) and any(map(_names_columns, node.args))


def most_relevant_first(select: BoundSelect) -> BoundSelect:
    """Rows that a search finds come in the order of their relevance, unless another one is asked for."""
    if select.where is None or select.order_by or select.aggregate or select.distinct:
        return select
    for term in conjuncts(select.where):
        if isinstance(term, Op) and isinstance(term.operation, Searched) and term.operation.tests:
            relevance = replace(term, type=RELEVANCE, operation=replace(term.operation, tests=False))
            return replace(select, order_by=(OrderKey(relevance, descending=True),))
    return select

