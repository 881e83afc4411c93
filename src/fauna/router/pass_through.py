"""The catalog's half of the pass-through allow-list: the objects on which MariaDB does all that the local session would."""

from __future__ import annotations

from collections.abc import Iterable, Set
from functools import reduce
from operator import or_
from typing import Final, NamedTuple

from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.mariadb import UNREADABLE_VIEW, is_alias, is_on_server
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Column, Procedure, Sequence, Table, View, is_reserved
from fauna.ddl.mariadb.definitions import has_long_float_default
from fauna.ddl.mariadb.fills import is_zoned_constant
from fauna.ddl.mariadb.server_expressions import CASE_SENSITIVE, SETTINGS, ignores_case
from fauna.errors import SqlError
from fauna.parser import parse, parse_expression, parse_flags_of
from fauna.parser.lexer import QUOTED, WORD, tokenize
from fauna.router.classify import Route
from fauna.router.hazards import Hazard, has_too_many_groups
from fauna.router.references import StatementReferences
from fauna.rowstore.statements import FIXED_AT_OPEN
from fauna.session.privileges.row_visibility import is_held
from fauna.session.state import State
from fauna.session.variable_definitions import VARIABLES
from fauna.sql.convert.plain import UTF8_SETS
from fauna.sql.convert.timestamp import system_zone_repeats_hours
from fauna.sql.fulltext.words import Rules
from fauna.sqltypes import Kind

Key = tuple[str, str]
# The functions of MariaDB's `sys` that depend neither on the session nor on performance_schema.
_SYS_FUNCTIONS: Final = frozenset({
    "extract_schema_from_file_name", "extract_table_from_file_name", "format_bytes", "format_path", "format_time", "list_add",
    "list_drop", "quote_identifier", "version_major", "version_minor", "version_patch",
})  # fmt: skip


class _Verdict(NamedTuple):
    """What may pass through on a relation.

    secured  the table, if it has row policies: only statements of accounts that are exempt pass through
    below    the relation and all that it reads
    zoned    a statement on it can turn a local time into an instant
    hazards  those of a view's expressions
    collations those of the columns and COLLATE clauses in `below`, without the tables that cannot be planned
    """

    reads: bool = False
    writes: bool = False
    secured: Table | None = None
    below: frozenset[Key] = frozenset()
    zoned: bool = False
    hazards: Hazard = Hazard.NONE
    collations: frozenset[str] = frozenset()


