"""HASHED columns in expressions.

A column is the raw hash while it stays in rows: in a derived table, a view or another HASHED column.  For a client or a
function it becomes `HASHED(column)`: the hash for an account that may see it, otherwise a mask.  `=` with a text verifies the
text against the hash.  Any other use would treat the hash as if it were the text, and is error 1235 (`check_uses`).

The unmasked hash enters an expression only as a result of IF, CASE or COALESCE (`_with_hashes`) that goes straight into a
HASHED column or into the verifying comparison.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column, Table
from fauna.errors import SqlError, unsupported
from fauna.ir.expressions import AggregateOp, BoundQuery, BoundSelect, ColumnRef, Const, Op, SessionValue, Slot, Typed, WindowOp
from fauna.ir.operations import NOT, CallbackFunction
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import shown, to_text
from fauna.sql.bind.expressions.forms import HASH, HASHED, IN_FORM, exact_form, form_of
from fauna.sql.runtime.hashed import hashed
from fauna.sqltypes import BOOL_TYPE, CHARS, Kind, Stored

_SHOWN: Final = "HASHED"
_COMPARED: Final = "IS HASH OF"
_EQUALITIES: Final = frozenset({"=", "<>", "<=>", "IN"})
_MAY_CHOOSE: Final = frozenset({"IF", "IFNULL", "NVL", "COALESCE", "ISNULL"})
"""Functions that return an argument unchanged, or only test for NULL."""
_NEW: Final = CallbackFunction("masked_hash")
_MAY_HAVE: Final = frozenset({
    "IS NULL", "ISNULL", "COUNT", ":=", "SAVE", "FIRST_VALUE", "LAST_VALUE", "NTH_VALUE", "LAG", "LEAD", "ANY_VALUE",
})  # fmt: skip
"""Operations that test a hash for NULL, or pass it on as the session may see it."""


def exposed(node: Typed) -> Typed:
    """Return a column as an expression sees it, masking a HASHED one."""
    return carried(node, node) if isinstance(node, ColumnRef) and form_of(node) == HASHED else node


def carried(value: Typed, column: Typed) -> Typed:
    """Return `value`, which holds the unmasked hash of `column`, as an expression has it."""
    return Op(value.type, value.nullable, _SHOWN, (value,), CallbackFunction("shown_hash", origin_of(column)))


def origin_of(column: Typed) -> tuple[str, str, str]:
    """Return the database, table and column of a hash.  Empty names let only accounts that may see all hashes see it."""
    if not isinstance(column, ColumnRef) or form_of(column) != HASHED:
        return "", "", ""
    return column.origin if column.table is None else (column.table.schema, column.table.name, column.name)


def as_hash(node: Typed) -> Typed:
    """Return the new value of a HASHED column: it can be tested, compared and copied, and is otherwise the mask."""
    while isinstance(node, Op) and node.args and (node.name == "NOT NULL" or _calls(node, "hash_of")):
        node = node.args[0]
    return Op(node.type, node.nullable, _SHOWN, (node,), _NEW)


def hidden(node: Typed) -> Typed | None:
    """Return the stored hash, if the expression is a HASHED column."""
    return node.args[0] if isinstance(node, Op) and _calls(node, "shown_hash") else None


def _given(node: Typed) -> Typed | None:
    """Return the value being assigned to a HASHED column, if the expression is one."""
    return node.args[0] if isinstance(node, Op) and _calls(node, _NEW.name) else None


def _calls(node: Op, function: str) -> bool:
    return isinstance(node.operation, CallbackFunction) and node.operation.name == function


def kept(query: BoundQuery) -> BoundQuery:
    """Return a query with raw hashes in its outputs, for rows that do not leave the statement."""
    if not isinstance(query, BoundSelect) or all(hidden(output.expr) is None for output in query.outputs):
        return query
    stored = [(output, hidden(output.expr)) for output in query.outputs]
    return replace(query, outputs=tuple([each if raw is None else replace(each, expr=raw, form="") for each, raw in stored]))


def refused(node: Typed) -> bool:
    """Return whether the value is a hash, which operators and functions may not inspect."""
    return exact_form(node) in (HASHED, HASH)


def must_not_have(what: str, nodes: Sequence[Typed]) -> None:
    """Raise error 1235 if one of the operands is a hash."""
    if any(map(refused, nodes)):
        raise error_of(what)


def error_of(what: str) -> SqlError:
    if what in _EQUALITIES:
        return unsupported(
            "comparing a hash with another hash, or comparing a hash returned by a UNION, a subquery or a function"
        )
    return unsupported(f"a HASHED column in {what}; it can only be compared with a string, using =")


def check_call(name: str, node: Typed) -> Typed:
    """Return a bound call; raise error 1235 if it has a hash among its arguments."""
    if name not in _MAY_CHOOSE and isinstance(node, (Op, AggregateOp)) and any(_holds(argument) for argument in node.args):
        raise error_of(name)
    return node


def check_uses(node: Typed) -> None:
    """Raise error 1235 unless each hash in the expression is in one of the places that allow it.  Subqueries check their own."""
    if isinstance(node, WindowOp):
        must_not_have("a window", [*node.partition_by, *[key.expr for key in node.order_by if key.expr is not None]])
        check_uses(node.function)
    elif isinstance(node, (Op, AggregateOp)) and node.name not in (_COMPARED, _SHOWN, "STORE"):
        if node.name not in _MAY_HAVE and not node.name.startswith(IN_FORM):
            must_not_have(node.name, node.args[: _first_result(node)])
        for each in node.args:
            check_uses(each)


def _first_result(node: Op | AggregateOp) -> int:
    """Return the position from which the arguments are results that the operation chooses among; the end if it has none."""
    count = len(node.args)
    return {"IF": 1, "COALESCE": 0, "CASE": count // 2}.get(node.name, count)


def _results(node: Typed) -> Iterator[Typed]:
    """Yield the expressions of which one is the value of `node`."""
    if isinstance(node, Op) and (chosen := node.args[_first_result(node) :]):
        for each in chosen:
            yield from _results(each)
    else:
        yield node


def _is_as_shown(node: Typed) -> bool:
    """Tell whether a value may be a hash as the session sees it, which is the mask without the DECRYPT privilege."""
    return refused(node) and hidden(node) is None and _given(node) is None


def compares(node: Typed) -> bool:
    """Return whether the expression contains a hash comparison."""
    return isinstance(node, Op) and (node.name == _COMPARED or any(compares(each) for each in node.args))


def _holds(node: Typed) -> bool:
    if isinstance(node, Op) and node.name in (_COMPARED, "IS NULL", "ISNULL"):
        return False
    return refused(node) or isinstance(node, (Op, AggregateOp)) and any(_holds(each) for each in node.args)


# ── comparison ──


def is_comparable(node: Typed) -> bool:
    """Tell whether the expression is a hash that `compared` verifies."""
    return refused(node) and not any(map(_is_as_shown, _results(node)))


def compared(context: BindContext, op: str, left: Typed, right: Typed) -> Typed | None:
    """Bind `hash = text`, `<=>` and `<>`; None when neither operand is a hash that can be verified."""
    operand, text = (left, right) if refused(left) else (right, left)
    if not is_comparable(operand):
        return None
    if op not in _EQUALITIES or refused(text):
        raise error_of(op)
    context.needed.hashes.compared += 1
    safe, column = op == "<=>", hidden(operand)
    if column is None:
        same = Op(
            BOOL_TYPE, not safe, _COMPARED, (_with_hashes(operand), plain(text)), CallbackFunction("is_choice_of", (int(safe),))
        )
        return same if op != "<>" else Op(BOOL_TYPE, True, "NOT", (same,), NOT)
    message_parts = (
        (quote_name(column.name), _advice(column)) if isinstance(column, ColumnRef) else ("the source", "select fewer rows")
    )
    test = (
        CallbackFunction("is_no_hash_of", message_parts)
        if op == "<>"
        else CallbackFunction("is_hash_of", (int(safe), *message_parts))
    )
    return Op(BOOL_TYPE, not safe, _COMPARED, (column, plain(text)), test)


def _advice(column: ColumnRef) -> str:
    """Suggest a condition or an index that would leave fewer rows."""
    table = column.table
    if table is None:
        return "add a condition that leaves fewer rows"
    unique = [", ".join([quote_name(part.column) for part in index.parts]) for index in table.indexes if index.unique]
    name = quote_name(table.name)
    if not any(index.unique and index.kind != "PRIMARY" for index in table.indexes):
        names = [each.name for each in table.columns if each.sql_type.kind in CHARS and not each.secret]
        if names:
            missing = f"{name} has no unique key to look up a user by, such as UNIQUE ({quote_name(names[0])})"
            return f"{missing}; add one, and a condition on it"
    if not unique:
        return f"{name} has no unique key; add one, and a condition on it"
    return f"add a condition on {' or '.join(unique)} of {name}"


def plain(node: Typed) -> Typed:
    """Convert a value of any type to the text that is hashed."""
    return to_text(shown(node), "utf8mb4_bin")


# ── assignment ──


def stored_hash(context: BindContext, node: Typed, table: Table, column: Column, *, each_row: bool) -> Typed:
    """Return the value to store in a HASHED column: its hash, unless it is one already.  each_row: the engine hashes a
    constant separately for each row.
    """
    if node.type.kind is Kind.NULL or isinstance(node, Const) and node.value is None:
        return Const(column.sql_type, True, None)
    context.needed.hashes.written = True
    node = exposed(node)
    loads = "NO_AUTO_VALUE_ON_ZERO" in context.scope.sql_mode or any(map(_is_as_shown, _results(node)))
    name = f"{quote_name(table.name)}.{quote_name(column.name)}"
    text = plain(_with_hashes(node))
    if isinstance(text, Const):
        text = SessionValue(text.type, text.nullable, "null", (partial(_first_argument, text.value),))
    if isinstance(text, (Slot, SessionValue)) and not each_row:
        return replace(text, type=column.sql_type, convert=(*text.convert, partial(_hashed, name, loads)))
    return Op(
        column.sql_type, text.nullable, "HASH", (text,), CallbackFunction("hash_of", (name, int(loads))), deterministic=False
    )


def _first_argument(value: Stored, nothing: Stored) -> Stored:
    return value


def _hashed(name: str, loads: bool, value: Stored) -> Stored:
    made: Stored = hashed(value, name, loads=loads)
    return made


def _with_hashes(node: Typed) -> Typed:
    """Return an expression that chooses among hashes and texts with those hashes unmasked, and marked as hashes."""
    if (stored := hidden(node)) is not None:
        # A row version from before the column became HASHED holds plaintext, which is hashed like any other text.
        return Op(node.type, node.nullable, "HASH", (stored,), CallbackFunction("marked_if_hash"))
    if (given := _given(node)) is not None:
        steps = given.convert if isinstance(given, (Slot, SessionValue)) else ()
        is_made = any(isinstance(each, partial) and each.func is _hashed for each in steps)
        return Op(
            node.type, node.nullable, "HASH", (plain(given),), CallbackFunction("marked_hash" if is_made else "marked_if_hash")
        )
    if isinstance(node, Op):
        first = _first_result(node)
        return replace(node, args=(*node.args[:first], *[_with_hashes(each) for each in node.args[first:]]))
    return node
