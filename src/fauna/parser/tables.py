"""CREATE TABLE, ALTER TABLE, CREATE/DROP INDEX, DROP, TRUNCATE and RENAME TABLE."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final
from typing import Literal as OneOf

from fauna.errors import error, unsupported
from fauna.parser.ast import (
    AddCheck,
    AddColumn,
    AddForeignKey,
    AddKey,
    AdminTables,
    AlterAction,
    AlterColumnDefault,
    AlterTable,
    ChangeColumn,
    ColumnDef,
    ConvertCharset,
    CreateTable,
    DropColumn,
    DropConstraint,
    DropForeignKey,
    DropKey,
    DropTable,
    EnableKeys,
    EnforceCheck,
    ForeignKeyDef,
    IgnoreKey,
    KeyDef,
    OrderTable,
    Query,
    RebuildTable,
    RenameColumn,
    RenameKey,
    RenameTable,
    RenameTableTo,
    SetTableOptions,
    TableElement,
    TableName,
    TableOptions,
    TruncateTable,
)
from fauna.parser.clauses import order_items
from fauna.parser.columns import (
    column_definition,
    constraint,
    default_value,
    key_options,
    key_parts,
    system_versioning,
    table_element,
    unknown_option,
)
from fauna.parser.core import Stream
from fauna.parser.lexer import DECIMAL, INTEGER, QUOTED, STRING, WORD
from fauna.parser.names import any_word, at_identifier, identifier, identifier_after_dot, table_name
from fauna.parser.parentheses import at_query
from fauna.parser.partitions import (
    MAINTENANCE,
    add_partitions,
    change_partitions,
    convert_partition,
    drop_partitions,
    maintain_partitions,
    partition_by,
)
from fauna.parser.policies import policy_option, row_security
from fauna.parser.query import query
from fauna.parser.types import accept_charset_keyword, charset_name

# ── CREATE TABLE ──


def create_table(p: Stream, or_replace: bool, temporary: bool) -> CreateTable:
    """Parse the rest of CREATE [OR REPLACE] [TEMPORARY] TABLE."""
    if_not_exists = p.if_not_exists()
    table = table_name(p)
    if p.accept("LIKE"):
        return CreateTable(table, (), TableOptions(), if_not_exists, or_replace, temporary, table_name(p))
    if p.at_words("(", "LIKE"):
        p.advance()
        p.advance()
        like = table_name(p)
        p.expect(")")
        return CreateTable(table, (), TableOptions(), if_not_exists, or_replace, temporary, like)
    elements: tuple[TableElement, ...] = ()
    if p.at("(") and not at_query(p):
        elements = p.parenthesised(lambda: _element(p, table))
    options = table_options(p)
    duplicates: OneOf["", "IGNORE", "REPLACE"] = ""
    if p.accept("IGNORE"):
        duplicates = "IGNORE"
    elif p.accept("REPLACE"):
        duplicates = "REPLACE"
    p.accept("AS")
    source: Query | None = query(p) if p.token.key in ("SELECT", "WITH", "VALUES", "TABLE", "(") else None
    if not elements and source is None:
        raise error("TABLE_MUST_HAVE_COLUMNS")
    return CreateTable(table, elements, options, if_not_exists, or_replace, temporary, None, source, duplicates)


def _element(p: Stream, table: TableName) -> TableElement:
    """Parse a table element. A column's name may be qualified with its table and database."""
    if p.peek().key != "." or p.token.kind not in (WORD, QUOTED):
        return table_element(p)
    qualifiers: list[str] = []
    while p.peek().key == "." and p.token.kind in (WORD, QUOTED) and len(qualifiers) < 2:
        qualifiers.append(str(p.advance().value))
        p.advance()
    if qualifiers[-1] != table.name:
        raise error("WRONG_TABLE_NAME", qualifiers[-1])
    if len(qualifiers) == 2 and qualifiers[0] != table.schema:
        raise error("WRONG_DB_NAME", qualifiers[0])
    return column_definition(p, identifier_after_dot(p))


# ── table options ──

