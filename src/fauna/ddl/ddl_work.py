"""The state of planning one DDL statement: the catalog so far, the script so far, and name look-up."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog import foreign_keys
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.number_table import number_table_error, numbers_of
from fauna.catalog.schema import Catalog, Database, Relation, ScriptLine, Sequence, Table, is_reserved
from fauna.ddl.planned import DdlContext, DdlPlan, Notes, OnlineCopy, OrderedCopy
from fauna.ddl.sqlite import partitions, tables
from fauna.errors import SqlError, error
from fauna.parser import ast


class DdlWork:
    """The mutable state of a DDL plan.  `finish` adds the foreign key triggers and returns the plan."""

    def __init__(self, catalog: Catalog, context: DdlContext) -> None:
        self.before = catalog
        self.catalog = catalog
        self.context = context
        self.notes = Notes()
        self.script: list[ScriptLine] = []
        self.late_script: list[ScriptLine] = []  # after the triggers are made
        self.temporaries = dict(context.temporaries)
        self.fill: ast.Insert | None = None
        self.commits = True
        self._lasts = False  # a permanent object changes
        self.database = context.database
        self.affected_rows = 0
        self.count_rows = ""
        self.hashes = False
        self.used_collations: dict[str, set[str]] = {}  # by database; a cache of `column_revisions`
        self.first_number = 1  # the least AUTO_INCREMENT value that a copy gives an old row
        self.ordered_copy: OrderedCopy | None = None
        self.online: OnlineCopy | None = None

    # names

    def schema_of(self, name: ast.TableName) -> str:
        schema = name.schema or self.context.database
        if schema is None:
            raise error("NO_DB")
        return schema

    def writable_schema(self, name: ast.TableName) -> str:
        """Return the database in which to create `name`; it must exist and not be a system database."""
        schema = self.schema_of(name)
        if self.context.of_server and self.catalog.database(schema) is None:
            self.catalog = self.catalog.with_database(Database(schema))
        self._must_be_users(schema)
        if self.catalog.database(schema) is None:
            raise error("WRONG_DB_NAME" if len(schema) > NAME_MAX or schema.endswith(" ") else "BAD_DB", schema)
        return schema

    def _must_be_users(self, schema: str) -> None:
        if is_reserved(schema) and not self.context.of_server:
            raise error("DBACCESS_DENIED", *self.context.user, schema)

    @staticmethod
    def check_name(name: str) -> None:
        if not name or len(name) > NAME_MAX or name.endswith(" ") or "\0" in name:
            raise error("WRONG_TABLE_NAME", name)

    def find(self, name: ast.TableName) -> Relation | None:
        schema = self.schema_of(name)
        return self.temporaries.get((schema, name.name)) or self.catalog.relation(schema, name.name)

    def is_taken(self, schema: str, name: str) -> bool:
        """Return whether a permanent relation has the name, or the name is reserved."""
        return self.catalog.relation(schema, name) is not None or numbers_of(schema, name) is not None

    def missing(self, name: ast.TableName) -> SqlError:
        """Return the error for a relation that is not in the catalog."""
        schema = self.schema_of(name)
        return (
            number_table_error(schema, name.name) if numbers_of(schema, name.name) else error("NO_SUCH_TABLE", schema, name.name)
        )

    def must_get_table(self, name: ast.TableName) -> Table:
        relation = self.find(name)
        schema = self.schema_of(name)
        self._must_be_users(schema)
        if relation is None:
            raise self.missing(name)
        if not isinstance(relation, Table):
            raise error("TABLE_NAME_NOT_BASE", schema, name.name)
        return relation

    # changes

    def new_id(self, *, temporary: bool = False) -> int:
        if temporary:
            return self.context.temporary_id()
        number = self.catalog.next_id
        self.catalog = replace(self.catalog, next_id=number + 1)
        return number

    def put(self, relation: Relation) -> None:
        if isinstance(relation, Table) and relation.temporary:
            self.temporaries[relation.schema, relation.name] = relation
            self.commits = False
        else:
            self._must_be_users(relation.schema)
            self._lasts = True
            self.catalog = self.catalog.with_relation(relation)

    def remove(self, relation: Relation) -> None:
        if isinstance(relation, Table) and relation.temporary:
            del self.temporaries[relation.schema, relation.name]
            self.commits = False
        else:
            self._must_be_users(relation.schema)
            self._lasts = True
            self.catalog = self.catalog.without_relation(relation.schema, relation.name)

    def drop(self, relation: Relation) -> None:
        """Take a relation out of the catalog and its rows out of SQLite."""
        self.remove(relation)
        if isinstance(relation, Table):
            self.script += tables.drop_table(relation)
        elif isinstance(relation, Sequence):
            self.script.append((f"DROP TABLE {relation.physical}", ()))

    def finish(self) -> DdlPlan:
        catalog = self.catalog
        # Plans are cached by catalog version, so a changed or dropped temporary table needs a new version.
        stale = any(self.temporaries.get(name) is not table for name, table in self.context.temporaries.items())
        if catalog is not self.before or stale:
            catalog = replace(catalog, version=self.before.version + 1)
        drops, makes = foreign_keys.trigger_changes(self.before, catalog)
        gone, made = partitions.changes(self.before, catalog, self.context)
        return DdlPlan(
            catalog,
            (*drops, *gone, *self.script, *makes, *made, *self.late_script),
            tuple(self.notes.items),
            self.fill,
            self.temporaries,
            self.commits or self._lasts,
            self.database,
            self.affected_rows,
            self.count_rows,
            self.hashes,
            self.ordered_copy,
            self.online,
        )
