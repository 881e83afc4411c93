"""Columns, keys, tables, sequences and databases in MariaDB's dialect.

MariaDB enforces all that it can see.  It gets no default, CHECK or foreign key that needs the plaintext of an ENCRYPTED column.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from fauna.catalog.charsets import charset_of, find_charset
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.expressions import names_in
from fauna.catalog.foreign_keys import definition_text
from fauna.catalog.literals import quote_name, quote_text
from fauna.catalog.mariadb import ROW_KEY, SUBSTITUTE_COLLATIONS, server_collation
from fauna.catalog.partitions import clause
from fauna.catalog.schema import Check, Column, Database, ForeignKey, Index, IndexPart, Sequence, Table
from fauna.catalog.values import column_type_text, single
from fauna.errors import unsupported
from fauna.parser import ast, parse_expression
from fauna.parser.columns import HASH_CHECK
from fauna.parser.lexer import tokenize
from fauna.parser.trees import walk
from fauna.sql.fulltext.words import Rules
from fauna.sql.show.create import in_time_zone, on_update_text, show_create_sequence
from fauna.sqltypes import BLOBS, BYTES, BYTES_MAX, CHARS, TEXTS, Kind, SqlType

# In hexadecimal, because MariaDB reads a default's plain literals in the table's character set, which may be UTF-16.
_UUID_FIELDS: Final = "convert(X'" + b"^(.{8})-(.{4})-(.{4})-(.{4})-".hex() + "' using utf8mb3)"
_TIME_FIRST: Final = "convert(X'" + rb"\3\2\1\4".hex() + "' using utf8mb3)"
ROW_KEY_VALUE: Final = f"unhex(regexp_replace(uuid(), {_UUID_FIELDS}, {_TIME_FIRST}))"
"""A version 1 UUID with its time first.  It is unique across servers, grows with time, and leaves LAST_INSERT_ID() alone."""
ROW_KEY_COLUMN: Final = f"binary(16) NOT NULL INVISIBLE DEFAULT ({ROW_KEY_VALUE})"
OF_THE_SESSION: Final = frozenset({
    "CONNECTION_ID", "USER", "SESSION_USER", "SYSTEM_USER", "CURRENT_USER", "CURRENT_ROLE", "VERSION", "LAST_INSERT_ID",
    "FOUND_ROWS", "ROW_COUNT", "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "IS_FREE_LOCK", "IS_USED_LOCK", "LOAD_FILE",
})  # fmt: skip
"""Functions whose value on MariaDB would be that of a backend connection, not that of the client's session."""
_ROW_FORMATS: Final = frozenset({"DYNAMIC", "COMPACT", "REDUNDANT", "COMPRESSED"})
_STORAGE_OPTIONS: Final = frozenset({
    "KEY_BLOCK_SIZE", "PAGE_COMPRESSED", "PAGE_COMPRESSION_LEVEL", "ENCRYPTED", "ENCRYPTION_KEY_ID", "STATS_AUTO_RECALC",
    "STATS_PERSISTENT", "STATS_SAMPLE_PAGES",
})  # fmt: skip
_NEEDS_ESCAPE: Final = re.compile(rb"[^ -~]|['\\]")
_WORD: Final = re.compile(r"\w+", re.ASCII)
_KEY_WORDS: Final = {"UNIQUE": "UNIQUE KEY", "FULLTEXT": "FULLTEXT KEY", "SPATIAL": "SPATIAL KEY", "INDEX": "KEY"}
# The sizes of `access.secrets.value_ciphers`: the most that a cipher adds, and the prefix that equal values share.
_CIPHER_BYTES: Final = 50
_EQUAL_BYTES: Final = 33
_EQUAL_BASE64_BYTES: Final = 44
_SCALAR_BYTES_MAX: Final = 80
_VARBINARY_BYTES_MAX: Final = 512


def name_of(relation: Table | Sequence) -> str:
    return quote_name(relation.schema, relation.name)


def expression(text: str) -> str:
    """Return a stored expression or query with the collations that MariaDB has."""
    if "_0900_" not in text:
        return text
    tokens = tokenize(text)
    for word, name in reversed(list(zip(tokens, tokens[1:], strict=False))):
        if word.key == "COLLATE" and str(name.value).lower() in SUBSTITUTE_COLLATIONS:
            text = text[: name.start] + server_collation(str(name.value).lower()) + text[name.end :]
    return text


def table_expression(text: str) -> str:
    """Return a default, check or generation expression in a form that survives in MariaDB's table definition.

    MariaDB stores `_latin1 x'E9'` as `_latin1'\\xE9'`, and reads that as the three characters xE9."""
    text = _with_json_booleans(text)
    tokens = tokenize(text)
    for word, value in reversed(list(zip(tokens, tokens[1:], strict=False))):
        if word.key.startswith("_") and find_charset(word.key[1:].lower()) and not value.key and value.end > value.start:
            literal = parse_expression(text[word.start : value.end])
            if isinstance(literal, ast.Literal) and (other := _without_introducer(literal)):
                text = text[: word.start] + other + text[value.end :]
    return expression(text)


