"""The verdict on a bound statement: whether everything in it is on the allow-list.

MariaDB gets the statement's text, so the syntax is judged, with the types that binding has found for it.  A verdict holds for
all statements of one digest, because it depends on the values of literals and parameters only through its guards.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final, NamedTuple

from fauna.catalog.collation_revisions import public_name
from fauna.catalog.mariadb import code_pattern, has_uneven_weights, is_padded
from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import ColumnRef, Const, Op, Slot, Typed
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import SessionScope
from fauna.sql.bind.expressions.forms import column_form
from fauna.sql.bind.trace import Trace
from fauna.sql.pass_through import allow_list as listed
from fauna.sql.pass_through import tie_breaks
from fauna.sql.pass_through.allow_list import Entry
from fauna.sql.pass_through.operands import Operand, letter_of, operand_of
from fauna.sqltypes import Kind

_PLAIN: Final = SessionScope()
_OTHER_MODES: Final = frozenset({"TIME_ROUND_FRACTIONAL", "ALLOW_INVALID_DATES", "NO_UNSIGNED_SUBTRACTION"})
_ZERO_MODES: Final = ("NO_ZERO_DATE", "NO_ZERO_IN_DATE")
_OF_QUERIES: Final = listed.EVERYWHERE | listed.IN_STATEMENTS | listed.IN_QUERIES
_OF_WRITES: Final = listed.EVERYWHERE | listed.IN_STATEMENTS
_OF_DEFINITIONS: Final = listed.EVERYWHERE | listed.IN_DEFINITIONS
_CHOOSERS: Final = frozenset({"COALESCE", "IFNULL", "IF", "NULLIF"})
_EQUALITIES: Final = frozenset({"=", "<=>", "<>"})
_COMPARISONS: Final = _EQUALITIES | {"<", "<=", ">", ">="}
_LITERALS: Final = {ast.LiteralKind.INTEGER: "i", ast.LiteralKind.STRING: "s"}
_PREFIXES: Final = {"-": "NEGATE", "!": "NOT", "NOT": "NOT"}
_CASTS: Final = {"DECIMAL": "CAST_DECIMAL", "CHAR": "CAST_CHAR", "DATE": "CAST_DATE", "BIGINT": "CAST_SIGNED"}
_CASE_SENSITIVE: Final = "utf8mb4_0900_as_cs"  # MariaDB's regular expressions ignore case under its replacement


class BoundStatement(NamedTuple):
    """A statement with what binding has made of it.

    tables      the tables that it reads
    fixed_zone  the session's time zone has one offset
    normalized  its literals are arguments, whose values differ between executions; otherwise only its parameters are
    """

    statement: ast.Statement
    trace: Trace
    scope: SessionScope
    tables: Sequence[Table] = ()
    fixed_zone: bool = True
    normalized: bool = False
    database: str | None = None


class Guard(NamedTuple):
    """A condition on one execution: the text of this literal or parameter matches, or it is NULL."""

    argument: int
    text: re.Pattern[str]


class Verdict(NamedTuple):
    """Whether MariaDB may compute a statement.

    unlisted      the first part that is not on the allow-list, or ""
    is_harmless   whatever its types, it has nothing with which a short text can crash or stall MariaDB
    returns_bits  it has a BIT column, which MariaDB sends as bytes or as digits
    reads_views   it reads a view, whose definer needs privileges too
    tie_break     the sort keys that its text must get; see `tie_breaks`
    """

    unlisted: str
    is_harmless: bool = False
    guards: tuple[Guard, ...] = ()
    returns_bits: bool = False
    reads_views: bool = False
    tie_break: str = ""

    def admits(self, texts: Callable[[int], Iterable[str]]) -> bool:
        """Check the guards.  texts: gives an argument's values, of which NULL has none and a long IN list many."""
        return all(guard.text.fullmatch(text) for guard in self.guards for text in texts(guard.argument))


class _Unlisted(Exception):
    """The signal that a part is not on the allow-list."""


