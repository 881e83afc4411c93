"""SQLite text for lookups in trigger-maintained indexes: MATCH … AGAINST with its relevance, and spatial searches."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.literals import sqlite_literal
from fauna.ir.operations import FullTextRelevance, Near


def searched(operation: FullTextRelevance, operands: Sequence[str]) -> str:
    """Write MATCH … AGAINST. The operands are the search text, the rowid, the word counts and the row's texts."""
    text, rowid, counts, *texts = operands
    index, rules, mode = operation.index, sqlite_literal(operation.words), operation.mode
    search = f"{rules}, '{mode}', {text}"
    if operation.counts:
        return f"(SELECT ft_index_counts({search}, '{index}'))" if index else f"ft_row_counts({search}, {', '.join(texts)})"
    if not index:
        row = ", ".join(texts)
        return f"ft_matches({search}, {row})" if operation.tests else f"ft_relevance({search}, {counts}, {row})"
    matching = f"FROM {index} WHERE {index} MATCH ft_search({search})"
    if operation.tests:
        return f"({rowid} IN (SELECT rowid {matching}) AND {rowid} IS NOT NULL)"  # false for the NULL row of an outer join
    rank = f"ft_rank({index}, '{index}', {search}, {counts})"
    # All rows are ranked at once, the first time that one is asked for.
    rows = f"WITH ranked(d, r) AS MATERIALIZED (SELECT rowid, {rank} {matching}) SELECT r FROM ranked WHERE d = {rowid}"
    return f"coalesce(({rows}), 0.0)"


def near(operation: Near, operands: Sequence[str]) -> str:
    """Write a bounding-box search. The operands are the geometry and the rowid."""
    shape, rowid = operands
    tests = " AND ".join(
        [f"{mine} {test} shape_bound('{its}', {shape})" for mine, test, its in (
            ("x0", "<=", "x1"), ("x1", ">=", "x0"), ("y0", "<=", "y1"), ("y1", ">=", "y0"),
        )]
    )  # fmt: skip
    return f"({rowid} IN (SELECT id FROM {operation.index} WHERE {tests}))"
