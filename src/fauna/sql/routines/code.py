"""The compiled form of a body: its instructions and their supporting data.

An instruction is identified by its index in `Code.instructions`, and a variable by its slot in the frame.
"""

from __future__ import annotations

from dataclasses import field

from fauna.errors import SqlError
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.parser.ast.routines import Condition, VariableType
from fauna.parser.trees import walk

Target = int | str
"""A slot, or a user variable's name."""


class Expression:
    """An expression whose variables were replaced by markers, in the order of `slots`.

    rows  the row variables that it uses as a whole and whose fields are known only when it runs, by lower-case name
    """

    __slots__ = ("node", "rows", "slots")

    def __init__(self, node: ast.Expr, slots: tuple[Target, ...], rows: dict[str, Row] | None = None) -> None:
        self.rows = rows or {}
        self.node = node
        self.slots = slots


class Handler:
    """A condition handler.

    conditions  the conditions that it handles, with names resolved
    entry       its first instruction
    continues     True for CONTINUE; otherwise it leaves the block at `block_end`
    """

    __slots__ = ("block_end", "conditions", "entry", "continues")

    def __init__(self, conditions: tuple[Condition, ...], continues: bool) -> None:
        self.conditions = conditions
        self.continues = continues
        self.entry = self.block_end = 0


class Handlers:
    """The handlers of a block and of its enclosing blocks."""

    __slots__ = ("around", "own")

    def __init__(self, around: Handlers | None) -> None:
        self.own: list[Handler] = []
        self.around = around


class Instruction:
    """The base class of instructions.

    handlers     the handlers in scope
    after_error  the instruction at which a CONTINUE handler resumes; 0 for the next one
    """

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
    """A jump that is taken unless the condition is true."""

    __slots__ = ("condition", "to")

    def __init__(self, condition: Expression, to: int = 0) -> None:
        super().__init__()
        self.condition = condition
        self.to = to


class Declare(Instruction):
    """The instruction that initializes a variable each time its block is entered."""

    __slots__ = ("default", "name", "slot", "type")

    def __init__(self, slot: int, name: str, type_: VariableType | int, default: Expression | None) -> None:
        """Create the instruction. An integer `type_` is the slot of a variable whose type is copied."""
        super().__init__()
        self.slot = slot
        self.name = name
        self.type = type_
        self.default = default


class DeclareRow(Instruction):
    """The instruction that initializes the referenced fields of a ROW TYPE OF a table or cursor."""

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
    """An instruction that copies a slot filled by `Pack` to the fields of a variable."""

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
    """An instruction that saves a value with its own type: the operand of CASE, or the bound of FOR."""

    __slots__ = ("slot", "value")

    def __init__(self, slot: int, value: Expression) -> None:
        super().__init__()
        self.slot = slot
        self.value = value


class Run(Instruction):
    """An instruction that runs an SQL statement.

    into            the targets of its single row; None if it has no rows or the client receives them. A slot gets the
                    whole row, as the value of a subquery
    keeps_warnings  it names no table, so the previous warnings remain unless it raises its own
    """

    __slots__ = ("into", "keeps_warnings", "slots", "statement")

    def __init__(
        self, statement: ast.Statement, slots: tuple[Target, ...], into: tuple[Target, ...] | Row | int | None = None
    ) -> None:
        super().__init__()
        self.keeps_warnings = not any(isinstance(each, ast.TableName) for each in walk(statement))
        self.statement = statement
        self.slots = slots
        self.into = into


class CallRoutine(Instruction):
    """A CALL instruction.

    arguments  a slot number stands for the row stored there by `Pack`
    targets    for each argument, the variable that receives an OUT value; None if the argument is not a variable
    """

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
    """The instruction that ends a handler's body."""

    __slots__ = ()


class ClosedCursor(Instruction):
    """The instruction that resets a cursor to closed each time its block is entered."""

    __slots__ = ("cursor",)

    def __init__(self, cursor: int) -> None:
        super().__init__()
        self.cursor = cursor


class Open(Instruction):
    """An instruction that opens a cursor."""

    __slots__ = ("cursor", "query", "slots")

    def __init__(self, cursor: int, query: ast.QueryStatement, slots: tuple[Target, ...]) -> None:
        super().__init__()
        self.cursor = cursor
        self.query = query
        self.slots = slots


class Fetch(Instruction):
    """FETCH. `row` is a row variable that replaces `into`. `to` is the jump target at the end of the rows; 0 raises an error."""

    __slots__ = ("cursor", "into", "row", "to")

    def __init__(self, cursor: int, into: tuple[int, ...], row: Row | None = None) -> None:
        super().__init__()
        self.cursor = cursor
        self.into = into
        self.row = row
        self.to = 0


class FetchGroup(Instruction):
    """FETCH GROUP NEXT ROW, which loads the next row into an aggregate function's parameters."""

    __slots__ = ()


class Close(Instruction):
    __slots__ = ("cursor",)

    def __init__(self, cursor: int) -> None:
        super().__init__()
        self.cursor = cursor


class Signal(Instruction):
    """A SIGNAL or RESIGNAL instruction.  `condition` is None for a bare RESIGNAL."""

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
    """The instruction that raises an error named in CONDITIONS."""

    __slots__ = ("condition", "words")

    def __init__(self, condition: str, *words: str) -> None:
        super().__init__()
        self.condition = condition
        self.words = words


class Row:
    """A row variable, with a slot for each field that the body names, by lower-case name.

    fixed    it has no other fields
    refusal  the error for an assignment to a field
    named    a field's slot for each time that the body names it
    """

    __slots__ = ("fields", "fixed", "name", "named", "refusal")

    def __init__(self, name: str, *, fixed: bool = False, refusal: SqlError | None = None) -> None:
        self.name = name
        self.fields: dict[str, int] = {}
        self.named: list[int] = []
        self.fixed = fixed
        self.refusal = refusal


@mutable
class Code:
    """A compiled body.  `names` holds the slots' declared names, and `rows` the given row variables by lower-case name."""

    instructions: list[Instruction] = field(default_factory=list)
    names: list[str] = field(default_factory=list)
    cursors: int = 0
    rows: dict[str, Row] = field(default_factory=dict)
    returns: bool = False
    is_aggregate: bool = False
