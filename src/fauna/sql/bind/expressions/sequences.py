"""NEXT VALUE FOR, PREVIOUS VALUE FOR and SETVAL, and a sequence that is read as a table."""

from __future__ import annotations

from fauna.catalog.schema import Sequence
from fauna.errors import error
from fauna.ir.expressions import BoundQuery, BoundSelect, Const, Op, OutputColumn, Typed
from fauna.ir.operations import CallbackFunction
from fauna.parser import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.expressions.coerce import converted
from fauna.sqltypes import BIGINT_TYPE


def next_value(binder: Binder, node: ast.NextValue) -> Typed:
    number = _sequence(binder, node.sequence, *(("SELECT",) if node.previous else ("SELECT", "INSERT")))
    function = "seq_last" if node.previous else "seq_next"
    return Op(BIGINT_TYPE, True, "NEXTVAL", (), CallbackFunction(function, (number,)), deterministic=False)


def set_value(binder: Binder, node: ast.SetValue) -> Typed:
    number = _sequence(binder, node.sequence, "INSERT")
    value = converted(binder.scalar(node.value), BIGINT_TYPE)
    used = converted(binder.scalar(node.used), BIGINT_TYPE) if node.used is not None else Const(BIGINT_TYPE, False, 1)
    return Op(BIGINT_TYPE, True, "SETVAL", (value, used), CallbackFunction("seq_set", first=(number,)), deterministic=False)


def _sequence(binder: Binder, name: ast.TableName, *privileges: str) -> int:
    """Return the id of a sequence. With the privilege INSERT, the statement will take its values."""
    binder.context.volatile = True
    schema = name.schema or binder.context.scope.database
    if schema is None:
        raise error("NO_DB")
    for privilege in privileges:
        binder.context.needed.table(privilege, schema, name.name)
    relation = binder.context.catalog.relation(schema, name.name)
    if relation is None:
        raise error("UNKNOWN_SEQUENCES", name.name)
    if not isinstance(relation, Sequence):
        raise error("WRONG_OBJECT", schema, name.name, "SEQUENCE")
    binder.context.needed.has_side_effects |= "INSERT" in privileges
    if "INSERT" in privileges and relation.id not in binder.context.needed.sequences:
        binder.context.needed.sequences.append(relation.id)
    return relation.id


def sequence_row(sequence: Sequence) -> BoundQuery:
    """Return the single row of a sequence that is read as a table."""
    from fauna.catalog.sequence_columns import SEQUENCE_COLUMNS

    fixed = sequence.minimum, sequence.maximum, sequence.start, sequence.increment, sequence.cache, int(sequence.cycle)
    outputs = []
    for at, column in enumerate(SEQUENCE_COLUMNS):
        if 0 < at <= len(fixed):
            expr: Typed = Const(column.sql_type, False, fixed[at - 1])
        else:
            expr = Op(
                column.sql_type,
                False,
                "SEQUENCE",
                (),
                CallbackFunction("seq_read", (sequence.id, int(at > 0))),
                deterministic=False,
            )
        outputs.append(OutputColumn(column.name, f"k{at + 1}", expr))
    return BoundSelect(tuple(outputs))
