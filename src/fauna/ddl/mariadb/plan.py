"""The MariaDB script of a DDL statement that `plan_ddl` has planned."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import field, replace
from typing import Any, Final

from fauna.catalog import difference
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import ROW_KEY, SHARED, is_alias, needs_row_key
from fauna.catalog.schema import Catalog, Relation, Sequence, Table, View
from fauna.ddl.mariadb import definitions, programs
from fauna.ddl.mariadb.alter import alter_table, method_clauses, unsupported_method
from fauna.ddl.mariadb.definitions import name_of
from fauna.ddl.mariadb.fills import takes_sequence_values
from fauna.ddl.mariadb.partitions import WITH_OTHER_TABLE, alter_partitions
from fauna.ddl.mariadb.script import Name, Script, Step, in_database
from fauna.ddl.mariadb.secrets import must_not_need_plaintext
from fauna.ddl.mariadb.server_expressions import Fill
from fauna.ddl.mariadb.shards import without_foreign_keys
from fauna.ddl.planned import Temporaries
from fauna.errors import SqlError, error, unsupported
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.parser.ast.partitions import RemovePartitioning
from fauna.parser.ast.routines import AlterRoutine
from fauna.parser.ast.triggers import CreateTrigger, DropTrigger

RENAMING: Final = (SHARED, "renaming")
RENAMED: Final = (SHARED, "renamed")
_WITH_PROGRAMS: Final = (
    ast.CreateProcedure, ast.DropProcedure, AlterRoutine, CreateTrigger, DropTrigger, ast.CreateView, ast.DropView,
)  # fmt: skip


@mutable
class Change:
    """A planned DDL statement.  `server_plan` adds to `after` what only a cluster records.

    database, temporaries, time_zone  the session's
    copies_view                       False if MariaDB has refused the view that the statement creates
    fills                             the `session_fills` of ALTER TABLE
    """

    before: Catalog
    after: Catalog
    database: str | None
    temporaries: Temporaries
    time_zone: str
    copies_view: bool = True
    fills: dict[int, Fill] = field(default_factory=dict)

    @property
    def is_sharded(self) -> bool:
        return self.before.slots.shards > 1

    def on_server(self, table: Table) -> Table:
        """Return the part of a definition that the servers get."""
        return without_foreign_keys(table) if self.is_sharded else table

    def resolve(self, name: ast.TableName) -> Name:
        return name.schema or self.database or "", name.name

    def made(self, name: ast.TableName) -> Relation | None:
        """Return the relation with this name if the statement creates or changes it."""
        found = self.after.relation(*self.resolve(name))
        return found if found is not self.before.relation(*self.resolve(name)) else None

    def altered(self, statement: ast.AlterTable) -> tuple[Table, Table] | None:
        """Return the table before and after ALTER TABLE; None if the statement skips it."""
        old = self.before.relation(*self.resolve(statement.table))
        if not isinstance(old, Table):
            return None
        made = difference.made_tables(self.before, self.after)
        return old, next((each for each in made if lineage(each) == lineage(old)), old)


def server_plan(statement: ast.Statement, change: Change) -> Script:
    """Return what MariaDB must run; raise error 1235 for a definition that a cluster cannot have."""
    must_have_valid_names(change.before, change.after)
    planner = _PLANNERS.get(type(statement))
    script = planner(statement, change) if planner is not None else Script()
    if isinstance(statement, (ast.CreateTable, ast.AlterTable)):
        made = difference.made_tables(change.before, change.after)
        if any(map(takes_sequence_values, made)):  # a default may name its sequence without the database
            return in_database(script, change.database or change.resolve(statement.table)[0])
    if not isinstance(statement, _WITH_PROGRAMS):
        return script
    copies = programs.routine_copies(change.before, change.after)
    program = next((step for step in copies if step.settings and not step.optional), None)
    if script.main is None and program is not None:
        return Script(program, finish=tuple([step for step in copies if step is not program]), repeats=True)
    return replace(script, finish=(*script.finish, *copies))


def must_have_valid_names(before: Catalog, after: Catalog) -> None:
    """Refuse new names that MariaDB would take for the names of other objects."""
    for name in after.databases.keys() - before.databases.keys():
        if is_alias(name) or name == SHARED:
            raise error("WRONG_DB_NAME", name)
    for relation in difference.made(before, after):
        if is_alias(relation.name) and before.relation(relation.schema, relation.name) is None:
            raise error("WRONG_TABLE_NAME", relation.name)


def _replacing(drop: str, create: str, name: Name) -> Script:
    """Drop and create in two steps: after CREATE OR REPLACE, recovery could not tell the new object from the old."""
    return Script(Step(drop), finish=(Step(create, creates=name),), watched=(name,), repeats=True)


# ── tables ──


def _create_table(statement: ast.CreateTable, change: Change) -> Script:
    table = change.made(statement.table)
    if not isinstance(table, Table):
        return Script()
    if table.mariadb_only:
        raise unsupported("CREATE TABLE … LIKE a table that only MariaDB understands; write the definition without its feature")
    must_not_need_plaintext(table)
    name = table.schema, table.name
    replaces = change.before.relation(*name) is not None
    table = replace(table, row_key=needs_row_key(table, sharded=change.is_sharded))
    change.after = change.after.with_relation(table)
    create = definitions.create_table(change.on_server(table), statement.options, if_not_exists=replaces)
    if not replaces:
        return Script(Step(create), watched=(name,))
    trial = replace(table, schema=SHARED, name="trial", foreign_keys=())
    drop_trial = f"DROP TABLE IF EXISTS {name_of(trial)}"
    tried = Step(definitions.create_table(trial, statement.options), drop_trial), Step(drop_trial)
    return replace(_replacing(f"DROP TABLE IF EXISTS {name_of(table)}", create, name), prepare=tried)


def _alter_table(statement: ast.AlterTable, change: Change) -> Script:
    found = change.altered(statement)
    if found is None:
        return Script()
    old, new = found
    must_not_need_plaintext(new)
    action = next((each for each in statement.actions if isinstance(each, ast.PartitionAction)), None)
    if action is not None and not isinstance(action, RemovePartitioning):
        if change.is_sharded and isinstance(action, WITH_OTHER_TABLE):
            raise unsupported("moving a partition to or from another table, on a cluster with several shards")
        if method_clauses(statement):  # MariaDB has no syntax for them
            raise unsupported_method(statement, "with an action on partitions, on a cluster")
        return alter_partitions(action, old, new, change.resolve)
    # A table that was migrated without any key keeps that form, because replicas would need hours to fill the column.
    row_key = needs_row_key(new) and (old.row_key or not needs_row_key(old) and old.column(ROW_KEY) is None)
    row_key = needs_row_key(new, sharded=True) if change.is_sharded else row_key
    if row_key != new.row_key and not new.mariadb_only:
        new = replace(new, row_key=row_key)
        change.after = change.after.with_relation(new)
    if (refusal := rename_refusal(statement, change)) is not None:
        if statement.algorithm == "COPY":
            raise refusal
        statement = replace(statement, algorithm="INPLACE")
    old, new = change.on_server(old), change.on_server(new)
    return alter_table(statement, old, new, change.time_zone, change.fills, change.before.version)


def rename_refusal(statement: ast.Statement, change: Change) -> SqlError | None:
    """Return the error for copying the table, if ALTER TABLE renames a parent or child table and may copy it.

    In such a copy MariaDB drops the table's own foreign keys, and leaves those of its children on the old name."""
    if not isinstance(statement, ast.AlterTable) or statement.algorithm not in ("", "COPY"):
        return None
    old, new = change.altered(statement) or (None, None)
    if old is None or new is None or (old.schema, old.name) == (new.schema, new.name):
        return None
    is_plain = all(isinstance(action, ast.RenameTableTo) for action in statement.actions) and not statement.algorithm
    if is_plain or not (new.foreign_keys or change.after.references_to(new.schema, new.name)):
        return None
    return unsupported(
        "an ALTER TABLE that both renames and copies a table with foreign keys or children, on a cluster; use two statements"
    )


