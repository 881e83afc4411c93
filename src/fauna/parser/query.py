"""Queries: SELECT, VALUES, set operations, WITH and table references."""

from __future__ import annotations

from dataclasses import replace
from typing import Final
from typing import Literal as OneOf

from fauna.errors import error, unsupported
from fauna.nodes import mutable
from fauna.parser.ast import (
    PARENTHESIZED,
    Call,
    Cte,
    DerivedTable,
    Expr,
    Join,
    JsonTable,
    Limit,
    Literal,
    LiteralKind,
    Locking,
    Name,
    NamedTable,
    OrderItem,
    Query,
    Select,
    SelectItem,
    SetOperation,
    Star,
    SystemTime,
    TableRef,
    Unary,
    ValuesQuery,
    WindowSpec,
    With,
)
from fauna.parser.ast.routines import LocalName
from fauna.parser.clauses import limit_clause, order_by, order_items
from fauna.parser.core import BIT_OR, CHAIN_MAX, OR, QUERIES_MAX, Stream
from fauna.parser.expressions import operation, qualified_column
from fauna.parser.functions import window_spec
from fauna.parser.keywords import NOT_BARE_ALIAS, NOT_TABLE_ALIAS
from fauna.parser.lexer import QUOTED, STRING, VARIABLE, WORD
from fauna.parser.names import identifier, identifier_after_dot, identifier_or_string, identifiers, table_name
from fauna.parser.parentheses import at_query
from fauna.parser.raw_text import is_text, with_shown_bytes

_SET_OPERATORS: Final = frozenset({"UNION", "EXCEPT", "INTERSECT"})


def query(p: Stream) -> Query:
    """Parse a query with its WITH, ORDER BY, LIMIT and locking clause."""
    p.enter()
    with_ = with_clause(p)
    bare = p.at("SELECT")
    found = _union(p)
    if not (bare and isinstance(found, Select)):  # a SELECT has read its own ORDER BY and LIMIT
        found = _with_into(p, found)
    p.depth -= 1
    if with_ is not None and isinstance(found, Select | SetOperation | ValuesQuery):
        inner = found.with_ or With((), with_.recursive)  # of a query in parentheses
        if inner.recursive != with_.recursive:
            raise unsupported("WITH and WITH RECURSIVE on the same query; list all common table expressions in one clause")
        found = replace(found, with_=With((*with_.ctes, *inner.ctes), with_.recursive))
    return found


def nested_query(p: Stream) -> Query:
    """Parse a query within another one."""
    start = p.position
    found = _without_count(query(p))
    return _without_target(p, found, start)


def _without_target(p: Stream, found: Query, start: int) -> Query:
    """Refuse INTO in a subquery that began at the token `start`.  A cursor's query has an error of its own for INTO."""
    if isinstance(found, Select) and found.into_variables and p.tokens[start - 1].key == "(":
        p.position = next(place for place in range(start, p.position) if p.tokens[place].key == "INTO")
        p.fail()
    return found


def counts_found_rows(found: Query) -> bool:
    """Return whether the query, or the first SELECT of a set operation, has SQL_CALC_FOUND_ROWS."""
    while isinstance(found, SetOperation):
        found = found.left
    return isinstance(found, Select) and found.calc_found_rows


def _without_count(found: Query) -> Query:
    if counts_found_rows(found):
        raise error("CANT_USE_OPTION_HERE", "SQL_CALC_FOUND_ROWS")
    return found


def with_clause(p: Stream) -> With | None:
    """Parse [WITH [RECURSIVE] name [(columns)] AS (query), …]."""
    if not p.accept("WITH"):
        return None
    recursive = p.accept("RECURSIVE")
    ctes = p.list_of(lambda: _cte(p, recursive))
    return With(ctes, recursive)


def _cte(p: Stream, recursive: bool) -> Cte:
    name = identifier(p)
    columns = identifiers(p) if p.at("(") else ()
    p.expect("AS")
    p.expect("(")
    body = nested_query(p)
    p.expect(")")
    cycle: tuple[str, ...] = ()
    if recursive and p.accept("CYCLE"):
        cycle = p.list_of(lambda: identifier(p))
        p.expect("RESTRICT")
    return Cte(name, columns, body, cycle)


