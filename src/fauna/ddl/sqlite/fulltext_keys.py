"""The SQLite objects behind a FULLTEXT key.

    i<id>_<n>                       an FTS5 table of words, keyed by the table's row ids
    i<id>_<n>i, …d, …u              triggers on the table that maintain it

The chain records the statements that create the index, but not its rows: replaying the statements rebuilds it.
"""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.literals import sqlite_literal
from fauna.catalog.schema import Index, ScriptLine, Table
from fauna.sql.fulltext.words import Rules


def with_rules(index: Index, table: Table, rules: Rules) -> Index:
    """Return the index with its tokenizer rules."""
    column = table.column(index.parts[0].column)
    assert column is not None
    rules = replace(rules, collation=column.sql_type.collation, columns=len(index.parts))
    return replace(index, words=rules.dump())


def create(table: Table, index: Index) -> list[ScriptLine]:
    """Return the statements that create the index and fill it from the existing rows."""
    from fauna.sql.fulltext.relevance import OPTIONS

    name = index.physical

    def words(row: str) -> str:
        columns = [table.by_name[part.column.lower()].physical for part in index.parts]
        return f"ft_words({sqlite_literal(index.words)}, {', '.join([row + column for column in columns])})"

    added = f"INSERT INTO {name}(rowid, words) VALUES (NEW.rowid, {words('NEW.')}); END"
    gone = f"BEGIN DELETE FROM {name} WHERE rowid = OLD.rowid;"
    other = " OR ".join(
        ["OLD.rowid <> NEW.rowid", *(f"OLD.{each} IS NOT NEW.{each} COLLATE BINARY" for each in (
            table.by_name[part.column.lower()].physical for part in index.parts
        ))]
    )  # fmt: skip
    made = f"CREATE VIRTUAL TABLE {name} USING fts5(words, {OPTIONS})"
    return [
        (f"{made}; INSERT INTO {name}(rowid, words) SELECT rowid, {words('')} FROM {table.physical}", ()),
        (f"CREATE TRIGGER {name}i AFTER INSERT ON {table.physical} BEGIN {added}", ()),
        (f"CREATE TRIGGER {name}d AFTER DELETE ON {table.physical} {gone} END", ()),
        (f"CREATE TRIGGER {name}u AFTER UPDATE ON {table.physical} WHEN {other} {gone} {added}", ()),
    ]


def drop(index: Index) -> list[ScriptLine]:
    """Return the statements that drop the index and its triggers from a table that remains."""
    return [*((f"DROP TRIGGER {index.physical}{event}", ()) for event in "idu"), *drop_words(index)]


def drop_words(index: Index) -> list[ScriptLine]:
    """Return the statement that drops the index of a dropped table, whose triggers go with it."""
    return [(f"DROP TABLE IF EXISTS {index.physical}", ())]
