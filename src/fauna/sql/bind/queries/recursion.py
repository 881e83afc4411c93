"""WITH RECURSIVE: a common table expression that reads itself.

SQLite runs the recursion, and is stricter than MariaDB: each recursive member must name the expression once, directly in
FROM.  Anything that SQLite cannot run is refused here, with MariaDB's error where MariaDB refuses it too.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from typing import Final, Protocol

from fauna.catalog.schema import Column, Table
from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    ANY_DEPTH,
    RECURSIVE,
    BoundCte,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    ColumnRef,
    Const,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    SessionValue,
    Source,
    Typed,
    all_of,
    has_window,
)
from fauna.ir.operations import OR, PLAIN, Arithmetic, CallbackFunction, Cast, Named
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.bound_trees import rewritten
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.assignment import stored
from fauna.sql.bind.expressions.coerce import unrounded
from fauna.sql.bind.expressions.forms import HASH, form_of, output_form
from fauna.sql.bind.expressions.instants import INSTANT, as_instant, with_instants
from fauna.sql.bind.expressions.quotients import before_rounding
from fauna.sql.bind.expressions.unify import unify
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security.hashed import must_not_have
from fauna.sql.runtime.declared import TEXTUAL
from fauna.sqltypes import (
    BIGINT_TYPE,
    BOOL_TYPE,
    BYTES,
    BYTES_MAX,
    CHARS,
    FLOATS,
    INTEGERS,
    TEMPORAL,
    Kind,
    SqlType,
    integer_range,
    varchar,
)

DEPTH: Final = "depth"
"""The column that holds each row's iteration count, as a text with a collation in which all values are equal."""
_TIMES: Final = TEMPORAL - {Kind.YEAR}
_ASSIGNED: Final = INTEGERS | FLOATS | {Kind.DECIMAL, Kind.ENUM, Kind.SET, Kind.BIT, Kind.YEAR, Kind.BINARY}


class Binder(Protocol):
    """The binder for the members of a recursion."""

    context: BindContext

    def bind(self, query: ast.Query, parent: Scope | None = None) -> BoundQuery: ...
    def see_recursive(self, cte: ast.Cte, sql_name: str, seed: tuple[OutputColumn, ...]) -> tuple[OutputColumn, ...]: ...


def is_recursive(cte: ast.Cte) -> bool:
    return any(_mentions(cte.query, cte.name))


def own_ctes(cte: ast.Cte) -> ast.With:
    """Return the WITH clause at the start of a recursive body, after refusing the clauses that a recursion cannot follow."""
    body = cte.query
    if not isinstance(body, ast.SetOperation):
        return ast.With(())
    if body.limit is not None and body.order_by:
        raise unsupported("ORDER BY with LIMIT in a recursive WITH; sort in the query that reads it")
    if body.with_ is not None and any(_mentions(body.with_, cte.name)):
        raise unsupported("a recursive WITH that reads itself in a WITH clause nested in its own query")
    return body.with_ or ast.With(())


def in_binding_order(with_: ast.With) -> list[ast.Cte]:
    """Return the expressions of a WITH so that each follows those it reads: under RECURSIVE it may read later ones."""
    names: dict[str, ast.Cte] = {}
    for cte in with_.ctes:
        if names.setdefault(cte.name.lower(), cte) is not cte:
            raise error("DUP_QUERY_NAME", cte.name)
    if not with_.recursive or len(names) == 1:
        return list(with_.ctes)
    reads = {name: [each for each in names if each != name and any(_mentions(names[name].query, each))] for name in names}
    try:
        return [names[name] for name in TopologicalSorter(reads).static_order()]
    except CycleError:
        raise unsupported("mutually recursive common table expressions") from None