# ── set operations ──


def _union(p: Stream) -> Query:
    """Parse UNION and EXCEPT, left to right; INTERSECT binds tighter."""
    return _set_chain(p, _intersection(p, alone=True), intersect=False)


def _intersection(p: Stream, alone: bool) -> Query:
    return _set_chain(p, _operand(p, alone), intersect=True)


def _set_chain(p: Stream, left: Query, intersect: bool) -> Query:
    length = 0
    while True:
        op: OneOf["UNION", "EXCEPT", "INTERSECT"]
        if intersect and p.accept("INTERSECT"):
            op = "INTERSECT"
        elif not intersect and p.accept("UNION"):
            op = "UNION"
        elif not intersect and (p.accept("EXCEPT") or p.accept("MINUS")):
            op = "EXCEPT"
        else:
            return left
        if isinstance(left, Select) and left.into_variables:  # INTO stands in the last operand
            p.fail()
        keep_duplicates = p.accept_any("ALL", "DISTINCT") == "ALL"
        right = _without_count(_operand(p, False) if intersect else _intersection(p, False))
        left = SetOperation(op, keep_duplicates, left, right)
        length += 1
        if length >= QUERIES_MAX:
            raise error("STACK_OVERRUN_NEED_MORE", QUERIES_MAX)


def _operand(p: Stream, alone: bool) -> Query:
    """Parse SELECT, VALUES or a parenthesised query.  `alone`: it may yet turn out to be the whole query."""
    if p.at("SELECT"):
        return select(p, alone)
    if p.at("VALUES"):
        return _values(p)
    if p.accept("TABLE"):
        return Select((SelectItem(Star(), None, "*"),), NamedTable(table_name(p)))
    p.expect("(")
    if p.token.key not in ("SELECT", "WITH", "VALUES", "TABLE", "("):
        p.fail()
    inner = query(p)
    p.expect(")")
    return inner


def _values(p: Stream) -> ValuesQuery:
    p.advance()
    row_keyword, p.computes_columns = p.at("ROW"), True
    return ValuesQuery(p.list_of(lambda: _values_row(p)), row_keyword=row_keyword)


def _values_row(p: Stream) -> tuple[Expr, ...]:
    p.accept("ROW")
    return p.parenthesised(p.expression)


def _with_into(p: Stream, body: Query) -> Query:
    """Parse the query's trailing clauses.  An INTO in or after the last operand of a set operation applies to the whole."""
    body, into = _without_into(body)
    body = _tail(p, body)
    into = into or _into(p)[0]
    if not into:
        return body
    if isinstance(body, Select):
        return replace(body, into_variables=into)
    return Select((SelectItem(Star(), None, "*"),), DerivedTable(body, PARENTHESIZED), into_variables=into)


def _without_into(body: Query) -> tuple[Query, tuple[str, ...]]:
    if isinstance(body, SetOperation):
        right, into = _without_into(body.right)
        return replace(body, right=right) if into else body, into
    if isinstance(body, Select) and body.into_variables:
        return replace(body, into_variables=()), body.into_variables
    return body, ()


def _tail(p: Stream, body: Query) -> Query:
    """Parse [ORDER BY …] [LIMIT …] [FOR UPDATE …] after a set operation, VALUES or a parenthesis."""
    ordering = order_by(p)
    limit = limit_clause(p)
    locking = locking_clause(p)
    if locking is not None:
        body = _with_locking(body, locking)
    if not ordering and limit is None:
        return body
    if isinstance(body, (Select, SetOperation, ValuesQuery)) and body.limit is None and not (body.order_by and ordering):
        return replace(body, order_by=ordering or body.order_by, limit=limit)
    items = (SelectItem(Star(), None, "*"),)
    return Select(items, DerivedTable(body, PARENTHESIZED), order_by=ordering, limit=limit)


def _with_locking(body: Query, locking: Locking) -> Query:
    """Attach a locking clause to the last SELECT before it."""
    if isinstance(body, SetOperation):
        return replace(body, right=_with_locking(body.right, locking))
    return replace(body, locking=locking) if isinstance(body, Select) else body


