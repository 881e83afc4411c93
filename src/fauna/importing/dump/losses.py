"""What a dump program may have lost of its source, as far as the dump's comments, settings and definitions show.  Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from fauna.foreign import Server, Tree
from fauna.foreign.collations import charset_in
from fauna.foreign.notes import listed, wide_doubles
from fauna.foreign.tables import FLAT_GEOMETRY, nullable_counter
from fauna.importing.dump import syntax
from fauna.link.exact_definition import misprinted_literals

_WITHOUT_OPTIONS: Final = (
    "the dump has no table options, or no column or key options, so character sets, collations, comments, AUTO_INCREMENT, "
    "INVISIBLE and ON UPDATE may be missing; dump without --compatible, --skip-opt and --skip-create-options"
)
_OMITS_OPTIONS: Final = re.compile(rb"@OLD_SQL_MODE=.*\bNO_(?:FIELD|KEY|TABLE)_OPTIONS\b")
GEOMETRIES: Final = ("GEOM", "POINT", "LINESTRING", "POLYGON", "MULTI")  # the beginnings of type names


@dataclass(slots=True)
class DumpOrigin:
    """The facts about a dump's server, program and tables that have been read so far."""

    version: str = ""  # of the source server, if a comment gives it
    is_export: bool = False  # `faunadb export` has written it
    charset: str = ""  # of the last SET NAMES
    lacks_end: bool = False  # the dump has its program's first comment, but not yet its last
    sections: set[str] | None = None  # of routines and events; None unless mysqldump or mariadb-dump wrote the file
    has_zone: bool = False  # the dump sets its time zone
    has_dump_settings: bool = False  # it saves the session's settings as dump programs do
    has_history: bool = False
    omits_options: bool = False  # its sql_mode makes SHOW CREATE TABLE omit attributes
    versioned: list[str] = field(default_factory=list)
    generated: list[str] = field(default_factory=list)
    floats: list[tuple[str, str]] = field(default_factory=list)  # the FLOAT columns, by table and name
    with_timestamps: list[str] = field(default_factory=list)
    with_doubtful_members: set[str] = field(default_factory=set)  # the tables with a ? in an ENUM or SET member
    omissions: list[str] = field(default_factory=list)  # the comments on what the dump program has left out

    @property
    def server(self) -> Server:
        return Server(self.version)

    def see_line(self, line: bytes) -> None:
        if server := syntax.SERVER.match(line):
            self.version = server[1].decode()
        elif syntax.FIRST_COMMENT.match(line) or line.startswith(syntax.LAST_COMMENTS):
            self.lacks_end = not line.startswith(syntax.LAST_COMMENTS)
            if self.lacks_end and not self.is_export:
                self.sections = self.sections or set()
        elif self.sections is not None and (section := syntax.SECTION.match(line)):
            self.sections.add(section[1].decode())
        elif self.version and (omission := syntax.OMISSION.match(line)):
            self.omissions.append(" ".join(omission[1].decode("utf-8", "replace").split())[:120])

    def see_settings(self, sql: bytes) -> None:
        if names := syntax.NAMES.match(sql):
            self.charset = names[1].decode().lower()
        self.omits_options |= _OMITS_OPTIONS.search(sql) is not None
        self.has_dump_settings |= b"@saved_cs_client" in sql or b"@OLD_CHARACTER_SET_CLIENT" in sql
        self.has_zone |= b"time_zone" in sql.lower()
        self.has_history |= b"system_versioning_insert_history" in sql

    def see_table(self, table: str, tree: Tree) -> Iterator[str]:
        """Record a CREATE TABLE or ALTER TABLE, and yield the notes that do not depend on the table's rows."""
        has_timestamp = any(token.key == "TIMESTAMP" for token in tree.tokens)
        if not self.server.is_faunadb or has_timestamp:  # its value depends on the creator's time zone
            self.generated += [f"{table}.{column.name.value}" for column in tree.columns if column.expression]
        if has_timestamp and not self.has_zone:
            self.with_timestamps.append(table)
        floats = [column for column in tree.columns if column.type.key == "FLOAT" and not column.parts]
        self.floats += [(table, column.name.value) for column in floats]
        members = [part[0].value for column in tree.columns if column.type.key in ("ENUM", "SET") for part in column.parts]
        if self.server.is_other and "?" in "".join(members):
            self.with_doubtful_members.add(table)
        if not self.is_export and any(each.type.key == "YEAR" and str(each.type.next.inner) == "2" for each in tree.columns):
            yield "the dump has two digits of each YEAR(2), so 00 becomes 0000, and 50 becomes 2050"
        if tree.verb != "CREATE":
            return
        if any(phrase.find("WITH", "SYSTEM", "VERSIONING") for phrase in (tree.options, *tree.columns)):
            self.versioned.append(table)
        if self.omits_options or self.sections is not None and not tree.options.has("ENGINE"):
            yield _WITHOUT_OPTIONS
        if self.version and nullable_counter(tree):
            yield "its AUTO_INCREMENT column allows NULL, but any NULL in the dump gets a number"
        if not self.version or self.is_export:
            return
        yield from wide_doubles(tree)
        if any(member[-1:] in ("", " ") for member in members):
            yield "an ENUM or SET member is empty or ends in a space; such spaces are removed, and numeric forms may change"
        if self.server.is_other:
            if any(column.has("DEFAULT") and not column.find("DEFAULT", "NULL") for column in floats):
                yield "dump programs print six digits of a FLOAT default; an import from the running server is exact"
            yield from _text_notes(tree, self.server)

    def closing_notes(self, rows: Mapping[str, int]) -> Iterator[str]:
        """Yield the notes on the whole dump, given the number of `rows` imported into each table."""
        if self.lacks_end:
            yield "the dump lacks its closing comment: it may be truncated, and tables or rows may be missing"
        if self.has_dump_settings and not self.version and not self.is_export:
            yield (
                "the dump does not name its server, so it is read as MariaDB 10.11's: views, programs and expressions of other "
                "servers may compare and compute differently, and what the dump program has rounded or omitted is not reported; "
                "dump without --skip-comments and --compact"
            )
        for comment in dict.fromkeys(self.omissions):
            yield f"the dump lacks a part of its source, according to its comment: {comment}"
        if self.sections is not None and not self.lacks_end and (absent := sorted({"routines", "events"} - self.sections)):
            yield f"the dump was made without --{' and --'.join(absent)}, so it lacks any {' and '.join(absent)} of the source"
        if self.version and self.charset not in ("", "utf8mb4"):
            yield (
                f"the dump is in {self.charset}, so its program may have garbled values and definitions in other character sets, "
                "or replaced characters by ?; dump with --default-character-set=utf8mb4"
            )
        if self.version and (tables := listed(table for table in self.with_timestamps if rows.get(table))):
            yield f"the dump sets no time zone, so the TIMESTAMP values of {tables} are read in the target's; dump with --tz-utc"
        if self.sections is not None and rows and not self.charset:
            yield "the dump declares no character set, and may have ? for characters such as emoji; dump with --set-charset"
        for table in self.versioned:
            if rows.get(table) and not self.has_history:
                yield f"{table}: the dump has no history of its rows; the history begins with this import"
        floats = [f"{table}.{column}" for table, column in self.floats if rows.get(table)]
        if floats and self.version and not self.is_export:
            yield (
                f"dump programs print six digits of a FLOAT, so the values of {listed(floats)} may be rounded; "
                "an import from the running server is exact"
            )
        if self.generated and self.version:
            yield (
                f"the generated columns {listed(self.generated)} were computed again and may differ from the source's; "
                "an import from the running server compares them"
            )


def _text_notes(tree: Tree, source: Server) -> Iterator[str]:
    """Yield the notes on the strings and geometries of a CREATE TABLE from MySQL or MariaDB."""
    if "?" in str(tree):
        yield "a ? in its definition may stand for an emoji; an import from the running server reads exact defaults and members"
    for charset in dict.fromkeys(charset_in(node).value for phrase in (*tree.columns, tree.options) for node in phrase):
        if charset and not charset.startswith(("utf", "ucs2", "latin1", "binary")):
            advice = "an import from the running server counts them"
            yield f"a dump changes any {charset} codes that have no Unicode character; {advice}"
    if not source.is_mysql_8:
        yield from misprinted_literals(str(tree))
    elif any(each.type.key.startswith(GEOMETRIES) for each in tree.columns) and " SRID " not in str(tree):
        yield f"for any values with a spatial reference system, {FLAT_GEOMETRY}"