def bind_recursive(
    binder: Binder, cte: ast.Cte, members: list[ast.Query], operators: list[str], sql_name: str, parent: Scope | None
) -> tuple[BoundQuery, tuple[OutputColumn, ...]]:
    """Bind `cte`, a chain of `members` joined by `operators`.  Return its body and its columns; the body also has `DEPTH`."""
    recursive = [any(_mentions(member, cte.name)) for member in members]
    anchors = recursive.count(False)
    if not anchors:
        raise error("RECURSIVE_WITHOUT_ANCHORS", cte.name)
    if not all(recursive[anchors:]):  # the members that do not read it come first
        operators = [_one_operator(operators)] * len(operators)
        members = [member for _, member in sorted(zip(recursive, members, strict=True), key=lambda pair: pair[0])]
    users = binder.context.users
    defined, users.define_columns = users.define_columns, True
    seed = with_instants(binder.context, binder.bind(_chained(members[:anchors], operators), parent))
    users.define_columns = defined
    outputs = binder.see_recursive(cte, sql_name, seed.outputs)
    rows = tuple(replace(o, expr=Op(o.expr.type, o.expr.nullable, "UNION", (), Named(o.alias))) for o in outputs)
    operator = _one_operator(operators[anchors - 1 :])
    boxed = _beside_cycle(cte, outputs)
    operator = "UNION" if cte.cycle else operator
    rows = tuple(replace(o, expr=replace(o.expr, type=_DEPTH_TYPE)) if i in boxed else o for i, o in enumerate(rows))
    rows = (*rows, _depth(Op(_DEPTH_TYPE, False, "UNION", (), Named(DEPTH))))
    body: BoundQuery = _with_boxes(_counted(seed, sql_name), boxed, sql_name, outputs)
    for member in members[anchors:]:
        _check_place(member, cte.name)
        step = _checked(binder.bind(member, parent), cte.name, operator)
        if len(step.outputs) != len(outputs):
            raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
        plain = [o.expr for o, s in zip(step.outputs, outputs, strict=True) if output_form(s) != HASH]
        must_not_have("a recursive query whose anchor member has no hash in that column", plain)
        pairs = zip(step.outputs, outputs, strict=True)
        converted = tuple(replace(o, expr=_of_seed(binder.context, o.expr, s)) for o, s in pairs)
        step = _with_boxes(_one_deeper(binder.context, replace(step, outputs=converted), sql_name), boxed, sql_name, outputs)
        body = BoundSetOperation(f"{RECURSIVE} {operator}", body, step, rows)
    if boxed:
        alias = f"{sql_name}c"
        columns = [ColumnRef(o.expr.type, True, alias, o.alias, o.name, form=output_form(o)) for o in outputs]
        shown = [replace(outputs[i], expr=_unboxed(each) if i in boxed else each) for i, each in enumerate(columns)]
        recursion = BoundCte(sql_name, tuple([o.alias for o in rows]), body)
        body = BoundSelect(tuple(shown), CteSource(sql_name, alias), ctes=(recursion,))
    return body, outputs


def _beside_cycle(cte: ast.Cte, outputs: tuple[OutputColumn, ...]) -> set[int]:
    """Return the positions of the columns that CYCLE does not name.

    CYCLE is a UNION that compares only its columns.  The others are boxed: texts under the collation by which all are equal."""
    names, named = [output.name.lower() for output in outputs], [name.lower() for name in cte.cycle]
    for place, name in enumerate(named):
        if name not in names:
            raise error("BAD_FIELD", cte.cycle[place], "CYCLE")
        if name in named[:place]:
            raise error("DUP_FIELDNAME", cte.cycle[place])
    return {place for place, name in enumerate(names) if named and name not in named}


def _unboxed(column: ColumnRef) -> Typed:
    return Op(column.type, True, "UNBOXED", (column,), CallbackFunction("unboxed_"))


def _with_boxes(member: BoundSelect, boxed: set[int], sql_name: str, outputs: tuple[OutputColumn, ...]) -> BoundSelect:
    """Make a member unbox the columns that it reads, and box those that it gives."""
    if not boxed:
        return member
    aliases = [source.alias for source in _sources(member.source) if isinstance(source, CteSource) and source.cte == sql_name]
    columns = {(alias, outputs[place].alias) for alias in aliases for place in boxed}
    unboxed: BoundSelect = rewritten(
        member, lambda node: _unboxed(node) if isinstance(node, ColumnRef) and (node.source, node.physical) in columns else None
    )
    given = [
        replace(each, expr=Op(_DEPTH_TYPE, False, "BOXED", (each.expr,), CallbackFunction("boxed_"))) if place in boxed else each
        for place, each in enumerate(unboxed.outputs)
    ]
    return replace(unboxed, outputs=tuple(given))


