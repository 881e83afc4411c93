"""The SQLite objects behind a SPATIAL key.

    i<id>_<n>                       an R*Tree of bounding rectangles, keyed by the table's row ids
    i<id>_<n>i, …d, …u              triggers on the table that maintain it

As with `fulltext_keys`, the chain records the statements that create the index, but not its rows.
"""

from __future__ import annotations

from fauna.catalog.schema import Index, ScriptLine, Table

_BOUNDS = ("x0", "x1", "y0", "y1")


def create(table: Table, index: Index) -> list[ScriptLine]:
    """Return the statements that create the index and fill it from the existing rows.  Empty geometries are not indexed."""
    name, column = index.physical, table.by_name[index.parts[0].column.lower()].physical

    def rectangle(row: str) -> str:
        return ", ".join([f"shape_bound('{bound}', {row}{column})" for bound in _BOUNDS])

    into = f"INSERT INTO {name}(id, {', '.join(_BOUNDS)})"
    added = f"{into} SELECT NEW.rowid, {rectangle('NEW.')} WHERE shape_bound('x0', NEW.{column}) IS NOT NULL; END"
    gone = f"BEGIN DELETE FROM {name} WHERE id = OLD.rowid;"
    there = f"SELECT rowid, {rectangle('')} FROM {table.physical} WHERE shape_bound('x0', {column}) IS NOT NULL"
    other = f"OLD.rowid <> NEW.rowid OR OLD.{column} IS NOT NEW.{column}"
    return [
        (f"CREATE VIRTUAL TABLE {name} USING rtree(id, {', '.join(_BOUNDS)}); {into} {there}", ()),
        (f"CREATE TRIGGER {name}i AFTER INSERT ON {table.physical} BEGIN {added}", ()),
        (f"CREATE TRIGGER {name}d AFTER DELETE ON {table.physical} {gone} END", ()),
        (f"CREATE TRIGGER {name}u AFTER UPDATE ON {table.physical} WHEN {other} {gone} {added}", ()),
    ]