# ── SELECT ──

_SELECT_OPTIONS: Final = frozenset(
    {
        "ALL",
        "DISTINCT",
        "DISTINCTROW",
        "HIGH_PRIORITY",
        "STRAIGHT_JOIN",
        "SQL_SMALL_RESULT",
        "SQL_BIG_RESULT",
        "SQL_BUFFER_RESULT",
        "SQL_CACHE",
        "SQL_NO_CACHE",
        "SQL_CALC_FOUND_ROWS",
    }
)


def select(p: Stream, alone: bool) -> Select:
    """Parse SELECT …; with ORDER BY, LIMIT, INTO and locking when it is no operand of a set operation."""
    p.advance()
    distinct = keep_all = calc_found_rows = no_cache = False
    while p.token.key in _SELECT_OPTIONS:
        option = p.advance().key
        if (option == "ALL" and distinct) or (option.startswith("DISTINCT") and keep_all):
            raise error("WRONG_USAGE", "ALL", "DISTINCT")
        keep_all = keep_all or option == "ALL"
        distinct = distinct or option.startswith("DISTINCT")
        calc_found_rows = calc_found_rows or option == "SQL_CALC_FOUND_ROWS"
        no_cache = no_cache or option == "SQL_NO_CACHE"
    items = select_items(p)
    into = _into(p)
    source: TableRef | None = None
    if p.accept("FROM") and not (p.at("DUAL") and p.accept("DUAL")):
        source = table_references(p)
    where = operation(p, OR) if p.accept("WHERE") else None
    group_by: tuple[OrderItem, ...] = ()
    rollup = False
    if p.accept_by("GROUP"):
        group_by = order_items(p)
        if p.at_words("WITH", "CUBE"):
            raise unsupported("CUBE")
        rollup = p.accept_words("WITH", "ROLLUP")
    having = operation(p, OR) if p.accept("HAVING") else None
    windows = p.list_of(lambda: _named_window(p)) if p.at("WINDOW") and p.accept("WINDOW") else ()
    ordering: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    locking: Locking | None = None
    if alone and p.token.key not in _SET_OPERATORS:
        ordering = order_by(p)
        limit = limit_clause(p)
        if p.at("PROCEDURE"):
            raise unsupported("PROCEDURE")
        into = into if into[0] or into[1] else _into(p)
        locking = locking_clause(p)
        if p.token.key in _SET_OPERATORS:  # ORDER BY and LIMIT of an operand stand in parentheses
            p.fail()
    into = into if into[0] or into[1] else _into(p)
    return Select(
        items, source, where, group_by, rollup, having, windows, ordering, limit, distinct, calc_found_rows, locking, None, *into,
        no_cache,
    )  # fmt: skip


def _named_window(p: Stream) -> tuple[str, WindowSpec]:
    name = identifier(p)
    p.expect("AS")
    return name, window_spec(p)


def select_items(p: Stream) -> tuple[SelectItem, ...]:
    """Parse the select list, also that of RETURNING."""
    items = [_select_item(p)]
    while p.token.key == ",":
        p.advance()
        if p.token.key == "*":  # a bare star comes first or not at all
            p.fail()
        items.append(_select_item(p))
    return tuple(items)


def _select_item(p: Stream) -> SelectItem:
    first = p.position
    token = p.token
    start = token.start
    if token.key == "*":
        p.advance()
        return SelectItem(Star(), None, "*")
    is_alone = first + 3 < len(p.tokens) and p.tokens[first + 3].key in (",", "AS", "FROM")
    expr: Expr | None = qualified_column(p) if is_alone else None
    if isinstance(expr, Name):
        text = expr.parts[1]
    elif (star := _qualified_star(p)) is not None:
        return SelectItem(star, None, p.source(start))
    else:
        expr = operation(p, OR)
        text = item_name(p, expr, start)
        p.computes_columns |= any(token.literal_index is not None for token in p.tokens[first : p.position])
    alias: str | None = None
    if p.token.key == "AS":
        p.advance()
        alias = identifier_or_string(p)
    else:
        token = p.token
        if token.kind == QUOTED or token.kind == STRING or (token.kind == WORD and token.key not in NOT_BARE_ALIAS):
            p.advance()
            alias = str(token.value)
    if alias is None and not isinstance(expr, Name):
        p.note_column_name(first)
    return SelectItem(expr, alias, text)


