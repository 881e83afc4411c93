"""Deferred predicates: hash comparisons, which each cost as much as a login, are evaluated last."""

from __future__ import annotations

from fauna.ir.expressions import JoinSource, Op, Source, Typed, all_of, conjuncts, has_query
from fauna.ir.operations import Case
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.security.hashed import compares
from fauna.sqltypes import BOOL_TYPE


def defer_hash_comparisons(context: BindContext, where: Typed | None, source: Source | None) -> Typed | None:
    """Move the hash comparisons of WHERE after all cheaper terms, even in a join, where the engine would evaluate them as
    soon as it has their row.
    """
    if where is None or not context.needed.hashes.compared:
        return where
    terms = conjuncts(where)
    late = [term for term in terms if compares(term)]
    if not late:
        return where
    others = [term for term in terms if not compares(term)]
    first = [term for term in [*others, *_inner_conditions(source)] if _is_repeatable(term)]
    asked = all_of(late)
    if first:
        asked = Op(BOOL_TYPE, True, "CASE", (all_of(first), asked), Case(is_barrier=True))
    return all_of([*others, asked])


def _inner_conditions(source: Source | None) -> list[Typed]:
    if not isinstance(source, JoinSource):
        return []
    own = conjuncts(source.on) if source.on is not None and source.kind == "INNER" else []
    return [*own, *_inner_conditions(source.left), *_inner_conditions(source.right)]


def _is_repeatable(node: Typed) -> bool:
    if has_query(node) or compares(node):
        return False
    return not isinstance(node, Op) or node.deterministic and all(_is_repeatable(each) for each in node.args)
