"""MATCH (a, b) AGAINST (…): choice of the FULLTEXT key, and relevance."""

from __future__ import annotations

from dataclasses import replace
from typing import Final, cast

from fauna.catalog.schema import Index, Table
from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    TableSource,
    Typed,
    conjuncts,
)
from fauna.ir.operations import (
    SUM_OF_WORD_COUNTS,
    WORD_COUNTS,
    CallbackFunction,
    Count,
    Extreme,
    FullTextRelevance,
    LibraryAggregate,
    OneValue,
)
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import to_text
from fauna.sql.bind.queries.candidates import may_have_words
from fauna.sql.bind.queries.searched_columns import Origin
from fauna.sql.bind.security.hashed import must_not_have
from fauna.sql.fulltext.words import Rules
from fauna.sqltypes import BIGINT_TYPE, CHARS, DOUBLE_TYPE

_SEARCH_WITHOUT_KEY: Final = frozenset({"MyISAM", "Aria", "MEMORY"})
"""Engines whose tables a search IN BOOLEAN MODE reads row by row, as it does a derived table that is not merged."""
_NO_COUNTS: Final[Typed] = Const(BIGINT_TYPE, True, None)
_MODES: Final = {
    "": "NATURAL", "IN NATURAL LANGUAGE MODE": "NATURAL", "IN BOOLEAN MODE": "BOOLEAN",
    "WITH QUERY EXPANSION": "EXPANSION", "IN NATURAL LANGUAGE MODE WITH QUERY EXPANSION": "EXPANSION",
}  # fmt: skip


def match(binder: Binder, node: ast.Match) -> Typed:
    """Bind MATCH as the relevance of a row, 0 if it does not match."""
    columns, mode = _columns(binder, node), _MODES[node.mode]
    origins = [origin for column in columns if (origin := binder.context.searched.origin_of(column)) is not None]
    of_one_row = len(origins) == len(columns) and len({origin.number for origin in origins}) == 1
    index = _key_of(origins[0].table, {origin.name.lower() for origin in origins}) if of_one_row else None
    if index is None:
        return _without_key(binder, node, columns, origins)
    table, number = origins[0].table, origins[0].number
    against = _against(binder, node, Rules.load(index.words))
    if mode == "EXPANSION":
        mode, against = "NATURAL", _expanded(binder, node, table, index, against)
    is_unwritten = columns[0].unwritten  # a policy tests a new or an earlier row, which the index does not have
    physical = "" if binder.context.remote or is_unwritten else index.physical
    rowid: Typed = Const(BIGINT_TYPE, True, None)
    if not is_unwritten:
        rowid = ColumnRef(BIGINT_TYPE, True, columns[0].source, number, number, outer=columns[0].outer)
    by_name = {origin.name.lower(): column for origin, column in zip(origins, columns, strict=True)}
    texts = [by_name[part.column.lower()] for part in index.parts]
    operation, counts = FullTextRelevance(physical, index.words, mode), _NO_COUNTS
    context = binder.context
    if (context.remote or context.catalog.slots.shards > 1) and index.physical and not is_unwritten:
        if (index.physical, mode, against) not in context.word_counts:
            context.word_counts[index.physical, mode, against] = _word_counts(context, table, index, operation, against)
        counts = context.word_counts[index.physical, mode, against]
    return Op(DOUBLE_TYPE, False, "MATCH", (against, rowid, counts, *texts), operation)


def _word_counts(context: BindContext, table: Table, index: Index, operation: FullTextRelevance, against: Typed) -> Typed:
    """Return a subquery for the word counts of a table that no single index covers.

    An index gives the same counts for each of its rows, so MAX picks them, and `distribute` adds up those of the shards."""
    alias, columns = context.new_alias(), [table.by_name[part.column.lower()] for part in index.parts]
    texts = [ColumnRef(each.sql_type, True, alias, each.physical, each.name, table.name, table, each) for each in columns]
    operands = (against, _NO_COUNTS, _NO_COUNTS, *texts)
    counts = Op(against.type, True, "MATCH", operands, replace(operation, counts=True))
    total = AggregateOp(
        against.type, True, WORD_COUNTS, (counts,), Extreme(greatest=True) if operation.index else SUM_OF_WORD_COUNTS
    )
    candidates = next(may_have_words(counts), None) if context.remote else None
    of_rows = _aggregated(total, TableSource(table, alias, table.name), candidates)
    if candidates is None:
        return of_rows
    count = AggregateOp(BIGINT_TYPE, False, "COUNT", (), Count())
    rows = _aggregated(count, TableSource(table, context.new_alias(), table.name), None)
    return Op(against.type, True, "MATCH", (of_rows, rows), CallbackFunction("ft_among"))