_LOCK_WORDS: Final = frozenset({"ALGORITHM", "LOCK"})
_ALGORITHMS: Final = frozenset({"DEFAULT", "COPY", "INPLACE", "NOCOPY", "INSTANT"})
_LOCKS: Final = frozenset({"DEFAULT", "NONE", "SHARED", "EXCLUSIVE"})
_PLACEMENTS: Final = ("BROADCAST", "SINGLE")
_OTHER_OPTIONS: Final = frozenset(
    """
    AUTOEXTEND_SIZE AVG_ROW_LENGTH CHECKSUM COMPRESSION CONNECTION DELAY_KEY_WRITE ENCRYPTED ENCRYPTION ENCRYPTION_KEY_ID
    ENGINE_ATTRIBUTE IETF_QUOTES
    INSERT_METHOD KEY_BLOCK_SIZE MAX_ROWS MIN_ROWS PACK_KEYS PAGE_CHECKSUM PAGE_COMPRESSED PAGE_COMPRESSION_LEVEL
    PASSWORD SECONDARY_ENGINE SECONDARY_ENGINE_ATTRIBUTE SEQUENCE STATS_AUTO_RECALC STATS_PERSISTENT STATS_SAMPLE_PAGES
    TABLESPACE TABLE_CHECKSUM TRANSACTIONAL
    """.split()
)
# Options that a storage engine defines: MariaDB's SHOW CREATE TABLE prints their names in quotes.
_ENGINE_OPTIONS: Final = frozenset({"ENCRYPTED", "ENCRYPTION_KEY_ID", "IETF_QUOTES", "PAGE_COMPRESSED", "PAGE_COMPRESSION_LEVEL"})


def table_options(p: Stream) -> TableOptions:
    """Parse options in any order, with or without = and commas; PARTITION BY comes among them.

    A comma before what is no option (a further action of ALTER TABLE) is left to the caller.
    """
    found: dict[str, Any] = {"other": []}
    while _table_option(p, found):
        following = p.peek()
        if p.at(",") and following.kind in (WORD, QUOTED) and following.key not in _NOT_AFTER_COMMA:
            p.advance()
    found["other"] = tuple(found["other"])
    return TableOptions(**found)


def _table_option(p: Stream, found: dict[str, Any]) -> bool:
    key = p.token.key
    if "partition_by" in found and key not in (*_PLACEMENTS, "SYSTEM_VERSIONING_RETENTION"):
        return False  # nothing may follow; what contradicts it is the catalog's to refuse
    parse = _OPTIONS.get(key)
    if parse is not None:
        return parse(p, found)
    if key in _OTHER_OPTIONS or p.token.kind == QUOTED and str(p.token.value).upper() in _ENGINE_OPTIONS:
        name = any_word(p)
        p.accept("=")
        found["other"].append((name, _option_value(p)))
        return True
    if at_identifier(p):
        unknown_option(p)
    return False


def _option_value(p: Stream) -> str:
    if p.token.kind in (INTEGER, DECIMAL, STRING, WORD, QUOTED):
        return str(p.advance().value)
    p.fail()


