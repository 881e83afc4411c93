"""SHOW CREATE of tables, views, sequences and databases, in MariaDB's format.

>>> show_create_table(table, next_auto_increment=7)
CREATE TABLE `t` (
  `id` int(11) NOT NULL AUTO_INCREMENT,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=7 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_general_ci
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.catalog import foreign_keys
from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.literals import constant_text, definer_clause, quote_name, quote_text, sqlite_name
from fauna.catalog.partitions import clause
from fauna.catalog.schema import Catalog, Column, Database, Index, IndexPart, Sequence, Table, View
from fauna.catalog.values import column_type_text
from fauna.catalog.view_names import with_databases, without_database
from fauna.parser import ast, parse
from fauna.parser.deparse import deparse_query
from fauna.parser.keywords import RESERVED
from fauna.parser.lexer import PLACEMENT_VERSION
from fauna.sql.convert.timestamp import is_utc, shown_timestamp
from fauna.sql.fulltext.words import Rules
from fauna.sql.show import policies
from fauna.sqltypes import CHARS, Kind

_QUOTED: Final = re.compile(r"""'(?:[^'\\]|\\.)*'|`((?:[^`]|``)*)`""", re.DOTALL)
_BARE: Final = re.compile(r"[A-Za-z_$][\w$]*")
_KEPT_MAX: Final = 2048
_KEPT_CHARACTERS_MAX: Final = 4096  # the longest text that is cached
_kept: Final[BoundedCache[int, tuple[Table, str]]] = BoundedCache(_KEPT_MAX)


def show_create_table(table: Table, next_auto_increment: int = 0, *, bare: bool = False) -> str:
    """Return SHOW CREATE TABLE.  `next_auto_increment` is printed if above 1; `bare` omits options unknown to other databases."""
    if table.mariadb_only:
        return _mariadb_only(table, next_auto_increment)
    if bare:  # the policies stay, or a dump would load with all rows visible
        return f"{_body(table)}{policies.table_options(table)}{_partition(table)}"
    return f"{_body(table)} {_options(table, next_auto_increment)}"


def _mariadb_only(table: Table, next_auto_increment: int) -> str:
    """Return MariaDB's own text with the table's present name, counter and row policies."""
    text, mark, partitions = table.mariadb_only.partition("\n PARTITION BY ")
    if table.auto_column is not None and next_auto_increment > 1:
        text = text.replace("\n) ENGINE=InnoDB", f"\n) ENGINE=InnoDB AUTO_INCREMENT={next_auto_increment}", 1)
    return f"CREATE TABLE {quote_name(table.name)} (\n{text}{policies.table_options(table)}{mark}{partitions}"


def _body(table: Table) -> str:
    """Return the definition without the table options.

    Catalog tables are immutable, so the text is cached by identity.  The entry keeps the table alive, so its id is not
    reused.
    """
    known = _kept.get(id(table))
    if known is not None and known[0] is table:
        return known[1]
    text = _made_body(table)
    if len(text) <= _KEPT_CHARACTERS_MAX:
        _kept.put(id(table), (table, text))
    return text


def _made_body(table: Table, *, old: bool = False) -> str:
    lines = [_column(table, replace(column, on_update_now=False) if old else column, old) for column in table.declared_columns]
    lines += [_index(table, index) for index in table.indexes]
    lines += [foreign_keys.definition_text(table, key) for key in sorted(table.foreign_keys, key=lambda each: each.name)]
    lines += [f"CONSTRAINT {quote_name(check.name)} {check.clause}" for check in table.checks if not check.column]
    kind = "TEMPORARY TABLE" if table.temporary else "TABLE"
    body = ",\n".join("  " + line for line in lines)
    return f"CREATE {kind} {quote_name(table.name)} (\n{body}\n)"