_DEPTH_TYPE: Final = varchar(20).with_(collation=ANY_DEPTH)


def _depth(value: Typed) -> OutputColumn:
    return OutputColumn(DEPTH, DEPTH, value)


def _counted(seed: BoundQuery, sql_name: str) -> BoundSelect:
    """Return the seed's rows with an iteration count of zero."""
    alias = f"{sql_name}s"
    columns = tuple(
        replace(each, expr=ColumnRef(each.expr.type, each.expr.nullable, alias, each.alias, each.name)) for each in seed.outputs
    )
    return BoundSelect((*columns, _depth(Const(_DEPTH_TYPE, False, "0"))), DerivedSource(seed, alias))


def _one_deeper(context: BindContext, step: BoundSelect, sql_name: str) -> BoundSelect:
    """Make a recursive member increment the iteration count, up to max_recursive_iterations."""
    alias = next(source.alias for source in _sources(step.source) if isinstance(source, CteSource) and source.cte == sql_name)
    depth = ColumnRef(_DEPTH_TYPE, False, alias, DEPTH, DEPTH)
    next_depth = Op(BIGINT_TYPE, False, "+", (depth, Const(BIGINT_TYPE, False, 1)), Arithmetic("+", "FITTING"))
    most = SessionValue(BIGINT_TYPE, False, "max_recursive_iterations")
    allowed = Op(BOOL_TYPE, False, "<=", (next_depth, most), PLAIN["<="])
    ended = CallbackFunction("recursion_ended", (int(bool(context.policies.applying)),))
    continues = Op(BOOL_TYPE, False, "OR", (allowed, Op(BOOL_TYPE, False, "ENDED", (most,), ended)), OR)
    where = continues if step.where is None else all_of([continues, step.where])
    value = Op(_DEPTH_TYPE, False, "CAST", (next_depth,), Cast("TEXT"))
    return replace(step, outputs=(*step.outputs, _depth(value)), where=where)


def _sources(source: Source | None) -> Iterator[Source]:
    if isinstance(source, JoinSource):
        yield from _sources(source.left)
        yield from _sources(source.right)
    elif source is not None:
        yield source


def _chained(members: list[ast.Query], operators: list[str]) -> ast.Query:
    query = members[0]
    for member, operator in zip(members[1:], operators, strict=False):
        word, _, all_ = operator.partition(" ")
        query = ast.SetOperation(word, bool(all_), query, member)  # type: ignore[arg-type]
    return query


def _one_operator(operators: list[str]) -> str:
    """Return the operator for the whole chain.  A final UNION removes all duplicates, whatever precedes it."""
    if not all(operator.startswith("UNION") for operator in operators):
        raise unsupported("a recursive WITH that uses an operator other than UNION")
    if operators[-1] == "UNION ALL" and "UNION" in operators:
        raise unsupported("UNION before UNION ALL in a recursive WITH")
    return operators[-1]


def _check_place(member: ast.Query, name: str) -> None:
    """Check that a member names the expression once, and not in a subquery or on the optional side of an outer join."""
    if not isinstance(member, ast.Select) or member.order_by or member.limit is not None:
        raise unsupported("ORDER BY, LIMIT or parentheses around a member of a recursive WITH (one SELECT of its UNION)")
    if member.with_ is not None:
        raise unsupported("a WITH clause in a recursive member; put it before the first SELECT of the recursive UNION")
    mentions = list(_mentions(member, name))
    if len(mentions) > 1 or not any(_mentions(member.source, name)) or _is_outer_joined(member.source, name):
        raise error("NOT_STANDARD_COMPLIANT_RECURSIVE", name)
    if not any(ref is mentions[0] for ref in _joined(member.source)):
        raise unsupported("a recursive WITH that reads itself in a derived table")