def _aggregated(total: AggregateOp, source: TableSource, where: Typed | None) -> Typed:
    query = BoundSelect((OutputColumn(WORD_COUNTS, "k1", total),), source, where, aggregate=True)
    return QueryOp(total.type, True, "SUBQUERY", (), OneValue(), query)


def _columns(binder: Binder, node: ast.Match) -> list[ColumnRef]:
    columns: list[ColumnRef] = []
    for name in node.columns:
        found = binder.scope.resolve(name.parts)
        binder.context.needed.read(found)
        if not isinstance(found, ColumnRef) or columns and found.source != columns[0].source:
            raise error("WRONG_ARGUMENTS", "MATCH")
        columns.append(found)
    return columns


def _against(binder: Binder, node: ast.Match, rules: Rules) -> Typed:
    against = binder.scalar(node.against)
    if _names_columns(against):
        raise error("WRONG_ARGUMENTS", "AGAINST")
    return to_text(against, rules.collation)


def _key_of(table: Table, columns: set[str]) -> Index | None:
    """Return the FULLTEXT key on exactly these columns, in any order."""
    return next(
        (
            index for index in table.indexes
            if index.kind == "FULLTEXT" and not index.ignored and {part.column.lower() for part in index.parts} == columns
        ),
        None,
    )  # fmt: skip


def _without_key(binder: Binder, node: ast.Match, columns: list[ColumnRef], origins: list[Origin]) -> Typed:
    """Bind a search without an index where a scan is allowed; otherwise raise error 1191."""
    may = _MODES[node.mode] == "BOOLEAN" and all(origin.table.engine in _SEARCH_WITHOUT_KEY for origin in origins)
    if not may or any(column.type.kind not in CHARS or column.column is not None and column.column.secret for column in columns):
        raise error("FT_MATCHING_KEY_NOT_FOUND")
    must_not_have("MATCH", columns)
    rules = Rules(columns[0].type.collation, columns=len(columns))
    operands = (_against(binder, node, rules), Const(BIGINT_TYPE, True, None), _NO_COUNTS, *columns)
    return Op(DOUBLE_TYPE, False, "MATCH", operands, FullTextRelevance("", rules.dump(), "BOOLEAN"))


def _expanded(binder: Binder, node: ast.Match, table: Table, index: Index, against: Typed) -> Typed:
    """Expand the search with all words of the matching rows.  This is an ordinary subquery, so it reads all shards and obeys
    row policies.
    """
    if not index.physical:
        raise unsupported("WITH QUERY EXPANSION together with FOR SYSTEM_TIME")
    names = tuple([ast.Name((part.column,)) for part in index.parts])
    items = tuple([ast.SelectItem(name, None, name.parts[0]) for name in names])
    source = ast.NamedTable(ast.TableName(table.name, table.schema))
    found = binder.bind_query(ast.Select(items, source, where=ast.Match(names, node.against)), None)
    alias = binder.context.new_alias()
    texts = [ColumnRef(each.expr.type, True, alias, each.alias, each.name) for each in found.outputs]
    words = AggregateOp(against.type, True, "FT_EXPANDED", (against, *texts), LibraryAggregate("FT_EXPANDED", (index.words,)))
    rows = DerivedSource(replace(found, order_by=()), alias)
    query = BoundSelect((OutputColumn("", "k1", words),), rows, aggregate=True)
    return QueryOp(against.type, True, "SUBQUERY", (), OneValue(), query)


def _names_columns(node: Typed) -> bool:
    return isinstance(node, ColumnRef) or isinstance(node, Op) and any(map(_names_columns, node.args))


def most_relevant_first(select: BoundSelect) -> BoundSelect:
    """Order the rows of a full-text search by relevance, unless the query has another order."""
    if select.where is None or select.order_by or select.aggregate or select.distinct:
        return select
    for term in conjuncts(select.where):
        if isinstance(term, Op) and isinstance(term.operation, FullTextRelevance) and term.operation.tests:
            operands = (*term.args[:2], cast(Typed, term.operation.unused_counts), *term.args[3:])
            operation = replace(term.operation, tests=False, unused_counts=None)
            relevance = replace(term, type=DOUBLE_TYPE, args=operands, operation=operation)
            return replace(select, order_by=(OrderKey(relevance, descending=True),))
    return select