def _engine(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["engine"] = any_word(p)
    return True


def _default(p: Stream, found: dict[str, Any]) -> bool:
    """Parse DEFAULT before CHARSET or COLLATE."""
    if p.peek().key not in ("CHARSET", "CHARACTER", "CHAR", "COLLATE"):
        return False
    p.advance()
    return _table_option(p, found)


def _charset(p: Stream, found: dict[str, Any]) -> bool:
    if not accept_charset_keyword(p):
        return False
    p.accept("=")
    found["charset"] = "default" if p.accept("DEFAULT") else charset_name(p)
    return True


def _collate(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["collation"] = "default" if p.accept("DEFAULT") else any_word(p).lower()
    return True


def _comment(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["comment"] = p.string()
    return True


def _auto_increment(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["auto_increment"] = p.integer()
    return True


def _row_format(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["row_format"] = any_word(p).upper()
    return True


def _retention(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["retention"] = p.string()
    return True


def _time_zone(p: Stream, found: dict[str, Any]) -> bool:
    p.advance()
    p.accept("=")
    found["time_zone"] = p.string()
    return True


def _placement(p: Stream, found: dict[str, Any]) -> bool:
    word = p.advance().key
    if found.setdefault("placement", word) != word:
        raise error("WRONG_USAGE", found["placement"], word)
    return True


def _directory(p: Stream, found: dict[str, Any]) -> bool:
    """Parse DATA DIRECTORY, INDEX DIRECTORY: accepted without effect, as MariaDB with NO_DIR_IN_CREATE."""
    name = p.advance().key
    p.expect("DIRECTORY")
    p.accept("=")
    found["other"].append((f"{name} DIRECTORY", p.string()))
    return True


def _union(p: Stream, found: dict[str, Any]) -> bool:
    raise unsupported("UNION in CREATE TABLE")


def _with(p: Stream, found: dict[str, Any]) -> bool:
    if p.peek().key != "SYSTEM":
        return False
    system_versioning(p)
    return True


def _partition(p: Stream, found: dict[str, Any]) -> bool:
    """Parse PARTITION BY, if present. The columns of PARTITION BY KEY are also the shard key."""
    if p.peek().key != "BY":
        return False
    p.advance()
    p.advance()
    by = partition_by(p)
    if by.method == "KEY":
        found["shard_key"] = by.columns
    found["partition_by"] = by
    return True


_OPTIONS: Final[dict[str, Callable[[Stream, dict[str, Any]], bool]]] = {
    "ENGINE": _engine,
    "TYPE": _engine,
    "DEFAULT": _default,
    "CHARSET": _charset,
    "CHARACTER": _charset,
    "CHAR": _charset,
    "COLLATE": _collate,
    "COMMENT": _comment,
    "AUTO_INCREMENT": _auto_increment,
    "ROW_FORMAT": _row_format,
    "SYSTEM_VERSIONING_RETENTION": _retention,
    "TIME_ZONE": _time_zone,
    **dict.fromkeys(_PLACEMENTS, _placement),
    "DATA": _directory,
    "INDEX": _directory,
    "UNION": _union,
    "WITH": _with,
    "WITHOUT": _with,
    "PARTITION": _partition,
    **dict.fromkeys(("ENABLE", "DISABLE", "FORCE", "NO"), row_security),
    "POLICY": policy_option,
}


# ── ALTER TABLE ──


def alter_table(p: Stream, ignore: bool, online: bool) -> AlterTable | AdminTables:
    """Parse the rest of ALTER [ONLINE] [IGNORE] TABLE."""
    if_exists = p.if_exists()
    table = table_name(p)
    wait_s = _wait(p)
    if p.token.key in MAINTENANCE:
        return maintain_partitions(p, table)
    actions: list[AlterAction] = []
    chosen = {"LOCK": "NONE"} if online else {}
    while not p.at_end():
        if p.token.key in _LOCK_WORDS:
            _algorithm_or_lock(p, chosen)
        else:
            actions.extend(_alter_item(p))
        if p.accept(","):
            if p.at_words("PARTITION", "BY"):
                p.fail()
        elif not p.at_words("PARTITION", "BY") and not p.at_words("REMOVE", "PARTITIONING"):  # stands last, without a comma
            break
    return AlterTable(
        table, tuple(actions), if_exists, ignore, False, chosen.get("ALGORITHM", ""), chosen.get("LOCK", ""), wait_s
    )


def _alter_item(p: Stream) -> list[AlterAction]:
    parse = _ACTIONS.get(p.token.key)
    if parse is not None:
        return parse(p)
    options = table_options(p)
    if options == TableOptions():
        p.fail()
    return [SetTableOptions(options)]


def _algorithm_or_lock(p: Stream, chosen: dict[str, str]) -> None:
    """Parse ALGORITHM = x or LOCK = x into `chosen`."""
    clause = p.advance().key
    is_algorithm = clause == "ALGORITHM"
    p.accept("=")
    word = any_word(p)
    if word.upper() not in (_ALGORITHMS if is_algorithm else _LOCKS):
        raise error("UNKNOWN_ALTER_ALGORITHM" if is_algorithm else "UNKNOWN_ALTER_LOCK", word)
    chosen[clause] = "" if word.upper() == "DEFAULT" else word.upper()


def _wait(p: Stream) -> int | None:
    """Parse [WAIT n | NOWAIT]."""
    if p.accept("WAIT"):
        return p.whole_seconds()
    return 0 if p.accept("NOWAIT") else None


def _position(p: Stream) -> tuple[bool, str | None]:
    """Parse [FIRST | AFTER column]."""
    if p.accept("FIRST"):
        return True, None
    return False, identifier(p) if p.accept("AFTER") else None


_CONSTRAINT_WORDS: Final = frozenset(
    {"PRIMARY", "UNIQUE", "INDEX", "KEY", "FULLTEXT", "SPATIAL", "FOREIGN", "CONSTRAINT", "CHECK"}
)


def _add(p: Stream) -> list[AlterAction]:
    p.advance()
    if p.token.key in _CONSTRAINT_WORDS:
        if_not_exists = _constraint_if_not_exists(p)
        return [_added(constraint(p), if_not_exists)]
    if p.accept_words("SYSTEM", "VERSIONING"):  # every table has it
        return []
    if p.at("PARTITION") and p.peek().key in ("(", "IF", "PARTITIONS"):
        p.advance()
        return add_partitions(p)
    if p.token.key in ("PERIOD", "SYSTEM") and p.peek().key in ("FOR", "VERSIONING"):
        raise unsupported(f"ALTER TABLE ADD {p.token.key}")
    p.accept("COLUMN")
    if_not_exists = p.if_not_exists()
    if p.accept("("):
        columns = p.list_of(lambda: table_element(p))
        p.expect(")")
        return [_added(column, if_not_exists) for column in columns]
    column = column_definition(p)
    first, after = _position(p)
    return [AddColumn(column, first, after, if_not_exists)]


def _constraint_if_not_exists(p: Stream) -> bool:
    """Look ahead for IF NOT EXISTS in CONSTRAINT IF NOT EXISTS … and [CONSTRAINT [name]] FOREIGN KEY IF NOT EXISTS …"""
    words = [p.token.key, *[p.peek(ahead).key for ahead in range(1, 5)]]
    return words[:2] == ["CONSTRAINT", "IF"] or any(words[at : at + 3] == ["FOREIGN", "KEY", "IF"] for at in range(3))


def _added(element: TableElement, if_not_exists: bool = False) -> AlterAction:
    if isinstance(element, ColumnDef):
        return AddColumn(element, if_not_exists=if_not_exists)
    if isinstance(element, KeyDef):
        return AddKey(replace(element, if_not_exists=True) if if_not_exists else element)
    if isinstance(element, ForeignKeyDef):
        return AddForeignKey(element, if_not_exists)
    return AddCheck(element, if_not_exists)


def _change(p: Stream) -> list[AlterAction]:
    p.advance()
    p.accept("COLUMN")
    if_exists = p.if_exists()
    old_name = identifier(p)
    column = column_definition(p)
    first, after = _position(p)
    return [ChangeColumn(old_name, column, first, after, if_exists)]


def _modify(p: Stream) -> list[AlterAction]:
    p.advance()
    p.accept("COLUMN")
    if_exists = p.if_exists()
    column = column_definition(p)
    first, after = _position(p)
    return [ChangeColumn(column.name, column, first, after, if_exists)]


def _drop(p: Stream) -> list[AlterAction]:
    p.advance()
    if p.accept("PRIMARY"):
        p.expect("KEY")
        return [DropKey("PRIMARY")]
    if p.accept_any("INDEX", "KEY"):
        if_exists = p.if_exists()
        return [DropKey("PRIMARY" if p.accept("PRIMARY") else identifier(p), if_exists)]
    if p.accept("FOREIGN"):
        p.expect("KEY")
        if_exists = p.if_exists()
        return [DropForeignKey(identifier(p), if_exists)]
    if p.accept("CONSTRAINT") or p.accept("CHECK"):
        if_exists = p.if_exists()
        if p.accept("PRIMARY"):
            p.accept("KEY")
            return [DropKey("PRIMARY", if_exists)]
        return [DropConstraint(identifier(p), if_exists)]
    if p.accept("PARTITION"):
        return drop_partitions(p)
    if p.at_words("PERIOD", "FOR") or p.at_words("SYSTEM", "VERSIONING"):
        raise unsupported(f"ALTER TABLE DROP {p.token.key}")
    p.accept("COLUMN")
    if_exists = p.if_exists()
    name = identifier(p)
    p.accept_any("RESTRICT", "CASCADE")
    return [DropColumn(name, if_exists)]


def _alter(p: Stream) -> list[AlterAction]:
    """Parse ALTER [COLUMN] c SET DEFAULT x, DROP DEFAULT; ALTER INDEX i [NOT] IGNORED | [IN]VISIBLE."""
    p.advance()
    if p.accept_any("INDEX", "KEY"):
        if_exists = p.if_exists()
        name = identifier(p)
        ignored = p.accept_any("INVISIBLE", "IGNORED") != ""
        if not ignored and not p.accept("VISIBLE"):
            p.expect_words("NOT", "IGNORED")
        return [IgnoreKey(name, ignored, if_exists)]
    if p.accept_any("CHECK", "CONSTRAINT"):
        name, enforced = identifier(p), not p.accept("NOT")
        p.expect("ENFORCED")
        return [EnforceCheck(name, enforced)]
    p.accept("COLUMN")
    if_exists = p.if_exists()
    column = identifier(p)
    if p.accept("DROP"):
        p.expect("DEFAULT")
        return [AlterColumnDefault(column, None, if_exists=if_exists)]
    p.expect_words("SET", "DEFAULT")
    default, text = default_value(p)
    return [AlterColumnDefault(column, default, text, if_exists)]


def _rename(p: Stream) -> list[AlterAction]:
    p.advance()
    if p.accept("COLUMN"):
        if_exists = p.if_exists()
        old = identifier(p)
        p.expect("TO")
        return [RenameColumn(old, identifier(p), if_exists)]
    if p.accept_any("INDEX", "KEY"):
        if_exists = p.if_exists()
        old = identifier(p)
        p.expect("TO")
        return [RenameKey(old, identifier(p), if_exists)]
    p.accept_any("TO", "AS", "=")
    return [RenameTableTo(table_name(p))]


def _convert(p: Stream) -> list[AlterAction]:
    p.advance()
    if p.at("PARTITION") or p.at("TABLE"):
        return convert_partition(p)
    p.expect("TO")
    if not accept_charset_keyword(p):
        p.fail()
    charset = "default" if p.accept("DEFAULT") else charset_name(p)
    return [ConvertCharset(charset, any_word(p).lower() if p.accept("COLLATE") else None)]


def _order(p: Stream) -> list[AlterAction]:
    p.advance()
    p.expect("BY")
    return [OrderTable(order_items(p))]


def _keys(p: Stream) -> list[AlterAction]:
    if p.peek().key == "ROW":
        return [SetTableOptions(table_options(p))]
    enable = p.advance().key == "ENABLE"
    p.expect("KEYS")
    return [EnableKeys(enable)]


def _force(p: Stream) -> list[AlterAction]:
    if p.peek().key == "ROW":
        return [SetTableOptions(table_options(p))]
    p.advance()
    return [RebuildTable()]


def _no_tablespace(p: Stream) -> list[AlterAction]:
    raise unsupported(f"ALTER TABLE {p.token.key}")


def _validation(p: Stream) -> list[AlterAction]:
    p.advance()
    p.expect("VALIDATION")
    return []


_ACTIONS: Final[dict[str, Callable[[Stream], list[AlterAction]]]] = {
    "ADD": _add,
    "CHANGE": _change,
    "MODIFY": _modify,
    "DROP": _drop,
    "ALTER": _alter,
    "RENAME": _rename,
    "CONVERT": _convert,
    "ORDER": _order,
    "ENABLE": _keys,
    "DISABLE": _keys,
    "FORCE": _force,
    "WITHOUT": _validation,
    **dict.fromkeys(("DISCARD", "IMPORT"), _no_tablespace),
    **dict.fromkeys(("TRUNCATE", "COALESCE", "REORGANIZE", "EXCHANGE", "REMOVE", "REBUILD"), change_partitions),
}


# Words after a comma that do not go on with the options before it.
_NOT_AFTER_COMMA: Final = frozenset(_ACTIONS) | _LOCK_WORDS | {"PARTITION"}

# ── indexes ──


def create_index(p: Stream, or_replace: bool) -> AlterTable:
    """Parse [UNIQUE|FULLTEXT|SPATIAL] INDEX name ON t (…), after CREATE [OR REPLACE]."""
    kind: OneOf["UNIQUE", "INDEX", "FULLTEXT", "SPATIAL"] = "INDEX"
    word = p.accept_any("UNIQUE", "FULLTEXT", "SPATIAL")
    if word:
        kind = "UNIQUE" if word == "UNIQUE" else "FULLTEXT" if word == "FULLTEXT" else "SPATIAL"
    p.expect("INDEX")
    if_not_exists = p.if_not_exists()
    name = identifier(p)
    using = p.expect_any("BTREE", "HASH", "RTREE") if p.accept_any("USING", "TYPE") else ""
    p.expect("ON")
    table = table_name(p)
    parts = key_parts(p)
    using, comment, parser, ignored = key_options(p, using)
    actions: list[AlterAction] = [DropKey(name, if_exists=True)] if or_replace else []
    actions.append(AddKey(KeyDef(kind, name, parts, using, comment, None, if_not_exists, parser, ignored)))
    return _index_statement(p, table, tuple(actions))


def drop_index(p: Stream) -> AlterTable:
    """Parse the rest of DROP INDEX."""
    if_exists = p.if_exists()
    name = "PRIMARY" if p.accept("PRIMARY") else identifier(p)
    p.expect("ON")
    table = table_name(p)
    return _index_statement(p, table, (DropKey(name, if_exists),))


def _index_statement(p: Stream, table: TableName, actions: tuple[AlterAction, ...]) -> AlterTable:
    """Parse the end of CREATE INDEX or DROP INDEX, and return the whole statement."""
    chosen, wait_s = _lock_options(p)
    return AlterTable(table, actions, False, False, True, chosen.get("ALGORITHM", ""), chosen.get("LOCK", ""), wait_s)


def _lock_options(p: Stream) -> tuple[dict[str, str], int | None]:
    """Parse [ALGORITHM=x] [LOCK=x], with [WAIT n | NOWAIT] before or after them."""
    chosen: dict[str, str] = {}
    wait_s = _wait(p)
    while p.token.key in _LOCK_WORDS:
        _algorithm_or_lock(p, chosen)
    return chosen, _wait(p) if wait_s is None else wait_s


# ── the rest ──


def drop_table(p: Stream, temporary: bool) -> DropTable:
    """Parse the rest of DROP [TEMPORARY] TABLE."""
    if_exists = p.if_exists()
    tables = p.list_of(lambda: table_name(p))
    _, wait_s = _lock_options(p)
    p.accept_any("RESTRICT", "CASCADE")
    return DropTable(tables, if_exists, temporary, wait_s)


def truncate(p: Stream) -> TruncateTable:
    p.advance()
    p.accept("TABLE")
    table = table_name(p)
    return TruncateTable(table, _lock_options(p)[1])


def rename_table(p: Stream) -> RenameTable:
    """Parse the rest of RENAME TABLE."""
    if_exists = p.if_exists()
    waits: list[int] = []
    renames = p.list_of(lambda: _renaming(p, waits))
    return RenameTable(renames, if_exists, waits[-1] if waits else None)


def _renaming(p: Stream, waits: list[int]) -> tuple[TableName, TableName]:
    old = table_name(p)
    if (wait_s := _lock_options(p)[1]) is not None:
        waits.append(wait_s)
    p.expect("TO")
    return old, table_name(p)