def _is_outer_joined(ref: ast.TableRef | None, name: str) -> bool:
    if not isinstance(ref, ast.Join):
        return False
    optional = {"LEFT": ref.right, "RIGHT": ref.left}.get(ref.kind)
    return any(_mentions(optional, name)) or _is_outer_joined(ref.left, name) or _is_outer_joined(ref.right, name)


def _checked(step: BoundQuery, name: str, operator: str) -> BoundSelect:
    assert isinstance(step, BoundSelect)
    if step.aggregate and not step.group_by or has_window(step):
        raise error("NOT_STANDARD_COMPLIANT_RECURSIVE", name)
    if not any(isinstance(source, CteSource) for source in _sources(step.source)):  # it is computed in stages
        raise unsupported("ROWNUM(), an aggregate of an outer query, or a random value used more than once, in a recursive WITH")
    if step.group_by:
        raise unsupported("GROUP BY in a recursive WITH")
    return replace(step, distinct=False) if operator == "UNION" else step


def _joined(ref: ast.TableRef | None) -> Iterator[ast.TableRef]:
    if isinstance(ref, ast.Join):
        yield from _joined(ref.left)
        yield from _joined(ref.right)
    elif ref is not None:
        yield ref


def _mentions(node: object, name: str) -> Iterator[ast.NamedTable]:
    """Yield the references to `name` in FROM, at any depth, except where an inner WITH clause redefines it."""
    hidden: set[int] = set()
    for part in walk(node, without=(ast.Literal, ast.Name)):
        if isinstance(part, ast.NamedTable) and part.table.schema is None and part.table.name.lower() == name.lower():
            if id(part) not in hidden:
                yield part
        elif isinstance(part, (ast.Select, ast.SetOperation, ast.ValuesQuery)) and part.with_ is not None:
            names = [cte.name.lower() for cte in part.with_.ctes]
            if name.lower() in names:
                before = () if part.with_.recursive else part.with_.ctes[: names.index(name.lower()) + 1]
                hidden |= set(map(id, walk(part))) - set(map(id, walk(before)))


def _of_seed(context: BindContext, node: Typed, seed: OutputColumn) -> Typed:
    """Assign a recursive member's value to the seed's column, so that equal values have one representation; strings may grow."""
    target = seed.expr.type
    if target.kind in FLOATS or target.kind is Kind.DECIMAL:
        node = unrounded(before_rounding(node) or node)
    if seed.form == INSTANT:
        return as_instant(context, unify(node, target), seed.name)
    declared = form if (form := output_form(seed)) in TEXTUAL else ""
    if target.kind in CHARS and node.type.kind in BYTES and not declared:
        text = SqlType(Kind.LONGTEXT, BYTES_MAX[Kind.LONGTEXT], collation=target.collation)
        node = stored(context, node, Table("", "", 0, ()), Column(seed.name, 0, text))
    if node.type.kind is not Kind.NULL and (form_of(node) != declared if declared else _needs_assignment(node.type, target)):
        local = target.with_(kind=Kind.DATETIME) if target.kind is Kind.TIMESTAMP else target
        node = stored(context, node, Table("", "", 0, ()), Column(seed.name, 0, local, declared=declared))
        return unify(node, target)
    return node if target.kind is Kind.NULL else _in_range(unify(node, target), seed.name)


def _needs_assignment(source: SqlType, target: SqlType) -> bool:
    """Tell whether a value must be rounded, padded, looked up or checked to become one of `target`."""
    if source.kind in INTEGERS and target.kind in INTEGERS:  # `_in_range` checks the others
        return source.is_big_unsigned != target.is_big_unsigned
    if target.kind in _TIMES:
        return source.kind not in _TIMES
    return source != target and target.kind in _ASSIGNED


def _in_range(node: Typed, name: str) -> Typed:
    """Check that a recursively computed integer stays within the seed's type (error 1264)."""
    is_given = isinstance(node, (ColumnRef, Const)) and not node.type.unsigned
    if node.type.kind not in INTEGERS or node.type.is_big_unsigned or is_given:
        return node
    low, high = integer_range(node.type)
    return Op(node.type, node.nullable, "RANGE", (node,), CallbackFunction("in_range", (low, high, name)))
