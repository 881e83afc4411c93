"""The tables of an SQLite file, created empty on the target.  What does not carry over is reported."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, Final

from fauna.catalog.literals import NAME_MAX, quote_name, quote_plain, sqlite_name
from fauna.foreign import Context, Tree
from fauna.foreign.creation import make
from fauna.importing.definitions import server_of
from fauna.importing.files import keys
from fauna.importing.literals import family, is_rounded
from fauna.importing.report import Report
from fauna.importing.sqlite import expressions
from fauna.importing.sqlite.reader import Index, SqliteFile, stored_value
from fauna.importing.sqlite.types import ColumnStatistics, is_narrower, keeps_value, type_note, type_of
from fauna.importing.target import value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

# Compares like SQLite: case, accents and trailing spaces are significant.
COLLATION: Final = "utf8mb4_nopad_bin"
_COLLATIONS: Final = {"BINARY": "", "NOCASE": "utf8mb4_uca1400_nopad_as_ci", "RTRIM": "utf8mb4_bin"}
_ROWID_MAX: Final = (1 << 63) - 1
_INVALID_DEFAULT: Final = frozenset({1067, 1101, 1367})
_KEY_TOO_LONG: Final = frozenset({1071, 1170})
_LITERAL: Final = re.compile(
    r"[-+]?[0-9.]+(?:[eE][-+]?\d+)?|'(?:[^']|'')*'|NULL|TRUE|FALSE|CURRENT_(?:TIMESTAMP|DATE|TIME)", re.IGNORECASE
)


@dataclass(slots=True)
class Column:
    """A column of an SQLite table.

    place      the position in the SQLite table, from 0
    key_place  the position in the primary key, from 1
    collation  the SQLite collation
    generated  the column is generated in SQLite
    """

    name: str
    declared: str
    sql_type: str
    facts: ColumnStatistics
    required: bool
    default: str | None
    place: int
    key_place: int
    collation: str
    generated: bool

    @property
    def is_text(self) -> bool:
        return family(self.sql_type) == "text"


@dataclass(slots=True)
class Table:
    """An SQLite table.  `key` lists the columns of its primary key on the target."""

    name: str
    columns: list[Column]
    indexes: list[Index]
    key: list[Column] = field(default_factory=list)

    def column(self, name: str | None) -> Column | None:
        return next((column for column in self.columns if name is not None and column.name.lower() == name.lower()), None)

    def declared_key(self) -> list[Column]:
        return sorted((column for column in self.columns if column.key_place), key=lambda column: column.key_place)


def run_in_dialect(link: Link, sql: str) -> str:
    """Run a statement that SQLite had; return why it failed, or ""."""
    with _dialect(link):
        try:
            link.run(expressions.respelled(sql))
        except Error as problem:
            return problem.message
    return ""


@contextmanager
def _dialect(link: Link) -> Iterator[None]:
    mode = value_of(link, "SELECT @@sql_mode") or ""
    collation = value_of(link, "SELECT @@collation_connection")
    link.run(f"SET sql_mode = '{expressions.DIALECT}', collation_connection = '{COLLATION}'")
    try:
        yield
    finally:
        link.run(f"SET sql_mode = '{mode}', collation_connection = '{collation}'")


class Schema:
    def __init__(self, link: Link, file: SqliteFile, report: Report) -> None:
        self._link = link
        self._context = Context(target=server_of(link))
        self._file = file
        self._report = report
        self.created: set[str] = set()

    def create(self, name: str) -> Table:
        """Create the table with its indexes.  Its generated columns are ordinary ones until `generate`."""
        table = self._read(name)
        self._keep_colliding_dates_as_text(table)
        self._choose_key(table)
        self._fit_row(table)
        if limited := [f"{each.name} {each.sql_type}" for each in table.columns if is_narrower(each.sql_type, each.declared)]:
            self._report.notes.append(f"{name}: its keys limit the length of new values: {', '.join(limited)}")
        case_sensitive = self._case_sensitive_columns(table)
        try:
            self._create(table)
        except Error as problem:
            raise InterfaceError(0, f"the table {name} cannot be created: {problem.message}; nothing is imported") from None
        for index in table.indexes:
            self._add_index(table, index, case_sensitive)
        for clause in expressions.conflict_clauses(self._file.definition(name)):
            self._report.left_out.append(f"{name}: {clause}; a statement that violates the constraint fails instead")
        return table

    def _read(self, name: str) -> Table:
        file, indexes = self._file, self._file.indexes(name)
        in_keys = {column.lower() for index in indexes for column in index.columns if column}
        in_keys |= {row[3].lower() for row in file.run(f"PRAGMA foreign_key_list({sqlite_name(name)})")}
        columns = []
        for place, column, declared, required, default, key_place, hidden in file.run(f"PRAGMA table_xinfo({sqlite_name(name)})"):
            facts = file.facts(name, column, declared)
            if default and default.endswith((" '", ' "')):
                facts = replace(facts, padded=True)
            sql_type = type_of(declared, facts, in_key=column.lower() in in_keys or key_place > 0)
            if note := type_note(declared, sql_type, facts):
                self._report.notes.append(f"{name}.{column}: {note}")
            collation = file.collation(name, column)
            columns.append(
                Column(column, declared, sql_type, facts, bool(required), default, place, key_place, collation, hidden > 1)
            )
        return Table(name, columns, indexes)

    def _keep_colliding_dates_as_text(self, table: Table) -> None:
        """Find the date and time columns whose unique values include two spellings of one value, and make them text."""
        for index in table.indexes:
            columns = [column for name in index.columns if (column := table.column(name))]
            temporal = [column for column in columns if family(column.sql_type) in ("date", "time")]
            if not temporal or not index.unique or index.partial or len(columns) < len(index.columns):
                continue
            if self._file.collides(table.name, [each.name for each in columns], {each.name for each in temporal}, "temporal"):
                for column in temporal:
                    why = f"some of its unique values would be equal as {column.sql_type}"
                    column.sql_type = type_of("text", column.facts, in_key=True)
                    note = f"{column.sql_type} instead of {column.declared}, because {why}"
                    self._report.notes.append(f"{table.name}.{column.name}: {note}")

    def _choose_key(self, table: Table) -> None:
        """Shorten the key's text columns until it fits; a key that cannot be a primary one becomes a unique index."""
        key = table.declared_key()
        sized = [column for column in key if family(column.sql_type) in ("text", "binary")]
        lengths = keys.key_chars([max(column.facts.chars, 1) for column in sized], len(key) - len(sized))
        if lengths is None or any(column.facts.nulls for column in key):
            why = "its values are too long" if lengths is None else "it has NULL values"
            self._report.notes.append(f"{table.name}: the primary key is a unique index here, because {why}")
            return
        table.key = key
        types = [column.sql_type for column in key]
        if keys.row_bytes(types) > keys.KEY_CHARS * 4 or any(each.startswith("LONG") for each in types):
            for column, chars in zip(sized, lengths, strict=True):
                column.sql_type = f"{'VARCHAR' if column.is_text else 'VARBINARY'}({chars})"

    def _fit_row(self, table: Table) -> None:
        """Make the widest VARCHAR columns TEXT until a row fits the server's limit."""
        indexed = {name for index in table.indexes for name in index.columns}
        texts = [column for column in table.columns if "CHAR(" in column.sql_type and column not in table.key]
        changed = []
        for column in sorted(texts, key=lambda column: (column.name in indexed, -keys.row_bytes([column.sql_type]))):
            if keys.row_bytes([each.sql_type for each in table.columns]) > keys.ROW_BYTES:
                column.sql_type = "TEXT"
                changed.append(column.name)
        if changed:
            self._report.notes.append(f"{table.name}: TEXT instead of VARCHAR, to fit the row size limit: {', '.join(changed)}")

    def _case_sensitive_columns(self, table: Table) -> set[str]:
        """Find the NOCASE columns whose unique values differ only in the case of letters beyond ASCII, and make them binary."""
        found: set[str] = set()
        for index in table.indexes:
            columns = [column for name in index.columns if (column := table.column(name))]
            if not index.unique or index.partial or len(columns) < len(index.columns):
                continue
            pairs = zip(columns, index.collations, strict=True)
            folded = {column.name for column, collation in pairs if "NOCASE" in (collation, column.collation)}
            if folded and self._file.collides(table.name, [column.name for column in columns], folded, "folded"):
                found |= folded
        for column in table.columns:
            if column.name in found:
                column.collation = "BINARY"
                why = "some of its unique values are equal if the case of all letters is ignored"
                self._report.left_out.append(f"{table.name}.{column.name}: COLLATE NOCASE, because {why}")
        return found

    def _create(self, table: Table) -> None:
        defaults = {column.name: found for column in table.columns if (found := self._default(table, column))}
        try:
            self._make(table, self._definition(table, defaults))
        except Error as problem:
            if problem.errno not in _INVALID_DEFAULT:
                raise
            self._make(table, self._definition(table, {}))
            for column in table.columns:
                default = defaults.get(column.name)
                if default and self._alter(table, f"MODIFY {self._column(table, column, default)}"):
                    del defaults[column.name]
                    self._report.left_out.append(
                        f"{table.name}.{column.name}: its default {default}, which is not a valid {column.sql_type}"
                    )
        for column in table.columns:
            default = defaults.get(column.name)
            if not default or default.upper().startswith("CURRENT_"):
                continue
            if not keeps_value(stored_value(default, column.declared), column.sql_type):
                effect = f"is converted to {column.sql_type}, so new rows may get another value than in SQLite"
                self._report.notes.append(f"{table.name}.{column.name}: its default {default} {effect}")

    def _make(self, table: Table, definition: str) -> None:
        tree = Tree(definition, backslash_escapes=False)
        self._report.notes += [f"{table.name}: {what}" for what in make(self._link.run, tree, self._context)]
        self.created.add(table.name)

    def _alter(self, table: Table, change: str) -> Error | None:
        try:
            self._make(table, f"ALTER TABLE {quote_name(table.name)} {change}")
        except Error as problem:
            return problem
        return None

    def _definition(self, table: Table, defaults: dict[str, str]) -> str:
        parts = [self._column(table, column, defaults.get(column.name)) for column in table.columns]
        if table.key:
            parts.append(f"PRIMARY KEY ({', '.join(quote_name(column.name) for column in table.key)})")
        start = min(self._file.next_row_id(table.name), _ROWID_MAX)
        options = f"DEFAULT CHARSET = utf8mb4 COLLATE = {COLLATION}" + (f" AUTO_INCREMENT = {start}" if start > 1 else "")
        return f"CREATE TABLE {quote_name(table.name)} ({', '.join(parts)}) {options}"

    def _column(self, table: Table, column: Column, default: str | None) -> str:
        text = _name_and_type(column) + (" NOT NULL" if column.required or column in table.key else "")
        is_rowid = table.key == [column] and not any(index.primary for index in table.indexes)
        if is_rowid and column.sql_type == "BIGINT":
            return f"{text} AUTO_INCREMENT"
        return f"{text} DEFAULT {default}" if default else text

    def _default(self, table: Table, column: Column) -> str | None:
        if column.collation not in _COLLATIONS:
            self._report.left_out.append(f"{table.name}.{column.name}: the collation {column.collation}")
        if column.default is None:
            return None
        default = column.default.strip()
        if re.fullmatch(r'"(?:[^"]|"")*"', default):  # SQLite reads an unknown quoted name as a string
            default = quote_plain(default[1:-1].replace('""', '"'))
        if column.is_text and _LITERAL.fullmatch(default) and default[0] in "+-.0123456789":  # SQLite prints 1.50 as '1.5'
            default = quote_plain(next(iter(self._file.run(f"SELECT CAST({default} AS TEXT)")))[0])
        if default.upper().startswith("CURRENT_"):
            effect = "is in the session's time zone instead of UTC, and is converted to"
            self._report.notes.append(f"{table.name}.{column.name}: its default {default} {effect} {column.sql_type}")
        if family(column.sql_type) == "binary" and re.fullmatch(r"[xX]'[0-9A-Fa-f]*'", default):
            return default
        if _LITERAL.fullmatch(default) and not is_rounded(default.strip("'"), column.sql_type):
            return default
        self._report.left_out.append(f"{table.name}.{column.name}: its default {default}")
        return None

    def generate(self, table: Table, column: Column) -> None:
        """Make a column that holds SQLite's values a generated one, if the target computes the same values."""
        expression = expressions.generation(self._file.definition(table.name), column.place) or ""
        families = {each.name.lower(): family(each.sql_type) for each in table.columns}
        why = "the target may compute different values"
        if (
            expression
            and not _may_round(table, column, expression)
            and expressions.means_the_same(expression, families, family(column.sql_type))
        ):
            why = self._compute(table, column, expression)
        if why:
            effect = "the column keeps its current values and is no longer computed"
            self._report.left_out.append(f"{table.name}.{column.name}: AS {expression[:60]}: {why}; {effect}")

    def _compute(self, table: Table, column: Column, expression: str) -> str:
        """Compare the expression with the stored values and attach it; return why it is left out, or ""."""
        name = sqlite_name(column.name)
        same = f"HEX({name}) <=> HEX({expression})" if column.is_text else f"{name} <=> {expression}"
        query = f"SELECT COUNT(*) FROM {sqlite_name(table.name)} WHERE NOT ({same})"
        with _dialect(self._link):
            try:
                differing = int(value_of(self._link, expressions.respelled(query)) or 0)
            except Error as problem:  # such as an integer overflow, where SQLite goes on with a REAL
                return problem.message
        if differing and column.sql_type != "DOUBLE":
            return f"{differing:,} of its values would differ"
        check = f" CHECK ({name} IS NOT NULL)" if column.required else ""  # MariaDB has no NOT NULL here
        change = f"MODIFY {_name_and_type(column)} AS {expression} STORED{check}"
        why = run_in_dialect(self._link, f"ALTER TABLE {sqlite_name(table.name)} {change}")
        if differing and not why:
            effect = f"the last digits of {differing:,} of its values differ from SQLite's"
            self._report.notes.append(f"{table.name}.{column.name}: it is computed with decimal arithmetic here, so {effect}")
        return why

    def _add_index(self, table: Table, index: Index, case_sensitive: set[str]) -> None:
        columns = [column for name in index.columns if (column := table.column(name))]
        if index.partial or len(columns) < len(index.columns):
            why = "with a condition" if index.partial else "of an expression"
            self._report.left_out.append(f"{table.name}: the {'unique ' * index.unique}index {index.name}, {why}")
            return
        lowered = [
            index.unique and collation == "NOCASE" != column.collation and column.is_text and column.name not in case_sensitive
            for column, collation in zip(columns, index.collations, strict=True)
        ]
        for column, collation in zip(columns, index.collations, strict=True):
            if column.is_text and collation != column.collation and not (index.unique and collation == "NOCASE"):
                effect = f"{'uniqueness' if index.unique else 'its order'} follows the column's collation, {column.collation}"
                self._report.left_out.append(
                    f"{table.name}.{column.name}: COLLATE {collation} in the index {index.name}; {effect}"
                )
        if index.primary and table.key and not any(lowered):
            if index.descending:
                self._report.left_out.append(f"{table.name}: DESC in the primary key")
            return
        label = "" if index.name.startswith("sqlite_autoindex_") else quote_name(index.name[:NAME_MAX])
        changes = [f"is renamed to {label}"] if label and len(index.name) > NAME_MAX else []
        if any(lowered):
            changes.append("uses LOWER() instead of COLLATE NOCASE")
        parts = [
            (f"(LOWER({quote_name(each.name)}))" if low else quote_name(each.name)) + " DESC" * (each.name in index.descending)
            for each, low in zip(columns, lowered, strict=True)
        ]
        problem = self._alter(table, f"ADD {'UNIQUE ' * index.unique}KEY {label} ({', '.join(parts)})")
        if problem is not None and problem.errno in _KEY_TOO_LONG and not index.unique:
            prefixes = ", ".join(_prefix(column, len(columns)) for column in columns)
            changes.append(f"is shortened to ({prefixes}), to fit the key size limit")
            problem = self._alter(table, f"ADD KEY {label} ({prefixes})")
        elif not index.unique and len(columns) == 1 and (prefix := _prefix(columns[0], 1)).endswith(")"):
            changes.append(f"is shortened to ({prefix}), to fit the key size limit")  # by the server
        if problem is None:
            self._report.notes += [f"{table.name}: the index {index.name} {change}" for change in changes]
        else:
            self._report.left_out.append(f"{table.name}: the {'unique ' * index.unique}index {index.name}: {problem.message}")

    def add_foreign_keys(self, table: Table, tables: list[Table]) -> None:
        by_number: dict[int, list[tuple[Any, ...]]] = {}
        for row in self._file.run(f"PRAGMA foreign_key_list({sqlite_name(table.name)})"):
            by_number.setdefault(row[0], []).append(row)
        if by_number and re.search(r"(?i)\bINITIALLY\s+DEFERRED\b", self._file.definition(table.name)):
            self._report.left_out.append(f"{table.name}: INITIALLY DEFERRED; its foreign keys are checked for each row at once")
        for rows in by_number.values():
            parent = next((each for each in tables if each.name.lower() == rows[0][2].lower()), None)
            why = "there is no such table" if parent is None else self._add_foreign_key(table, parent, rows)
            if why:
                columns = ", ".join(row[3] for row in rows)
                self._report.left_out.append(f"{table.name}: its foreign keys from {columns} to {rows[0][2]}: {why}")

    def _add_foreign_key(self, table: Table, parent: Table, rows: list[tuple[Any, ...]]) -> str:
        """Return why it is left out, or ""."""
        named = parent.declared_key() if rows[0][4] is None else [parent.column(row[4]) for row in rows]
        columns, targets = [row[3] for row in rows], [column.name for column in named if column is not None]
        unique = [{column.name for column in parent.declared_key()}]
        unique += [{str(name) for name in index.columns} for index in parent.indexes if index.unique and not index.partial]
        if len(targets) != len(columns) or set(targets) not in unique:
            return "the referenced columns are not a unique key"
        if self._file.has_orphans(table.name, columns, parent.name, targets):
            return "some rows refer to rows that do not exist"
        actions = {"UPDATE": rows[0][5], "DELETE": rows[0][6]}
        if "SET DEFAULT" in actions.values():
            self._report.left_out.append(
                f"{table.name}: SET DEFAULT of its foreign key to {parent.name}; RESTRICT is used instead"
            )
        clauses = "".join(f" ON {event} {action}" for event, action in actions.items() if action in ("CASCADE", "SET NULL"))
        references = f"{quote_name(parent.name)} ({', '.join(map(quote_name, targets))})"
        problem = self._alter(table, f"ADD FOREIGN KEY ({', '.join(map(quote_name, columns))}) REFERENCES {references}{clauses}")
        return problem.message if problem else ""


def _may_round(table: Table, column: Column, expression: str) -> bool:
    """Check whether a column of integers or decimals is computed from values that may have more decimals."""
    operands = [each for each in table.columns if re.search(rf"\b{re.escape(each.name)}\b", expression, re.IGNORECASE)]
    exact = family(column.sql_type) == "number" and column.sql_type != "DOUBLE"
    return exact and ("." in expression or any("INT" not in each.sql_type for each in operands))


def _name_and_type(column: Column) -> str:
    collation = _COLLATIONS.get(column.collation) if column.is_text else None
    return f"{quote_name(column.name)} {column.sql_type}" + (f" COLLATE {collation}" if collation else "")


def _prefix(column: Column, parts: int) -> str:
    chars = keys.KEY_CHARS // parts
    long = column.sql_type.endswith(("TEXT", "BLOB")) or keys.row_bytes([column.sql_type]) > chars * 4 + 3
    return f"{quote_name(column.name)}({chars})" if long else quote_name(column.name)
