"""The MariaDB script that installs a rebuild's goal.  One RENAME TABLE decides it; all else is undone or repeated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from fauna.catalog import difference
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import SHARED
from fauna.catalog.schema import Catalog, Sequence, Table, View
from fauna.ddl.mariadb import programs
from fauna.ddl.mariadb.definitions import create_table, database_options, foreign_key_definition, name_of, sequence_options
from fauna.ddl.mariadb.plan import MARKING, RENAMED, RENAMING, must_have_valid_names
from fauna.ddl.mariadb.script import Name, Script, Step
from fauna.errors import unsupported
from fauna.parser import ast

_SET_ASIDE: Final = "fauna_replaced_"


def staged(table: Table) -> Table:
    """Return the table that is filled for a new one."""
    return replace(table, schema=SHARED, name=f"rebuilt_{table.id}", foreign_keys=())


def script_of(before: Catalog, after: Catalog, sequences: Mapping[int, tuple[int, int]]) -> Script:
    """Return the script, whose preparing steps create the staged tables.  `sequences` has the values of the new ones."""
    must_have_valid_names(before, after)
    lost, made = difference.lost(before, after), difference.made(before, after)
    for table in [each for each in (*lost, *made) if isinstance(each, Table)]:
        if table.mariadb_only or any(trigger.mariadb_only for trigger in table.triggers):
            raise unsupported(f"rebuilding {name_of(table)}, whose definition or triggers only MariaDB understands")
    for view in [each for each in made if isinstance(each, View) and each.mariadb_only]:
        raise unsupported(f"restoring the view {quote_name(view.schema, view.name)}, which only MariaDB understands")
    prepare = [*MARKING, *_created_databases(before, after)]
    leaving: list[tuple[Name, Name]] = []
    arriving: list[tuple[Name, Name]] = []
    finish: list[Step] = []
    old_ids, new_ids = [{each.id: each for each in side if not isinstance(each, View)} for side in (lost, made)]
    for at, old in enumerate(lost):
        name, kept = (old.schema, old.name), None if isinstance(old, View) else new_ids.get(old.id)
        if isinstance(old, View):
            aside = old.schema, f"{_SET_ASIDE}{at}"  # a view cannot leave its database
            leaving += [(name, aside)] * old.on_server
            finish += [Step(f"DROP VIEW IF EXISTS {quote_name(*aside)}")] * old.on_server
        elif kept is None or (kept.schema, kept.name) != name:
            aside = SHARED, f"{_SET_ASIDE}{old.id}"
            leaving.append((name, aside))
            if kept is None:
                finish.append(Step(f"DROP TABLE IF EXISTS {quote_name(*aside)}"))
            else:
                arriving.append((aside, (kept.schema, kept.name)))
    for new in sorted(new_ids.values(), key=lambda each: isinstance(each, Table)):  # a default may name a sequence
        if isinstance(new, Sequence):
            prepare += [] if new.id in old_ids else [_created_sequence(before, new)]
            finish.append(_altered_sequence(new, sequences.get(new.id)))
        elif new.id not in old_ids:
            copy = staged(new)
            prepare.append(
                Step(create_table(copy, ast.TableOptions()), f"DROP TABLE IF EXISTS {name_of(copy)}", database=new.schema)
            )
            arriving.append(((copy.schema, copy.name), (new.schema, new.name)))
    finish += [*_foreign_keys(before, after), *_dropped_indexes(before, after)]
    finish += [*_changed_databases(before, after), *programs.routine_copies(before, after)]
    pairs = ", ".join([f"{quote_name(*old)} TO {quote_name(*new)}" for old, new in (*leaving, *arriving, (RENAMING, RENAMED))])
    return Script(Step(f"RENAME TABLE {pairs}"), tuple(prepare), tuple(finish), (RENAMING, RENAMED))


def _created_databases(before: Catalog, after: Catalog) -> Iterator[Step]:
    for name in after.databases.keys() - before.databases.keys():
        options = database_options(after.databases[name])
        yield Step(f"CREATE DATABASE {quote_name(name)} {options}", f"DROP DATABASE IF EXISTS {quote_name(name)}")


def _changed_databases(before: Catalog, after: Catalog) -> Iterator[Step]:
    for name, old in before.databases.items():
        if (new := after.database(name)) is None:
            yield Step(f"DROP DATABASE IF EXISTS {quote_name(name)}")
        elif database_options(old) != database_options(new):
            yield Step(f"ALTER DATABASE {quote_name(name)} {database_options(new)}")


def _created_sequence(before: Catalog, sequence: Sequence) -> Step:
    if before.relation(sequence.schema, sequence.name) is not None:
        raise unsupported(f"restoring the sequence {name_of(sequence)} in place of a table or view, on a cluster")
    return Step(
        f"CREATE SEQUENCE {name_of(sequence)} {sequence_options(sequence)}", f"DROP SEQUENCE IF EXISTS {name_of(sequence)}"
    )


def _altered_sequence(sequence: Sequence, value: tuple[int, int] | None) -> Step:
    if value is not None and not sequence.minimum <= value[0] <= sequence.maximum:  # it has run out
        return Step(f"DO SETVAL({name_of(sequence)}, {sequence.minimum if sequence.increment < 0 else sequence.maximum})")
    restart = f" RESTART WITH {value[0]}" if value is not None else ""
    return Step(f"ALTER SEQUENCE {name_of(sequence)} {sequence_options(sequence)}{restart}")


def _dropped_indexes(before: Catalog, after: Catalog) -> Iterator[Step]:
    for table in difference.made_tables(before, after):
        old = before.table_by_id(table.id) or table
        if drops := [f"DROP KEY IF EXISTS {quote_name(each.name)}" for each in old.indexes if each not in table.indexes]:
            yield Step(f"ALTER TABLE {name_of(table)} {', '.join(drops)}", database=table.schema)


def _foreign_keys(before: Catalog, after: Catalog) -> Iterator[Step]:
    """Give the servers of a one-shard cluster the keys of all changed tables again: keys follow a parent that is set aside."""
    if after.slots.shards > 1:
        return
    changed = [*difference.lost_tables(before, after), *difference.made_tables(before, after)]
    children = [child for table in changed for child, _ in after.references_to(table.schema, table.name)]
    tables = {table.id: table for table in (*difference.made_tables(before, after), *children)}.values()
    for table in tables:
        old = before.table_by_id(table.id) or table
        prefix = f"{old.name}_ibfk_"  # RENAME TABLE changes such names
        names = {key.name for key in (*old.foreign_keys, *table.foreign_keys)}
        names |= {f"{table.name}_ibfk_{name.removeprefix(prefix)}" for name in names if name.startswith(prefix)}
        if names:
            drops = ", ".join([f"DROP FOREIGN KEY IF EXISTS {quote_name(name)}" for name in sorted(names)])
            yield Step(f"ALTER TABLE {name_of(table)} {drops}", database=table.schema)
    for table in [each for each in tables if each.foreign_keys]:
        additions = ", ".join([f"ADD {foreign_key_definition(table, key)}" for key in table.foreign_keys])
        yield Step(f"ALTER TABLE {name_of(table)} {additions}", database=table.schema)