def _truncate_table(statement: ast.TruncateTable, change: Change) -> Script:
    name = change.resolve(statement.table)
    return Script(Step(f"TRUNCATE TABLE {quote_name(*name)}"), watched=(name,))


def _drop_relations(statement: ast.DropTable | ast.DropView | ast.DropSequence, change: Change) -> Script:
    names = [(each.schema, each.name) for each in difference.lost(change.before, change.after) if _exists_on_server(each)]
    if not names:
        return Script()
    kind = "VIEW" if isinstance(statement, ast.DropView) else "TABLE"
    # The planner has checked foreign keys, and allows a parent to be dropped before its child.
    text = f"DROP {kind} IF EXISTS {', '.join([quote_name(*name) for name in names])}"
    return Script(Step(text, settings="foreign_key_checks = 0"), watched=tuple(names), repeats=True)


def _exists_on_server(relation: Relation | None) -> bool:
    return relation.on_server if isinstance(relation, View) else relation is not None


MARKING: Final = (
    Step(f"DROP TABLE IF EXISTS {quote_name(*RENAMED)}"),
    Step(f"CREATE TABLE IF NOT EXISTS {quote_name(*RENAMING)} (id INT PRIMARY KEY)"),
)
"""The steps before a RENAME TABLE that also renames the marker, whose name then tells whether it has run."""