def _with_json_booleans(text: str) -> str:
    """Write TRUE and FALSE as comparisons: MariaDB stores them as 1 and 0, which JSON functions take for numbers."""
    tokens = tokenize(text) if "json_" in text.lower() else []
    for before, word in reversed(list(zip(tokens, tokens[1:], strict=False))):
        if word.key in ("TRUE", "FALSE") and before.key in ("(", ","):
            text = f"{text[: word.start]}(1 = {int(word.key == 'TRUE')}){text[word.end :]}"
    return text


def _without_introducer(literal: ast.Literal) -> str | None:
    """Return another spelling of a literal, if it has a byte that needs an escape."""
    data = literal.value if isinstance(literal.value, bytes) else str(literal.value).encode("utf-8", "surrogateescape")
    if not _NEEDS_ESCAPE.search(data):
        return None
    if literal.charset == "binary":
        return f"x'{data.hex()}'"
    if str(literal.charset).startswith("utf8"):
        return quote_text(data.decode("utf-8", "replace"))
    return f"convert(x'{data.hex()}' using {literal.charset})"


def charset_clause(collation: str) -> str:
    return f"CHARACTER SET {charset_of(public_name(collation)).name} COLLATE {server_collation(collation)}"


# ── columns ──


def column_type(column: Column) -> str:
    if column.is_encrypted:
        return _ciphertext_type(column.sql_type)
    sql_type = column.sql_type
    if sql_type.kind is Kind.JSON:
        return f"longtext {charset_clause('utf8mb4_bin')}"
    is_text = (sql_type.kind in CHARS or sql_type.kind in (Kind.ENUM, Kind.SET)) and not column.declared
    return column_type_text(column) + (f" {charset_clause(sql_type.collation)}" if is_text and sql_type.collation else "")


def _ciphertext_type(sql_type: SqlType) -> str:
    """Return a binary type that holds any ciphertext of the type's values, also in base64."""
    kind = sql_type.kind
    length = BYTES_MAX[kind] if kind in TEXTS | BLOBS else BYTES_MAX[Kind.LONGTEXT] if kind is Kind.JSON else sql_type.length
    plain = length if kind in BYTES else 4 * length if kind in CHARS or kind is Kind.JSON else _SCALAR_BYTES_MAX
    plain += sum([4 * len(member) + 1 for member in sql_type.members])
    size = (plain + _CIPHER_BYTES + 2) // 3 * 4
    if size <= _VARBINARY_BYTES_MAX:
        return f"varbinary({size})"
    return next((each.name.lower() for each in (Kind.BLOB, Kind.MEDIUMBLOB) if size <= BYTES_MAX[each]), "longblob")


def column_definition(table: Table, column: Column, zone: str) -> str:
    """Return what follows a column's name.  `zone` is the time zone in which MariaDB reads a TIMESTAMP's default."""
    words = [column_type(column)]
    if column.generated:
        words.append(f"GENERATED ALWAYS AS ({table_expression(column.generated)}) {'STORED' if column.stored else 'VIRTUAL'}")
    else:
        words += ["NULL" if column.nullable else "NOT NULL", *_default(table, column, zone)]
        words += [f"ON UPDATE {on_update_text(column)}"] if column.on_update_now else []
        words += ["AUTO_INCREMENT"] if column.auto_increment else []
    words += ["INVISIBLE"] if column.invisible and not column.is_encrypted else []
    words += [f"COMMENT {quote_text(column.comment)}"] if column.comment else []
    own = [table_expression(check.text) for check in server_checks(table) if check.column.lower() == column.name.lower()]
    own += [HASH_CHECK.format(quote_name(column.name))] if column.is_hashed else []
    if own:
        words.append(f"CHECK ({own[0] if len(own) == 1 else ' and '.join([f'({each})' for each in own])})")
    return " ".join(words)


def _default(table: Table, column: Column, zone: str) -> list[str]:
    if not column.default_text or column.is_encrypted or reads_ciphertext(table, column.default_expr):
        return []
    if column.default_expr:
        _must_not_ask_session(column)
        return [f"DEFAULT ({table_expression(column.default_expr)})"]
    if column.sql_type.kind is Kind.TIMESTAMP:
        return [f"DEFAULT {in_time_zone(column, zone).default_text}"]
    if isinstance(column.default, bytes) and column.sql_type.kind in BYTES:
        return [f"DEFAULT x'{column.default.hex()}'"]
    if isinstance(column.default, float) and has_long_float_default(column):
        return [f"DEFAULT {column.default:.16e}"]
    return [f"DEFAULT {column.default_text}"]


def has_long_float_default(column: Column) -> bool:
    """Tell whether a FLOAT's default needs more than the six digits of its text, to which MariaDB's ALTER TABLE rounds it."""
    if column.sql_type.kind is not Kind.FLOAT or not isinstance(column.default, float):
        return False
    return single(column.default) != single(float(column.default_text))


