"""A database as an SQLite file: tables with rows, keys, and the views that SQLite understands.

Columns keep MySQL's types as their declared ones, which SQLite stores and `faunadb import` reads back.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.catalog.literals import quote_for_any_mode, sqlite_name
from fauna.exporting.delimited import float_number
from fauna.exporting.snapshot import Column, Snapshot
from fauna.exporting.sqlite_defaults import defaults_of
from fauna.foreign import Tree
from fauna.link.exceptions import InterfaceError

_BYTEWISE: Final = ("binary", "_nopad_bin", "_0900_bin")  # endings of the collations that compare like SQLite's BINARY
_INTEGER_MAX: Final = 2**63 - 1
_REAL_DIGITS: Final = 15
_PLAIN_TYPES: Final = frozenset(
    "tinyint smallint mediumint int bigint decimal double float char varchar date datetime timestamp time".split()
)


def write_database(source: Snapshot, path: Path, progress: Callable[[str, int], None]) -> list[str]:
    """Write the whole database to the empty file `path`; return the objects that could not be exported."""
    left_out: list[str] = []
    file = apsw.Connection(str(path))
    try:
        file.execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF")
        objects = source.objects()
        tables = [name for name, kind in objects.items() if kind not in ("VIEW", "SEQUENCE")]
        _check_names(tables)
        taken = {name.lower() for name in objects}
        for name, kind in objects.items():
            if kind == "SEQUENCE":
                left_out.append(f"{name}: a sequence")
            elif kind != "VIEW":
                left_out += source.inexact_values(name) + _write_table(source, file, name, taken, progress)
        left_out += [note for name in tables for note in _broken_references(file, name)]
        left_out += [f"{name}: its system versioning and history" for name in source.versioned()]
        readable = source.views([name for name, kind in objects.items() if kind == "VIEW"], left_out)
        views = {name: _view(source, name) for name in readable}
        for _ in range(len(views)):
            views = {name: sql for name, sql in views.items() if not _takes(file, name, sql)}
        left_out += [f"{name}: SQLite does not support this view's definition" for name in views]
        left_out += [f"{name}: MySQL's rules for this view's operators and collations" for name in readable if name not in views]
        left_out += _programs(source)
    except apsw.Error as problem:
        raise InterfaceError(0, f"cannot write the SQLite file: {problem}; export to SQL instead") from None
    finally:
        file.close()
    return left_out


def _broken_references(file: Any, table: str) -> list[str]:
    """Report foreign keys that do not hold by SQLite's collations, or whose parent has no unique key."""
    try:
        orphan = next(file.execute(f"PRAGMA foreign_key_check({sqlite_name(table)})"), None)
    except apsw.SQLError as problem:
        return [f"{table}: a usable foreign key; SQLite says: {problem}"]
    return [f"{table}: a valid foreign key; by SQLite's rules, some rows have no parent in {orphan[2]}"] if orphan else []


def _check_names(tables: Sequence[str]) -> None:
    """Refuse table names that differ only in the case of ASCII letters, which SQLite ignores."""
    seen: dict[bytes, str] = {}
    for name in tables:
        other = seen.setdefault(name.encode().lower(), name)
        if other != name:
            raise InterfaceError(
                0, f"the tables {other} and {name} would have the same name in SQLite: rename one, or export to SQL"
            )


def _programs(source: Snapshot) -> list[str]:
    """List the triggers, routines and events, which are not written."""
    queries = (
        "SELECT CONCAT(trigger_name, ': a trigger') FROM information_schema.triggers WHERE trigger_schema = DATABASE()",
        "SELECT CONCAT(routine_name, ': a stored routine') FROM information_schema.routines WHERE routine_schema = DATABASE()",
        "SELECT CONCAT(event_name, ': an event') FROM information_schema.events WHERE event_schema = DATABASE()",
    )
    return [each for sql in queries for each in source.strings(sql)]


