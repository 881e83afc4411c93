"""Logged statements other than transaction control. DDL is repeated, account statements are skipped, and the rest is refused."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from dataclasses import replace
from typing import Final, cast

from fauna.access.acl import ROOT
from fauna.binlog.query import Query
from fauna.catalog import difference
from fauna.catalog.charsets import COLLATIONS_BY_ID, Charset, charset_of, find_charset
from fauna.catalog.schema import Catalog, Relation, Table
from fauna.ddl.plan_ddl import DDL_STATEMENTS
from fauna.importing.definitions import from_mysql
from fauna.importing.mysql_expressions import difference_notes
from fauna.ledger.alterations import has_interacting_actions
from fauna.ledger.definitions import ENGINES, Translator, has_same_structure, qualified
from fauna.ledger.dialects import may_need_adaptation
from fauna.ledger.errors import CannotFollow
from fauna.ledger.generated_columns import renamed
from fauna.ledger.generated_ddl import ROWS_FOLLOW, as_written, has_fragile_text, may_be_lossy, readings, text_of
from fauna.ledger.inner_statements import InnerStatements
from fauna.ledger.programs import provide_definers
from fauna.ledger.row_copy import is_empty
from fauna.ledger.source import Source
from fauna.ledger.state import Name, State, listed, reserved_note
from fauna.ledger.target import Target
from fauna.ledger.trusted_ddl import is_trusted
from fauna.ledger.trusted_values import keeps_all_values, survives_copy
from fauna.ledger.unrounded_floats import has_unrounded_floats
from fauna.link.exceptions import Error
from fauna.link.sql_text import masked
from fauna.parser import ast
from fauna.parser.ast.events import AlterEvent, CreateEvent
from fauna.parser.lexer import SERVER_VERSION
from fauna.parser.trees import rebuilt, walk
from fauna.shard.shard import Statements

log = logging.getLogger(__name__)
_NOISE: Final = re.compile(r"/\*M?!\d*|\*/")
_COMMENT_VERSION: Final = re.compile(rb"/\*M?!(\d{5,6})")
_SKIPPED_HERE: Final = re.compile(r"/\*!(?:\d{6}|50[7-9]\d\d|5[1-9]\d{3}|[6-9]\d{4})")  # MySQL logs only those that it has run
_LEADING_COMMENTS: Final = re.compile(r"\A(?:\s*(?:#[^\n]*|--\s[^\n]*|/\*(?!M?!).*?\*/))+", re.DOTALL)
_WITH_SETTINGS: Final = re.compile(r"\ASET STATEMENT .*? FOR ")
_SKIPPED: Final = re.compile(
    r"(?:GRANT|REVOKE|FLUSH|ANALYZE TABLES?|SET PASSWORD|SET DEFAULT ROLE|(?:CREATE|CREATE OR REPLACE|ALTER|DROP|RENAME)"
    r" (?:USER|ROLE|SERVER|INSTANCE|TEMPORARY|(?:UNDO )?TABLESPACE))\b"
)
_TEMPORARY_WITH_ROWS: Final = re.compile(r"CREATE (?:OR REPLACE )?TEMPORARY TABLE\b.*\b(?:SELECT|VALUES)\b")
_DEFAULT_COLLATION: Final = re.compile(r"\b(?:COLLATE|CHARSET|CHAR(?:ACTER)? SET) ?=? ?DEFAULT\b")
_LOCAL_TIME: Final = re.compile(r"\bUNIX_TIMESTAMP\b|(?:\bTIMESTAMP\b[^,]*|\bSET )DEFAULT '")
_DDL: Final = re.compile(r"(?:CREATE|ALTER|DROP|RENAME|TRUNCATE|REPAIR)\b")
_MAY_BE_GENERATED: Final = re.compile(r"(?:CREATE|CREATE OR REPLACE|DROP|TRUNCATE) (?:TABLE|SEQUENCE)\b")
_OF_DATABASES: Final = (ast.CreateDatabase, ast.AlterDatabase, ast.DropDatabase)
_OF_TABLES: Final = (
    ast.CreateTable, ast.AlterTable, ast.DropTable, ast.TruncateTable, ast.RenameTable, ast.CreateSequence, ast.DropSequence,
)  # fmt: skip
_MAY_USE_TEMPORARY: Final = (ast.CreateTable, ast.AlterTable, ast.TruncateTable, ast.RenameTable)  # DROP is logged with TEMPORARY
_MAY_CREATE: Final = (ast.CreateDatabase, ast.CreateTable, ast.RenameTable)
_WITH_CHARSET: Final = (ast.TypeName, ast.TableOptions, ast.ConvertCharset, ast.CreateDatabase, ast.AlterDatabase)
Record = Callable[[Statements, Catalog, set[Name]], None]
"""A function that is called in the transaction of a DDL statement, with the new catalog and the statement's objects."""