def _column(table: Table, column: Column, old: bool) -> str:
    text = f"{quote_name(column.name)} {column_type_text(column)}"
    if (column.sql_type.kind in CHARS or column.sql_type.kind in (Kind.ENUM, Kind.SET)) and not column.declared:
        collation = public_name(column.sql_type.collation)
        if old:
            text += " binary" if collation.endswith("_bin") else ""
        elif collation and collation != table.collation:
            text += f" CHARACTER SET {charset_of(collation).name} COLLATE {collation}"
    text += _generated(column) if column.generated else _plain(column)
    if column.comment:
        text += f" COMMENT {quote_text(column.comment)}"
    if column.secret:
        text += f" /*!{PLACEMENT_VERSION} {column.secret} */"
    for check in table.checks:
        if check.column and check.column.lower() == column.name.lower():
            text += f" {check.clause}"
    return text


def in_time_zone(column: Column, zone: str) -> Column:
    """Return the column with the text of a TIMESTAMP's constant default in this zone, in which a client reads it back."""
    if column.sql_type.kind is not Kind.TIMESTAMP or column.default is None or column.default_expr:
        return column
    text = constant_text(shown_timestamp(zone, column.sql_type.scale, column.default), column.sql_type)
    return column if text == column.default_text else replace(column, default_text=text)


def table_in_time_zone(table: Table, zone: str) -> Table:
    columns = tuple([in_time_zone(column, zone) for column in table.columns])
    return table if columns == table.columns else replace(table, columns=columns)


def _generated(column: Column) -> str:
    text = f" GENERATED ALWAYS AS ({column.generated}) {'STORED' if column.stored else 'VIRTUAL'}"
    return text + (" INVISIBLE" if column.invisible else "")


def _plain(column: Column) -> str:
    text = ""
    if not column.nullable:
        text = " NOT NULL"
    elif column.sql_type.kind is Kind.TIMESTAMP:
        text = " NULL"
    if column.invisible:
        text += " INVISIBLE"
    if column.default_text:
        text += f" DEFAULT {column.default_text}"
    if column.on_update_now:
        text += f" ON UPDATE {on_update_text(column)}"
    return text + (" AUTO_INCREMENT" if column.auto_increment else "")


def on_update_text(column: Column) -> str:
    return f"current_timestamp({column.sql_type.scale or ''})"


def _index(table: Table, index: Index) -> str:
    parts = ",".join(_part(table, part if index.kind != "SPATIAL" else IndexPart(part.column)) for part in index.parts)
    if index.kind == "PRIMARY":
        text = f"PRIMARY KEY ({parts})"
    else:
        word = {"UNIQUE": "UNIQUE KEY", "FULLTEXT": "FULLTEXT KEY", "SPATIAL": "SPATIAL KEY"}.get(index.kind, "KEY")
        text = f"{word} {quote_name(index.name)} ({parts})"
    if index.using:
        text += f" USING {index.using}"
    if index.words and Rules.load(index.words).ngram:
        text += " /*!50100 WITH PARSER `ngram` */ "
    text += f" COMMENT {quote_text(index.comment)}" if index.comment else ""
    return text + (" IGNORED" if index.ignored else "")


def _part(table: Table, part: IndexPart) -> str:
    if expression := table.expression_of(part):
        return f"({expression}){' DESC' if part.descending else ''}"
    length = f"({part.length})" if part.length is not None else ""
    return f"{quote_name(part.column)}{length}{' DESC' if part.descending else ''}"


def _options(table: Table, next_auto_increment: int) -> str:
    text = f"ENGINE={table.engine}"
    if table.auto_column is not None and next_auto_increment > 1:
        text += f" AUTO_INCREMENT={next_auto_increment}"
    text += f" DEFAULT CHARSET={charset_of(table.collation).name} COLLATE={table.collation}"
    if table.row_format:
        text += f" ROW_FORMAT={table.row_format}"
    if table.comment:
        text += f" COMMENT={quote_text(table.comment)}"
    text += _retention(table.retention)
    if table.time_zone and not is_utc(table.time_zone):  # a dump creates its tables in UTC
        text += f" /*!{PLACEMENT_VERSION} TIME_ZONE={quote_text(table.time_zone)} */"
    text += policies.table_options(table)
    return text + _partition(table) + (f" /*!{PLACEMENT_VERSION} {table.placement} */" if table.placement else "")


