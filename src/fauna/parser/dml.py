"""INSERT, REPLACE, UPDATE, DELETE, LOAD DATA."""

from __future__ import annotations

from typing import Literal as OneOf

from fauna.errors import SqlError, unsupported
from fauna.parser.ast import (
    Assignment,
    Cte,
    DefaultValue,
    Delete,
    DerivedTable,
    Expr,
    Insert,
    LoadData,
    Name,
    NamedTable,
    OrderItem,
    Query,
    Select,
    SelectItem,
    TableName,
    TableRef,
    Update,
    UserVariable,
    With,
)
from fauna.parser.ast.routines import NoArgument
from fauna.parser.clauses import order_by, row_limit
from fauna.parser.core import OR, Stream
from fauna.parser.expressions import operation
from fauna.parser.keywords import RESERVED
from fauna.parser.lexer import BIT, HEX, QUOTED, STRING, VARIABLE, WORD
from fauna.parser.names import at_identifier, identifier, identifier_after_dot, identifiers, table_name
from fauna.parser.parentheses import at_query
from fauna.parser.query import query, select_items, table_references
from fauna.parser.trees import walk
from fauna.parser.types import accept_charset_keyword, charset_name

# ── INSERT and REPLACE ──


def insert(p: Stream) -> Insert:
    replace_ = p.advance().key == "REPLACE"
    while p.accept_any("LOW_PRIORITY", "DELAYED", "HIGH_PRIORITY"):
        pass
    ignore = not replace_ and p.accept("IGNORE")
    p.accept("INTO")
    table = table_name(p)
    partitions = identifiers(p) if p.accept("PARTITION") else ()
    names: list[tuple[str, ...]] | None = None
    rows: tuple[tuple[Expr, ...], ...] = ()
    source: Query | None = None
    if p.at("(") and not at_query(p):
        names = _columns(p)
    try:
        if p.accept("SET"):
            assigned = p.list_of(lambda: assignment(p))
            names = [item.column.parts for item in assigned]
            rows = (tuple(item.value for item in assigned),)
        elif p.token.key in ("VALUES", "VALUE"):
            start = p.mark()
            p.advance()
            rows = _rows(p)
            if p.token.key in ("UNION", "EXCEPT", "INTERSECT"):  # the rows begin a query
                p.back_to(start)
                rows, source = (), query(p)
        elif p.token.key in ("SELECT", "WITH", "TABLE", "("):
            source = query(p)
        else:
            p.fail()
    except SqlError as problem:
        problem.in_row = problem.in_row or 1
        raise
    if source is not None and not any(map(_reads_item_names, walk(source))):  # its literals may then vary under one plan
        p.naming_literals.clear()
        p.naming_spans.clear()
    columns = None if names is None else tuple([parts[-1] for parts in names])
    qualified = tuple([parts for parts in names or () if len(parts) > 1])
    if columns == () and (source is not None or any(rows)):  # an empty list before values stands for all columns
        columns = None
    row_alias, alias_columns = _row_alias(p) if p.at("AS") and source is None else (None, ())
    on_duplicate: tuple[Assignment, ...] = ()
    if not replace_ and p.accept_words("ON", "DUPLICATE"):
        p.expect_words("KEY", "UPDATE")
        on_duplicate = p.list_of(lambda: assignment(p))
    return Insert(
        table, columns, rows, source, replace_, ignore, on_duplicate, row_alias, alias_columns, returning(p), partitions,
        qualified,
    )  # fmt: skip


def _reads_item_names(node: object) -> bool:
    """Tell whether a part of a query may refer to select items by the names that their texts give them."""
    return isinstance(node, (Cte, DerivedTable, OrderItem)) or isinstance(node, Select) and node.having is not None


def _columns(p: Stream) -> list[tuple[str, ...]]:
    """Parse ( [name, …] ); a column may be written t.a or db.t.a."""
    p.expect("(")
    names = [] if p.at(")") else [_column_name(p)]
    while p.accept(","):
        names.append(_column_name(p))
    p.expect(")")
    return names


def _column_name(p: Stream) -> tuple[str, ...]:
    parts = [identifier(p)]
    while len(parts) < 3 and p.accept("."):
        parts.append(identifier_after_dot(p))
    return tuple(parts)


