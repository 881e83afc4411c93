"""Query events: a statement, and the session settings that decide its meaning."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from fauna.binlog.cursor import Cursor

# By bit number.
_MODES: Final = """
    REAL_AS_FLOAT PIPES_AS_CONCAT ANSI_QUOTES IGNORE_SPACE IGNORE_BAD_TABLE_OPTIONS ONLY_FULL_GROUP_BY NO_UNSIGNED_SUBTRACTION
    NO_DIR_IN_CREATE POSTGRESQL ORACLE MSSQL DB2 MAXDB NO_KEY_OPTIONS NO_TABLE_OPTIONS NO_FIELD_OPTIONS MYSQL323 MYSQL40 ANSI
    NO_AUTO_VALUE_ON_ZERO NO_BACKSLASH_ESCAPES STRICT_TRANS_TABLES STRICT_ALL_TABLES NO_ZERO_IN_DATE NO_ZERO_DATE
    ALLOW_INVALID_DATES ERROR_FOR_DIVISION_BY_ZERO TRADITIONAL NO_AUTO_CREATE_USER HIGH_NOT_PRECEDENCE NO_ENGINE_SUBSTITUTION
    PAD_CHAR_TO_FULL_LENGTH
""".split()
_MARIADB_MODES: Final = [*_MODES, "EMPTY_STRING_IS_NULL", "SIMULTANEOUS_ASSIGNMENT", "TIME_ROUND_FRACTIONAL"]
_SQL_MODE, _COLLATIONS, _TIME_ZONE, _CATALOG, _INVOKER, _DATABASES = 1, 4, 5, 6, 11, 12
_DEFAULT_COLLATIONS: Final = 131
_GTID_FLAGS: Final = 130
_START_ALTER, _COMMIT_ALTER, _ROLLBACK_ALTER = 2, 4, 8
_SKIPPED_BYTES: Final = {0: 4, 3: 4, 7: 2, 8: 2, 9: 8, 10: 4, 13: 3, 16: 1, 17: 8, 18: 2, 19: 1, 20: 1, 128: 3, 129: 8}
_TIME_TRUNCATE_FRACTIONAL: Final = 1 << 32  # without this mode, MySQL rounds
_TOO_MANY_DATABASES: Final = 254


@dataclass(slots=True)
class Query:
    """A logged statement.

    text               in the client's character set
    is_repeatable      False if it failed on the server or has an unknown setting
    has_effect         False for the start and the rollback of a two-phase ALTER, whose commit repeats the statement
    collation_ids      those of the client, the connection and the server
    duration_s         how long it ran
    """

    database: str
    text: bytes
    is_repeatable: bool = True
    sql_mode: str = ""
    collation_ids: tuple[int, int, int] = (45, 45, 45)
    time_zone: str = "+00:00"
    duration_s: int = 0
    is_session_specific: bool = False  # it may have used a temporary table
    has_effect: bool = True
    is_mariadb: bool = True


def read_query(body: bytes, is_mariadb: bool) -> Query:
    cursor = Cursor(body, 4)
    duration_s, database_bytes, errno = cursor.number(4), cursor.number(1), cursor.number(2)
    settings = Cursor(cursor.take(cursor.number(2)))
    query = Query(cursor.take(database_bytes + 1)[:-1].decode(), cursor.rest(), not errno, is_mariadb=is_mariadb)
    query.duration_s = duration_s
    while settings.has_more and query.text != b"BEGIN":
        _read_setting(settings, query, is_mariadb)
    return query


def _read_setting(cursor: Cursor, query: Query, is_mariadb: bool) -> None:
    code = cursor.number(1)
    if code in _SKIPPED_BYTES:
        cursor.take(_SKIPPED_BYTES[code])
    elif code == _SQL_MODE:
        bits = cursor.number(8)
        modes = [name for bit, name in enumerate(_MARIADB_MODES if is_mariadb else _MODES) if bits >> bit & 1]
        query.sql_mode = ",".join(modes if is_mariadb or bits & _TIME_TRUNCATE_FRACTIONAL else [*modes, "TIME_ROUND_FRACTIONAL"])
    elif code == _COLLATIONS:
        query.collation_ids = cursor.number(2), cursor.number(2), cursor.number(2)
    elif code == _TIME_ZONE:
        query.time_zone = cursor.take(cursor.number(1)).decode()
    elif code in (_CATALOG, _INVOKER):
        for _ in range(2 if code == _INVOKER else 1):
            cursor.take(cursor.number(1))
    elif code == _DATABASES:
        count = cursor.number(1)
        for _ in range(0 if count == _TOO_MANY_DATABASES else count):
            cursor.at = cursor.data.index(0, cursor.at) + 1
    elif code == _DEFAULT_COLLATIONS:
        cursor.take(4 * cursor.number(1))
    elif code == _GTID_FLAGS and is_mariadb:
        flags = cursor.number(1)
        query.has_effect = not flags & (_START_ALTER | _ROLLBACK_ALTER)
        if flags & (_COMMIT_ALTER | _ROLLBACK_ALTER):
            cursor.take(8)  # the sequence number of the start
    else:  # its size is unknown, so the settings after it cannot be read either
        query.is_repeatable = False
        cursor.rest()
