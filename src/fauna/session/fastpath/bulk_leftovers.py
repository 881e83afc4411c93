"""The values of a bulk INSERT that C does not convert: literals that may warn, DEFAULT, and expressions such as NOW().

Such a value is computed by the plan of a one-row INSERT that has NULL in the other fields, so the ordinary rules apply to it.
The number of plans grows with the columns and the classes of literals, and not with their combinations in rows.
"""

from __future__ import annotations

from collections.abc import Callable
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.errors import SqlError
from fauna.execute.bulk_insert import Leftovers
from fauna.execute.engine import COMPILER
from fauna.execute.run import Args, Run
from fauna.ir.expressions import BoundSelect, Const, OutputColumn, SessionValue, Slot
from fauna.nodes import mutable
from fauna.parser import ast, parse
from fauna.parser.normalize import InsertFrame, Normalized, normalize_values
from fauna.parser.trees import walk
from fauna.plan.parameters import value_of
from fauna.plan.plan import CachedPlan
from fauna.plan.writing import InsertPlan
from fauna.session.digest_plans import plan_key, plan_of
from fauna.sql.bind.expressions.expression_text import with_arguments
from fauna.sql.functions.registry import FUNCTIONS
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

PLANS_MAX: Final = 256
_KEPT_ROWS_MAX: Final = 16_384
_CHARACTERS_MAX: Final = 16_384  # of a row's leftovers, which are parsed without a time limit
# The expressions that depend neither on other fields nor on other rows.
_NODES: Final = (ast.Literal, ast.Unary, ast.Binary, ast.IsTest, ast.Case, ast.UnitArg, ast.Cast, ast.ConvertUsing, ast.Collate)
_STEADY: Final = frozenset({
    "NOW", "CURDATE", "CURTIME", "UTC_TIMESTAMP", "UTC_DATE", "UTC_TIME", "UNIX_TIMESTAMP", "IF", "IFNULL", "NULLIF", "COALESCE",
    "ROUND", "TRUNCATE", "FLOOR", "CEIL", "CEILING", "ABS", "GREATEST", "LEAST",
})  # fmt: skip
_VOLATILE: Final = frozenset({"UUID", "UUID_SHORT", "SYS_GUID", "SYSDATE"})
_PARAMETERS: Final = (Slot, Const, SessionValue)

Compute = Callable[[Run, Args, list[Stored]], None]


class NotSeparable(Exception):
    """A signal that a value cannot be computed apart from its row, so the statement takes the general path."""


class _Program(NamedTuple):
    """The computation of some fields.  is_steady: equal arguments give equal values throughout the statement."""

    cached: CachedPlan
    compute: Compute
    is_query: bool = True
    is_steady: bool = False


@mutable
class _Row:
    """The programs and arguments for one text of leftovers.  `known` holds their results if these can be reused."""

    steps: list[tuple[_Program, Args]]
    uses: int = 0
    known: list[tuple[int, Stored]] | None = None


