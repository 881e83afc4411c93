"""Server-level tables: engines, character sets, variables, connections, privileges, plugins and keywords."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Final

from fauna.catalog.charsets import CHARSETS, COLLATIONS, charset_of
from fauna.parser.keywords import AGGREGATES
from fauna.sql.convert import Mode, conversion
from fauna.sql.fulltext.words import STOP_WORDS
from fauna.sql.functions.registry import FUNCTIONS
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sqltypes import BYTES, CHARS, DEFAULT_COLLATION, Kind, Row, SqlType, Stored

# Names that CREATE TABLE takes; all of them are the one engine underneath.
ENGINES: Final[tuple[Row, ...]] = (
    ("MEMORY", "YES", "Kept as InnoDB tables are", "YES", "YES", "YES"),
    ("Aria", "YES", "Kept as InnoDB tables are", "YES", "YES", "YES"),
    ("MyISAM", "YES", "Kept as InnoDB tables are", "YES", "YES", "YES"),
    ("InnoDB", "DEFAULT", "Supports transactions, foreign keys and encryption for tables", "YES", "YES", "YES"),
)
_SORT_LENGTHS: Final = {
    "cp1250_czech_cs": 2,
    "latin1_german2_ci": 2,
    "latin2_czech_cs": 4,
    "tis620_thai_ci": 4,
    "tis620_thai_nopad_ci": 4,
    **{f"{charset}_thai_520_w2": 4 for charset in ("ucs2", "utf16", "utf32", "utf8mb3", "utf8mb4")},
}
_BYTE_SORTED: Final = ("_bin", "_general_ci", "_general_nopad_ci")


def engines(context: InfoContext) -> Iterator[Row]:
    yield from ENGINES


def character_sets(context: InfoContext) -> Iterator[Row]:
    for charset in CHARSETS.values():
        yield charset.name, charset.default_collation, charset.description, charset.maxlen


def collations(context: InfoContext) -> Iterator[Row]:
    for item in COLLATIONS.values():
        length = _SORT_LENGTHS.get(item.name) or (8 if _is_multilevel(item.name) else 1)
        yield item.name, item.charset, item.id, "Yes" if item.is_default else "", "Yes", length


def _is_multilevel(name: str) -> bool:
    """Tell whether a collation has multibyte weights, as all but the simple Unicode ones do."""
    unicode_set = name.startswith(("utf8", "ucs2", "utf16", "utf32"))
    return unicode_set and not name.endswith(_BYTE_SORTED) and not name.endswith("general_mysql500_ci")


def collation_applicability(context: InfoContext) -> Iterator[Row]:
    for item in COLLATIONS.values():
        yield item.name, item.charset, item.name, item.id, "Yes" if item.is_default else ""


def variables(scope: str) -> Callable[[InfoContext], Iterator[Row]]:
    def rows(context: InfoContext) -> Iterator[Row]:
        for name, value in sorted(context.variables(scope)):
            yield name.upper(), value

    return rows


def status(scope: str) -> Callable[[InfoContext], Iterator[Row]]:
    def rows(context: InfoContext) -> Iterator[Row]:
        for name, value in sorted(context.status(scope)):
            yield name.upper(), value

    return rows


def system_variables(context: InfoContext) -> Iterator[Row]:
    for item in context.system_variables():
        yield (
            item.name.upper(),
            item.session_value,
            item.global_value,
            "COMPILE-TIME",
            item.default,
            item.scope,
            item.type,
            item.help,
            None,
            None,
            None,
            None,
            "YES" if item.read_only else "NO",
            "REQUIRED",
            None,
        )


def processlist(context: InfoContext) -> Iterator[Row]:
    for item in context.processes():
        time_ms = int((Decimal(str(item.time_ms)) * 1000).to_integral_value())
        info = item.info.encode() if item.info is not None else None
        yield (
            item.id,
            item.user,
            item.host,
            item.database,
            item.command,
            item.time_s,
            item.state,
            item.info,
            _wide(time_ms),
            0,
            0,
            round(item.progress * 1000),
            0,
            0,
            0,
            0,
            info,
            item.id,
        )


def _wide(scaled: int) -> bytes:
    """Encode TIME_MS, which is a DECIMAL(22,3) and so has the wide stored form."""
    return (scaled + (1 << 223)).to_bytes(28, "big")


def plugins(context: InfoContext) -> Iterator[Row]:
    version = context.server_version.partition("-")[0]
    engine = "Supports transactions, foreign keys and encryption for tables"
    for name, kind, description in (
        ("mysql_native_password", "AUTHENTICATION", "Native MySQL authentication"),
        ("caching_sha2_password", "AUTHENTICATION", "Caching SHA2 authentication"),
        ("InnoDB", "STORAGE ENGINE", engine),
        ("partition", "STORAGE ENGINE", "Partitions of tables"),
    ):
        type_version = "2.2" if kind == "AUTHENTICATION" else "101114.0"
        yield (
            name,
            "1.0",
            "ACTIVE",
            kind,
            type_version,
            None,
            None,
            "FaunaDB",
            description,
            "Apache-2.0",
            "FORCE",
            "Stable",
            version,
        )


def keywords(context: InfoContext) -> Iterator[Row]:
    from fauna.sql.information_schema.keywords import KEYWORDS

    for word in KEYWORDS:
        yield (word,)


def stop_words(context: InfoContext) -> Iterator[Row]:
    for word in STOP_WORDS:
        yield (word,)


def sql_functions(context: InfoContext) -> Iterator[Row]:
    for name in sorted({*FUNCTIONS, *AGGREGATES}):
        yield (name.lower(),)


def nothing(context: InfoContext) -> Iterator[Row]:
    """Yield no rows, for the table of a feature that FaunaDB does not have."""
    yield from ()


def user_variables(context: InfoContext) -> Iterator[Row]:
    for name, sql_type, value in context.user_variables():
        charset = charset_of(sql_type.collation).name if sql_type.kind in CHARS else "latin1"
        shown = _as_text(sql_type, value)
        yield name, shown, _variable_type(sql_type), "binary" if sql_type.kind in BYTES else charset


def _as_text(sql_type: SqlType, value: Stored) -> str | None:
    if isinstance(value, bytes) and sql_type.kind in BYTES:
        return value.decode("utf-8", "replace")
    convert = conversion(sql_type, SqlType(Kind.LONGTEXT, (1 << 32) - 1, collation=DEFAULT_COLLATION), Mode.IMPLICIT)
    text = value if convert is None or value is None else convert(value)
    return None if text is None else str(text)


def _variable_type(sql_type: SqlType) -> str:
    if sql_type.kind is Kind.BIGINT:
        return "INT UNSIGNED" if sql_type.unsigned else "INT"
    return sql_type.kind.name if sql_type.kind in (Kind.DECIMAL, Kind.DOUBLE) else "VARCHAR"
