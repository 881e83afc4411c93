"""The catalog's part in choosing a route: whether MariaDB has all that a statement names, and whether only it does."""

from __future__ import annotations

from enum import IntEnum
from typing import Final, NamedTuple

from fauna.catalog.mariadb import is_alias, is_on_server
from fauna.catalog.mariadb_reach import escaped_by_triggers, escaped_table
from fauna.catalog.schema import Catalog, Column, Procedure, Sequence, Table, View, is_reserved
from fauna.ddl.mariadb.collations import unsupported_collations
from fauna.ddl.mariadb.definitions import has_long_float_default
from fauna.ddl.mariadb.fills import is_zoned_constant
from fauna.parser import parse
from fauna.router.classify import Route
from fauna.router.references import Name, StatementReferences
from fauna.session.privileges.row_visibility import is_held
from fauna.session.state import State

Key = tuple[str, str]
# The functions of MariaDB's `sys` that depend neither on the session nor on performance_schema.
_SYS_FUNCTIONS: Final = frozenset({
    "extract_schema_from_file_name", "extract_table_from_file_name", "format_bytes", "format_path", "format_time", "list_add",
    "list_drop", "quote_identifier", "version_major", "version_minor", "version_patch",
})  # fmt: skip


class Engines(IntEnum):
    """The engines that can run a statement on some objects.  For several objects, the greatest value holds.

    MARIADB: an earlier release has created an object that only MariaDB understands."""

    BOTH = 0
    MARIADB = 1
    QUERY_NODE = 2


class _Relation(NamedTuple):
    """The engines for the reads and for the writes of a table or view.

    secured  the table, if it has row policies: only statements of accounts that are exempt pass through
    below    the relation and all that it reads
    """

    reads: Engines = Engines.QUERY_NODE
    writes: Engines = Engines.QUERY_NODE
    secured: Table | None = None
    below: frozenset[Key] = frozenset()


class PassThrough:
    """The facts about one version of the catalog, shared by all clients of a query node."""

    def __init__(self) -> None:
        self._known: tuple[Catalog | None, dict[Key, _Relation]] = None, {}
        self._has_functions: tuple[Catalog | None, bool] = None, False  # that only MariaDB understands

    def engines(self, session: State, route: Route) -> Engines:
        """Return the engines that can run a statement on the objects that it names. This checks no privilege."""
        found = Engines.BOTH
        if route.functions or route.procedure:
            found = Engines.MARIADB if _are_only_on_server(session, route) else Engines.QUERY_NODE
        for name in route.relations:
            found = max(found, self._engines_for(session, route, name))
        return found

    def _engines_for(self, session: State, route: Route, name: Name) -> Engines:
        catalog, cluster, locks = session.storage.catalog, session.instance.cluster, session.table_locks
        key = name[0] or session.database or "", name[1]
        if key in session.temporaries.by_name:
            return Engines.QUERY_NODE
        if route.with_names and name[0] is None and name[1].lower() in route.with_names and catalog.relation(*key) is None:
            return Engines.BOTH if catalog.database(key[0]) is not None else Engines.QUERY_NODE
        relation = self._relation(catalog, key)
        needs_query_node = (
            relation.secured is not None and is_held(session.security.subject(), relation.secured)
            or cluster is not None and cluster.changing and not cluster.changing.isdisjoint(relation.below)
            or session.remote is not None and session.remote.must_plan(relation.below, writes=name in route.written)
            or locks.active and not locks.reserved.isdisjoint(relation.below)
        )  # fmt: skip
        return Engines.QUERY_NODE if needs_query_node else relation.writes if name in route.written else relation.reads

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
        below = [key for schema, name in route.relations for key in self._relation(catalog, (schema or database, name)).below]
        return any(isinstance(view := catalog.relation(*key), View) and view.mariadb_only for key in below)

    def _relation(self, catalog: Catalog, key: Key) -> _Relation:
        known_for, relations = self._known
        if known_for is not catalog:
            relations = {}
            self._known = catalog, relations
        known = relations.get(key)
        if known is None:
            relation = catalog.relation(*key)
            if relation is None or isinstance(relation, Sequence) or is_reserved(key[0]) or any(map(is_alias, key)):
                return _Relation()
            relations[key] = _Relation()  # a view that reads itself
            known = relations[key] = (
                _of_table(catalog, relation) if isinstance(relation, Table) else self._of_view(catalog, relation)
            )
        return known

    def _of_view(self, catalog: Catalog, view: View) -> _Relation:
        own = frozenset([(view.schema, view.name)])
        if not is_on_server(catalog, view):
            return _Relation()
        if view.mariadb_only:
            engines = [escaped_table(catalog, view.mariadb_only, writes=writes) is None for writes in (False, True)]
            reads, writes = [Engines.MARIADB if is_safe else Engines.QUERY_NODE for is_safe in engines]
            return _Relation(reads, writes, below=own)
        used = StatementReferences(parse(view.text))
        keys = [(schema or view.schema, name) for schema, name in used.relations]
        if used.with_clauses > 1 and any(key[1].lower() in used.with_names and catalog.relation(*key) for key in keys):
            return _Relation()  # MariaDB may read the table where the binder reads the WITH query
        keys = [key for key in keys if key[1].lower() not in used.with_names or catalog.relation(*key) is not None]
        inner = [self._relation(catalog, key) for key in keys]
        reads = max([Engines.BOTH, *[each.reads for each in inner]])
        if used.needs_query_node or used.functions or any(each.secured is not None for each in inner):
            reads = Engines.QUERY_NODE
        writes = max([reads, *[each.writes for each in inner]]) if reads is Engines.MARIADB else Engines.QUERY_NODE
        return _Relation(reads, writes, None, own.union(*[each.below for each in inner]))


def _of_table(catalog: Catalog, table: Table) -> _Relation:
    reads = Engines.MARIADB if table.mariadb_only or unsupported_collations(table) else Engines.BOTH
    if any(column.secret for column in table.columns):
        reads = Engines.QUERY_NODE
    is_plain = all(trigger.mariadb_only for trigger in table.triggers) and escaped_by_triggers(catalog, table) is None
    is_plain = is_plain and (reads is Engines.MARIADB or all(map(_has_default_on_server, table.columns)))
    secured = table if table.row_security.enabled else None
    return _Relation(reads, reads if is_plain else Engines.QUERY_NODE, secured, frozenset([(table.schema, table.name)]))


def _has_default_on_server(column: Column) -> bool:
    """Tell whether MariaDB's definition of a column has the catalog's default. There, ON UPDATE implies a default."""
    implies_default = column.on_update_now and not (column.nullable or column.has_default or column.default_expr)
    return not (implies_default or has_long_float_default(column) or column.default_expr and is_zoned_constant(column))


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
    """Tell whether MariaDB may run a routine. It would ignore the policies, secret columns and triggers of its tables."""
    return routine.mariadb_only and escaped_table(catalog, routine.body) is None
