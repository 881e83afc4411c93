"""Conditions by which a cluster's data nodes leave out rows that a full-text or spatial search cannot find.

Each is true for the engine, which applies the exact test beside it; only `rowstore.scans` gives it a meaning.  MariaDB's own
indexes do not serve them, because they miss uncommitted rows, and those of older snapshots.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Final

from fauna.ir.expressions import ColumnRef, Const, Op, Typed, is_constant
from fauna.ir.operations import MAY_HAVE_WORDS, MAY_MEET, CallbackFunction, Comparison, FullTextRelevance
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE

_ZERO: Final = Const(BIGINT_TYPE, False, 0)


def may_meet(column: ColumnRef, shape: Typed) -> Typed:
    return Op(BOOL_TYPE, False, "NEAR", (column, shape), CallbackFunction(MAY_MEET))


def may_match(term: Typed) -> Iterator[Typed]:
    """Yield the condition for a term that is MATCH, or MATCH above a constant."""
    if isinstance(term, Op) and isinstance(term.operation, FullTextRelevance):
        yield from may_have_words(term)
    elif isinstance(term, Op) and isinstance(term.operation, Comparison) and term.operation.operator == ">":
        if isinstance(term.args[0], Op) and is_constant(term.args[1]):
            yield from may_have_words(term.args[0], term.args[1])


def may_have_words(match: Op, floor: Typed = _ZERO) -> Iterator[Typed]:
    """Yield the condition for the rows in which MATCH counts a word, which applies unless `floor` is negative."""
    operation = match.operation
    if not isinstance(operation, FullTextRelevance):
        return
    against, _, _, *texts = match.args
    columns = [each.column.name for each in texts if isinstance(each, ColumnRef) and each.column is not None and not each.outer]
    if len(columns) == len(texts) and is_constant(against):
        finding = CallbackFunction("ft_candidates", first=(operation.words, operation.mode, json.dumps(columns)))
        wanted = Op(against.type, True, "MATCH", (against, floor), finding)
        yield Op(BOOL_TYPE, False, "MATCH", (texts[0], wanted), CallbackFunction(MAY_HAVE_WORDS))