def _qualified_star(p: Stream) -> Star | None:
    """Parse t.* or db.t.*."""
    if p.token.kind not in (WORD, QUOTED) or p.peek().key != ".":
        return None
    if p.peek(2).key == "*":
        parts: tuple[str, ...] = (identifier(p),)
    elif p.peek(3).key == "." and p.peek(4).key == "*":
        first = identifier(p)
        p.advance()
        parts = (first, identifier_after_dot(p))
    else:
        return None
    p.advance()
    p.advance()
    return Star(parts)


def item_name(p: Stream, expr: Expr, start: int) -> str:
    """Return MariaDB's name for a select item without an alias: a column's name, a string's value, or else the item's text."""
    if isinstance(expr, Unary) and expr.op == "+" and isinstance(expr.operand, Name | Literal):  # a plus is no operation
        expr = expr.operand
    if isinstance(expr, Name):
        return expr.parts[-1]
    if isinstance(expr, Literal):
        if expr.kind is LiteralKind.STRING:
            return str(expr.value) if is_text(str(expr.value)) else ""
        if expr.kind in (LiteralKind.NULL, LiteralKind.TRUE, LiteralKind.FALSE):
            return expr.kind.name
        if expr.kind in (LiteralKind.INTEGER, LiteralKind.DECIMAL, LiteralKind.FLOAT):
            return p.source(start).strip("() \t\r\n").lstrip("+( \t\r\n")
    if isinstance(expr, Call) and expr.name == "NAME_CONST" and expr.args and isinstance(expr.args[0], Literal):
        return str(expr.args[0].value)
    return with_shown_bytes(p.source(start))


def _into(p: Stream) -> tuple[tuple[str, ...], str | None]:
    """Parse [INTO @a, @b | INTO OUTFILE '…' …]."""
    if not p.at("INTO"):
        return (), None
    p.advance()
    if p.token.key in ("OUTFILE", "DUMPFILE"):
        raise unsupported(f"SELECT … INTO {p.token.key}")
    return p.list_of(lambda: _variable_name(p)), None


def _variable_name(p: Stream) -> str:
    """Parse @a, or in a routine's body a."""
    if p.token.kind != VARIABLE:
        name = identifier(p)
        return LocalName(f"{name}.{identifier_after_dot(p)}" if p.accept(".") else name)
    return str(p.advance().value)


def locking_clause(p: Stream) -> Locking | None:
    """Parse [FOR UPDATE | FOR SHARE | LOCK IN SHARE MODE] [OF …] [NOWAIT | SKIP LOCKED | WAIT n]."""
    mode: OneOf["UPDATE", "SHARE"]
    if p.accept("FOR"):
        mode = "UPDATE" if p.expect_any("UPDATE", "SHARE") == "UPDATE" else "SHARE"
    elif p.accept("LOCK"):
        p.expect_words("IN", "SHARE", "MODE")
        mode = "SHARE"
    else:
        return None
    of = p.list_of(lambda: identifier(p)) if p.accept("OF") else ()
    wait = ""
    if p.accept("NOWAIT"):
        wait = "NOWAIT"
    elif p.accept_words("SKIP", "LOCKED"):
        wait = "SKIP LOCKED"
    elif p.accept("WAIT"):
        wait = str(p.whole_seconds())
    return Locking(mode, of, wait)


# ── FROM ──


def table_references(p: Stream) -> TableRef:
    """Parse comma-separated joins."""
    left = joined_table(p)
    while p.accept(","):
        left = Join(left, joined_table(p))
    return left


_JOIN_WORDS: Final = frozenset({"JOIN", "INNER", "CROSS", "LEFT", "RIGHT", "NATURAL", "STRAIGHT_JOIN"})


