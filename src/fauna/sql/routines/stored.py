"""Analysis of the bodies of the routines in the catalog."""

from __future__ import annotations

from collections.abc import Iterator, Set
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.schema import Catalog, Procedure, Table, View
from fauna.ir.expressions import RANDOM_FUNCTIONS
from fauna.parser import ast, parse_body, parse_flags_of, parse_row_type
from fauna.parser.trees import walk
from fauna.sql.routines.code import Code

if TYPE_CHECKING:
    from fauna.sql.routines.allowed import Place

_SETTING: Final = frozenset({ast.SetUserVariable, ast.AssignVariable, ast.CallProcedure})
_EFFECTS: Final = _SETTING | {ast.Insert, ast.Update, ast.Delete, ast.NextValue, ast.SetValue}


def code_of(routine: Procedure) -> Code:
    from fauna.sql.routines.allowed import Place

    parameters = tuple([(each.name, each.text if each.is_row else "") for each in routine.parameters])
    return _compiled(routine.body, routine.sql_mode, Place(routine.kind, routine.name), parameters)


@lru_cache(maxsize=512)
def _compiled(body: str, sql_mode: str, place: Place, parameters: tuple[tuple[str, str], ...]) -> Code:
    """Compile a body, with a cache. `parameters` are names, each with its type if that is a row type."""
    from fauna.sql.routines.compiling import compile_body

    flags = parse_flags_of(sql_mode)
    typed = [(name, parse_row_type(text, flags) if text else None) for name, text in parameters]
    return compile_body(parse_body(body, flags), place, typed)


def is_aggregate(routine: Procedure) -> bool:
    return routine.returns is not None and "GROUP" in routine.body.upper() and code_of(routine).is_aggregate


def has_effects(catalog: Catalog, function: Procedure) -> bool:
    """Return whether the function has side effects: it may write rows or set user variables."""
    return _has_any(catalog, function, _EFFECTS)


def is_repeatable(catalog: Catalog, function: Procedure) -> bool:
    """Tell whether the function has no side effects, and leaves named locks alone."""
    return not _has_any(catalog, function, _EFFECTS, {"GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS"})


def is_varying(catalog: Catalog, function: Procedure) -> bool:
    """Tell whether two calls with equal arguments may differ within a statement, through side effects or random values."""
    return not function.deterministic and _has_any(catalog, function, _EFFECTS, RANDOM_FUNCTIONS)


def reads_tables(catalog: Catalog, function: Procedure) -> bool:
    """Tell whether a function's result may depend on rows."""
    return _has_any(catalog, function, {ast.NamedTable, ast.CallProcedure})


def may_read(catalog: Catalog, function: Procedure, written: Table) -> bool:
    """Tell whether a function may read what a write to the table changes, also through its triggers or foreign keys."""
    changed = {written.name, *[child.name for child, _ in catalog.children_of(written)]}
    for trigger in written.triggers:
        changed.update([name for _, name in _summary_of(trigger.body, trigger.sql_mode).tables])
    return any(
        name in changed or isinstance(catalog.relation(schema or each.schema, name), View)
        for each in _with_called(catalog, function)
        for schema, name in _summary_of(each.body, each.sql_mode).tables
    )


def sets_user_variables(catalog: Catalog, function: Procedure) -> bool:
    return _has_any(catalog, function, _SETTING)


def has_changed_since(earlier: Catalog, catalog: Catalog, function: Procedure) -> bool:
    """Tell whether the function, or one that it calls, had another definition in an earlier catalog."""
    for now in _with_called(catalog, function):
        was = earlier.routine("FUNCTION", now.schema, now.name)
        if was is None or (was.body, was.parameters, was.returns) != (now.body, now.parameters, now.returns):
            return True
    return False


def _has_any(catalog: Catalog, function: Procedure, kinds: Set[type], names: Set[str] = frozenset()) -> bool:
    """Return whether the function's body, or that of a function it calls, has a node of `kinds` or a call of `names`."""
    summaries = (_summary_of(each.body, each.sql_mode) for each in _with_called(catalog, function))
    return any(not doing.kinds.isdisjoint(kinds) or any(name in names for _, name in doing.calls) for doing in summaries)


def _with_called(catalog: Catalog, function: Procedure) -> Iterator[Procedure]:
    """Yield a function and all that it calls, directly or indirectly."""
    seen, left = {id(function)}, [function]
    while left:
        caller = left.pop()
        yield caller
        for schema, name in _summary_of(caller.body, caller.sql_mode).calls:
            called = catalog.routine("FUNCTION", schema or caller.schema, name)
            if called is not None and id(called) not in seen:
                seen.add(id(called))
                left.append(called)


class _BodySummary(NamedTuple):
    """A summary of one body: the `kinds` of its nodes, and its function `calls` and `tables`, by database and name."""

    kinds: frozenset[type]
    calls: frozenset[tuple[str | None, str]]
    tables: frozenset[tuple[str | None, str]]


@lru_cache(maxsize=512)
def _summary_of(body: str, sql_mode: str) -> _BodySummary:
    nodes = list(walk(parse_body(body, parse_flags_of(sql_mode))))
    calls = frozenset([(node.schema, node.name) for node in nodes if isinstance(node, ast.Call)])
    tables = frozenset([(node.schema, node.name) for node in nodes if isinstance(node, ast.TableName)])
    return _BodySummary(frozenset(map(type, nodes)), calls, tables)