class PassThrough:
    """The verdicts on one version of the catalog, shared by all clients of a query node."""

    def __init__(self) -> None:
        self._known: tuple[Catalog | None, dict[Key, _Verdict]] = None, {}
        self._has_functions: tuple[Catalog | None, bool] = None, False  # that only MariaDB understands

    def allows(self, session: State, route: Route, text: str) -> bool:
        """Tell whether every object that the statement names allows it to pass through. This checks no privilege."""
        catalog, database = session.storage.catalog, session.database or ""
        cluster = session.instance.cluster
        # In SYSTEM, MariaDB's choice between the two instants of a repeated hour depends on the season in which it started.
        is_ambiguous = system_zone_repeats_hours() and session.zone() == "SYSTEM" and not (route.functions or route.procedure)
        if is_ambiguous and route.reads_local_time:
            return False
        hazards = route.hazards
        if hazards and has_too_many_groups(hazards, text):
            return False
        collation = str(session.variables.values["collation_connection"])
        if route.has_regex and (collation == CASE_SENSITIVE or CASE_SENSITIVE in route.collations):
            return False
        for schema, name in route.relations:
            key = schema or database, name
            if session.temporaries.by_name and key in session.temporaries.by_name:
                return False
            if schema is None and name.lower() in route.with_names and catalog.relation(*key) is None:
                if catalog.database(database) is None:
                    return False
                continue
            verdict = self._verdict(catalog, key)
            if not (verdict.writes if (schema, name) in route.written else verdict.reads):
                return False
            if is_ambiguous and verdict.zoned:
                return False
            if route.lists_text_rows and _mixes_charsets(verdict.collations, collation):
                return False
            if route.has_regex and CASE_SENSITIVE in verdict.collations:
                return False
            if verdict.hazards:
                hazards |= verdict.hazards
            if verdict.secured is not None and is_held(session.security.subject(), verdict.secured):
                return False
            if cluster is not None and cluster.changing and not cluster.changing.isdisjoint(verdict.below):
                return False
            if session.table_locks.active and not session.table_locks.reserved.isdisjoint(verdict.below):
                return False
        if route.reads_defaults and not _have_same_defaults(self._tables(session, route)):
            return False
        changed = [name for name in FIXED_AT_OPEN if session.variables.values[name] != VARIABLES[name].default]
        if changed and any(_depends_on(changed, table) for table in self._tables(session, route)):
            return False
        if route.searches and not _server_can_search(session.storage.catalog, route.searches, self._tables(session, route)):
            return False
        if hazards and hazards.endangers_server and session.security.granted_privileges is not None:
            return False
        return not (route.functions or route.procedure) or _are_only_on_server(session, route)

    def calls_functions(self, session: State, route: Route) -> bool:
        """Tell whether MariaDB may run a stored function for the statement, also through a view that only it understands."""
        catalog, database = session.storage.catalog, session.database or ""
        known_for, has_functions = self._has_functions
        if known_for is not catalog:
            has_functions = any(each.mariadb_only for found in catalog.databases.values() for each in found.functions.values())
            self._has_functions = catalog, has_functions
        if not has_functions:
            return False
        if any(catalog.routine("FUNCTION", schema or database, name) for schema, name in route.functions):
            return True
        below = [key for schema, name in route.relations for key in self._verdict(catalog, (schema or database, name)).below]
        return any(isinstance(view := catalog.relation(*key), View) and view.mariadb_only for key in below)

    def reads_bits(self, session: State, route: Route) -> bool:
        """Tell whether the statement reads a table that has a BIT column and can be planned."""
        tables = [each for each in self._tables(session, route) if not each.mariadb_only]
        return any(column.sql_type.kind is Kind.BIT for table in tables for column in table.columns)

    def _tables(self, session: State, route: Route) -> list[Table]:
        """Return the tables that the statement uses, also through views."""
        catalog = session.storage.catalog
        verdicts = [self._verdict(catalog, (schema or session.database or "", name)) for schema, name in route.relations]
        return _tables_among(catalog, [key for each in verdicts for key in each.below])

    def _verdict(self, catalog: Catalog, key: Key) -> _Verdict:
        known_for, verdicts = self._known
        if known_for is not catalog:
            verdicts = {}
            self._known = catalog, verdicts
        verdict = verdicts.get(key)
        if verdict is None:
            relation = catalog.relation(*key)
            if relation is None or isinstance(relation, Sequence) or is_reserved(key[0]) or any(map(is_alias, key)):
                return _Verdict()
            verdicts[key] = _Verdict()  # a view that reads itself
            verdict = verdicts[key] = _of_table(relation) if isinstance(relation, Table) else self._of_view(catalog, relation)
        return verdict

    def _of_view(self, catalog: Catalog, view: View) -> _Verdict:
        own = frozenset([(view.schema, view.name)])
        if not is_on_server(catalog, view):
            return _Verdict()
        if view.mariadb_only and not (catalog.is_secured or any(c.secret for table in catalog.tables() for c in table.columns)):
            return _Verdict(True, True, below=own)
        if view.text == UNREADABLE_VIEW:  # its tables are unknown
            return _Verdict()
        used = StatementReferences(parse(view.text))
        if has_too_many_groups(used.hazards, view.text):
            return _Verdict()
        keys = [(schema or view.schema, name) for schema, name in used.relations]
        if used.with_clauses > 1 and any(key[1].lower() in used.with_names and catalog.relation(*key) for key in keys):
            return _Verdict()  # MariaDB may read the table where the binder reads the WITH query
        keys = [key for key in keys if key[1].lower() not in used.with_names or catalog.relation(*key) is not None]
        verdicts = [self._verdict(catalog, key) for key in keys]
        reads = all(each.reads and each.secured is None for each in verdicts)
        below = own.union(*[each.below for each in verdicts])
        if view.mariadb_only:
            reads = reads and not any(catalog.routine("FUNCTION", schema or view.schema, name) for schema, name in used.functions)
            return _Verdict(reads, reads and all(each.writes for each in verdicts), below=below)
        reads = reads and not (used.uses_session or used.functions)
        reads = reads and (not used.searches or _server_can_search(catalog, used.searches, _tables_among(catalog, below)))
        reads = reads and (not used.reads_defaults or _have_same_defaults(_tables_among(catalog, below)))
        collations = frozenset(used.collations).union(*[each.collations for each in verdicts])
        reads = reads and not (used.lists_text_rows and _mixes_charsets(collations, "utf8mb4_bin"))
        reads = reads and not (used.has_regex and CASE_SENSITIVE in collations)
        zoned = used.reads_local_time or any(each.zoned for each in verdicts)
        hazards = reduce(or_, [each.hazards for each in verdicts], used.hazards)
        return _Verdict(reads, reads and all(each.writes for each in verdicts), None, below, zoned, hazards, collations)