def verdict_of(bound: BoundStatement) -> Verdict:
    """Judge a query, an INSERT, an UPDATE or a DELETE."""
    is_harmless = all(map(_is_harmless, walk((bound.statement, *bound.trace.stored))))
    is_harmless = is_harmless and not any(_column_letter(table, column) == "g" for _, table, column in bound.trace.stores)
    judge = _Statements(bound)
    try:
        judge.statement()
    except _Unlisted as found:
        return Verdict(str(found), is_harmless, tie_break=judge.tie_break)
    except RecursionError:
        return Verdict("its depth", is_harmless)
    return Verdict("", is_harmless, tuple(judge.guards), judge.returns_bits, bool(bound.trace.stored), judge.tie_break)


def unlisted_in_definition(expr: ast.Expr, trace: Trace, table: Table, column: Column | None) -> str:
    """Return the first part of a CHECK, or of this generated column's expression, that is not on the allow-list; or ""."""
    judge = _Expressions(trace, _OF_DEFINITIONS, listed.COMPARED_IN_DEFINITIONS, fixed_zone=False)
    try:
        value = judge.value(expr)
        if column is None:
            judge.apply("IS_TRUE", [value], expr)
        elif value.letter != "N":
            target = _column_letter(table, column)
            keeps_digits = value.letter == "m" and judge.chooses_stored and column.sql_type.kind in (Kind.CHAR, Kind.VARCHAR)
            is_copy = value.is_column and value.type == column.sql_type
            _require(is_copy or keeps_digits or target in listed.GENERATED_STORES.get(value.letter, ""), "this column type")
    except _Unlisted as found:
        return str(found)
    return ""


def _is_harmless(node: object) -> bool:
    if isinstance(node, (ast.Call, ast.AggregateCall)):
        return node.name in _OF_QUERIES or node.name in _CHOOSERS or node.name == "GROUP_CONCAT"
    if isinstance(node, ast.Cast):
        return node.to.name in _CASTS and node.to.charset is None
    if isinstance(node, ast.DerivedTable):
        return node.alias != ast.PARENTHESIZED  # MariaDB 10.11 crashes on `(SELECT … LIMIT 1) ORDER BY (SELECT …)`
    return not isinstance(node, (ast.Match, ast.WindowCall))


def _column_letter(table: Table, column: Column, *, fixed_zone: bool = False) -> str:
    return letter_of(column.sql_type, column_form(table, column), fixed_zone=fixed_zone)


def _require(condition: object, part: str | ast.Expr) -> None:
    if not condition:
        raise _Unlisted(part if isinstance(part, str) else _described(part))


def _described(node: ast.Expr) -> str:
    """Describe a node briefly: a statement may be large."""
    if isinstance(node, (ast.Call, ast.AggregateCall)):
        return "->" if isinstance(node, ast.Call) and node.written == "->" else f"{node.name}()"
    return node.op if isinstance(node, (ast.Binary, ast.Unary)) else type(node).__name__.upper()