class LeftoverValues:
    """The leftovers of one statement.  `prepare` must have seen every row before the first call of `fill`."""

    def __init__(self, session: State, frame: InsertFrame, plan: InsertPlan, tail: Args, defaults: tuple[int, ...]) -> None:
        """Start without rows.  `defaults` are the places of the omitted columns whose default is computed for each row."""
        self._defaults = _Program(CachedPlan(plan), _computation(plan, defaults)) if defaults else None
        self._session = session
        self._frame = frame
        self._plan = plan
        self._tail = tuple(tail)
        self._programs: dict[tuple[tuple[int, ...], str], list[_Program]] = {}
        self._planned = 0
        self._rows: dict[Leftovers, _Row] = {}

    def prepare(self, leftovers: Leftovers) -> _Row:
        """Plan the leftovers of a row; those that need the engine share one query.  May raise NotSeparable or SqlError."""
        row = self._rows.get(leftovers)
        if row is None:
            steps = [self._step((place,), text, leftovers) for place, text in leftovers]
            if len(steps) > 1 and (queried := [each for each, step in zip(leftovers, steps, strict=True) if step[0].is_query]):
                # As in the general path, parameters are converted, and warn, before the query runs.
                places, texts = zip(*queried, strict=True)
                steps = [*[step for step in steps if not step[0].is_query], self._step(places, ",".join(texts), leftovers)]
            row = _Row(steps if self._defaults is None else [*steps, (self._defaults, self._tail)])
            if len(self._rows) < _KEPT_ROWS_MAX:
                self._rows[leftovers] = row
        return row

    def fill(self, run: Run, values: list[Stored], leftovers: Leftovers) -> None:
        """Compute the leftovers of a row into `values`."""
        row = self._rows.get(leftovers) or self.prepare(leftovers)
        if row.known is not None:
            for place, value in row.known:
                values[place] = value
            return
        warnings = run.context.warnings_count
        for program, args in row.steps:
            try:
                program.compute(run, args, values)
            except SqlError as problem:
                raise with_arguments(problem, list(args).copy) from None
        row.uses += 1
        if row.uses == 2 and run.context.warnings_count == warnings and not (run.context.muted or self._plan.triggered):
            found = [(place, values[place]) for place, _ in leftovers]
            if all(program.is_steady for program, _ in row.steps) and all(_is_small(value) for _, value in found):
                row.known = found

    def _step(self, places: tuple[int, ...], text: str, leftovers: Leftovers) -> tuple[_Program, Args]:
        """Return the program for the leftovers at `places`, whose texts are listed in `text`, and its arguments."""
        normalized = normalize_values(text, self._frame.flags) if len(text) <= _CHARACTERS_MAX else None
        if normalized is None:
            raise NotSeparable
        key, args = (places, normalized[0]), normalized[1] + self._tail
        for program in self._programs.get(key, ()):
            if program.cached.serves(args):
                return program, args
        program = self._program({place: each for place, each in leftovers if place in places}, args)
        self._programs.setdefault(key, []).append(program)
        return program, args

    def _program(self, fields: dict[int, str], args: Args) -> _Program:
        session, normalized = self._session, self._frame.with_row(fields)
        self._planned += 1
        if normalized is None or normalized.literals != args or self._planned > PLANS_MAX:
            raise NotSeparable
        may_vary = _may_vary(normalized, session.scope.flags)
        plan = plan_of(session, normalized, None)
        cached = session.instance.plans.kept(normalized.digest, plan_key(session), normalized)
        if cached is None or cached.plan is not plan or cached.spelling is not None or not isinstance(plan, InsertPlan):
            raise NotSeparable
        if plan.table is not self._plan.table or plan.notes != self._plan.notes or plan.requirements.calls or plan.sequences:
            raise NotSeparable
        if not plan.rows[0].nodes:
            raise NotSeparable
        is_query = not all(isinstance(plan.rows[0].nodes[place], _PARAMETERS) for place in fields)
        return _Program(cached, _computation(plan, tuple(fields)), is_query, not (is_query and may_vary))


_checked: Final[BoundedCache[tuple[bytes, int], bool]] = BoundedCache(1_024)


def _may_vary(insert: Normalized, flags: int) -> bool:
    """Return whether the row of an INSERT may have other values each time.  Raise NotSeparable unless each is independent."""
    key = sha256(insert.digest.encode()).digest(), flags
    found = _checked.get(key)
    if found is None:
        statement = parse(insert.text, flags, markers=False)
        assert isinstance(statement, ast.Insert)
        nodes = [node for node in walk(statement.rows) if isinstance(node, ast.Expr)]
        if not all(map(_is_separable, nodes)):
            raise NotSeparable
        found = any(node.name in _VOLATILE if isinstance(node, ast.Call) else node == ast.DefaultValue() for node in nodes)
        _checked.put(key, found)
    return found


def _is_small(value: Stored) -> bool:
    return not isinstance(value, (str, bytes)) or len(value) <= 256


def _is_separable(node: ast.Expr) -> bool:
    if not isinstance(node, ast.Call):
        return isinstance(node, _NODES) or node == ast.DefaultValue()
    function = FUNCTIONS.get(node.name)
    return node.schema is None and (node.name in _STEADY | _VOLATILE or function is not None and function.deterministic)


def _computation(plan: InsertPlan, places: tuple[int, ...]) -> Compute:
    """Return a function that computes only these values of the plan's row."""
    nodes = {place: plan.rows[0].nodes[place] for place in places}
    makers = [(place, value_of(node)) for place, node in nodes.items() if isinstance(node, _PARAMETERS)]

    def convert(run: Run, args: Args, values: list[Stored]) -> None:
        for place, make in makers:
            values[place] = make(args, run.supply)

    if len(makers) == len(nodes):
        return convert
    if plan.rows[0].distribution is not None:
        raise NotSeparable
    query = COMPILER.statement(BoundSelect(tuple([OutputColumn("", f"k{place}", node) for place, node in nodes.items()])))

    def evaluate(run: Run, args: Args, values: list[Stored]) -> None:
        (row,) = run.read(query, None, args, False, run.inline)
        for place, value in zip(places, row, strict=True):
            values[place] = value

    return evaluate