@mutable
class _Pending:
    """A join whose ON may still come, and whose right side may still grow."""

    kind: OneOf["INNER", "LEFT", "RIGHT"]
    straight: bool


def joined_table(p: Stream) -> TableRef:
    """Parse a JOIN b ON … LEFT JOIN c ON …

    An ON belongs to the last join that has none yet: in `a LEFT JOIN b JOIN c ON x ON y` b and c are joined first.
    """
    operands = [table_factor(p)]
    factors = {id(operands[0])}  # tables and parentheses, as opposed to what is joined here
    pending: list[_Pending] = []
    count = 0
    while True:
        if p.token.key in _JOIN_WORDS:
            natural, join = _join_words(p)
            right = table_factor(p)
            factors.add(id(right))
            if natural:
                operands[-1] = Join(operands[-1], right, join.kind, natural=True)
            else:
                pending.append(join)
                operands.append(right)
            count += 1
            if count > CHAIN_MAX:
                raise error("STACK_OVERRUN_NEED_MORE", CHAIN_MAX)
        elif pending and p.token.key in ("ON", "USING"):
            on, using = _condition(p)
            join = pending.pop()
            right = operands.pop()
            operands[-1] = Join(operands[-1], right, join.kind, on, using, straight=join.straight)
        else:
            break
    while pending:
        join = pending.pop()
        if join.kind != "INNER":
            p.fail()
        right = operands.pop()
        operands[-1] = _cross(operands[-1], right, factors, join.straight)
    return operands[0]


def _cross(left: TableRef, right: TableRef, factors: set[int], straight: bool) -> TableRef:
    """Build a join without a condition.

    `a JOIN b JOIN c ON x` was read as a JOIN (b JOIN c ON x), but x may name a: it is (a JOIN b) JOIN c ON x.
    """
    if isinstance(right, Join) and id(right) not in factors:
        return replace(right, left=_cross(left, right.left, factors, straight))
    return Join(left, right, straight=straight)


def _join_words(p: Stream) -> tuple[bool, _Pending]:
    """Parse a join's keywords; return whether it is NATURAL, and its kind."""
    natural = p.accept("NATURAL")
    kind: OneOf["INNER", "LEFT", "RIGHT"] = "INNER"
    if p.token.key in ("LEFT", "RIGHT"):
        kind = "LEFT" if p.advance().key == "LEFT" else "RIGHT"
        p.accept("OUTER")
        p.expect("JOIN")
    elif p.accept("STRAIGHT_JOIN"):
        return natural, _Pending(kind, True)
    else:
        if not p.accept("INNER"):
            p.accept("CROSS")
        p.expect("JOIN")
    return natural, _Pending(kind, False)


def _condition(p: Stream) -> tuple[Expr | None, tuple[str, ...]]:
    if p.accept("ON"):
        return operation(p, OR), ()
    if p.accept("USING"):
        return None, identifiers(p)
    return None, ()


def table_factor(p: Stream) -> TableRef:
    """Parse a table, a derived table, or a parenthesised join."""
    if p.at("("):
        return _parenthesised_factor(p)
    if p.at("{"):
        p.advance()
        identifier(p)
        inner = joined_table(p)
        p.expect("}")
        return inner
    if p.at_words("LATERAL", "("):
        p.advance()
        p.advance()
        derived = nested_query(p)
        p.expect(")")
        return _derived(p, derived, lateral=True)
    if p.token.kind == WORD and p.peek().key == "(" and p.token.key == "JSON_TABLE":
        p.advance()
        from fauna.parser.json_table import json_table_arguments

        document, path, columns = json_table_arguments(p)
        alias = table_alias(p)
        if alias is None:
            raise error("JSON_TABLE_ALIAS_REQUIRED")
        return JsonTable(document, path, columns, alias)
    return named_table(p)


def _parenthesised_factor(p: Stream) -> TableRef:
    """Parse (query) alias, or (joins)."""
    p.enter()
    is_query = at_query(p)
    p.advance()
    found: TableRef
    if is_query:
        body = nested_query(p)
        p.expect(")")
        found = _derived(p, body)
    else:
        found = table_references(p)
        p.expect(")")
    p.depth -= 1
    return found