def _must_not_ask_session(column: Column) -> None:
    for node in walk(parse_expression(column.default_expr)):
        if isinstance(node, ast.Call) and node.name in OF_THE_SESSION:
            raise unsupported(f"{node.name}() in a column's default on a cluster")


def reads_ciphertext(table: Table, text: str) -> bool:
    """Tell whether an expression names an ENCRYPTED column."""
    encrypted = {column.name.lower() for column in table.columns if column.is_encrypted}
    return bool(text and encrypted) and any(name.lower() in encrypted for name in names_in(parse_expression(text)))


def server_checks(table: Table) -> list[Check]:
    """Return the CHECK constraints that MariaDB enforces."""
    return [check for check in table.checks if check.enforced and not reads_ciphertext(table, check.text)]


# ── keys and constraints ──


def key_definition(table: Table, index: Index) -> str:
    if index.words and Rules.load(index.words).ngram:
        raise unsupported("WITH PARSER ngram on a cluster")
    parts = ",".join([_key_part(table, index, part) for part in index.parts])
    text = f"PRIMARY KEY ({parts})" if index.kind == "PRIMARY" else f"{_KEY_WORDS[index.kind]} {quote_name(index.name)} ({parts})"
    return text + (f" COMMENT {quote_text(index.comment)}" if index.comment else "") + (" IGNORED" if index.ignored else "")


def _key_part(table: Table, index: Index, part: IndexPart) -> str:
    column = table.by_name[part.column.lower()]
    length = None if index.kind == "SPATIAL" else part.length
    if column.is_encrypted:
        length = _EQUAL_BASE64_BYTES if column.is_folded else _EQUAL_BYTES
    return f"{quote_name(column.name)}{f'({length})' if length else ''}{' DESC' if part.descending else ''}"


def row_key_index(table: Table) -> tuple[str, str]:
    """Return the name and definition of the hidden row key's index.  A unique key would need the partitioning columns."""
    is_primary = table.partitioning is None and table.primary_key is None
    return ("PRIMARY", f"PRIMARY KEY ({ROW_KEY})") if is_primary else (ROW_KEY, f"KEY {ROW_KEY} ({ROW_KEY})")


def foreign_key_definition(table: Table, key: ForeignKey) -> str:
    if any(table.by_name[name.lower()].is_encrypted for name in key.columns):
        raise unsupported("a foreign key on an ENCRYPTED column on a cluster")
    return definition_text(table, key)


def check_definition(check: Check) -> str:
    return f"CONSTRAINT {quote_name(check.name)} CHECK ({table_expression(check.text)})"


# ── whole objects ──


def create_table(table: Table, options: ast.TableOptions, *, if_not_exists: bool = False) -> str:
    """Return CREATE TABLE, to be run in UTC.  `options` supplies what the catalog does not record."""
    lines = [f"{quote_name(column.name)} {column_definition(table, column, '+00:00')}" for column in table.columns]
    if table.row_key:
        lines += [f"{ROW_KEY} {ROW_KEY_COLUMN}", row_key_index(table)[1]]
    lines += [key_definition(table, index) for index in table.indexes]
    lines += [foreign_key_definition(table, key) for key in table.foreign_keys]
    lines += [check_definition(check) for check in server_checks(table) if not check.column]
    words = ["ENGINE=InnoDB", *table_options(table).values(), *written_options([options])]
    body = ",\n  ".join(lines)
    partitions = clause(table.partitioning) if table.partitioning is not None else ""
    return f"CREATE TABLE {'IF NOT EXISTS ' * if_not_exists}{name_of(table)} (\n  {body}\n) {' '.join(words)}{partitions}"


def table_options(table: Table) -> dict[str, str]:
    """Return the table options that the catalog records, by name."""
    return {
        "CHARSET": f"DEFAULT {charset_clause(table.collation)}",
        "ROW_FORMAT": f"ROW_FORMAT={table.row_format if table.row_format in _ROW_FORMATS else 'DEFAULT'}",
        "COMMENT": f"COMMENT={quote_text(table.comment)}",
    }


def written_options(written: Iterable[ast.TableOptions]) -> list[str]:
    """Return AUTO_INCREMENT and InnoDB's storage options as a statement gives them."""
    words = []
    for options in written:
        words += [f"AUTO_INCREMENT={options.auto_increment}"] if options.auto_increment is not None else []
        named = [(name.upper(), value) for name, value in options.other]
        words += [f"{name}={value}" for name, value in named if name in _STORAGE_OPTIONS and _WORD.fullmatch(value)]
    return words


def sequence_options(sequence: Sequence) -> str:
    text = show_create_sequence(sequence)
    return text[text.rindex(" start with ") + 1 : text.rindex(" ENGINE=")]


def database_options(database: Database) -> str:
    return f"{charset_clause(database.collation)} COMMENT {quote_text(database.comment)}"
