"""The side effects and table reads of the stored functions that a statement calls."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.schema import Table
from fauna.ir.expressions import Op, is_constant
from fauna.ir.operations import CallbackFunction
from fauna.sql.bind.context import BindContext


def calls_have_effects(context: BindContext) -> bool:
    """Return whether a function bound so far must run exactly once per row.  A Python function is assumed to have effects."""
    from fauna.sql.routines.stored import has_effects

    found = [context.catalog.routine("FUNCTION", schema, name) for schema, name in context.needed.functions]
    return any(function is None or has_effects(context.catalog, function) for function in found)


def calls_are_repeatable(context: BindContext) -> bool:
    """Tell whether nobody could notice that the functions bound so far have run twice."""
    from fauna.sql.routines.stored import is_repeatable

    found = [context.catalog.routine("FUNCTION", schema, name) for schema, name in context.needed.functions]
    return all(function is not None and is_repeatable(context.catalog, function) for function in found)


def calls_read_tables(context: BindContext) -> bool:
    """Tell whether a stored function that is bound so far may see the rows that its statement has written."""
    from fauna.sql.routines.stored import reads_tables

    found = [context.catalog.routine("FUNCTION", schema, name) for schema, name in context.needed.functions]
    return any(function is not None and reads_tables(context.catalog, function) for function in found)


def has_call_with_effects(context: BindContext, tree: Op) -> bool:
    """Tell whether an expression, subqueries aside, calls a stored function that has effects and is not DETERMINISTIC."""
    if not context.needed.functions:
        return False
    from fauna.sql.routines.stored import has_effects

    if isinstance(tree.operation, CallbackFunction) and tree.operation.name == "routine_":
        function = context.catalog.routine("FUNCTION", str(tree.operation.first[0]), str(tree.operation.first[1]))
        if function is not None and not function.deterministic and has_effects(context.catalog, function):
            return True
    return any(isinstance(arg, Op) and has_call_with_effects(context, arg) for arg in tree.args)


def depends_on_writes(context: BindContext, node: object, written: Sequence[Table]) -> bool:
    """Tell whether the node itself calls a stored function that has effects, or may read what writing these tables changes.

    A DETERMINISTIC function of constants is a constant."""
    from fauna.sql.routines.stored import has_effects, may_read

    if not isinstance(node, Op) or not isinstance(node.operation, CallbackFunction) or node.operation.name != "routine_":
        return False
    function = context.catalog.routine("FUNCTION", str(node.operation.first[0]), str(node.operation.first[1]))
    if function is None or function.deterministic and all(map(is_constant, node.args)):
        return False
    return has_effects(context.catalog, function) or any(may_read(context.catalog, function, table) for table in written)