class StatementApplier:
    """The applier of statements. It passes the objects of DDL that it cannot repeat exactly to `mark_stale`, with a reason."""

    def __init__(self, source: Source, target: Target, state: State, mark_stale: Callable[[set[Name], str], None]) -> None:
        self._source, self._target, self._state, self._mark_stale = source, target, state, mark_stale
        self.programs = InnerStatements(source)

    def apply(self, logged: Query, record: Record, *, in_group: bool) -> None:
        """Apply a statement. If it commits, `record` is called in its transaction.  in_group: rows may follow it."""
        query = as_written(logged, in_group=in_group)
        text = self._source.as_executed(text_of(query).removesuffix(ROWS_FOLLOW))
        words = " ".join(_NOISE.sub(" ", masked(_LEADING_COMMENTS.sub("", text))).upper().split())
        words, has_settings = _WITH_SETTINGS.subn("", words)
        if _TEMPORARY_WITH_ROWS.match(words):  # its stored functions may have written other tables
            raise _logged_as_statement("CREATE TEMPORARY TABLE … SELECT")
        if _SKIPPED.match(words):
            return
        if words.startswith("OPTIMIZE"):
            self._note_optimize(query, text, has_settings=bool(has_settings))
            return
        self.programs.note_ddl(words, text)
        if not _DDL.match(words):
            raise _logged_as_statement(re.split(r"\W", words, maxsplit=1)[0])
        self._note_readings(logged, words)
        whole, (text, lost) = text, (text, []) if self._source.is_mariadb else from_mysql(text)
        lost += [] if self._source.is_mariadb else _SKIPPED_HERE.findall(masked(text))
        statement = self._parsed(query, text)
        if statement is None or lost:  # a lost part can name further tables
            self._mark_stale(self._mentioned(query, _NOISE.sub(" ", whole)), "FaunaDB cannot run a DDL statement of the source")
        if statement is None:
            return
        if isinstance(statement, ast.CreateTable) and statement.query is not None:
            raise _logged_as_statement("CREATE TABLE … SELECT")
        names = self._named(statement, query.database)
        if isinstance(statement, _MAY_CREATE):
            for database in sorted({name[0] for name in names if self._state.is_lost(name)}):
                log.warning("%s", reserved_note(database))
        if not any(map(self._state.follows, names)):
            return
        # Even inexact DDL is run: a table whose definition then matches keeps its identity, and with it its history.
        is_inexact = bool(lost or has_settings or self._state.horizon or not query.is_repeatable) or _depends(query, words)
        is_inexact = is_inexact or self._reads_differently(query, words) or self._is_ambiguous(statement, query.database, words)
        is_inexact = is_inexact or not names.isdisjoint(self._state.doubtful)
        is_inexact = is_inexact or may_be_lossy(logged, statement, in_group=in_group)
        is_program = not isinstance(statement, (*_OF_TABLES, *_OF_DATABASES))
        is_inexact = is_inexact or may_need_adaptation(statement, words, self._source.version, is_program=is_program)
        if reason := self._obstacle(query, statement, names):
            self._skip(names, reason)
            return
        if (definer := getattr(statement, "definer", None)) is not None and definer[0] != ROOT:
            provide_definers(self._source, self._target, [definer])
            self._parsed(query, text)  # restores the statement's settings
        compare, before = None, self._target.catalog
        is_certain = is_trusted(statement, names, self._target.catalog, is_mariadb=query.is_mariadb)
        if not is_inexact and (has_fragile_text(query, statement) or not is_certain):
            compare = self._prepare_comparison(names, self._drafted(text) if isinstance(statement, ast.CreateTable) else None)
            self._parsed(query, text)  # restores the statement's settings
        for note in [] if query.is_mariadb else [*difference_notes(text), *_dropped_defaults(statement)]:
            log.warning("a definition in %s %s", listed(names), note)
        if reason := self._run(query, text, statement, names, record, is_inexact, compare):
            self._skip(names, reason)
        elif isinstance(statement, ast.CreateTable) and statement.like is not None:
            self._forget_retention((statement.table.schema or query.database, statement.table.name), before)

    def _skip(self, names: set[Name], reason: str) -> None:
        """Mark the objects of a statement that has not run here. It may have dropped or moved their triggers too."""
        tables = [self._target.catalog.relation(*name) for name in names]
        has_triggers = any(isinstance(table, Table) and table.triggers for table in tables)
        self._mark_stale(names | {(database, "") for database, _ in names if has_triggers}, reason)

    def _forget_retention(self, name: Name, before: Catalog) -> None:
        """Give a table made with LIKE no retention of its own: the source knows nothing of its model's."""
        table = self._target.catalog.relation(*name)
        if isinstance(table, Table) and table.retention and table is not before.relation(*name):
            self._target.run(f"ALTER TABLE {qualified(name)} SYSTEM_VERSIONING_RETENTION = ''")

    def _note_readings(self, query: Query, words: str) -> None:
        """Mark the tables of every reading of a statement that the server may have written in another character set."""
        if _MAY_BE_GENERATED.match(words) and len(texts := readings(query)) > 1:
            names = {name for text in texts for name in self._mentioned(query, text)}
            self._mark_stale(names, "the binlog does not tell the character set of a DDL statement")

    def _note_optimize(self, query: Query, text: str, *, has_settings: bool) -> None:
        """Mark the tables whose values the source may have changed by copying them."""
        for name in self._mentioned(query, text):
            table = self._target.catalog.relation(*name)
            if not isinstance(table, Table):
                continue
            if has_settings or name in self._state.uncomputed or not survives_copy(query, table) or self._may_be_rounded(table):
                self._mark_stale({name}, "OPTIMIZE TABLE may have changed values, which the source does not log")

    def _may_be_rounded(self, table: Table) -> bool:
        shard = self._target.shard
        return has_unrounded_floats(table, lambda sql, last: list(shard.autocommit_query(sql, (last,), inline=False)))

    def _drafted(self, text: str) -> Catalog | None:
        """Return the catalog that a statement would leave, or None if it would fail."""
        try:
            return self._target.draft(text, self._target.catalog)
        except Error:
            return None

    def _prepare_comparison(self, names: set[Name], known: Catalog | None) -> Callable[[Catalog], None]:
        """Read the source's definitions of these tables and their children; return a function that compares a catalog's."""
        state, before = self._state, self._target.catalog
        names = names | {(child.schema, child.name) for name in names for child, _ in before.references_to(*name)}
        theirs = Translator(self._source, self._target, state, known).current(names)
        position = self._source.position()

        def compare(after: Catalog) -> None:
            if not all(name in theirs and has_same_structure(after.relation(*name), theirs[name]) for name in names):
                self._mark_stale(names, "a definition differs from the source's after a DDL statement")
            else:
                state.compared |= names | {parent for each in theirs.values() for parent in _parents(each)}
                state.compared_at = position

        return compare

    def _parsed(self, query: Query, text: str) -> ast.Statement | None:
        """Take on the statement's settings and parse it; return None if either fails."""
        client, connection, server = [COLLATIONS_BY_ID.get(each) for each in query.collation_ids]
        if client is None or connection is None or server is None:
            return None
        try:
            self._target.use(
                query.database, sql_mode=query.sql_mode, time_zone=query.time_zone, collation_connection=connection.name,
                collation_server=server.name, default_storage_engine=self._source.default_engine,
                character_set_client=charset_of(client.name).name,
            )  # fmt: skip
            statement = self._target.parse(text)
        except Error:
            return None
        if isinstance(statement, ast.SetForStatement):
            statement = statement.statement
        if not isinstance(statement, DDL_STATEMENTS):
            return None
        if getattr(statement, "definer", None) is not None:  # see `may_need_adaptation` for a program's character sets
            return statement
        return cast(ast.Statement, rebuilt(statement, lambda node: self._with_collation(node, query)))

    def _with_collation(self, node: object, query: Query) -> object:
        """Add the source's default collation to a character set that has another default here."""
        if not isinstance(node, _WITH_CHARSET) or node.collation not in (None, "default") or getattr(node, "binary", False):
            return node
        charset = find_charset(node.charset or "")
        theirs = self._source.default_collations.get(charset.name) if charset else None
        if charset and charset.name == "utf8mb4" and query.utf8mb4_collation_id in COLLATIONS_BY_ID:
            theirs = COLLATIONS_BY_ID[query.utf8mb4_collation_id].name
        if charset and query.default_collation_ids is not None:
            theirs = _chosen_collation(charset, query.default_collation_ids)
        return replace(node, collation=theirs) if charset and theirs != charset.default_collation else node

    def _named(self, statement: ast.Statement, database: str) -> set[Name]:
        """Return the objects that a statement changes or depends on."""
        if isinstance(statement, _OF_DATABASES):
            name = statement.name or database
            found = None if isinstance(statement, ast.AlterDatabase) else self._target.catalog.database(name)
            return {(name, table) for table in ("", *(found.relations if found else ()))}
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

    def _reads_differently(self, query: Query, words: str) -> bool:
        """Return whether the source may have converted characters, executed other versioned comments or used other defaults."""
        if _DEFAULT_COLLATION.search(words):
            return True
        client, connection = [charset_of(COLLATIONS_BY_ID[each].name).name for each in query.collation_ids[:2]]
        may_store_bytes = client != "utf8mb4" and ("BINARY" in words or "BLOB" in words)
        if (connection not in (client, "utf8mb4") or may_store_bytes) and not query.text.isascii():
            return True
        low, high = sorted([SERVER_VERSION, self._source.version_number])
        return self._source.is_mariadb and any(low < int(each) <= high for each in _COMMENT_VERSION.findall(query.text))

    def _is_ambiguous(self, statement: ast.Statement, database: str, words: str) -> bool:
        """Return whether the logged text may have had another effect on the source than it has here."""
        if isinstance(statement, ast.RenameTable) and self._source.is_mariadb:  # it logs a temporary table's without a flag
            names, catalog = self._named(statement, database), self._target.catalog
            return len(names) == 2 and all(bool(self._source.engine(each)) == bool(catalog.relation(*each)) for each in names)
        if not isinstance(statement, (ast.CreateTable, ast.AlterTable)):
            return isinstance(statement, (CreateEvent, AlterEvent))  # a schedule depends on the clock
        name, nodes = (statement.table.schema or database, statement.table.name), list(walk(statement))
        # MySQL does not name a foreign key after its index, and reads X'31' as a number in a numeric column.
        has_index_name = any(isinstance(each, ast.ForeignKeyDef) and each.index_name and not each.name for each in nodes)
        if not self._source.is_mariadb and (has_index_name or "DEFAULT X'" in words):
            return True
        if isinstance(statement, ast.AlterTable):
            return has_interacting_actions(statement) or not self._source.is_mariadb and self._drops_check(statement, name)
        if statement.if_not_exists and (listing := self._source.listing(name)) is not None and listing.kind == "VIEW":
            return True  # the ledger may have left the view out
        # The session's default engine and enforce_storage_engine are not logged.
        if any(isinstance(each, ast.ReferenceClause) for each in nodes):
            return self._source.engine(name).lower() != "innodb"
        return not statement.options.engine and self._source.engine(name).lower() not in {"", *ENGINES}

    def _drops_check(self, statement: ast.AlterTable, name: Name) -> bool:
        """Return whether a column with a CHECK is redefined. MySQL keeps the check, and FaunaDB drops it, as MariaDB does."""
        table = self._target.catalog.relation(*name)
        checked = {check.column.lower() for check in table.checks} if isinstance(table, Table) else set()
        return any(isinstance(each, ast.ChangeColumn) and each.old_name.lower() in checked for each in statement.actions)

    def _obstacle(self, query: Query, statement: ast.Statement, names: set[Name]) -> str:
        if query.is_session_specific and isinstance(statement, _MAY_USE_TEMPORARY):
            return "a DDL statement may refer to a temporary table"
        if not all(map(self._state.follows, names)):
            return "a DDL statement also names a table that is not followed"
        return "a DDL statement follows row changes in one transaction" if self._target.in_transaction else ""

    def _run(
        self,
        query: Query,
        text: str,
        statement: ast.Statement,
        names: set[Name],
        record: Record,
        is_inexact: bool,
        compare: Callable[[Catalog], None] | None,
    ) -> str:
        """Run DDL; return why it failed, or ''."""
        target, before = self._target, self._target.catalog
        named = [before.relation(*name) for name in names] if isinstance(statement, ast.AlterTable) else []
        filled = [table for table in named if isinstance(table, Table) and not is_empty(target, table)]
        may_be_rounded = any(map(self._may_be_rounded, filled))

        def before_commit(writer: Statements, after: Catalog) -> None:
            made = [table for table in difference.made_tables(before, after) if (table.schema, table.name) in names]
            if is_inexact or any(self._may_differ(statement, table) for table in made):
                self._mark_stale(names, "a definition must be compared with the source's")
            elif isinstance(statement, ast.AlterTable) and filled:
                if may_be_rounded or not keeps_all_values(query, statement, filled[0], (made or filled)[0]):
                    self._mark_stale(names, "ALTER TABLE may have written values, which the source does not log")
            if compare is not None:
                compare(after)
            self._state.mark_stale(self._state.stale, after)
            self._state.uncomputed = renamed(self._state.uncomputed, before, after)
            record(writer, after, names)

        try:
            target.define(text, statement, before_commit)
        except Error as problem:
            return f"a DDL statement failed here with error {problem.errno}"
        return ""

    def _may_differ(self, statement: ast.Statement, table: Table) -> bool:
        """Return whether the source may have ignored a foreign key, or the table may be one that cannot be followed."""
        nodes = list(walk(statement))
        engines = {
            (each.engine or table.engine).lower() for each in (table, *nodes) if isinstance(each, (Table, ast.TableOptions))
        }
        has_inline_key = not self._source.is_mariadb and any(
            isinstance(each, ast.ColumnDef) and each.references for each in nodes
        )
        has_parents = all(self._state.follows((key.ref_schema, key.ref_table)) for key in table.foreign_keys)
        return has_inline_key or not has_parents or not engines <= ({"innodb"} if table.foreign_keys else ENGINES)