class _Expressions:
    """The judge of expressions over one row.  Its methods raise _Unlisted.

    chooses_stored  the expression that was judged last chooses among integers and stored DECIMAL values
    """

    def __init__(self, trace: Trace, entries: dict[str, Entry], compared: dict[str, str], *, fixed_zone: bool) -> None:
        self.guards: dict[Guard, None] = {}
        self.chooses_stored = False
        self._trace = trace
        self._entries = entries
        self._compared = compared
        self._fixed_zone = fixed_zone
        self._has_arguments = False  # literals are arguments, and not part of a stored text
        self._rules: dict[type, Callable[[Any], object]] = {
            ast.Name: lambda node: None, ast.Literal: lambda node: None, ast.Unary: self._unary, ast.Binary: self._binary,
            ast.IsTest: self._is, ast.Between: self._between, ast.InList: self._in_list, ast.Like: self._like,
            ast.Case: self._case, ast.Cast: self._cast, ast.Collate: self._collate, ast.Call: self._call,
        }  # fmt: skip

    def value(self, node: ast.Expr) -> Operand:
        """Judge an expression, and return its class."""
        if isinstance(node, ast.UnitArg):
            return Operand("K", fixed=node.name)
        rule = self._rules.get(type(node))
        if rule is None:
            raise _Unlisted(_described(node))
        made = rule(node)
        self.chooses_stored = made is True
        if isinstance(made, Operand):
            return made
        found = self._trace.values.get(id(node))
        if found is None:  # the binder has used a literal's value, or has rewritten the syntax
            _require(isinstance(node, ast.Literal) and node.kind in _LITERALS, node)
            assert isinstance(node, ast.Literal)
            return self._written(node, Operand(_LITERALS[node.kind]))
        operand = self._classified(found[1])
        is_quotient = (
            isinstance(node, ast.Binary) and node.op == "/" or isinstance(node, ast.AggregateCall) and node.name == "AVG"
        )
        return self._written(node, operand._replace(letter="q") if is_quotient and operand.letter in "dm" else operand)

    def _classified(self, node: Typed) -> Operand:
        return operand_of(node, fixed_zone=self._fixed_zone)

    def _written(self, node: ast.Expr, operand: Operand) -> Operand:
        """Mark a literal or a parameter as such.  Guards ignore a sign."""
        if isinstance(node, ast.Unary) and node.op == "-" and isinstance(node.operand, ast.Literal):
            node, operand = node.operand, operand._replace(letter="d") if operand.letter == "m" else operand
        if isinstance(node, ast.Marker):
            return operand._replace(argument=node.index)
        if not isinstance(node, ast.Literal):
            return operand
        if node.index is not None and self._has_arguments:
            return operand._replace(argument=node.index)
        return operand._replace(fixed=str(int(node.kind is ast.LiteralKind.TRUE) if node.value is None else node.value))

    # ── the allow-list ──

    def apply(self, name: str, operands: Sequence[Operand], node: ast.Expr) -> None:
        entry = self._entries.get(name)
        if entry is None:
            raise _Unlisted(_described(node))
        _require(entry.takes("".join([each.letter for each in operands])), f"{_described(node)} on these types")
        for place, text in entry.texts:
            if place < len(operands):
                self._guard(operands[place], text, node)

    def _guard(self, operand: Operand, text: str, node: ast.Expr) -> None:
        if operand.argument is not None:
            self.guards[Guard(operand.argument, listed.matcher(text))] = None
        else:
            is_listed = operand.fixed is not None and listed.matcher(text).fullmatch(operand.fixed)
            _require(is_listed, f"{_described(node)} with this argument")

    def _compare(self, operands: Sequence[Operand], node: ast.Expr, *, is_equality: bool) -> None:
        given = [each for each in operands if each.letter != "N"]
        values, constants = [each for each in given if not each.is_constant], [each for each in given if each.is_constant]
        if not values:
            _require(re.fullmatch("[iud]*|s*", "".join([each.letter for each in given])), f"{_described(node)} on these types")
            return
        letters, of_constants = {each.letter for each in values}, {each.letter for each in constants}
        is_listed = any(letters.issubset(one) and of_constants.issubset(other) for one, other in self._compared.items())
        is_listed = (
            is_listed and (is_equality or letters.isdisjoint("eo")) and self._are_comparable(values, is_equality=is_equality)
        )
        _require(is_listed, f"{_described(node)} on these types")
        for constant in constants:
            if (text := self._constant_text(values, constant)) is not None:
                self._guard(constant, text, node)

    def _are_comparable(self, values: Sequence[Operand], *, is_equality: bool) -> bool:
        return True

    def _constant_text(self, values: Sequence[Operand], constant: Operand) -> str | None:
        return None if constant.letter == "d" else listed.constant_text(values, constant)  # no index is searched

    # ── syntax ──

    def _values(self, nodes: Iterable[ast.Expr | None]) -> list[Operand]:
        return [self.value(each) for each in nodes if each is not None]

    def _unary(self, node: ast.Unary) -> None:
        self.apply(_PREFIXES.get(node.op, ""), [self.value(node.operand)], node)

    def _binary(self, node: ast.Binary) -> Operand | None:
        if node.op in ("AND", "OR"):
            self.apply(node.op, self._values(_terms(node)), node)
            return Operand("i")
        if node.op in _COMPARISONS:
            self._compare_rows([node.left, node.right], node, is_equality=node.op in _EQUALITIES)
            return Operand("i")
        operands = self._values([node.left, node.right])
        is_misread = node.op == "REGEXP" and any(public_name(each.type.collation) == _CASE_SENSITIVE for each in operands)
        _require(not is_misread, f"REGEXP under {_CASE_SENSITIVE}")
        self.apply(node.op, operands, node)
        return None

    def _compare_rows(self, sides: Sequence[ast.Expr], node: ast.Expr, *, is_equality: bool) -> None:
        self._compare(self._values(sides), node, is_equality=is_equality)

    def _is(self, node: ast.IsTest) -> None:
        self.apply("IS_NULL" if node.what == "NULL" else "IS_TRUE", [self.value(node.operand)], node)

    def _between(self, node: ast.Between) -> None:
        self._compare(self._values([node.operand, node.low, node.high]), node, is_equality=False)

    def _in_list(self, node: ast.InList) -> None:
        self._compare_rows([node.operand, *node.items], node, is_equality=True)

    def _like(self, node: ast.Like) -> None:
        text, pattern = self._values([node.operand, node.pattern])
        _require(text.letter in "sc" and pattern.letter in "sc", "LIKE on these types")
        self._compare([text, pattern], node, is_equality=False)
        if node.escape is not None:
            self._guard(self.value(node.escape), r"[!#/\\|]", node)

    def _case(self, node: ast.Case) -> bool:
        tests = self._values([test for test, _ in node.whens])
        if node.operand is None:
            self.apply("IS_TRUE", tests, node)
        else:
            self._compare([self.value(node.operand), *tests], node, is_equality=True)
        return self._choose(self._values([*[value for _, value in node.whens], node.default]), node)

    def _choose(self, values: Sequence[Operand], node: ast.Expr) -> bool:
        """Judge the branches of a choice, and tell whether none is a computed DECIMAL."""
        self.apply(listed.CHOICE, values, node)
        _require(len({each.type.scale for each in values if each.letter == "T"}) < 2, f"{_described(node)} on these types")
        has_null_parameter = any(each.letter == "N" and each.argument is not None for each in values)
        _require(not (has_null_parameter and any(each.letter == "u" for each in values)), node)  # MariaDB makes it a DECIMAL
        return all(each.letter in "idN" for each in values)

    def _collate(self, node: ast.Collate) -> None:
        self.apply("COLLATE", [self.value(node.operand)], node)

    def _cast(self, node: ast.Cast) -> None:
        _require(node.to.charset in (None, "utf8mb4"), "this CAST")
        name = _CASTS.get(node.to.name, "")
        self.apply("CAST_UNSIGNED" if name == "CAST_SIGNED" and node.to.unsigned else name, [self.value(node.operand)], node)

    def _call(self, node: ast.Call) -> bool:
        _require(node.schema is None and (node.name in _CHOOSERS or node.name in self._entries), node)
        operands = self._values(node.args)
        if node.name in ("DATE_ADD", "DATE_SUB") and operands[-1].fixed in ("YEAR", "MONTH", "WEEK"):
            self._guard(operands[1], r"\d{1,6}", node)  # MariaDB keeps the low bits of a larger number
        if node.name not in _CHOOSERS:
            self.apply(node.name, operands, node)
            return False
        if node.name == "IF":
            self.apply("IS_TRUE", [operands.pop(0)], node)
        elif node.name == "NULLIF":
            self._compare(operands, node, is_equality=True)
            operands.pop()
        return self._choose(operands, node)