def _of_table(table: Table) -> _Verdict:
    reads = not any(column.secret for column in table.columns)
    writes = reads and all(trigger.mariadb_only for trigger in table.triggers)
    writes = writes and _have_same_defaults([table])
    needs_server = bool(table.mariadb_only) or any(trigger.mariadb_only for trigger in table.triggers)
    zoned = not needs_server and any(column.sql_type.kind is Kind.TIMESTAMP for column in table.columns)
    secured = table if table.row_security.enabled else None
    types = [] if table.mariadb_only else [column.sql_type for column in table.columns]
    collations = frozenset([public_name(each.collation) for each in types if each.collation])
    return _Verdict(reads, writes, secured, frozenset([(table.schema, table.name)]), zoned, collations=collations)


def _depends_on(settings: list[str], table: Table) -> bool:
    """Tell whether a table can be planned, and has an expression that depends on one of the settings."""
    texts = [*[column.generated or column.default_expr for column in table.columns], *[check.text for check in table.checks]]
    words = {token.key for token in tokenize(" ".join(texts))}
    return not table.mariadb_only and any(SETTINGS[name] & words for name in settings)


def _have_same_defaults(tables: list[Table]) -> bool:
    return all(_has_same_default(table, column) for table in tables if not table.mariadb_only for column in table.columns)


def _has_same_default(table: Table, column: Column) -> bool:
    """Tell whether MariaDB treats an omitted column as the local session does. There, ON UPDATE implies a default."""
    if column.on_update_now and not (column.nullable or column.has_default or column.default_expr):
        return False
    if _uses_session(column.default_expr) or has_long_float_default(column):
        return False
    return not (column.default_expr and (ignores_case(table, column.default_expr) or is_zoned_constant(column)))


def _tables_among(catalog: Catalog, keys: Iterable[Key]) -> list[Table]:
    return [found for key in keys if isinstance(found := catalog.relation(*key), Table)]


def _server_can_search(catalog: Catalog, searches: Set[frozenset[str]], tables: list[Table]) -> bool:
    """Tell whether MATCH is left to the data nodes, which need a FULLTEXT index and know only the default stop words."""
    if catalog.slots.shards > 1 and any(placement_of(table).kind == "HASH" for table in tables):
        return False  # a shard would rank by its own word statistics
    if not tables or any(table.mariadb_only for table in tables):
        return True
    indexes = [index for table in tables for index in table.indexes if index.kind == "FULLTEXT"]
    indexed = {frozenset([part.column.lower() for part in index.parts]) for index in indexes}
    if not searches <= indexed and any(table.engine != "InnoDB" for table in tables):  # other engines may search without one
        return False
    rules = [Rules.load(index.words) for index in indexes]
    return bool(rules) and all(each.stops and not each.own_stops for each in rules)


def _mixes_charsets(of_columns: frozenset[str], collation: str) -> bool:
    """Tell whether literals of this collation are encoded differently from columns of these collations.

    MariaDB does not convert the strings in an IN list of rows to a common character set, and so misses rows.
    """
    charsets = {charset_of(each).name for each in (*of_columns, collation)} - {"binary", "ascii"}
    return len(charsets) > 1 and not charsets.issubset(UTF8_SETS)


def _uses_session(expression: str) -> bool:
    try:
        return bool(expression) and StatementReferences(parse_expression(expression)).uses_session
    except SqlError:
        return True


def _are_only_on_server(session: State, route: Route) -> bool:
    """Tell whether the statement calls only what MariaDB alone understands, which an account with all privileges may do."""
    catalog, database = session.storage.catalog, session.database or ""
    if session.security.granted_privileges is not None:
        return False
    if any(catalog.relation(*key) for key in session.temporaries.by_name):  # MariaDB would use the hidden permanent table
        return False
    if route.procedure is not None:
        procedure = catalog.procedure(route.procedure[0] or database, route.procedure[1])
        if procedure is None or not _runs_on_server(catalog, procedure):
            return False
    for schema, name in route.functions:
        if schema == "sys" and name.lower() in _SYS_FUNCTIONS:
            continue
        function = catalog.routine("FUNCTION", schema or database, name)
        if schema is not None if function is None else not _runs_on_server(catalog, function):
            return False
    return True


def _runs_on_server(catalog: Catalog, routine: Procedure) -> bool:
    """Tell whether MariaDB may run a routine. One of its tables may have got an ENCRYPTED column since it was created."""
    if not routine.mariadb_only:
        return False
    encrypted = {table.name for table in catalog.tables() if any(column.is_encrypted for column in table.columns)}
    tokens = tokenize(routine.body, parse_flags_of(routine.sql_mode)) if encrypted else ()
    return not any(token.kind in (WORD, QUOTED) and token.value in encrypted for token in tokens)
