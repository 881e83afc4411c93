"""USING and NATURAL joins, and the columns of `*`."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.errors import error
from fauna.ir.expressions import Typed
from fauna.parser import ast
from fauna.sql.bind.scope import Place, Scope, ScopeSource, visible_columns


def merge_columns(
    join: ast.Join, lefts: Sequence[ScopeSource], right_sources: Sequence[ScopeSource]
) -> list[tuple[Typed, Typed]]:
    """Make one column of each pair that the join compares, and return the pairs.

    `*` shows the common columns first, then the others of the left side, then those of the right.  A RIGHT JOIN is the LEFT JOIN
    with its sides exchanged."""
    first, second = visible_columns(lefts), visible_columns(right_sources)
    if join.kind == "RIGHT":
        first, second = second, first
    names = list(join.using)
    if join.natural:
        shared = {_name(place).lower() for place in second if _is_shown(place)}
        names = [_name(place) for place in first if _is_shown(place) and _name(place).lower() in shared]
    pairs = {name.lower(): (_only(first, name), _only(second, name)) for name in names}
    for name, (_, (source, _)) in pairs.items():
        source.hidden.add(name)
    joined = [place for place in first if _name(place).lower() in pairs]
    joined += [place for place in (*first, *second) if _name(place).lower() not in pairs]
    for source in (*lefts, *right_sources):
        source.joined = joined
    nodes = [(_node(kept), _node(other)) for kept, other in pairs.values()]
    return [(other, kept) for kept, other in nodes] if join.kind == "RIGHT" else nodes


def expand_star(star: ast.Star, scope: Scope) -> list[tuple[str, Typed]]:
    """Return the columns of `*` or `t.*`."""
    if star.parts:
        *schema, name = star.parts  # tables of several databases may have this name
        named = [each for each in scope.sources if each.name == name and schema in ([], [each.schema])]
        if not named:
            raise error("BAD_TABLE", name)
        return [(n, c) for source in named for n, c in source.columns if n.lower() not in source.invisible]
    return [(_name(place), _node(place)) for place in visible_columns(scope.sources) if _is_shown(place)]


def _name(place: Place) -> str:
    return place[0].columns[place[1]][0]


def _node(place: Place) -> Typed:
    return place[0].columns[place[1]][1]


def _is_shown(place: Place) -> bool:
    return _name(place).lower() not in place[0].invisible


def _only(places: Sequence[Place], name: str) -> Place:
    found = [place for place in places if _name(place).lower() == name.lower()]
    if len(found) != 1:
        raise error("NON_UNIQ" if found else "BAD_FIELD", name, "FROM")
    return found[0]
