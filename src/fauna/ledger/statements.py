"""Logged statements other than transaction control.

Only DROP, TRUNCATE and RENAME of tables have the same effect here as on the source for certain. Other DDL is run so that tables
and columns keep their identity, but its objects are unverified until they have been compared with the source's.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import cached_property
from typing import Final, cast

from fauna.binlog.query import Query
from fauna.catalog.charsets import COLLATIONS_BY_ID, charset_of, find_charset, string_codec
from fauna.catalog.lineage import present_table
from fauna.catalog.schema import Catalog, Table
from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.foreign import Context, Tree, adapt
from fauna.foreign.tables import mysql_clauses, unique_foreign_key_names
from fauna.ledger.definitions import Translator, is_same, qualified
from fauna.ledger.errors import CannotFollow
from fauna.ledger.inner_statements import InnerStatements
from fauna.ledger.source import Source
from fauna.ledger.state import Name, reserved_note
from fauna.ledger.target import Target
from fauna.link.exceptions import Error
from fauna.link.sql_text import masked
from fauna.parser import ast
from fauna.parser.raw_text import kept, of_statement
from fauna.parser.trees import rebuilt, walk
from fauna.shard.shard import Statements

log = logging.getLogger(__name__)
_ROWS_FOLLOW: Final = " START TRANSACTION"  # ends MySQL's form of CREATE TABLE … SELECT
_NOISE: Final = re.compile(r"/\*M?!\d*|\*/")
_LEADING_COMMENTS: Final = re.compile(r"\A(?:\s*(?:#[^\n]*|--\s[^\n]*|/\*(?!M?!).*?\*/))+", re.DOTALL)
_WITH_SETTINGS: Final = re.compile(r"\ASET STATEMENT .*? FOR ")
_SKIPPED: Final = re.compile(
    r"(?:GRANT|REVOKE|FLUSH|ANALYZE TABLES?|SET PASSWORD|SET DEFAULT ROLE|(?:CREATE|CREATE OR REPLACE|ALTER|DROP|RENAME)"
    r" (?:USER|ROLE|SERVER|INSTANCE|TEMPORARY|(?:UNDO )?TABLESPACE))\b"
)
_TEMPORARY_WITH_ROWS: Final = re.compile(r"CREATE (?:OR REPLACE )?TEMPORARY TABLE\b.*\b(?:SELECT|VALUES)\b")
_DDL: Final = ("CREATE", "ALTER", "DROP", "RENAME", "TRUNCATE", "REPAIR", "OPTIMIZE")
_OF_DATABASES: Final = (ast.CreateDatabase, ast.AlterDatabase, ast.DropDatabase)
_PLAIN: Final = (ast.DropTable, ast.DropSequence, ast.DropDatabase, ast.TruncateTable, ast.RenameTable)
_OF_TABLES: Final = (*_PLAIN, ast.CreateTable, ast.AlterTable, ast.CreateSequence)
_MAY_USE_TEMPORARY: Final = (ast.CreateTable, ast.AlterTable, ast.TruncateTable, ast.RenameTable)  # DROP is logged with TEMPORARY
_KEEPING: Final = (
    ast.AddColumn, ast.AddKey, ast.AddForeignKey, ast.AddCheck, ast.DropKey, ast.DropForeignKey, ast.DropConstraint,
    ast.RenameColumn, ast.RenameKey, ast.RenameTableTo, ast.AlterColumnDefault, ast.EnableKeys,
)  # fmt: skip
_WITH_CHARSET: Final = (ast.TypeName, ast.TableOptions, ast.ConvertCharset, ast.CreateDatabase, ast.AlterDatabase)
Mark = Callable[[set[Name], str], None]


class StatementApplier:
    """The applier of statements. It passes objects to `doubt` to have them compared, and to `mark_stale` to have them copied."""

    def __init__(self, source: Source, target: Target, doubt: Mark, mark_stale: Mark) -> None:
        self._source, self._target, self._state = source, target, target.state
        self._doubt, self._mark_stale = doubt, mark_stale

    @cached_property
    def programs(self) -> InnerStatements:
        return InnerStatements(self._source, self._target.catalog)

    def apply(self, query: Query, record: Callable[[Statements, Catalog], None], *, in_group: bool) -> set[Name]:
        """Apply a statement and return its objects. If it commits, `record` is called in its transaction.

        in_group  rows may follow it"""
        client = COLLATIONS_BY_ID.get(query.collation_ids[0])
        decoded = of_statement(query.text, string_codec(client.name if client else ""))
        text = self._source.as_executed(decoded.removesuffix(_ROWS_FOLLOW))
        words = _WITH_SETTINGS.sub("", " ".join(_NOISE.sub(" ", masked(_LEADING_COMMENTS.sub("", text))).upper().split()))
        if _TEMPORARY_WITH_ROWS.match(words):  # its stored functions may have written other tables
            raise _logged_as_statement("CREATE TEMPORARY TABLE … SELECT")
        if _SKIPPED.match(words):
            return set()
        if not words.startswith(_DDL):
            if not self._writes_only_ignored(query, text):
                raise _logged_as_statement(re.split(r"\W", words, maxsplit=1)[0])
            return set()
        self.__dict__.pop("programs", None)
        # The server writes some statements itself, in UTF-8. A versioned comment may have been run only there.
        readings = {decoded, kept(query.text, "utf-8")}
        is_unclear = len(readings) > 1 or "/*!" in text or "/*M!" in text
        tree = Tree(text, backslash_escapes="NO_BACKSLASH_ESCAPES" not in query.sql_mode)
        text = str(adapt(tree, Context(), [unique_foreign_key_names if self._source.is_mariadb else mysql_clauses])[0])
        statement = self._parsed(query, text)
        names, mentioned = self._named(statement, query.database), set[Name]()
        if is_unclear or not isinstance(statement, DDL_STATEMENTS):
            mentioned = {name for each in readings for name in self._mentioned(query, _NOISE.sub(" ", each))}
        if words.startswith(("OPTIMIZE", "REPAIR")):
            self._doubt({name for name in mentioned if name[1]}, "the source may have rewritten values")
        elif not isinstance(statement, DDL_STATEMENTS) or len(readings) > 1 and not isinstance(statement, ast.AlterTable):
            self._mark_stale(mentioned | names, "FaunaDB cannot read a DDL statement of the source")
        elif isinstance(statement, _OF_TABLES):
            self._doubt(mentioned, "a DDL statement may have had another meaning on the source")
        if isinstance(statement, DDL_STATEMENTS):
            self._define(query, text, statement, record, in_group)
        return names | mentioned

    def _writes_only_ignored(self, query: Query, text: str) -> bool:
        """Tell whether a statement writes no followed table, like the housekeeping of hosted servers."""
        statement = self._parsed(query, text)
        if not isinstance(statement, (ast.Insert, ast.Update, ast.Delete)):
            return False
        tables = [statement.table] if isinstance(statement, ast.Insert) else walk(statement)
        written = {(each.schema or query.database, each.name) for each in tables if isinstance(each, ast.TableName)}
        is_housekeeping = all(database == "mysql" and name.startswith("rds_") for database, name in written)
        return not any(map(self._state.follows, written)) and (is_housekeeping or not self.programs.may_write_more(written, text))

    def _define(
        self, query: Query, text: str, statement: ast.Statement, record: Callable[[Statements, Catalog], None], in_group: bool
    ) -> None:
        state, target, before = self._state, self._target, self._target.catalog
        if isinstance(statement, ast.CreateTable) and statement.query is not None:
            raise _logged_as_statement("CREATE TABLE … SELECT")
        names = self._named(statement, query.database)
        if isinstance(statement, (ast.CreateDatabase, ast.CreateTable, ast.RenameTable)):
            for database in sorted({name[0] for name in names if state.is_lost(name)}):
                log.warning("%s", reserved_note(database))
        if not any(map(state.follows, names)):
            return
        may_be_temporary = query.is_session_specific and isinstance(statement, _MAY_USE_TEMPORARY)
        if may_be_temporary or target.in_transaction or not all(map(state.follows, names)):
            self._mark_stale(names | {(database, "") for database, _ in names}, "a DDL statement cannot be run here")
            return
        tables = {name for name in names if name[1]}
        erased = () if _keeps_values(statement) else [name for name in tables & state.unverified if self._has_rows(name)]
        if tables and (in_group or state.horizon or erased or tables & state.stale.union(state.uncomputed)):
            self._mark_stale(names, "it was altered while its rows were not confirmed")
        created = (
            (statement.table.schema or query.database, statement.table.name) if isinstance(statement, ast.CreateTable) else None
        )
        theirs = Translator(self._source, target).current(created) if created and created not in state.stale else None
        is_plain = isinstance(statement, _PLAIN) and query.is_repeatable and not self._may_rename_temporary(statement, names)
        self._parsed(query, text)  # restores the statement's settings

        def before_commit(writer: Statements, after: Catalog) -> None:
            is_confirmed = created is not None and theirs is not None and is_same(after.relation(*created), theirs.relation)
            state.unverified |= set(_renamed(state.unverified, before, after).values())
            moves = _renamed(state.uncomputed, before, after).items()
            state.uncomputed = {new: state.uncomputed[old] for old, new in moves if after.relation(*new)}
            if not (is_plain or is_confirmed):
                state.mark({created} if created else names, before, stale=False)
            state.mark(state.unverified, after, stale=False)
            state.mark(state.stale, after, stale=True)
            record(writer, after)

        try:
            target.define(text, statement, before_commit)
        except Error as problem:
            mark = self._mark_stale if isinstance(statement, _PLAIN) else self._doubt
            mark(names, f"a DDL statement failed here with error {problem.errno}")
            self._doubt({(database, "") for database, _ in names}, "it may have dropped or moved triggers")
        if created and isinstance(table := target.catalog.relation(*created), Table) and table is not before.relation(*created):
            target.verified_us[created] = target.dating.known_us - 1
            if table.retention:  # from LIKE, but the source knows nothing of it
                target.run(f"ALTER TABLE {qualified(created)} SYSTEM_VERSIONING_RETENTION = ''")

    def _has_rows(self, name: Name) -> bool:
        table, query = self._target.catalog.relation(*name), self._target.shard.autocommit_query
        return isinstance(table, Table) and bool(list(query(f"SELECT 1 FROM {table.physical} LIMIT 1", (), inline=False)))

    def _may_rename_temporary(self, statement: ast.Statement, names: set[Name]) -> bool:
        """MariaDB logs the RENAME of a temporary table without a flag."""
        if not isinstance(statement, ast.RenameTable) or not self._source.is_mariadb or len(names) != 2:
            return False
        return all(bool(self._source.listing(each)) == bool(self._target.catalog.relation(*each)) for each in names)

    def _parsed(self, query: Query, text: str) -> ast.Statement | None:
        """Take on the statement's settings and parse it; return None if either fails."""
        client, connection, server = [COLLATIONS_BY_ID.get(each, COLLATIONS_BY_ID[45]).name for each in query.collation_ids]
        try:
            self._target.use(
                query.database, sql_mode=query.sql_mode, time_zone=query.time_zone, collation_connection=connection,
                collation_server=server, character_set_client=charset_of(client).name,
            )  # fmt: skip
            statement = self._target.parse(text)
        except Error:
            return None
        statement = statement.statement if isinstance(statement, ast.SetForStatement) else statement
        return cast(ast.Statement, rebuilt(statement, self._with_collation))

    def _with_collation(self, node: object) -> object:
        """Add the source's default collation to a character set that has another default here."""
        if not isinstance(node, _WITH_CHARSET) or node.collation not in (None, "default") or getattr(node, "binary", False):
            return node
        charset = find_charset(node.charset or "")
        theirs = self._source.default_collations.get(charset.name) if charset else None
        return replace(node, collation=theirs) if charset and theirs != charset.default_collation else node

    def _named(self, statement: ast.Statement | None, database: str) -> set[Name]:
        """Return the objects that a statement changes or depends on."""
        if isinstance(statement, _OF_DATABASES):
            name = statement.name or database
            found = None if isinstance(statement, ast.AlterDatabase) else self._target.catalog.database(name)
            replaces = isinstance(statement, ast.DropDatabase) or getattr(statement, "or_replace", False)
            return {(name, table) for table in ("", *(found.relations if found and replaces else ()))}
        nodes = walk(statement, without=(ast.ReferenceClause,))
        names = [(each.schema or database, each.name) for each in nodes if isinstance(each, ast.TableName)]
        return set(names) if isinstance(statement, _OF_TABLES) else {(name[0], "") for name in names}

    def _mentioned(self, query: Query, text: str) -> set[Name]:
        """Return every object that a statement may have changed, judged by the words in its text."""

        def occurs(name: str) -> bool:
            return "`" in name or '"' in name or name in text and bool(re.search(rf"(?<!\w){re.escape(name)}(?!\w)", text))

        ours = self._target.catalog.databases
        databases = {name for name in (*ours, *self._source.databases(self._state)) if name == query.database or occurs(name)}
        tables = {(name, table) for name in databases & ours.keys() for table in ours[name].relations if occurs(table)}
        return tables | {(name, "") for name in databases}


def _keeps_values(statement: ast.Statement) -> bool:
    """Tell whether every value stays, so that a later comparison still finds one that was wrong before."""
    if isinstance(statement, ast.AlterTable):
        return not statement.ignore and all(isinstance(action, _KEEPING) for action in statement.actions)
    return isinstance(statement, ast.RenameTable)


def _renamed(names: Iterable[Name], before: Catalog, after: Catalog) -> dict[Name, Name]:
    """Return the names that tables have after a DDL statement. A name that was not a table's stays."""
    found = {name: present_table(after, table) if isinstance(table := before.relation(*name), Table) else None for name in names}
    return {name: (table.schema, table.name) if table else name for name, table in found.items()}


def _logged_as_statement(what: str) -> CannotFollow:
    return CannotFollow(f"the source logged {what} as a statement instead of rows; set binlog_format = ROW in all its sessions")