def _terms(chain: ast.Binary) -> Iterable[ast.Expr]:
    """Yield the terms of a AND b AND c … without recursion: there may be thousands."""
    waiting: list[ast.Expr] = [chain]
    while waiting:
        node = waiting.pop()
        if isinstance(node, ast.Binary) and node.op == chain.op:
            waiting += node.right, node.left
        else:
            yield node


class _Statements(_Expressions):
    """The judge of a statement, whose expressions may also have parameters, rows, aggregates and subqueries."""

    def __init__(self, bound: BoundStatement) -> None:
        is_query = isinstance(bound.statement, ast.QueryStatement)
        super().__init__(bound.trace, _OF_QUERIES if is_query else _OF_WRITES, listed.COMPARED, fixed_zone=bound.fixed_zone)
        self.returns_bits = False
        self.tie_break = ""
        self._bound = bound
        self._refuses_zero_dates = not bound.scope.sql_mode.isdisjoint(_ZERO_MODES)
        self._nodes = {type(node) for node in walk((bound.statement, *bound.trace.stored))}
        self._rules |= {
            ast.Marker: lambda node: None, ast.InsertedValue: lambda node: None, ast.AggregateCall: self._aggregate,
            ast.Literal: self._literal, ast.Subquery: self._subquery, ast.Exists: self._exists, ast.InQuery: self._in_query,
        }  # fmt: skip

    def statement(self) -> None:
        bound, scope = self._bound, self._bound.scope
        has_plain_settings = scope.div_precision_increment == _PLAIN.div_precision_increment and not scope.functions.regex_flags
        has_plain_limits = not scope.safe_updates and scope.max_join_size is None
        _require(has_plain_settings and has_plain_limits and not scope.sql_mode & _OTHER_MODES, "a setting")
        for query in bound.trace.stored:
            self._query(query)
        self._has_arguments = bound.normalized
        match bound.statement:
            case ast.QueryStatement(query):
                self.tie_break = self._tie_break(query)
                self._returned(self._query(query, is_outermost=True))
            case ast.Insert() as insert:
                self._insert(insert)
            case ast.Update() as update:
                self._update(update)
            case ast.Delete() as delete:
                _require(len(delete.targets) < 2, "a DELETE from several tables")
                self._search(delete)
                self._returning(delete.returning)
            case _:
                raise _Unlisted("this kind of statement")
        for value, table, column in bound.trace.stores:
            self._store(value, table, column)

    # ── expressions ──

    def apply(self, name: str, operands: Sequence[Operand], node: ast.Expr) -> None:
        super().apply(name, operands, node)
        if name in listed.COPY_DATES:
            self._copied(operands, node)

    def _copied(self, values: Iterable[Operand], part: str | ast.Expr) -> None:
        """Refuse dates under a mode in which the engines treat a stored zero date differently."""
        _require(not (self._refuses_zero_dates and any(each.letter in "DT" and not each.is_constant for each in values)), part)

    def _are_comparable(self, values: Sequence[Operand], *, is_equality: bool) -> bool:
        """Tell whether no index can change the result, as it does by converting one value to the type of the other."""
        if len({each.type.collation for each in values if each.letter in "sceo"}) > 1:
            return False
        if not all(each.is_column for each in values if each.letter == "c"):
            return False
        has_indexes = is_equality and any(each.is_column for each in values)
        return not has_indexes or len({(each.letter in "DfF", each.letter == "F", each.type.scale) for each in values}) == 1

    def _constant_text(self, values: Sequence[Operand], constant: Operand) -> str | None:
        return listed.constant_text(values, constant)

    def _compare(self, operands: Sequence[Operand], node: ast.Expr, *, is_equality: bool) -> None:
        super()._compare(operands, node, is_equality=is_equality)
        constants = [each for each in operands if each.is_constant and each.letter != "N"]
        for column in [each for each in operands if each.may_have_index and each.letter in "scoy"]:
            # An index is searched for one value if the bounds are equal in their own collation.
            is_finer = any(each.type.collation != column.type.collation for each in constants)
            _require(not (isinstance(node, ast.Between) and is_finer), "BETWEEN in the column's collation")
            is_exact = isinstance(node, ast.Like) or is_equality and not has_uneven_weights(column.type.collation)
            for constant in constants if is_padded(column.type) and not is_exact else ():
                self._guard(constant, code_pattern(column.type.length), node)

    def _compare_rows(self, sides: Sequence[ast.Expr], node: ast.Expr, *, is_equality: bool) -> None:
        rows = [side.items for side in sides if isinstance(side, ast.RowExpr)]
        if len(rows) < len(sides):
            super()._compare_rows(sides, node, is_equality=is_equality)
            return
        for column in zip(*rows, strict=True):
            operands = self._values(column)
            # MariaDB converts neither numbers nor character sets in a list of rows.
            charsets = {each.type.collation.partition("_")[0] for each in operands if each.letter in "sc"}
            is_plain = re.fullmatch("[iu]+|[sc]+", "".join([each.letter for each in operands]))
            _require(is_plain and len(charsets) < 2, "a comparison of rows")
            self._compare(operands, node, is_equality=is_equality)

    def _call(self, node: ast.Call) -> bool:
        _require(node.written != "->", node)  # it has MySQL's JSON type, which MariaDB lacks
        return super()._call(node)

    def _literal(self, node: ast.Literal) -> None:
        _require(node.charset in (None, "binary", "utf8mb4", "utf8mb3", "utf8"), "a character set introducer")

    def _aggregate(self, node: ast.AggregateCall) -> None:
        operands = self._values(node.args)
        self.apply(node.name, operands, node)
        if node.distinct:
            self._keys(operands)

    def _subquery(self, node: ast.Subquery) -> Operand:
        value, *others = self._query(node.query)
        _require(not others and value.letter in "iudmfscDTtyN", "this subquery")
        self._copied([value], node)
        return Operand(value.letter, value.type)

    def _exists(self, node: ast.Exists) -> Operand:
        query = node.query
        if isinstance(query, ast.Select) and not (query.distinct or query.group_by or query.order_by):  # `*` has no effect
            query = replace(query, items=tuple([item for item in query.items if not isinstance(item.expr, ast.Star)]))
        self._query(query)
        return Operand("i")

    def _in_query(self, node: ast.InQuery) -> Operand:
        value, *others = self._query(node.query)
        operand = self.value(node.operand)
        _require(not others and _are_alike(operand, value), "IN with this subquery")
        self._compare([operand, Operand(value.letter, value.type, value.is_column)], node, is_equality=True)
        return Operand("i")

    # ── queries ──

    def _query(self, query: ast.Query, *, is_outermost: bool = False) -> list[Operand]:
        """Judge a query, and return the classes of its columns."""
        if not isinstance(query, (ast.Select, ast.SetOperation)):
            raise _Unlisted("VALUES as a query")
        self._with(query.with_)
        self._limit(query.limit)
        if isinstance(query, ast.Select):
            return self._select(query, is_outermost=is_outermost)
        left, right = self._query(query.left), self._query(query.right)
        _require(query.op == "UNION" and all(map(_are_alike, left, right, strict=True)), f"this {query.op}")
        _require(all(isinstance(each.expr, (ast.Name, ast.Literal)) for each in query.order_by), "this ORDER BY")
        columns = [
            Operand(one.letter, one.type, one.is_column and other.is_column) for one, other in zip(left, right, strict=True)
        ]
        if query.order_by or not query.all:
            self._keys(columns)
        return columns

    def _select(self, select: ast.Select, *, is_outermost: bool) -> list[Operand]:
        _require(not (select.rollup or select.windows or select.into_variables or select.into_outfile), "a clause of SELECT")
        if select.source is not None:
            self._source(select.source)
        self._conditions(select.where, select.having)
        items = [(item, self.value(item.expr)) for item in select.items if not isinstance(item.expr, ast.Star)]
        named = [(_name_of(item), value) for item, value in items]
        if len(items) < len(select.items):
            found = self._trace.queries.get(id(select))
            if found is None:
                raise _Unlisted("*")
            named = [(each.name.lower(), self._classified(each.expr)) for each in found[1].outputs]
        columns = [value for _, value in named]
        _require(all(each.letter in listed.RESULTS or is_outermost and each.letter == "q" for each in columns), "a column's type")
        if select.distinct:
            self._keys(columns)
        for key in (*select.group_by, *select.order_by):
            self._keys(self._sorted_by(key.expr, named))
        return columns

    def _sorted_by(self, key: ast.Expr, named: Sequence[tuple[str, Operand]]) -> list[Operand]:
        """Return the values that an item of GROUP BY or ORDER BY may mean."""
        if isinstance(key, ast.Literal) and isinstance(key.value, int) and 0 < key.value <= len(named):
            places = [str(place) for place, (_, value) in enumerate(named, 1) if _is_key(value)]
            if len(places) < len(named):
                _require(str(key.value) in places or self._has_arguments, "sorting or grouping by this type")
                self._guard(self._written(key, Operand("i")), "|".join(places), key)
            return []
        _require(not isinstance(key, (ast.Literal, ast.Marker)), "a constant in GROUP BY or ORDER BY")
        if not isinstance(key, ast.Name):
            return [self.value(key)]
        selected = [value for name, value in named if name == key.parts[-1].lower()]
        return selected if selected and id(key) not in self._trace.values else [self.value(key)]

    def _keys(self, values: Iterable[Operand]) -> None:
        _require(all(map(_is_key, values)), "sorting or grouping by this type")

    def _with(self, clause: ast.With | None) -> None:
        if clause is not None:
            _require(not clause.recursive, "WITH RECURSIVE")
            for cte in clause.ctes:
                self._derived(cte.query)

    def _derived(self, query: ast.Query) -> None:
        _require(not self._tie_break(query), "a derived table that is a page of rows with equal values")
        self._query(query)

    def _tie_break(self, query: ast.Query) -> str:
        """Return the further sort keys that a query needs for stable pages."""
        if not isinstance(query, (ast.Select, ast.SetOperation)) or query.limit is None or not query.order_by:
            return ""
        found = self._trace.queries.get(id(query))
        if found is None:
            raise _Unlisted("a page of this query")
        by_all_columns = tie_breaks.by_all_columns(len(found[1].outputs))
        if isinstance(query, ast.SetOperation):
            return by_all_columns
        if not query.group_by and _has_own_aggregate(query):
            return ""
        order = [replace(key, expr=self._meant(key.expr, query)) for key in query.order_by]
        leaves = list(tie_breaks.leaves_of(query.source))
        named = [each for each in leaves if isinstance(each, ast.NamedTable) and ast.Cte not in self._nodes]
        stored = {(table.schema, table.name): table for table in self._bound.tables}
        tables = {
            tie_breaks.alias_of(each): table
            for each in named if (table := stored.get((each.table.schema or self._bound.database or "", each.table.name)))
        }  # fmt: skip
        is_of_tables = len(tables) == len(leaves)
        if query.group_by or query.distinct:
            groups = [self._meant(key.expr, query) for key in query.group_by] or [item.expr for item in query.items]
            return "" if tie_breaks.orders_groups(query, order, groups, tables if is_of_tables else {}) else by_all_columns
        # Sorting by all columns would not use the table's indexes.  It is still cheaper than a planned join.
        _require(len(tables) == len(named) or ast.Join in self._nodes, "a page of a view")
        return tie_breaks.by_row_keys(query, order, tables) if is_of_tables else by_all_columns

    def _meant(self, key: ast.Expr, select: ast.Select) -> ast.Expr:
        """Return the selected expression that an alias or a position stands for, or else the key itself."""
        items = select.items
        if isinstance(key, ast.Name) and len(key.parts) == 1:
            return next((item.expr for item in items if _name_of(item) == key.parts[0].lower()), key)
        if not isinstance(key, ast.Literal) or not isinstance(key.value, int) or not 0 < key.value <= len(items):
            return key
        self._guard(self._written(key, Operand("i")), str(key.value), key)
        return key if any(isinstance(item.expr, ast.Star) for item in items[: key.value]) else items[key.value - 1].expr

    def _limit(self, limit: ast.Limit | None) -> None:
        _require(limit is None or not limit.ties, "WITH TIES")

    def _conditions(self, *conditions: ast.Expr | None) -> None:
        for condition in conditions:
            if condition is not None:
                self.apply("IS_TRUE", [self.value(condition)], condition)

    def _source(self, source: ast.TableRef) -> None:
        match source:
            case ast.NamedTable(system_time=None):
                pass
            case ast.DerivedTable(query, alias, (), False, None) if alias != ast.PARENTHESIZED:
                self._derived(query)
            case ast.Join(left, right, _, on, using, False):
                self._source(left)
                self._source(right)
                self._conditions(on)
                for name in using:
                    self._using(name)
            case _:
                raise _Unlisted("an item of FROM")

    def _using(self, name: str) -> None:
        """Judge the comparison of USING by all columns of that name, if only tables can have one."""
        _require(not self._nodes & {ast.DerivedTable, ast.Cte} and not self._bound.trace.stored, "USING")
        found = [(table, column) for table in self._bound.tables if (column := table.column(name)) is not None]
        values = [Operand(_column_letter(*each, fixed_zone=self._fixed_zone), each[1].sql_type, True) for each in found]
        self._compare(values, ast.Name((name,)), is_equality=True)

    def _returned(self, columns: Iterable[Operand]) -> None:
        self.returns_bits = any(each.type.kind is Kind.BIT for each in columns)

    # ── writes ──

    def _insert(self, insert: ast.Insert) -> None:
        values = [*[value for row in insert.rows for value in row], *[each.value for each in insert.on_duplicate]]
        # A subquery of FaunaDB sees the rows that the statement has written.
        _require(not any(isinstance(node, ast.Query) for node in walk(tuple(values))), "a subquery in VALUES")
        self._assigned(values)
        if insert.query is not None:
            self._query(insert.query)
        self._returning(insert.returning)

    def _update(self, update: ast.Update) -> None:
        self._search(update)
        self._assigned([each.value for each in update.assignments])
        _require(len({table.id for _, table, _ in self._trace.stores}) < 2, "an UPDATE of several tables")
        if ast.Select in self._nodes or ast.Join in self._nodes:  # the engines differ in whether a later assignment sees it
            for place, assignment in enumerate(update.assignments):
                later = walk(tuple([each.value for each in update.assignments[place + 1 :]]))
                read = {node.parts[-1].lower() for node in later if isinstance(node, ast.Name)}
                _require(assignment.column.parts[-1].lower() not in read, "reading an assigned column")

    def _search(self, write: ast.Update | ast.Delete) -> None:
        _require(write.with_ is None, "WITH before a write")
        self._source(write.source)
        self._conditions(write.where)
        for key in write.order_by:
            self._keys(self._sorted_by(key.expr, ()))

    def _assigned(self, values: Iterable[ast.Expr]) -> None:
        self._values([each for each in values if not isinstance(each, ast.DefaultValue) or each.column is not None])

    def _returning(self, items: Sequence[ast.SelectItem]) -> None:
        columns = self._values([item.expr for item in items if not isinstance(item.expr, ast.Star)])
        if len(columns) < len(items):
            tables = [*self._bound.tables, *[table for _, table, _ in self._trace.stores[:1]]]
            _require(tables, "RETURNING *")
            columns += [
                Operand(_column_letter(table, column, fixed_zone=self._fixed_zone), column.sql_type)
                for table in tables for column in table.columns
            ]  # fmt: skip
        _require(all(each.letter in listed.RESULTS for each in columns), "a column's type")
        self._returned(columns)

    def _store(self, node: Typed, table: Table, column: Column) -> None:
        value, target = self._classified(node), _column_letter(table, column, fixed_zone=self._fixed_zone)
        is_copy = isinstance(node, ColumnRef) and node.type == column.sql_type and target not in "g!Z"
        if any(isinstance(each, ColumnRef) and not each.unwritten for each in everything(node)):
            self._copied([value], f"the assignment to {column.name}")
        # MariaDB stores any byte as ascii, and converts a text to ascii before it looks for an ENUM's member.
        is_unchecked = (value.letter == "y" or target == "e") and column.sql_type.collation.startswith("ascii")
        _require(not is_unchecked, f"the assignment to {column.name}")
        allowed = listed.CONSTANT_STORES if _is_given(node) or value.letter == "N" else listed.STORES
        _require(is_copy or target in allowed.get(value.letter, ""), f"the assignment to {column.name}")


def _has_own_aggregate(select: ast.Select) -> bool:
    nodes = list(walk((*select.items, *select.order_by, select.having)))
    inner = {id(each) for node in nodes if isinstance(node, ast.Query) for each in walk(node)}
    return any(isinstance(node, ast.AggregateCall) and id(node) not in inner for node in nodes)


def _is_given(node: Typed) -> bool:
    """Tell whether a value is a literal or a parameter, possibly with a sign."""
    return isinstance(node, (Slot, Const)) or isinstance(node, Op) and node.name == "NEG" and _is_given(node.args[0])


def _is_key(value: Operand) -> bool:
    return value.letter in listed.KEYS or value.letter == "c" and value.is_column


def _name_of(item: ast.SelectItem) -> str:
    return (item.alias or (item.expr.parts[-1] if isinstance(item.expr, ast.Name) else "")).lower()


def _are_alike(one: Operand, other: Operand) -> bool:
    """Tell whether two values share a column without a conversion."""
    is_same = (one.letter, one.type.scale, one.type.collation) == (other.letter, other.type.scale, other.type.collation)
    return is_same and one.letter in "iudfscyDTtU"