def _lost_type_rules(table: str, columns: Sequence[Column], collations: dict[str, str]) -> list[str]:
    """List the restrictions of ENUM, SET and JSON columns, and the collations that SQLite does not have."""
    lost: list[str] = []
    changed: dict[str, list[str]] = {}
    for column in columns:
        if column.data_type in ("enum", "set"):
            lost.append(f"{table}.{column.name}: its {column.data_type.upper()} members and their order; it accepts any text")
        if column.is_json:
            lost.append(f"{table}.{column.name}: the check that its values are valid JSON")
        elif (collation := collations[column.name]) and not collation.endswith(_BYTEWISE):
            changed.setdefault(collation, []).append(column.name)
    for collation, names in changed.items():
        rule = "ignores only the case of ASCII letters" if _ignores_case(collation) else "compares bytes, with trailing spaces"
        lost.append(f"{table}: the collation {collation} of {', '.join(names)}; SQLite {rule}")
    return lost


def _ignores_case(collation: str) -> bool:
    return collation.endswith("_ci")


def _lost_clauses(source: Snapshot, table: str, columns: Sequence[Column], defaults: dict[str, str]) -> list[str]:
    """List the CHECK constraints, generation expressions, ON UPDATE clauses, defaults and protections that are not written."""
    lost = [f"{table}.{each.name}: its generation expression; the present values are kept" for each in columns if each.generated]
    sql = (
        f"SELECT column_name, extra, column_default FROM information_schema.columns WHERE {_of(table)} ORDER BY ordinal_position"
    )
    for name, extra, default in source.link.run(sql).rows:
        if "on update" in str(extra).lower():
            lost.append(f"{table}.{name}: its ON UPDATE clause")
        if default not in (None, "NULL") and name not in defaults:
            lost.append(f"{table}.{name}: its default {default}")
    prefixed = source.strings(
        f"SELECT DISTINCT index_name FROM information_schema.statistics WHERE {_of(table)} AND non_unique = 0 AND sub_part > 0"
    )
    lost += [f"{table}: the prefix length of the unique key {name}, which now compares whole values" for name in prefixed]
    tree = Tree(source.shown("TABLE", table))
    for column in tree.columns:
        for secret, held in (("HASHED", "hashes, as ordinary text"), ("ENCRYPTED", "values, unencrypted")):
            lost += [f"{table}.{column.name.value}: {secret}; the file has its {held}"] * column.has(secret)
    lost += [f"{table}: its row policies"] * tree.options.has("SECURITY")
    return lost + [f"{table}: CHECK {f'({each.check})'[:60]}" for each in tree.elements if each.check and not each.is_json]


def _names(names: Iterable[str]) -> str:
    return ", ".join(map(sqlite_name, names))


def _write_table(source: Snapshot, file: Any, table: str, taken: set[str], progress: Callable[[str, int], None]) -> list[str]:
    """Write a table, and return the parts of its definition that are lost.  `taken`: see `_free_name`."""
    columns = source.columns(table, computed=True)
    lost: list[str] = []
    rows = source.link.run(f"SELECT column_name, collation_name FROM information_schema.columns WHERE {_of(table)}").rows
    collations = {str(name): str(collation or "") for name, collation in rows}
    defaults = defaults_of(source, source.table_definition(table, lost), columns, collations)
    long = _long_numbers(source, table, columns)
    long |= {column.name for column in columns if _may_be_long(column) and _is_long(defaults.get(column.name, "0"))}
    keys = _keys(source, table, lost)
    counted = source.strings(
        f"SELECT column_name FROM information_schema.columns WHERE {_of(table)} AND extra LIKE '%auto_increment%'"
    )
    is_rowid = keys.get("PRIMARY") == (True, counted) and not long.intersection(counted)
    uncounted = (
        []
        if is_rowid
        else [f"{table}.{name}: AUTO_INCREMENT, which SQLite has only for an integer primary key" for name in counted]
    )
    counted = counted if is_rowid else []
    parts = _column_definitions(source, table, columns, counted, long, defaults, collations)
    if "PRIMARY" in keys and not counted:
        parts.append(f"PRIMARY KEY ({_names(keys['PRIMARY'][1])})")
    parts += _foreign_keys(source, table, lost)
    file.execute(f"CREATE TABLE {sqlite_name(table)} ({', '.join(parts)})")
    _write_rows(source, file, table, columns, progress)
    for name, (unique, names) in keys.items():
        if name != "PRIMARY":
            index = sqlite_name(_free_name(f"{table}_{name}", taken))
            file.execute(f"CREATE {'UNIQUE ' if unique else ''}INDEX {index} ON {sqlite_name(table)} ({_names(names)})")
    following = source.strings(f"SELECT auto_increment FROM information_schema.tables WHERE {_of(table)}")
    if counted and following and following[0].isdigit():
        file.execute("DELETE FROM sqlite_sequence WHERE name = ?", (table,))
        file.execute("INSERT INTO sqlite_sequence VALUES (?, ?)", (table, min(int(following[0]) - 1, _INTEGER_MAX)))
    texts = [
        f"{table}.{column.name}: the type {column.column_type}, whose values SQLite would round; they are TEXT, with all digits"
        for column in columns
        if column.name in long
    ]
    return (
        texts + uncounted + _lost_clauses(source, table, columns, defaults) + lost + _lost_type_rules(table, columns, collations)
    )