def _chosen_collation(charset: Charset, replaced: dict[int, int]) -> str:
    """Return a character set's default collation in a session. One that FaunaDB lacks gets a name that makes the DDL fail."""
    for built_in, chosen in replaced.items():
        if built_in in COLLATIONS_BY_ID and charset_of(COLLATIONS_BY_ID[built_in].name) is charset:
            return COLLATIONS_BY_ID[chosen].name if chosen in COLLATIONS_BY_ID else f"{charset.name}_{chosen}"
    return charset.default_collation


def _dropped_defaults(statement: ast.Statement) -> list[str]:
    columns = [each.column for each in walk(statement) if isinstance(each, ast.AlterColumnDefault) and each.default is None]
    return [f"drops the default of the column {name}; if it allows NULL, an INSERT may still omit it here" for name in columns]


def _parents(relation: Relation | None) -> list[Name]:
    return [(key.ref_schema, key.ref_table) for key in relation.foreign_keys] if isinstance(relation, Table) else []


def _depends(query: Query, words: str) -> bool:
    """Return whether a statement depends on the source's zone, on implicit TIMESTAMP defaults, or on history rows."""
    if query.time_zone == "SYSTEM" and _LOCAL_TIME.search(words):
        return True
    return "SYSTEM VERSIONING" in words or not query.explicit_defaults and "TIMESTAMP" in words


def _logged_as_statement(what: str) -> CannotFollow:
    return CannotFollow(f"the source logged {what} as a statement instead of rows; set binlog_format = ROW in all its sessions")