def _partition(table: Table) -> str:
    if table.partitioning is not None:
        return clause(table.partitioning)
    names = ",".join([quote_name(name) for name in table.shard_key])
    return f"\n PARTITION BY KEY ({names})" if names else ""


def view_text(view: View, catalog: Catalog, database: str | None) -> str:
    """Return the view's query as shown to a session whose current database is `database`."""
    if view.mariadb_only:
        return view.mariadb_only
    statement = parse(view.text)
    assert isinstance(statement, ast.QueryStatement)
    bare = without_database(statement.query, view.schema) if database == view.schema else None
    return deparse_query(bare or with_databases(statement.query, view.schema, catalog))


def show_create_view(view: View, catalog: Catalog, database: str | None) -> str:
    user, _, host = view.definer.partition("@")
    columns = f" ({','.join(quote_name(name) for name in view.columns)})" if view.columns else ""
    name = quote_name(view.name) if database == view.schema else f"{quote_name(view.schema)}.{quote_name(view.name)}"
    text = (
        f"CREATE ALGORITHM={view.algorithm} {definer_clause(user, host)} SQL SECURITY {view.security} "
        f"VIEW {name}{columns} AS {view_text(view, catalog, database)}"
    )
    return text + (f" WITH {view.check_option} CHECK OPTION" if view.check_option else "")


def requoted(text: str, *, ansi: bool, always: bool = True) -> str:
    """Rewrite the quoted names of a SHOW CREATE: in double quotes if `ansi`, and only where needed unless `always`."""

    def rewritten(found: re.Match[str]) -> str:
        name = found[1]
        if name is not None and not always and _BARE.fullmatch(name) and name.upper() not in RESERVED:
            return name
        return sqlite_name(name.replace("``", "`")) if name is not None and ansi else found[0]

    return text if always and not ansi else _QUOTED.sub(rewritten, text)


def for_old_mysql(table: Table, next_auto_increment: int) -> str:
    """Return the definition under MYSQL323 and MYSQL40: no character sets, no ON UPDATE, no USING, and TYPE for ENGINE."""
    table = replace(table, indexes=tuple([replace(index, using="") for index in table.indexes]))
    engine = f"={table.engine}"
    charset = f" DEFAULT CHARSET={charset_of(table.collation).name} COLLATE={table.collation}"
    options = _options(table, next_auto_increment).replace("ENGINE" + engine, "TYPE" + engine, 1).replace(charset, "", 1)
    return f"{_made_body(table, old=True)} {options}"


def without_options(table: Table, sql_mode: frozenset[str]) -> Table:
    """Leave out what NO_KEY_OPTIONS and NO_FIELD_OPTIONS hide."""
    if "NO_FIELD_OPTIONS" in sql_mode:
        table = replace(table, columns=tuple([replace(c, auto_increment=False, on_update_now=False) for c in table.columns]))
    if "NO_KEY_OPTIONS" in sql_mode or "NO_FIELD_OPTIONS" in sql_mode:
        table = replace(table, indexes=tuple([replace(index, using="", comment="") for index in table.indexes]))
    return table


def show_create_sequence(sequence: Sequence) -> str:
    return (
        f"CREATE SEQUENCE {quote_name(sequence.name)} start with {sequence.start} minvalue {sequence.minimum} "
        f"maxvalue {sequence.maximum} increment by {sequence.increment} "
        f"{f'cache {sequence.cache}' if sequence.cache else 'nocache'} {'cycle' if sequence.cycle else 'nocycle'} ENGINE=InnoDB"
    )


def show_create_database(database: Database, *, if_not_exists: bool = False) -> str:
    clause = "/*!32312 IF NOT EXISTS*/ " if if_not_exists else ""
    text = (
        f"CREATE DATABASE {clause}{quote_name(database.name)} /*!40100 DEFAULT CHARACTER SET "
        f"{charset_of(database.collation).name} COLLATE {database.collation} */"
    )
    text += f" COMMENT {quote_text(database.comment)}" if database.comment else ""
    return text + _retention(database.retention)


def _retention(retention: str) -> str:
    return f" /*!{PLACEMENT_VERSION} SYSTEM_VERSIONING_RETENTION='{retention}' */" if retention else ""