def _long_numbers(source: Snapshot, table: str, columns: Sequence[Column]) -> set[str]:
    """Return the columns with a number that neither SQLite's INTEGER nor its REAL holds."""
    wide = [column for column in columns if _may_be_long(column)]
    if not wide:
        return set()
    with source.rows(table, wide) as rows:
        return {column.name for row in rows for column, value in zip(wide, row, strict=True) if value and _is_long(str(value))}


def _may_be_long(column: Column) -> bool:
    if column.data_type == "decimal":
        return int(re.findall(r"\d+", column.column_type)[0]) > _REAL_DIGITS
    return column.column_type == "bit(64)" or column.data_type == "bigint" and "unsigned" in column.column_type


def _is_long(number: str) -> bool:
    if "." not in number:
        return not -_INTEGER_MAX - 1 <= int(number) <= _INTEGER_MAX
    return len(number.rstrip("0").replace(".", "").lstrip("-0")) > _REAL_DIGITS


def _of(table: str) -> str:
    return f"table_schema = DATABASE() AND table_name = {quote_for_any_mode(table)}"


def _column_definitions(
    source: Snapshot,
    table: str,
    columns: Sequence[Column],
    counted: list[str],
    long: set[str],
    defaults: dict[str, str],
    collations: dict[str, str],
) -> list[str]:
    found = []
    required = source.strings(f"SELECT column_name FROM information_schema.columns WHERE {_of(table)} AND is_nullable = 'NO'")
    for column in columns:
        text = f"{sqlite_name(column.name)} {'TEXT' if column.name in long else _declared(column)}"
        if column.name in counted:
            found.append(f"{sqlite_name(column.name)} INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL")
            continue
        if column.name in required:
            text += " NOT NULL"
        if _ignores_case(collations[column.name]):
            text += " COLLATE NOCASE"
        if literal := defaults.get(column.name):
            text += f" DEFAULT '{literal}'" if column.name in long else f" DEFAULT {literal}"
        found.append(text)
    return found


def _declared(column: Column) -> str:
    """Return the declared type for SQLite, which derives the column's affinity from it."""
    if column.is_binary:
        return "BLOB"
    if column.data_type in ("bit", "year"):
        return "INTEGER"
    if column.data_type not in _PLAIN_TYPES:
        return "TEXT"
    declared = column.column_type.upper().replace(" ZEROFILL", "")
    if column.data_type.endswith("int") and declared != "TINYINT(1)":
        return re.sub(r"\(\d+\)", "", declared)
    return declared.replace(" UNSIGNED", "")  # SQLite does not accept UNSIGNED after a size