def _rows(p: Stream) -> tuple[tuple[Expr, ...], ...]:
    rows: list[tuple[Expr, ...]] = []
    try:
        rows.append(_row(p))
        while p.token.key == ",":
            p.advance()
            rows.append(_row(p))
    except SqlError as problem:
        problem.in_row = len(rows) + 1
        raise
    return tuple(rows)


def _row(p: Stream) -> tuple[Expr, ...]:
    p.accept("ROW")
    p.expect("(")
    if p.accept(")"):
        return ()
    values = [_value(p)]
    while p.token.key == ",":
        p.advance()
        values.append(_value(p))
    p.expect(")")
    return tuple(values)


def _value(p: Stream) -> Expr:
    if p.token.key in ("DEFAULT", "IGNORE") and p.peek().key in (",", ")"):
        p.advance()
        return DefaultValue()
    return operation(p, OR)


def _row_alias(p: Stream) -> tuple[str, tuple[str, ...]]:
    """Parse AS new [(a, b)]."""
    p.expect("AS")
    return identifier(p), identifiers(p) if p.at("(") else ()


def assignment(p: Stream, *, in_update: bool = False) -> Assignment:
    """Parse column = expr | DEFAULT | IGNORE; outside UPDATE, IGNORE means DEFAULT."""
    parts = [identifier(p)]
    while p.accept("."):
        parts.append(identifier_after_dot(p))
    if not p.accept(":="):
        p.expect("=")
    if in_update and p.accept("IGNORE"):
        return Assignment(Name(tuple(parts)), NoArgument(True))
    return Assignment(Name(tuple(parts)), _assigned_value(p))


def _assigned_value(p: Stream) -> Expr:
    if p.token.key in ("DEFAULT", "IGNORE") and p.peek().key != "(":
        p.advance()
        return DefaultValue()
    return operation(p, OR)


def returning(p: Stream) -> tuple[SelectItem, ...]:
    """Parse [RETURNING select list]."""
    return select_items(p) if p.accept("RETURNING") else ()


# ── UPDATE ──


def update(p: Stream, with_: With | None = None) -> Update:
    p.advance()
    p.accept("LOW_PRIORITY")
    ignore = p.accept("IGNORE")
    source = table_references(p)
    if p.at_words("FOR", "PORTION"):
        raise unsupported("FOR PORTION OF")
    p.expect("SET")
    assignments = p.list_of(lambda: assignment(p, in_update=True))
    where = operation(p, OR) if p.accept("WHERE") else None
    ordering = order_by(p)
    return Update(source, assignments, where, ordering, row_limit(p), ignore, with_)


# ── DELETE: DELETE FROM t …, DELETE a, b FROM …, DELETE FROM a, b USING … ──


def delete(p: Stream, with_: With | None = None) -> Delete:
    p.advance()
    ignore = False
    while p.token.key in ("LOW_PRIORITY", "QUICK", "IGNORE", "HISTORY") and _is_option(p):
        option = p.advance().key
        if option == "HISTORY":  # not the rows as they are
            raise unsupported("DELETE HISTORY")
        ignore = option == "IGNORE" or ignore
    if not p.accept("FROM"):
        targets = p.list_of(lambda: _delete_target(p))
        p.expect("FROM")
        return _multi_delete(p, targets, ignore, with_)
    mark = p.mark()
    targets = p.list_of(lambda: _delete_target(p))
    if p.accept("USING"):
        return _multi_delete(p, targets, ignore, with_)
    p.back_to(mark)
    source = _single_source(p)
    where = operation(p, OR) if p.accept("WHERE") else None
    ordering = order_by(p)
    limit = row_limit(p)
    return Delete(source, (), where, ordering, limit, ignore, returning(p), with_)


def _is_option(p: Stream) -> bool:
    """Return whether the next word is an option.  QUICK and HISTORY may also be names: DELETE quick FROM …"""
    return (
        p.token.key in RESERVED or p.peek().key in ("FROM", "QUICK", "IGNORE", "LOW_PRIORITY") or p.peek().kind in (WORD, QUOTED)
    )


def _delete_target(p: Stream) -> TableName:
    """Parse t, db.t, t.*, db.t.*."""
    parts = [identifier(p)]
    while p.accept("."):
        if p.accept("*"):
            break
        parts.append(identifier_after_dot(p))
    return TableName(parts[-1], parts[0] if len(parts) > 1 else None)


