"""SQLite text for INSERT, UPDATE and DELETE, and for the queries that find their target rows."""

from __future__ import annotations

from collections.abc import Sequence

from fauna.catalog.literals import chained
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID as HIDDEN_ROWID
from fauna.catalog.sqlite.encrypted_columns import assignments, differs, encrypted
from fauna.errors import unsupported
from fauna.ir import statements as s
from fauna.ir.expressions import Op, Typed
from fauna.ir.row_statements import Insert, ReadReturned
from fauna.shard.sqlite.compile.queries import Emitter
from fauna.shard.sqlite.compile.rows import deciding, if_long


def computed(emitter: Emitter, statement: s.Computed) -> str:
    return f"SELECT {emitter.value(statement.value)}"


def matching(emitter: Emitter, statement: s.Matching) -> str:
    source = statement.source
    text = f"SELECT {source.alias}._rowid_ FROM {emitter.table(source)}"
    if statement.where is None:
        return text
    long = if_long(source.table, source.alias) if statement.deletes else ""
    return f"{text} WHERE ({emitter.condition(statement.where)}){long}"


def named(emitter: Emitter, statement: s.Named) -> str:
    return f"SELECT 1 FROM {emitter.table(statement.source)} WHERE _rowid_ = {emitter.place(statement.rowid)}"


# ── UPDATE ───────────────────────────────────────────────────────────────────────────────────────────────────────


def update(emitter: Emitter, statement: s.Update) -> str:
    source, sets = statement.source, statement.sets
    settings = assignments(source.table, {column.physical: emitter.value(value) for column, value in sets}, f"{source.alias}.")
    wanted = emitter.condition(statement.where) if statement.where is not None else ""
    matched = _matched(emitter, source.table, source.alias, sets)
    if any(_converts(value) for _, value in sets):
        matched = f"um_row() AND {matched}"
    return f"UPDATE {emitter.table(source)} SET {settings} WHERE {_tested_after(wanted, matched)}"


def _tested_after(condition: str, test: str) -> str:
    """Return `condition AND test`, where `test` has effects and so must run once for each row that meets the condition.

    SQLite runs the terms that an index covers first, and copies terms into each branch of an indexed OR.  It copies no CASE, and
    the branch that is never taken makes the CASE depend on all that the condition reads."""
    return f"({condition}) AND CASE WHEN 0 THEN ({condition}) WHEN {test} THEN 1 END" if condition else test


def new_values(emitter: Emitter, statement: s.NewValues) -> str:
    source, values = statement.source, ", ".join([emitter.value(value) for value in statement.values])
    text = f"SELECT {source.alias}._rowid_, {values} FROM {emitter.table(source)}"
    if statement.where is not None:
        text += f" WHERE {emitter.condition(statement.where)}"
    return f"{text} LIMIT {statement.rows_max}"


def changed_row(emitter: Emitter, statement: s.ChangedRow) -> str:
    source, sets, keys = statement.source, statement.sets, statement.keys
    selected = [_changes(emitter, source.table, source.alias, sets)]
    selected += [emitter.value(value) for column, value in sets if column not in keys]
    if statement.finds:
        rowid = f"{source.alias}._rowid_"
        selected.append(f"CASE WHEN {_keeps_keys(emitter, statement)} THEN {rowid} END" if keys else rowid)
    condition = emitter.condition(statement.where) + if_long(source.table, source.alias)
    return f"SELECT {', '.join(selected)} FROM {emitter.table(source)} WHERE {condition}"


def _keeps_keys(emitter: Emitter, statement: s.ChangedRow) -> str:
    sets = tuple([each for each in statement.sets if each[0] in statement.keys])
    return f"NOT ({_changes(emitter, statement.source.table, statement.source.alias, sets)})"


def _changes(emitter: Emitter, table: Table, alias: str, sets: s.Sets) -> str:
    """Write a condition that is true if an assignment would change the row."""
    tests = [differs(table, column, emitter.value(value), f"{alias}.") for _, column, value in deciding(sets)]
    return chained("OR", tests) or "0"