def _rename_tables(statement: ast.RenameTable, change: Change) -> Script:
    """Rename what MariaDB has.  A marker table takes part in a swap, after which the definitions may look unchanged."""
    there: dict[Name, bool] = {}
    temporaries = set(change.temporaries)
    pairs = []
    for old, new in [(change.resolve(old), change.resolve(new)) for old, new in statement.renames]:
        if old in temporaries:
            temporaries = temporaries - {old} | {new}
        elif there.get(old, _exists_on_server(change.before.relation(*old))):
            there[old], there[new] = False, True
            pairs.append((old, new))
    prepare: tuple[Step, ...] = ()
    if any(is_there and change.before.relation(*name) is not None for name, is_there in there.items()):
        pairs.append((RENAMING, RENAMED))
        prepare = MARKING
    text = ", ".join([f"{quote_name(*old)} TO {quote_name(*new)}" for old, new in pairs])
    watched = tuple(dict.fromkeys([name for pair in pairs for name in pair]))
    return Script(Step(f"RENAME TABLE {text}"), prepare, watched=watched) if pairs else Script()


# ── other objects ──


def _create_view(statement: ast.CreateView, change: Change) -> Script:
    view = change.made(statement.view)
    if not isinstance(view, View):
        return Script()
    name = view.schema, view.name
    if change.copies_view and programs.may_copy(view):
        change.after = change.after.with_relation(replace(view, on_server=True))
        return Script(programs.create_view(view), watched=(name,))
    if not _exists_on_server(change.before.relation(*name)):
        return Script()
    return Script(Step(f"DROP VIEW IF EXISTS {quote_name(*name)}"), watched=(name,))


def _create_sequence(statement: ast.CreateSequence, change: Change) -> Script:
    sequence = change.made(statement.sequence)
    if not isinstance(sequence, Sequence):
        return Script()
    name, text = (sequence.schema, sequence.name), f"{name_of(sequence)} {definitions.sequence_options(sequence)}"
    if statement.alter:
        restart = f" RESTART WITH {sequence.start if statement.restart is None else statement.restart}"
        main = Step(f"ALTER SEQUENCE {text}{restart * statement.restarts}")
        return Script(main, watched=(name,))
    if change.before.relation(*name) is None:
        return Script(Step(f"CREATE SEQUENCE {text}"), watched=(name,))
    return _replacing(f"DROP SEQUENCE IF EXISTS {name_of(sequence)}", f"CREATE SEQUENCE IF NOT EXISTS {text}", name)


def _database(statement: ast.CreateDatabase | ast.AlterDatabase | ast.DropDatabase, change: Change) -> Script:
    name = statement.name or change.database or ""
    old, new = change.before.database(name), change.after.database(name)
    if old is new:
        return Script()
    watched = ((name, ""),)
    drop = Step(f"DROP DATABASE IF EXISTS {quote_name(name)}", settings="foreign_key_checks = 0")
    if new is None:
        return Script(drop, watched=watched, repeats=True)
    text = f"{quote_name(name)} {definitions.database_options(new)}"
    if isinstance(statement, ast.AlterDatabase):
        return Script(Step(f"ALTER DATABASE {text}"), watched=watched)
    if old is None:
        return Script(Step(f"CREATE DATABASE {text}"), watched=watched)
    create = Step(f"CREATE DATABASE IF NOT EXISTS {text}", creates=(name, ""))
    return Script(drop, finish=(create,), watched=watched, repeats=True)


def _trigger(statement: CreateTrigger | DropTrigger, change: Change) -> Script:
    """Drop a MariaDB-only trigger that the statement drops or replaces."""
    name = statement.trigger.name
    schema = next((table.schema for table in difference.made_tables(change.before, change.after)), "")
    old = change.before.trigger(schema, name)
    return Script(programs.drop_trigger(schema, name), repeats=True) if old is not None and old[1].mariadb_only else Script()


_PLANNERS: Final[dict[type[ast.Statement], Callable[[Any, Change], Script]]] = {
    ast.CreateTable: _create_table,
    ast.AlterTable: _alter_table,
    ast.TruncateTable: _truncate_table,
    ast.RenameTable: _rename_tables,
    ast.CreateView: _create_view,
    ast.CreateSequence: _create_sequence,
    **dict.fromkeys((ast.DropTable, ast.DropView, ast.DropSequence), _drop_relations),
    **dict.fromkeys((ast.CreateDatabase, ast.AlterDatabase, ast.DropDatabase), _database),
    **dict.fromkeys((CreateTrigger, DropTrigger), _trigger),
}
