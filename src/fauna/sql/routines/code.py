"""The compiled form of a body: its instructions and their supporting data.

An instruction is identified by its index in `Code.instructions`, and a variable by its slot in the frame.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from fauna.errors import SqlError
from fauna.parser import ast
from fauna.parser.ast.routines import Condition, VariableType
from fauna.parser.trees import walk

Target = int | str
"""A slot, or a user variable's name."""


class Expression:
    """An expression over variables: they are its markers, in the order of `slots`."""

    __slots__ = ("node", "slots")

    def __init__(self, node: ast.Expr, slots: tuple[Target, ...]) -> None:
        self.node = node
        self.slots = slots


class Handler:
    """conditions   what it is for; names are replaced by what they stand for
    entry        its first instruction
    goes_on      CONTINUE; else it ends the block, at `block_end`"""

    __slots__ = ("block_end", "conditions", "entry", "goes_on")

    def __init__(self, conditions: tuple[Condition, ...], goes_on: bool) -> None:
        self.conditions = conditions
        self.goes_on = goes_on
        self.entry = self.block_end = 0


class Handlers:
    """The handlers of a block and of its enclosing blocks."""

    __slots__ = ("around", "own")

    def __init__(self, around: Handlers | None) -> None:
        self.own: list[Handler] = []
        self.around = around


class Instruction:
    """handlers    that hold where it stands
    after_error  where a CONTINUE handler goes on; 0: at the next one"""

    __slots__ = ("after_error", "handlers")

    def __init__(self) -> None:
        self.handlers: Handlers | None = None
        self.after_error = 0


class Jump(Instruction):
    __slots__ = ("to",)

    def __init__(self, to: int = 0) -> None:
        super().__init__()
        self.to = to


class JumpUnless(Instruction):
    """Unless the condition is true."""

    __slots__ = ("condition", "to")

    def __init__(self, condition: Expression, to: int = 0) -> None:
        super().__init__()
        self.condition = condition
        self.to = to


class Declare(Instruction):
    """A variable comes into being, each time that its block begins."""

    __slots__ = ("default", "name", "slot", "type")

    def __init__(self, slot: int, name: str, type_: VariableType | int, default: Expression | None) -> None:
        """type_: a slot stands for the type of that variable."""
        super().__init__()
        self.slot = slot
        self.name = name
        self.type = type_
        self.default = default


class DeclareRow(Instruction):
    """The fields of a ROW TYPE OF a table or a cursor's query, as far as the body names them."""

    __slots__ = ("like", "row", "slots")

    def __init__(self, row: Row, like: ast.TableName | ast.QueryStatement, slots: tuple[Target, ...] = ()) -> None:
        super().__init__()
        self.slots = slots
        self.row = row
        self.like = like


class Pack(Instruction):
    """An instruction that stores all fields of a variable, or the values of ROW(…), in one slot."""

    __slots__ = ("slot", "source")

    def __init__(self, slot: int, source: Row | tuple[Expression, ...]) -> None:
        super().__init__()
        self.slot = slot
        self.source = source


class Unpack(Instruction):
    """And from there to the fields of a variable."""

    __slots__ = ("row", "slot")

    def __init__(self, row: Row, slot: int) -> None:
        super().__init__()
        self.row = row
        self.slot = slot


class Assign(Instruction):
    """SET of a variable."""

    __slots__ = ("name", "slot", "value")

    def __init__(self, slot: int, name: str, value: Expression) -> None:
        super().__init__()
        self.slot = slot
        self.name = name
        self.value = value


class AssignUser(Instruction):
    """SET of a user variable, whose name has its @."""

    __slots__ = ("name", "value")

    def __init__(self, name: str, value: Expression) -> None:
        super().__init__()
        self.name = name
        self.value = value


class Keep(Instruction):
    """The value of an expression, with its own type: what CASE compares, what FOR counts to."""

    __slots__ = ("slot", "value")

    def __init__(self, slot: int, value: Expression) -> None:
        super().__init__()
        self.slot = slot
        self.value = value