def _derived(p: Stream, body: Query, lateral: bool = False) -> DerivedTable:
    system_time = _system_time(p)
    alias = table_alias(p)
    if alias is None:
        p.fail()
    columns = identifiers(p) if p.at("(") else ()
    return DerivedTable(body, alias, columns, lateral, system_time)


def table_alias(p: Stream) -> str | None:
    """Parse [[AS] alias]."""
    if p.accept("AS"):
        return identifier_or_string(p) if p.token.kind == STRING else _table_alias_name(p)
    token = p.token
    if token.kind == QUOTED or (token.kind == WORD and token.key not in NOT_TABLE_ALIAS):
        p.advance()
        return str(token.value)
    return None


def _table_alias_name(p: Stream) -> str:
    if p.token.kind == WORD and p.token.key in NOT_TABLE_ALIAS:
        p.fail()
    return identifier(p)


def named_table(p: Stream) -> NamedTable:
    """Parse name [PARTITION (…)] [FOR SYSTEM_TIME …] [[AS] alias] [index hints]."""
    table = table_name(p)
    partitions = identifiers(p) if p.at_words("PARTITION", "(") and p.accept("PARTITION") else ()
    system_time = _system_time(p)
    alias = table_alias(p)
    hints: list[str] = []
    while p.token.key in ("USE", "FORCE", "IGNORE") and p.peek().key in ("INDEX", "KEY"):
        hints.extend(_index_hint(p))
        if p.at(",") and p.peek().key in ("USE", "FORCE", "IGNORE") and p.peek(2).key in ("INDEX", "KEY"):
            p.advance()
    return NamedTable(table, alias, partitions, system_time, tuple(hints))


def _system_time(p: Stream) -> SystemTime | None:
    """Parse [FOR SYSTEM_TIME AS OF t | BETWEEN t AND t | FROM t TO t | ALL]."""
    if not p.accept_words("FOR", "SYSTEM_TIME"):
        return None
    if p.accept("ALL"):
        return SystemTime("ALL")
    if p.accept_words("AS", "OF"):
        return SystemTime("AS OF", _point(p))
    if p.accept("BETWEEN"):
        start = _point(p)
        p.expect("AND")
        return SystemTime("BETWEEN", start, _point(p))
    p.expect("FROM")
    start = _point(p)
    p.expect("TO")
    return SystemTime("FROM", start, _point(p))


def _point(p: Stream) -> Expr:
    """Parse [TIMESTAMP] time.  `TIMESTAMP '…'` alone is a string with a slot, so that one plan serves every time."""
    if p.at("TRANSACTION") and p.peek().key not in (")", ",", "."):
        raise unsupported("FOR SYSTEM_TIME … TRANSACTION")
    literal = p.peek() if p.at("TIMESTAMP") and p.peek().kind == STRING else None
    if literal is None and p.at("TIMESTAMP") and p.peek().key != "(":
        p.advance()
    found = operation(p, BIT_OR)
    if (
        literal is not None
        and literal.literal_index is not None
        and isinstance(found, Literal)
        and found.kind is LiteralKind.TIMESTAMP
        and found.value == literal.value
    ):
        p.used_literals.add(literal.literal_index)
        return Literal(LiteralKind.STRING, found.value, literal.literal_index)
    # NOW() is the moment of the statement, not the second that it is in.
    return Call("NOW", (Literal(LiteralKind.INTEGER, 6),)) if found == Call("NOW") else found


def _index_hint(p: Stream) -> list[str]:
    """Parse USE | FORCE | IGNORE INDEX [FOR …] (names)."""
    names: list[str] = []
    p.advance()
    p.advance()
    if p.accept("FOR"):
        if not p.accept("JOIN"):
            p.expect_any("ORDER", "GROUP")
            p.expect("BY")
    p.expect("(")
    while not p.at(")"):
        names.append("PRIMARY" if p.accept("PRIMARY") else identifier(p))
        if not p.accept(","):
            break
    p.expect(")")
    return names
