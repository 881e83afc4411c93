"""Recognition of the statements and comments of an SQL dump, without parsing them.  Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fauna.client.statements import Piece

_BEFORE: Final = rb"(?:\s++|--[^\n]*+\n|#[^\n]*+\n|/\*(?!M?!)(?:[^*]++|\*(?!/))*+\*/|/\*M?!\d*+\s*+)*+"
_NAME: Final = rb'(?:`(?P<quoted>(?:[^`]|``)+)`|"(?P<ansi>(?:[^"]|"")+)"|(?P<plain>[^\s`;(/*,]+))'
DATABASE: Final = re.compile(
    _BEFORE + rb"(?P<verb>USE|(?:CREATE(?:\s+OR\s+REPLACE)?|DROP)\s+(?:DATABASE|SCHEMA))\s+(?:/\*M?!\d*\s*)?"
    rb"(?:IF\s+(?:NOT\s+)?EXISTS\s*)?(?:\*/\s*)?" + _NAME, re.IGNORECASE,
)  # fmt: skip
DROPS_DATABASE: Final = re.compile(rb"DROP|CREATE\s+OR", re.IGNORECASE)
_TABLE_NAME: Final = rb'(?:(?P<database>`(?:[^`]|``)+`|"[^"]+"|[\w$]+)\.)?' + _NAME
INSERT: Final = re.compile(
    _BEFORE + rb"(?P<verb>INSERT|REPLACE)\s+(?:(?:DELAYED|LOW_PRIORITY|HIGH_PRIORITY)\s+)?(?P<ignore>IGNORE\s+)?(?:INTO\b\s*)?"
    + _TABLE_NAME, re.IGNORECASE,
)  # fmt: skip
ABOUT_TABLES: Final = re.compile(
    _BEFORE + rb"(?:CREATE|ALTER|DROP|TRUNCATE|RENAME|LOCK|INSERT|REPLACE|UPDATE|DELETE|LOAD)\s", re.IGNORECASE
)
TABLE: Final = re.compile(
    _BEFORE + rb"(?P<verb>CREATE|ALTER)\s+(?:IGNORE\s+|OR\s+REPLACE\s+)?TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?" + _TABLE_NAME,
    re.IGNORECASE,
)
CREATE_USER: Final = re.compile(_BEFORE + rb"CREATE\s+(?:OR\s+REPLACE\s+)?USER\b", re.IGNORECASE)
ADDS_ACCESS: Final = re.compile(_BEFORE + rb"(?:CREATE|GRANT|SET\s+DEFAULT)\b", re.IGNORECASE)  # of account statements
ACCOUNT: Final = re.compile(
    _BEFORE + rb"(?:(?:CREATE|ALTER|DROP|RENAME)\s+(?:OR\s+REPLACE\s+)?(?:USER|ROLE)|GRANT|REVOKE"
    rb"|SET\s+(?:DEFAULT\s+ROLE|PASSWORD))\b", re.IGNORECASE,
)  # fmt: skip
SETVAL: Final = re.compile(_BEFORE + rb"(?:SELECT|DO) SETVAL\(" + _NAME + rb", (?P<value>-?\d+), 0\)")
WRITES: Final = re.compile(_BEFORE + rb"(?:UPDATE|LOAD|CALL|EXECUTE|SET\s+STATEMENT|INSERT|REPLACE|BEGIN\s+NOT)\s", re.IGNORECASE)
# MariaDB 10.11 and FaunaDB skip the comments for MySQL 5.7 and later, and those for later releases of MariaDB.
SKIPPED_WRITE: Final = re.compile(
    rb"\s*/\*(?:!(?:50[7-9]\d\d|[6-9]\d{4})|M?!1[1-9]\d{4})\s*(?:INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER)\s", re.IGNORECASE
)
_EMPTIES: Final = re.compile(
    _BEFORE + rb"(?:(?:DROP|CREATE\s+OR\s+REPLACE)\s+TABLE|TRUNCATE(?:\s+TABLE)?)\s+(?:IF\s+EXISTS\s+)?" + _TABLE_NAME,
    re.IGNORECASE,
)
_NEXT_TABLE: Final = re.compile(rb"\s*,\s*" + _TABLE_NAME)
# A dump first creates each view with constants for its columns, so that other views can refer to it.
STAND_IN_VIEW: Final = re.compile(_BEFORE + rb"(?<=/\*!50001 )CREATE VIEW " + _NAME + rb" AS SELECT\s+(?:1|NULL) AS ")
WARNING_SETTINGS: Final = re.compile(rb"max_error_count|sql_notes|note_verbosity", re.IGNORECASE)
FRACTION: Final = re.compile(rb"\.(?<=\d\.)0*[1-9]|e-(?<=\de-)\d")
OMISSION: Final = re.compile(rb"-- ((?:insufficient privileges to|failed on view|WHERE: |WARNING: old server) [^\r\n]*)")
NAMES: Final = re.compile(_BEFORE + rb"SET\s+NAMES\s+(\w+)", re.IGNORECASE)
DELETE: Final = re.compile(_BEFORE + rb"DELETE\s", re.IGNORECASE)
SET: Final = re.compile(_BEFORE + rb"SET\s", re.IGNORECASE)
SQL_MODE: Final = re.compile(rb"(?<![\w@])(?:@@)?sql_mode\s*:?=", re.IGNORECASE)  # in a SET statement
BEGIN: Final = re.compile(_BEFORE + rb"(?:START\s+TRANSACTION|BEGIN(?!\s+NOT\b))\b", re.IGNORECASE)
ROLLBACK: Final = re.compile(_BEFORE + rb"ROLLBACK\b", re.IGNORECASE)
MAY_ROLL_BACK: Final = re.compile(
    _BEFORE + rb"(?:ROLLBACK|SAVEPOINT|CALL|EXECUTE|XA|BEGIN\s+NOT|SET\s[\s\S]*?(?:autocommit|TRANSACTION))\b", re.IGNORECASE
)
COLLATE: Final = re.compile(rb"\bCOLLATE[\s='`]+(\w+)", re.IGNORECASE)
SECTION: Final = re.compile(rb"-- Dumping (routines|events) for database")
# Replication statements: they concern the old server's log, not the data, and need replication privileges.
REPLICATION: Final = re.compile(_BEFORE + rb"SET\s+@@GLOBAL\.GTID_PURGED|" + _BEFORE + rb"CHANGE\s+MASTER\s", re.IGNORECASE)
PROGRAM: Final = re.compile(
    _BEFORE + rb"CREATE(?:[\s*/!\d]|OR\s+REPLACE|AGGREGATE|(?:ALGORITHM|DEFINER)\s*=\s*(?:`[^`]*`|\S)++"
    rb"|SQL\s+SECURITY\s+\w+)++"
    rb"(?P<kind>VIEW|TRIGGER|FUNCTION|PROCEDURE|EVENT)\s+(?:IF\s+NOT\s+EXISTS\s+)?(?:(?:`[^`]+`|\w+)\.)?" + _NAME, re.IGNORECASE,
)  # fmt: skip
# mysqldump pauses the statistics while it loads them; a failed import would leave them off.
PAUSES_STATISTICS: Final = re.compile(_BEFORE + rb"SET GLOBAL INNODB_STATS_AUTO_RECALC=(?:OFF|@OLD_)")
TEXT_RULES: Final = re.compile(rb"collate|charset|character|using", re.IGNORECASE)
TEXT_DEFAULTS: Final = re.compile(
    rb"COMMENT[\s=]*'(?:[^'\\]|\\.|'')*'|\b((?:CHARACTER\s+SET|CHARSET|COLLATE)[\s=]+[\w'`]+)", re.I
)
# The comments of mysqldump, phpMyAdmin and `faunadb export` that describe the source database.
SOURCE: Final = re.compile(rb"-- (?:Host: \S* +Database: ([^\r\n]+)|Database: `(.+)`|(.+), by faunadb export)")
SOURCE_COLLATION: Final = re.compile(rb"-- Database collation: (\w+)")
SERVER: Final = re.compile(rb"-- Server version:?\s+([\w.-]+)")
FIRST_COMMENT: Final = re.compile(rb"-- (?:MySQL|MariaDB) dump [\d.-]+.*, for |-- .+, by faunadb export\s*\Z")
LAST_COMMENTS: Final = (b"-- Dump completed", b"-- complete")  # of mysqldump, and of `faunadb export`


def is_trigger_or_event(piece: Piece) -> bool:
    program = PROGRAM.match(piece.sql)
    return program is not None and program["kind"].upper() in (b"TRIGGER", b"EVENT")


def name_in(found: re.Match[bytes]) -> str:
    name = found["ansi"].replace(b'""', b'"') if found["ansi"] else (found["quoted"] or found["plain"]).replace(b"``", b"`")
    return name.decode("utf-8", "replace")


def database_in(found: re.Match[bytes]) -> str:
    """Return the qualifier of a table's name, or ''."""
    name = (found["database"] or b"").decode("utf-8", "replace")
    return name[1:-1].replace("``", "`") if name.startswith(("`", '"')) else name


def emptied_tables(sql: bytes) -> Iterator[re.Match[bytes]]:
    """Yield the name of each table that the statement drops, replaces or truncates."""
    found = _EMPTIES.match(sql)
    while found:
        yield found
        found = _NEXT_TABLE.match(sql, found.end())


def summary(piece: Piece) -> str:
    if program := PROGRAM.match(piece.sql):
        return f"CREATE {program['kind'].decode().upper()} {name_in(program)}"
    return first_words(piece.sql)


def first_words(sql: bytes) -> str:
    text = sql[:1600].decode("utf-8", "replace")
    return " ".join(re.sub(r"/\*M?!\d*|/\*.*?\*/|\*/|--.*?\n", " ", text, flags=re.DOTALL).split())[:50]