def _matched(emitter: Emitter, table: Table, alias: str, sets: s.Sets) -> str:
    """Write a condition that counts a matched row and is true if the row changes; an unchanged row is locked instead."""
    return f"(um({_changes(emitter, table, alias, sets)}) OR fauna_leave('{table.physical}', {alias}._rowid_))"


def _converts(node: Typed) -> bool:
    """Return whether computing a value may warn or fail, which is correct only for rows that the statement matches."""
    return isinstance(node, Op) and (node.operation.converts or any(_converts(arg) for arg in node.args))


# ── DELETE, INSERT ───────────────────────────────────────────────────────────────────────────────────────────────


def delete(emitter: Emitter, statement: s.Delete) -> str:
    source = statement.source
    # WHERE 1 keeps SQLite from emptying the table without telling which rows went.
    wanted = f"({emitter.condition(statement.where)})" if statement.where is not None else "1"
    long = if_long(source.table, source.alias)
    returning = _returning(emitter, statement.returning)
    return f"DELETE FROM {emitter.table(source)} WHERE {wanted}{long}{returning}"


def insert(statement: Insert) -> str:
    return _inserted(statement) + _returning(Emitter(), statement.returning)


def upsert(emitter: Emitter, statement: s.Upsert) -> str:
    inserted, sets = statement.insert, statement.sets
    emitter.given = inserted.width
    emitter.tables[inserted.table.physical] = None
    matched = _matched(emitter, inserted.table, "a0", sets)
    settings = assignments(inserted.table, {column.physical: emitter.value(value) for column, value in sets}, "a0.")
    returning = _returning(emitter, inserted.returning)
    return f"{_inserted(inserted)} ON CONFLICT DO UPDATE SET {settings} WHERE {matched}{returning}"


def upsert_values(emitter: Emitter, statement: s.UpsertValues) -> str:
    inserted = statement.insert
    emitter.given = inserted.width + 1
    emitter.tables[inserted.table.physical] = None
    values = ", ".join([emitter.value(value) for _, value in statement.sets])
    given = ", ".join([f"?{i + 1} AS {column.physical}" for i, column in enumerate(inserted.columns)])
    source = f"{inserted.table.physical} AS a0, (SELECT {given}) AS excluded"
    return f"SELECT {values} FROM {source} WHERE a0._rowid_ = ?{emitter.given}"


def _inserted(statement: Insert) -> str:
    from fauna.catalog.sqlite.dropped_columns import filler_literals, filler_names

    table = statement.table
    places = {column.physical: f"?{i + 1}" for i, column in enumerate(statement.columns)}
    values = [
        encrypted(table, column, places[column.physical], lambda part: places[part.physical]) for column in statement.columns
    ]
    names = [column.physical for column in statement.columns] + [HIDDEN_ROWID] * statement.numbered
    values += [f"?{len(names)}"] * statement.numbered
    names += filler_names(table)
    values += filler_literals(table)
    if not names:
        return f"INSERT INTO {table.physical} DEFAULT VALUES"
    return f"INSERT INTO {table.physical} AS a0 ({', '.join(names)}) VALUES ({', '.join(values)})"


def _returning(emitter: Emitter, values: Sequence[Typed]) -> str:
    return f" RETURNING {_returned(emitter, values)}" if values else ""


def read_returned(statement: ReadReturned) -> str:
    return f"SELECT {_returned(Emitter(), statement.returning)} FROM {statement.table.physical} WHERE _rowid_ = ?1"


def _returned(emitter: Emitter, values: Sequence[Typed]) -> str:
    count = len(emitter.params)
    texts = [emitter.value(value) for value in values]
    if len(emitter.params) > count:  # the statement's parameters are the row's values
        raise unsupported("a parameter, a variable or a session-dependent function in RETURNING")
    return ", ".join(texts)
