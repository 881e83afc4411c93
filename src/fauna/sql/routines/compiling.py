"""Compilation of a body's syntax tree to `Code`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast import routines as tree
from fauna.parser.trees import walk
from fauna.sql.routines import code as to
from fauna.sql.routines.allowed import Place, must_be_allowed
from fauna.sql.routines.code import Code, Expression, Handler, Handlers, Instruction, Row, Target
from fauna.sql.routines.markers import with_markers
from fauna.sql.routines.names import Label, Names

INSTRUCTIONS_MAX: Final = 100_000
_NOT_INTEGERS: Final = frozenset("CHAR VARCHAR TEXT BLOB DATE TIME DATETIME TIMESTAMP DECIMAL FLOAT DOUBLE".split())
_NULL: Final = Expression(ast.Literal(ast.LiteralKind.NULL), ())


def compile_body(
    body: ast.Statement, place: Place, parameters: Sequence[tuple[str, ast.RowType | None]] = (),
    rows: Mapping[str, Row] | None = None, must_be_setting: Callable[[str], object] = lambda name: None,
    *, is_new: bool = False,
) -> Code:  # fmt: skip
    """Compile a body.

    parameters       the routine's parameters, in the first slots; a row parameter arrives as one value, and is in `Code.rows`
    rows             other row variables, such as a trigger's NEW and OLD; each gets a slot for every field that the body
                     names
    must_be_setting  raises error 1193 for an unknown system variable
    is_new           the body is being defined, so mistakes that a body stored by an earlier release may contain are refused
    """
    code = Code()
    names = Names(code)
    compiler = _Compiler(code, place, must_be_setting, is_new)
    compiler.parameters(parameters, names)
    for row in (rows or {}).values():
        names.declare_row(row)
        code.rows[row.name.lower()] = row
    compiler.statement(body, names.inner())
    if place.returns and not code.returns:
        raise error("SP_NORETURN", place.name)
    return code


class _Compiler:
    """The compiler's state.  `handlers` are those in scope for new instructions."""

    def __init__(self, code: Code, place: Place, must_be_setting: Callable[[str], object], is_new: bool) -> None:
        self._is_new = is_new
        self._code = code
        self._must_be_setting = must_be_setting
        self._place = place
        self._handlers: Handlers | None = None
        self._not_integers: set[Target] = set()
        self._row_types: dict[Row, ast.RowType] = {}
        self._defaults: dict[int, Expression] = {}

    def parameters(self, parameters: Sequence[tuple[str, ast.RowType | None]], names: Names) -> None:
        slots = [names.declare(name) if row_type is None else names.new_slot(name) for name, row_type in parameters]
        for slot, (name, row_type) in zip(slots, parameters, strict=True):
            if row_type is not None:
                row = self._code.rows[name.lower()] = self._row(name, row_type, names)
                self._add(to.Unpack(row, slot))

    # ── instructions ──

    @property
    def _next_address(self) -> int:
        return len(self._code.instructions)

    def _add(self, instruction: Instruction) -> int:
        if self._next_address >= INSTRUCTIONS_MAX:
            raise error("STACK_OVERRUN_NEED_MORE", INSTRUCTIONS_MAX)
        if isinstance(instruction, to.Declare) and isinstance(instruction.type, ast.TypeName):
            if instruction.type.name in _NOT_INTEGERS:
                self._not_integers.add(instruction.slot)
        instruction.handlers = self._handlers
        self._code.instructions.append(instruction)
        return self._next_address - 1

    def _land(self, *jumps: int) -> None:
        """Point these jumps at the next instruction."""
        for each in jumps:
            self._code.instructions[each].to = self._next_address  # type: ignore[attr-defined]

    def _resume_handlers_here(self, *instructions: int) -> None:
        """Make a CONTINUE handler resume here after an error in one of these instructions."""
        for each in instructions:
            self._code.instructions[each].after_error = self._next_address

    # ── expressions ──

    def _expression(self, node: ast.Expr, names: Names, *, checked: bool = True) -> Expression:
        marked, slots = with_markers(node, names)
        for part in walk(marked, without=(ast.Query,)) if self._is_new and checked else ():
            if isinstance(part, ast.Name) and names.row(part) is None:
                raise error("SP_UNDECLARED_VAR", part.parts[0])
        self._check_new(marked)
        rows = [self._row_named(part, names) for part in walk(marked, without=(ast.Query,)) if isinstance(part, ast.Name)]
        return Expression(marked, slots, {row.name.lower(): row for row in rows if row is not None})

    def _check_new(self, marked: object) -> None:
        """Refuse unknown system variables, and a LIMIT by a variable that is declared as something else than an integer."""
        for part in walk(marked) if self._is_new else ():
            if isinstance(part, ast.SystemVariable):
                self._must_be_setting(part.name)
            for value in (part.count, part.offset) if isinstance(part, ast.Limit) else ():
                if isinstance(value, ast.Variable) and value.target in self._not_integers:
                    raise error("WRONG_SPVAR_TYPE_IN_LIMIT")

    def _target(self, name: str, names: Names) -> Target:
        return names.must_find(name) if isinstance(name, tree.LocalName) else "@" + name

    # ── statements ──

    def statement(self, node: ast.Statement, names: Names) -> None:
        compile_ = _STATEMENTS.get(type(node))
        if compile_ is not None:
            compile_(self, node, names)
            return
        must_be_allowed(node, self._place)
        into: tuple[Target, ...] | Row | None = None
        if isinstance(node, ast.QueryStatement) and isinstance(node.query, ast.Select) and node.query.into_variables:
            into = self._targets(node.query.into_variables, names)
            lenient = () if isinstance(into, Row) else tuple([at for at, each in enumerate(into, 1) if isinstance(each, str)])
            node = ast.QueryStatement(replace(node.query, into_variables=()), is_into=True, lenient=lenient, in_utc=True)
        bound, slots = with_markers(node, names)
        self._check_new(bound)
        self._add(to.Run(bound, slots, into))

    def _targets(self, given: Sequence[str], names: Names) -> tuple[Target, ...] | Row:
        """Resolve assignment targets. A single row variable stands for all its fields."""
        if len(given) == 1 and isinstance(given[0], tree.LocalName):
            found = names.find(given[0])
            if isinstance(found, Row):
                return found
        return tuple([self._target(name, names) for name in given])

    def _all(self, nodes: Sequence[ast.Statement], names: Names) -> None:
        for node in nodes:
            self.statement(node, names)

    def _set(self, node: ast.SetStatement, names: Names) -> None:
        """Compile each item of SET separately, as MariaDB does."""
        for item in node.items:
            if isinstance(item, ast.SetUserVariable):
                self._add(to.AssignUser("@" + item.name, self._expression(item.value, names, checked=False)))
                continue
            if isinstance(item, ast.SetSystemVariable) and item.scope is None:
                parts = tuple(item.name.split("."))
                row = names.find(parts[0])
                if isinstance(row, Row) and row.refusal is not None:
                    raise row.refusal
                slot = names.slot(parts)
                if slot is not None:
                    value = self._defaults.get(slot, _NULL) if item.value is None else self._expression(item.value, names)
                    self._add(to.Assign(slot, parts[-1], value))
                    continue
                if isinstance(row, Row) and len(parts) == 1 and self._has_all_fields(row):
                    first = self._next_address
                    self._add(to.Unpack(row, self._packed(item.value or _NULL.node, names)))
                    self._resume_handlers_here(first)
                    continue
                if len(parts) > 1:
                    raise error("UNKNOWN_STRUCTURED_VARIABLE", parts[0])
            if isinstance(item, ast.SetSystemVariable):
                self._must_be_setting(item.name)
            alone = ast.SetStatement((item,))
            must_be_allowed(alone, self._place)
            self._add(to.Run(*with_markers(alone, names)))

    def _row_named(self, node: ast.Expr, names: Names) -> Row | None:
        found = names.row(node)
        return found if found is not None and self._has_all_fields(found) else None

    def _has_all_fields(self, row: Row) -> bool:
        """Tell whether a row variable is complete. NEW and OLD have only the fields that the body names."""
        return self._place.kind != "TRIGGER" or row not in self._code.rows.values()

    def _packed(self, node: ast.Expr, names: Names) -> int:
        """Compile a value for a whole row variable, and return the temporary slot that holds it."""
        slot, row = names.new_slot(""), self._row_named(node, names)
        if row is not None:
            self._add(to.Pack(slot, row))
        elif isinstance(node, ast.RowExpr):
            self._add(to.Pack(slot, tuple([self._expression(each, names) for each in node.items])))
        elif isinstance(node, ast.Subquery):
            self._add(to.Run(*with_markers(ast.QueryStatement(node.query, is_value=True, in_utc=True), names), slot))
        else:
            self._add(to.Keep(slot, self._expression(node, names)))
        return slot

    def _call(self, node: ast.CallProcedure, names: Names) -> None:
        must_be_allowed(node, self._place)
        first = self._next_address
        arguments: list[Expression | int] = []
        targets: list[Target | None] = []
        given_back: list[to.Unpack] = []
        for argument in node.args:
            row = self._row_named(argument, names)
            if row is not None or isinstance(argument, ast.RowExpr):
                slot = self._packed(argument, names)
                arguments.append(slot)
                targets.append(slot if row is not None else None)
                given_back += [to.Unpack(row, slot)] if row is not None else []
                continue
            arguments.append(self._expression(argument, names))
            if isinstance(argument, ast.UserVariable):
                targets.append("@" + argument.name)
            else:
                targets.append(names.slot(argument.parts) if isinstance(argument, ast.Name) else None)
        for instruction in (to.CallRoutine(node.name, tuple(arguments), tuple(targets)), *given_back):
            self._add(instruction)
        self._resume_handlers_here(*range(first, self._next_address))

    def _return(self, node: tree.Return, names: Names) -> None:
        if not self._place.returns:
            raise error("SP_BADRETURN")
        self._code.returns = True
        self._add(to.Return(self._expression(node.value, names)))

    # ── blocks ──

    def _block(self, node: tree.Block, names: Names) -> None:
        inner = names.inner()
        label = names.begin_label(node.label, None)
        around = self._handlers
        phase = 0  # variables and conditions, cursors, handlers
        ending: list[Handler] = []
        for declaration in node.declarations:
            if isinstance(declaration, tree.DeclareHandler):
                phase = 2
                ending.append(self._handler(declaration, inner, around))
            elif isinstance(declaration, tree.DeclareCursor):
                if phase == 2:
                    raise error("SP_CURSOR_AFTER_HANDLER")
                phase = 1
                self._cursor(declaration, inner)
            elif phase:
                raise error("SP_VARCOND_AFTER_CURSHNDLR")
            elif isinstance(declaration, tree.DeclareCondition):
                inner.declare_condition(declaration.name, declaration.condition)
            else:
                self._variables(declaration, inner)
        self._all(node.statements, inner)
        self._handlers = around
        for handler in ending:
            handler.block_end = self._next_address
        self._leave_to_here(names.end_label())
        del label

    def _leave_to_here(self, label: Label) -> None:
        self._land(*label.leaving)

    def _variables(self, node: tree.DeclareVariables, names: Names) -> None:
        model = self._row_named(ast.Name(node.type.name), names) if isinstance(node.type, tree.TypeOf) else None
        type_ = self._row_types.get(model, node.type) if model is not None else node.type
        if isinstance(type_, ast.RowType):
            packed = self._packed(node.default, names) if node.default is not None else None
            for name in node.names:
                row = self._row(name, type_, names)
                if packed is not None:
                    self._add(to.Unpack(row, packed))
            return
        default = self._expression(node.default, names) if node.default is not None else None
        slots = []
        for name in node.names:
            slots.append(names.declare(name))
        first: int | None = None
        for name, slot in zip(node.names, slots, strict=True):
            given = default if first is None or default is None else Expression(ast.Variable(0, "", first), (first,))
            self._add(to.Declare(slot, name, self._type(node.type, names), given))
            self._defaults[slot] = default or _NULL
            first = slot if first is None else first

    def _type(self, type_: Any, names: Names) -> Any:
        """Resolve TYPE OF a variable to that variable's slot; return other types unchanged."""
        if isinstance(type_, tree.TypeOf) and len(type_.name) == 1:
            slot = names.slot(type_.name)
            if slot is None:
                raise error("SP_UNDECLARED_VAR", type_.name[0])
            return slot
        return type_

    def _row(self, name: str, type_: ast.RowType, names: Names) -> Row:
        row = Row(name, fixed=not type_.like)
        self._row_types[row] = type_
        for field, field_type in type_.fields:
            if field.lower() in row.fields:
                raise error("DUP_FIELDNAME", field)
            slot = row.fields[field.lower()] = names.new_slot(field)
            self._add(to.Declare(slot, field, field_type, None))
        like = type_.like
        cursor = names.cursor(like.name) if like is not None and like.schema is None and names.has_cursor(like.name) else None
        names.declare_row(row)
        if cursor is not None:
            seen = cursor.seen.inner()
            for parameter, parameter_type in cursor.declared.parameters:
                self._add(to.Declare(seen.declare(parameter), parameter, parameter_type, None))
            self._add(to.DeclareRow(row, *with_markers(ast.QueryStatement(cursor.declared.query), seen)))
        elif like is not None:
            self._add(to.DeclareRow(row, like))
        return row

    def _cursor(self, node: tree.DeclareCursor, names: Names) -> None:
        if isinstance(node.query, ast.Select) and node.query.into_variables:
            raise error("SP_BAD_CURSOR_SELECT")
        self._add(to.ClosedCursor(names.declare_cursor(node).number))

    def _handler(self, node: tree.DeclareHandler, names: Names, around: Handlers | None) -> Handler:
        """Compile a handler's body in place, with a jump over it.  The handlers of its own block do not apply inside it."""
        handler = Handler(tuple([names.condition(each) for each in node.conditions]), node.continues)
        over = self._add(to.Jump())
        own = self._handlers if self._handlers is not around else None
        self._handlers = around
        handler.entry = self._next_address
        self.statement(node.body, names.inner(in_handler=True))
        self._add(to.EndHandler())
        self._handlers = own or Handlers(around)
        conditions = [*handler.conditions, *[each for other in self._handlers.own for each in other.conditions]]
        if self._is_new and len(set(conditions)) < len(conditions):
            raise error("SP_DUP_HANDLER")
        self._handlers.own.append(handler)
        self._land(over)
        return handler

    # ── control ──

    def _if(self, node: tree.If, names: Names) -> None:
        ends: list[int] = []
        tests: list[int] = []
        for condition, statements in node.branches:
            tests.append(self._add(to.JumpUnless(self._expression(condition, names))))
            self._all(statements, names)
            ends.append(self._add(to.Jump()))
            self._land(tests[-1])
        self._all(node.otherwise, names)
        self._land(*ends)
        self._resume_handlers_here(*tests)

    def _case(self, node: tree.CaseStatement, names: Names) -> None:
        ends: list[int] = []
        tests: list[int] = []
        slot = -1
        if node.operand is not None:
            slot = names.new_slot("")
            tests.append(self._add(to.Keep(slot, self._expression(node.operand, names))))
        for value, statements in node.branches:
            test = self._expression(value, names)
            if slot >= 0:
                test = Expression(ast.Binary("=", ast.Variable(len(test.slots), "", slot), test.node), (*test.slots, slot))
            tests.append(self._add(to.JumpUnless(test)))
            self._all(statements, names)
            ends.append(self._add(to.Jump()))
            self._land(tests[-1])
        if node.otherwise is None:
            tests.append(self._add(to.Fail("SP_CASE_NOT_FOUND")))
        else:
            self._all(node.otherwise, names)
        self._land(*ends)
        self._resume_handlers_here(*tests)

    def _loop(self, node: tree.Loop, names: Names) -> None:
        start = self._next_address
        label = names.begin_label(node.label, start)
        tests: list[int] = []
        if node.while_ is not None:
            tests.append(self._add(to.JumpUnless(self._expression(node.while_, names))))
        self._all(node.statements, names)
        if node.until is not None:
            tests.append(self._add(to.JumpUnless(self._expression(node.until, names), start)))
        else:
            self._add(to.Jump(start))
            self._land(*tests)
        self._resume_handlers_here(*tests)
        self._leave_to_here(names.end_label())
        del label

    def _for_range(self, node: tree.ForRange, names: Names) -> None:
        """Compile a FOR loop over a range. It declares its integer variable, and evaluates both bounds once."""
        inner = names.inner()
        low, high = self._expression(node.low, names), self._expression(node.high, names)
        last = inner.new_slot("")
        slot = inner.declare(node.variable)
        integer = ast.TypeName("BIGINT")
        self._add(to.Declare(slot, node.variable, integer, high if node.reverse else low))
        self._add(to.Declare(last, "[upper_bound]", integer, low if node.reverse else high))
        self._must_have_value(slot, node.variable)
        self._must_have_value(last, "[target_bound]")
        over = self._add(to.Jump())
        next_round = self._next_address
        label = names.begin_label(node.label, next_round)
        step = ast.Binary("-" if node.reverse else "+", ast.Marker(0), ast.Literal(ast.LiteralKind.INTEGER, 1))
        self._add(to.Assign(slot, node.variable, Expression(step, (slot,))))
        self._land(over)
        test = self._add(
            to.JumpUnless(Expression(ast.Binary(">=" if node.reverse else "<=", ast.Marker(0), ast.Marker(1)), (slot, last)))
        )
        self._all(node.statements, inner)
        self._add(to.Jump(next_round))
        self._land(test)
        self._leave_to_here(names.end_label())
        del label

    def _must_have_value(self, slot: int, name: str) -> None:
        has_one = self._add(to.JumpUnless(Expression(ast.IsTest(ast.Marker(0), "NULL", False), (slot,))))
        self._add(to.Fail("BAD_NULL", name))
        self._land(has_one)

    def _for_rows(self, node: tree.ForRows, names: Names) -> None:
        """Compile a FOR loop over a cursor. Its variable has a field for each column."""
        inner = names.inner()
        if node.query is not None:
            number = inner.new_cursor()
            query, slots = with_markers(ast.QueryStatement(node.query, in_utc=True), names)
            self._add(to.ClosedCursor(number))  # a LEAVE or a handler may have left the loop
            self._add(to.Open(number, query, slots))
        else:
            number = names.cursor(node.cursor).number
            self._open(tree.OpenCursor(node.cursor, node.arguments), names)
        row = Row(node.variable, fixed=False)
        inner.declare_row(row)
        start = self._next_address
        label = names.begin_label(node.label, start)
        fetch = self._add(to.Fetch(number, (), row))
        self._all(node.statements, inner)
        self._add(to.Jump(start))
        self._land(fetch)
        self._leave_to_here(names.end_label())
        self._add(to.Close(number))
        self._code.instructions[fetch].after_error = self._next_address  # a cursor that failed to open would fail every FETCH
        del label

    def _leave(self, node: tree.Leave, names: Names) -> None:
        names.label(node.label, "LEAVE").leaving.append(self._add(to.Jump()))

    def _iterate(self, node: tree.Iterate, names: Names) -> None:
        next_round = names.label(node.label, "ITERATE").next_round
        assert next_round is not None
        self._add(to.Jump(next_round))

    # ── cursors ──

    def _open(self, node: tree.OpenCursor, names: Names) -> None:
        cursor = names.cursor(node.name)
        declared = cursor.declared
        if len(declared.parameters) != len(node.arguments):
            raise error("WRONG_PARAMCOUNT_TO_CURSOR", node.name)
        seen = cursor.seen.inner()
        first = self._next_address
        # Each argument is an instruction of its own, so that a wait in the query does not evaluate it again.
        for (name, type_), value in zip(declared.parameters, node.arguments, strict=True):
            self._add(to.Declare(seen.declare(name), name, type_, self._expression(value, names)))
        query, slots = with_markers(ast.QueryStatement(declared.query, in_utc=True), seen)
        self._add(to.Open(cursor.number, query, slots))
        self._resume_handlers_here(*range(first, self._next_address))

    def _fetch(self, node: tree.FetchCursor, names: Names) -> None:
        number = names.cursor(node.name).number
        first = names.find(node.into[0])
        if len(node.into) == 1 and isinstance(first, Row):
            self._add(to.Fetch(number, (), first))
            return
        self._add(to.Fetch(number, tuple([names.must_find(name) for name in node.into])))

    def _fetch_group(self, node: tree.FetchGroup, names: Names) -> None:
        if not self._place.returns:
            raise error("NOT_AGGREGATE_FUNCTION")
        self._code.is_aggregate = True
        self._add(to.FetchGroup())

    def _close(self, node: tree.CloseCursor, names: Names) -> None:
        self._add(to.Close(names.cursor(node.name).number))

    # ── conditions ──

    def _signal(self, node: tree.SignalCondition, names: Names) -> None:
        condition = names.condition(node.condition) if node.condition is not None else None
        if condition is not None and condition.kind != "SQLSTATE":
            raise error("SIGNAL_BAD_CONDITION_TYPE")
        items = tuple([(name, self._expression(value, names)) for name, value in node.items])
        self._add(to.Signal(condition, items, node.again))

    def _diagnose(self, node: tree.GetDiagnostics, names: Names) -> None:
        number = self._expression(node.number, names, checked=False) if node.number is not None else None
        items = [(name if name.startswith("@") else names.must_find(name), what) for name, what in node.items]
        self._add(to.Diagnose(number, tuple(items)))


_STATEMENTS: Final[dict[type[ast.Statement], Callable[[_Compiler, Any, Names], None]]] = {
    tree.Block: _Compiler._block,
    tree.If: _Compiler._if,
    tree.CaseStatement: _Compiler._case,
    tree.Loop: _Compiler._loop,
    tree.ForRange: _Compiler._for_range,
    tree.ForRows: _Compiler._for_rows,
    tree.Leave: _Compiler._leave,
    tree.Iterate: _Compiler._iterate,
    tree.Return: _Compiler._return,
    tree.OpenCursor: _Compiler._open,
    tree.FetchCursor: _Compiler._fetch,
    tree.FetchGroup: _Compiler._fetch_group,
    tree.CloseCursor: _Compiler._close,
    tree.SignalCondition: _Compiler._signal,
    tree.GetDiagnostics: _Compiler._diagnose,
    ast.SetStatement: _Compiler._set,
    ast.CallProcedure: _Compiler._call,
}