def _keys(source: Snapshot, table: str, lost: list[str]) -> dict[str, tuple[bool, list[str]]]:
    """Return the table's indexes by name, each as (is unique, columns); add what SQLite does not get to `lost`."""
    parts: dict[tuple[str, bool, str], list[Any]] = {}
    for name, several, kind, column in source.link.run(
        f"SELECT index_name, non_unique, index_type, column_name FROM information_schema.statistics WHERE {_of(table)} "
        "ORDER BY index_name, seq_in_index"
    ).rows:
        parts.setdefault((str(name), not int(several), str(kind)), []).append(column)
    found = {}
    for (name, unique, kind), columns in parts.items():
        if None in columns:
            lost.append(f"{table}: the {'unique ' * unique}index {name}, which has an expression")
            continue
        if kind in ("FULLTEXT", "SPATIAL", "VECTOR"):
            lost.append(f"{table}: {kind} search by the index {name}, which becomes an ordinary index")
        found[name] = (unique, [str(column) for column in columns])
    return found


def _foreign_keys(source: Snapshot, table: str, lost: list[str]) -> list[str]:
    """Return the clauses of the foreign keys within the database, and add the others to `lost`."""
    keys: dict[str, list[tuple[Any, ...]]] = {}
    for row in source.link.run(
        "SELECT k.constraint_name, k.column_name, k.referenced_table_name, k.referenced_column_name, r.update_rule, "
        "r.delete_rule, k.referenced_table_schema "
        "FROM information_schema.key_column_usage k JOIN information_schema.referential_constraints r "
        "ON r.constraint_schema = k.constraint_schema AND r.constraint_name = k.constraint_name AND r.table_name = k.table_name "
        f"WHERE k.table_schema = DATABASE() AND k.table_name = {quote_for_any_mode(table)} "
        "AND k.referenced_table_name IS NOT NULL "
        "ORDER BY k.constraint_name, k.ordinal_position"
    ).rows:
        if row[6] == source.database:
            keys.setdefault(str(row[0]), []).append(row)
        else:
            lost.append(f"{table}.{row[1]}: its foreign key to {row[6]}.{row[2]}, which is in another database")
    return [
        f"FOREIGN KEY ({_names(str(row[1]) for row in rows)}) REFERENCES {sqlite_name(str(rows[0][2]))} "
        f"({_names(str(row[3]) for row in rows)}) ON UPDATE {rows[0][4]} ON DELETE {rows[0][5]}"
        for rows in keys.values()
    ]


def _write_rows(source: Snapshot, file: Any, table: str, columns: Sequence[Column], progress: Callable[[str, int], None]) -> None:
    floats = {place for place, column in enumerate(columns) if column.is_floating}
    marks = ", ".join("?" * len(columns))
    count = 0
    with source.rows(table, list(columns)) as rows, file:
        for count, row in enumerate(rows, 1):
            if floats:
                row = tuple(
                    _real(columns[place], value) if place in floats and value is not None else value
                    for place, value in enumerate(row)
                )
            file.execute(f"INSERT INTO {sqlite_name(table)} VALUES ({marks})", row)
            if not count % 10_000:
                progress(table, count)
    progress(table, count)


def _real(column: Column, value: str) -> float:
    """Convert a FLOAT or DOUBLE here, so that its last digit does not depend on how SQLite parses text."""
    return float(float_number(column, value) if column.data_type == "float" else value)


def _view(source: Snapshot, name: str) -> str:
    tree = Tree(source.definition("VIEW", name))
    return "CREATE VIEW" + tree.text_after(tree.top.find("VIEW"))


def _takes(file: Any, name: str, sql: str) -> bool:
    try:
        file.execute(sql)
    except apsw.Error:
        return False
    try:
        file.execute(f"SELECT * FROM {sqlite_name(name)} LIMIT 0")
    except apsw.Error:
        file.execute(f"DROP VIEW {sqlite_name(name)}")
        return False
    return True


def _free_name(wanted: str, taken: set[str]) -> str:
    """Reserve a name for an index.  SQLite's tables, views and indexes share their names; `taken` has them in lower case."""
    name, number = wanted, 1
    while name.lower() in taken:
        number += 1
        name = f"{wanted}_{number}"
    taken.add(name.lower())
    return name