class Run(Instruction):
    """An SQL statement.  into: what its only row goes to; None: it has none, or the client gets the rows.

    keeps_warnings: it names no table, so those of the last statement stay unless it has some of its own."""

    __slots__ = ("into", "keeps_warnings", "slots", "statement")

    def __init__(self, statement: ast.Statement, slots: tuple[Target, ...], into: tuple[Target, ...] | Row | None = None) -> None:
        super().__init__()
        self.keeps_warnings = not any(isinstance(each, ast.TableName) for each in walk(statement))
        self.statement = statement
        self.slots = slots
        self.into = into


class CallRoutine(Instruction):
    """CALL.  arguments: a slot stands for a row that is packed there.
    targets: of each argument, where an OUT parameter's value goes; None: it is no variable."""

    __slots__ = ("arguments", "name", "targets")

    def __init__(
        self, name: tuple[str, ...], arguments: tuple[Expression | int, ...], targets: tuple[Target | None, ...]
    ) -> None:
        super().__init__()
        self.name = name
        self.arguments = arguments
        self.targets = targets


class Return(Instruction):
    __slots__ = ("value",)

    def __init__(self, value: Expression) -> None:
        super().__init__()
        self.value = value


class EndHandler(Instruction):
    """A handler's body is over."""

    __slots__ = ()


class ClosedCursor(Instruction):
    """A cursor comes into being, each time that its block begins."""

    __slots__ = ("cursor",)

    def __init__(self, cursor: int) -> None:
        super().__init__()
        self.cursor = cursor


class Open(Instruction):
    """arguments: (slot, name, type, value) of each parameter."""

    __slots__ = ("arguments", "cursor", "query", "slots")

    def __init__(
        self, cursor: int, query: ast.QueryStatement, slots: tuple[Target, ...],
        arguments: tuple[tuple[int, str, ast.TypeName, Expression], ...],
    ) -> None:  # fmt: skip
        super().__init__()
        self.cursor = cursor
        self.query = query
        self.slots = slots
        self.arguments = arguments


class Fetch(Instruction):
    """The next row.  row: a variable with fields, in place of `into`.  to: where the last row leads; 0: to an error."""

    __slots__ = ("cursor", "into", "row", "to")

    def __init__(self, cursor: int, into: tuple[int, ...], row: Row | None = None) -> None:
        super().__init__()
        self.cursor = cursor
        self.into = into
        self.row = row
        self.to = 0


class FetchGroup(Instruction):
    """The parameters of an aggregate function become those of the group's next row."""

    __slots__ = ()


class Close(Instruction):
    __slots__ = ("cursor",)

    def __init__(self, cursor: int) -> None:
        super().__init__()
        self.cursor = cursor


class Signal(Instruction):
    """condition: None for RESIGNAL without one."""

    __slots__ = ("again", "condition", "items")

    def __init__(self, condition: Condition | None, items: tuple[tuple[str, Expression], ...], again: bool) -> None:
        super().__init__()
        self.condition = condition
        self.items = items
        self.again = again


class Diagnose(Instruction):
    """GET DIAGNOSTICS."""

    __slots__ = ("items", "number")

    def __init__(self, number: Expression | None, items: tuple[tuple[Target, str], ...]) -> None:
        super().__init__()
        self.number = number
        self.items = items


class Fail(Instruction):
    """An error of CONDITIONS."""

    __slots__ = ("condition", "words")

    def __init__(self, condition: str, *words: str) -> None:
        super().__init__()
        self.condition = condition
        self.words = words


class Row:
    """A variable with fields: a slot for each that the body names, by lower-case name.

    fixed: no others are there.  refusal: the error of who sets one"""

    __slots__ = ("fields", "fixed", "name", "refusal")

    def __init__(self, name: str, *, fixed: bool = False, refusal: SqlError | None = None) -> None:
        self.name = name
        self.fields: dict[str, int] = {}
        self.fixed = fixed
        self.refusal = refusal


@dataclass(slots=True)
class Code:
    """names: of the slots, as declared.  rows: the variables with fields that were given, by lower-case name."""

    instructions: list[Instruction] = field(default_factory=list)
    names: list[str] = field(default_factory=list)
    cursors: int = 0
    rows: dict[str, Row] = field(default_factory=dict)
    returns: bool = False
    is_aggregate: bool = False