def _multi_delete(p: Stream, targets: tuple[TableName, ...], ignore: bool, with_: With | None) -> Delete:
    source = table_references(p)
    where = operation(p, OR) if p.accept("WHERE") else None
    return Delete(source, targets, where, ignore=ignore, with_=with_)


def _single_source(p: Stream) -> TableRef:
    table = table_name(p)
    partitions = identifiers(p) if p.accept("PARTITION") else ()
    if p.at_words("FOR", "PORTION"):
        raise unsupported("FOR PORTION OF")
    alias: str | None = None
    if p.accept("AS") or at_identifier(p) and p.peek().key == "WHERE":  # `DELETE FROM t wher` must not delete all rows
        alias = identifier(p)
    return NamedTable(table, alias, partitions)


# ── LOAD DATA ──


def load_data(p: Stream) -> LoadData:
    p.advance()
    if p.at("XML"):
        raise unsupported("LOAD XML")
    p.expect("DATA")
    p.accept_any("LOW_PRIORITY", "CONCURRENT")
    local = p.accept("LOCAL")
    p.expect("INFILE")
    filename = p.string()
    duplicates: OneOf["", "IGNORE", "REPLACE"] = ""
    if word := p.accept_any("REPLACE", "IGNORE"):
        duplicates = "REPLACE" if word == "REPLACE" else "IGNORE"
    p.expect_words("INTO", "TABLE")
    table = table_name(p)
    if p.at("PARTITION"):
        raise unsupported("LOAD DATA … PARTITION")
    charset = charset_name(p) if accept_charset_keyword(p) else None
    terminated, enclosed, optionally, escaped = _field_options(p)
    starting, line_end = _line_options(p)
    ignored = 0
    if p.accept("IGNORE"):
        ignored = p.integer()
        p.expect_any("LINES", "ROWS")
    columns: tuple[Expr, ...] = ()
    if p.accept("("):
        columns = p.list_of(lambda: _load_target(p)) if not p.at(")") else ()
        p.expect(")")
    assignments = p.list_of(lambda: assignment(p)) if p.accept("SET") else ()
    return LoadData(
        filename,
        local,
        table,
        duplicates,
        charset,
        terminated,
        enclosed,
        optionally,
        escaped,
        starting,
        line_end,
        ignored,
        columns,
        assignments,
    )


def _delimiter(p: Stream) -> str:
    if p.token.kind in (HEX, BIT):
        value = p.advance().value
        assert isinstance(value, bytes)
        return value.decode("utf-8", "surrogateescape")
    if p.token.kind != STRING:
        p.fail()
    return p.string()


def _field_options(p: Stream) -> tuple[str, str, bool, str | None]:
    """Parse FIELDS {TERMINATED BY x | [OPTIONALLY] ENCLOSED BY x | ESCAPED BY x} …"""
    terminated, enclosed, optionally = "\t", "", False
    escaped: str | None = None
    if not p.accept_any("FIELDS", "COLUMNS"):
        return terminated, enclosed, optionally, escaped
    if p.token.key not in ("TERMINATED", "OPTIONALLY", "ENCLOSED", "ESCAPED"):
        p.fail()
    while True:
        if p.accept("TERMINATED"):
            p.expect("BY")
            terminated = _delimiter(p)
        elif p.token.key in ("OPTIONALLY", "ENCLOSED"):
            optionally = p.accept("OPTIONALLY")
            p.expect_words("ENCLOSED", "BY")
            enclosed = _delimiter(p)
        elif p.accept("ESCAPED"):
            p.expect("BY")
            escaped = _delimiter(p)
        else:
            return terminated, enclosed, optionally, escaped


def _line_options(p: Stream) -> tuple[str, str]:
    """Parse LINES {STARTING BY x | TERMINATED BY x} …"""
    starting, terminated = "", "\n"
    if not p.accept("LINES"):
        return starting, terminated
    if p.token.key not in ("STARTING", "TERMINATED"):
        p.fail()
    while word := p.accept_any("STARTING", "TERMINATED"):
        p.expect("BY")
        if word == "STARTING":
            starting = _delimiter(p)
        else:
            terminated = _delimiter(p)
    return starting, terminated


def _load_target(p: Stream) -> Expr:
    if p.token.kind == VARIABLE:
        return UserVariable(str(p.advance().value))
    parts = [identifier(p)]
    while p.accept("."):
        parts.append(identifier_after_dot(p))
    return Name(tuple(parts))
