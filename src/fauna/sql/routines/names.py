"""The symbol table of a body, with a scope for each block."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.errors import error
from fauna.parser.ast import Expr, Name
from fauna.parser.ast.routines import Condition, DeclareCursor
from fauna.sql.routines.code import Code, Row


class Label:
    """A target of LEAVE and ITERATE.

    leaving     the jumps to patch once the end is known
    next_round  the start of a loop's next iteration; None for a block
    """

    __slots__ = ("leaving", "name", "next_round")

    def __init__(self, name: str, next_round: int | None) -> None:
        self.name = name.lower()
        self.next_round = next_round
        self.leaving: list[int] = []


class Cursor:
    """A declared cursor.  `query_names` is the scope of its query."""

    __slots__ = ("declared", "number", "seen")

    def __init__(self, declared: DeclareCursor, number: int, seen: Names) -> None:
        self.declared = declared
        self.number = number
        self.seen = seen


class Names:
    """The scope of a block: its own names and those of the enclosing blocks.

    in_handler  the block is a handler's body, which LEAVE and ITERATE cannot leave
    """

    __slots__ = ("_around", "_code", "_conditions", "_cursors", "_labels", "_variables", "in_handler")

    def __init__(self, code: Code, around: Names | None = None, *, in_handler: bool = False) -> None:
        self._code = code
        self._around = around
        self._variables: dict[str, int | Row] = {}
        self._conditions: dict[str, Condition] = {}
        self._cursors: dict[str, Cursor] = {}
        self._labels: list[Label] = []
        self.in_handler = in_handler

    def inner(self, *, in_handler: bool = False) -> Names:
        return Names(self._code, self, in_handler=in_handler)

    def _outward(self) -> Iterator[Names]:
        names: Names | None = self
        while names is not None:
            yield names
            names = names._around

    # variables

    def new_slot(self, name: str) -> int:
        """Allocate a slot that the body cannot refer to by name."""
        self._code.names.append(name)
        return len(self._code.names) - 1

    def declare(self, name: str) -> int:
        if name.lower() in self._variables:
            raise error("SP_DUP_VAR", name)
        slot = self._variables[name.lower()] = self.new_slot(name)
        return slot

    def declare_row(self, row: Row) -> None:
        if row.name.lower() in self._variables:
            raise error("SP_DUP_VAR", row.name)
        self._variables[row.name.lower()] = row

    def find(self, name: str) -> int | Row | None:
        key = name.lower()
        for names in self._outward():
            if key in names._variables:
                return names._variables[key]
        return None

    def slot(self, parts: tuple[str, ...]) -> int | None:
        """Return the variable, or the field of one, that this names."""
        if len(parts) > 2:
            return None
        found = self.find(parts[0])
        if isinstance(found, Row):
            return self.field(found, parts[1]) if len(parts) == 2 else None
        return found if len(parts) == 1 else None

    def row(self, node: Expr) -> Row | None:
        """Return the variable with fields, if the expression is no more than its name."""
        found = self.find(node.parts[0]) if isinstance(node, Name) and len(node.parts) == 1 else None
        return found if isinstance(found, Row) else None

    def field(self, row: Row, name: str) -> int:
        slot = row.fields.get(name.lower())
        if slot is None:
            if row.fixed:
                raise error("ROW_VARIABLE_DOES_NOT_HAVE_FIELD", row.name, name)
            slot = row.fields[name.lower()] = self.new_slot(name)
        row.named.append(slot)
        return slot

    def must_find(self, name: str) -> int:
        """Return the slot of a variable that is assigned to."""
        found = self.slot(tuple(name.split(".")))
        if found is None:
            raise error("SP_UNDECLARED_VAR", name)
        return found

    # conditions

    def declare_condition(self, name: str, condition: Condition) -> None:
        if name.lower() in self._conditions:
            raise error("SP_DUP_COND", name)
        self._conditions[name.lower()] = condition

    def condition(self, given: Condition) -> Condition:
        """Resolve a named condition; return any other condition unchanged."""
        if given.kind != "NAME":
            return given
        key = str(given.value).lower()
        for names in self._outward():
            if key in names._conditions:
                return names._conditions[key]
        raise error("SP_COND_MISMATCH", given.value)

    # cursors

    def declare_cursor(self, declared: DeclareCursor) -> Cursor:
        if declared.name.lower() in self._cursors:
            raise error("SP_DUP_CURS", declared.name)
        cursor = self._cursors[declared.name.lower()] = Cursor(declared, self.new_cursor(), self)
        return cursor

    def new_cursor(self) -> int:
        self._code.cursors += 1
        return self._code.cursors - 1

    def has_cursor(self, name: str) -> bool:
        return any(name.lower() in names._cursors for names in self._outward())

    def cursor(self, name: str) -> Cursor:
        for names in self._outward():
            if name.lower() in names._cursors:
                return names._cursors[name.lower()]
        raise error("SP_CURSOR_MISMATCH", name)

    # labels

    def begin_label(self, name: str, next_round: int | None) -> Label:
        if name and self._label(name) is not None:
            raise error("SP_LABEL_REDEFINE", name)
        label = Label(name, next_round)
        self._labels.append(label)
        return label

    def end_label(self) -> Label:
        return self._labels.pop()

    def _label(self, name: str) -> Label | None:
        for names in self._outward():
            for label in names._labels:
                if label.name == name.lower():
                    return label
            if names.in_handler:
                return None
        return None

    def label(self, name: str, statement: str) -> Label:
        found = self._label(name)
        if found is None or statement == "ITERATE" and found.next_round is None:
            raise error("SP_LILABEL_MISMATCH", statement, name)
        return found
