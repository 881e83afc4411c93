"""Declared types that are stored as other types, mixed with texts: a UUID compares equal however it is written."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.errors import error
from fauna.ir.expressions import Const, Op, Slot, Typed
from fauna.ir.operations import SAME, CallbackFunction
from fauna.sql.bind.expressions.coerce import mapped, retyped
from fauna.sql.bind.expressions.forms import declared_word, form_of, is_column
from fauna.sql.runtime.declared import BYTES_IN, DECLARED, TEXTUAL, compared
from fauna.sqltypes import BYTES, CHARS, NUMERIC, TEMPORAL, Kind, SqlType


def in_declared_form(nodes: list[Typed]) -> list[Typed]:
    """Convert the text operands of a comparison to the declared type of another operand."""
    word = compared_word(nodes)
    if not word:
        return nodes
    # Constants are converted before the comparison, so `NEW.id IS NULL OR NEW.id = ''` would warn where MariaDB never compares.
    quiet = any(declared_word(node) and _is_variable(node) for node in nodes)
    return [_formed(node, word, quiet=quiet) for node in nodes]


def _is_variable(node: Typed) -> bool:
    return isinstance(node, Op) and is_column(node) and isinstance(node.args[0], Slot) and node.args[0].declared


def compared_word(nodes: Sequence[Typed]) -> str:
    """Return the declared type as which the operands of a comparison are compared; '' for none."""
    return next((found for node in nodes if (found := declared_word(node))), "")


def common_word(nodes: Sequence[Typed], forms: Sequence[str], operation: str) -> str:
    """Return the common declared type of values of which one has that type and the others are texts; '' if none has one.
    Raise error 4078 for a value of another kind.
    """
    word = next((form for form in forms if form in TEXTUAL), "")
    if not word:
        return ""
    for position, (node, form) in enumerate(zip(nodes, forms, strict=True)):
        if form != word and (form in TEXTUAL or node.type.kind not in CHARS | BYTES | {Kind.NULL}):
            other = form if form in TEXTUAL else node.type.kind.name.lower()
            pair = (word, other) if forms.index(word) < position else (other, word)
            raise error("ILLEGAL_PARAMETER_DATA_TYPES", *pair, operation)
    return word


def must_not_meet_numbers(operands: Sequence[Typed], operation: str) -> None:
    """Raise error 4078 if a UUID or an address is combined with a number or a time.  Read as a number, most UUIDs equal 0."""
    if any(node.type.kind in NUMERIC or node.type.kind in TEMPORAL for node in operands):
        common_word(operands, [declared_word(node) for node in operands], operation.lower())


def as_declared(node: Typed, word: str, *, quiet: bool = False) -> Typed:
    """Convert a value to the declared type; an invalid text becomes NULL, with a warning unless `quiet`."""
    target = DECLARED[word.upper()]
    if node.type.kind is Kind.NULL:
        return Const(target, True, None)
    if form_of(node) == word:
        return retyped(node, target)
    form = CallbackFunction("declared_form", (word, int(quiet)))
    return replace(mapped(node, target, compared(word, quiet=quiet), "DECLARED", form), nullable=True)


def in_bytes(node: Typed, word: str = "") -> Typed:
    """Return a value of a declared type as its bytes in MariaDB; any other value unchanged. word: the type, if it is known."""
    word = word or form_of(node)
    if word not in TEXTUAL:
        return node
    target = SqlType(Kind.BINARY, BYTES_IN[word], collation="binary")
    return Op(target, node.nullable, "BYTES", (node,), CallbackFunction("declared_bytes", (word,)))


def _formed(node: Typed, word: str, *, quiet: bool) -> Typed:
    if declared_word(node) == word or node.type.kind not in CHARS | BYTES:
        return node
    own = DECLARED[word.upper()]  # in another collation the comparison could not use the column's index
    target = node.type.with_(collation=own.collation) if node.type.kind in CHARS else own
    # A constant is converted once per execution, as a parameter is, so both warn equally often.
    operation = SAME if isinstance(node, Const) else CallbackFunction("declared_form", (word, int(quiet)))
    formed = mapped(node, target, compared(word, quiet=quiet), "DECLARED", operation)
    return replace(formed, nullable=True) if isinstance(formed, Op) else formed
