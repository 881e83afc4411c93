"""DDL on a cluster with several shards: how a table is altered, and what a new shard needs. Pure.

An ALTER TABLE that one shard could refuse because of its rows, that computes values, or that moves rows to other shards is run
on a copy of the table, which then replaces it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from enum import Enum
from typing import Final, NamedTuple

from fauna.catalog.foreign_keys import parent_of
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import SHARED, has_generated_key
from fauna.catalog.placement import Placement, keeps_rows_on_shards, placement_of
from fauna.catalog.schema import Catalog, Column, ForeignKey, Procedure, Sequence, Table, View
from fauna.catalog.triggers import Trigger
from fauna.ddl.mariadb.alter import alter_table, unsupported_method
from fauna.ddl.mariadb.collations import unsupported_collations
from fauna.ddl.mariadb.definitions import (
    create_table,
    database_options,
    foreign_key_definition,
    name_of,
    sequence_options,
    server_checks,
)
from fauna.ddl.mariadb.partitions import alter_partitions
from fauna.ddl.mariadb.script import Script, Step, in_database
from fauna.ddl.mariadb.server_expressions import Fill
from fauna.errors import SqlError, unsupported
from fauna.parser import ast
from fauna.parser.ast import partitions as actions
from fauna.sqltypes import DATETIMES, Kind

STAGING: Final = "staging"
"""The name of the copy in the internal database."""
_PARTITIONS_IN_PLACE: Final = (
    actions.DropPartitions,
    actions.TruncatePartitions,
    actions.RebuildPartitions,
    actions.AddPartitions,
)


class Method(Enum):
    """The way in which a table that has rows is altered."""

    IN_PLACE = "each shard alters the table"
    COPY = "each shard alters a copy of its rows"
    GATHER = "shard 0 alters a copy of all rows, which are then distributed"


class Alteration(NamedTuple):
    """An ALTER TABLE statement on several shards.

    on_copy     its script for the copy
    references  the new foreign keys whose values may lack a parent, each with that parent
    exclusive   the statement has LOCK=EXCLUSIVE, or asks for a rebuild
    """

    old: Table
    new: Table
    method: Method
    on_copy: Script
    references: tuple[tuple[ForeignKey, Table | None], ...]
    exclusive: bool


def without_foreign_keys(table: Table) -> Table:
    for key in table.foreign_keys:
        foreign_key_definition(table, key)  # refuses those that no cluster supports
    return replace(table, foreign_keys=())


def staged(table: Table, name: str = STAGING) -> Table:
    return replace(table, schema=SHARED, name=name, foreign_keys=())


def alteration_of(
    statement: ast.Statement, old: Table, new: Table, after: Catalog, zone: str, fills: Mapping[int, Fill]
) -> Alteration:
    assert isinstance(statement, ast.AlterTable)
    action = next((each for each in statement.actions if isinstance(each, ast.PartitionAction)), None)
    if action is None or isinstance(action, actions.RemovePartitioning):
        ignore = statement.ignore and not after.children_of(new)  # the copy has no foreign keys that would keep a parent's rows
        on_copy = alter_table(replace(statement, lock="", ignore=ignore), staged(old), staged(new), zone, fills)
    else:
        on_copy = alter_partitions(action, staged(old), staged(new), lambda name: (SHARED, name.name))
    on_copy = in_database(on_copy, old.schema)  # a default may name a sequence without its database
    known, numbers = {key.number for key in old.foreign_keys}, {column.number for column in old.columns}
    added = [key for key in new.foreign_keys if key.number not in known]
    references = [key for key in added if not any(_starts_null(new.by_name[name.lower()], numbers) for name in key.columns)]
    method = _method(
        old, new, moves_partitions=not isinstance(action, _PARTITIONS_IN_PLACE), copies=statement.algorithm == "COPY"
    )
    named = [name for key in references for name in (*key.columns, *key.ref_columns * (parent_of(new, key, after) is new))]
    if method is Method.IN_PLACE and any(new.by_name[name.lower()].number not in numbers for name in named):
        method = Method.COPY  # the values exist only after the statement
    exclusive = statement.lock == "EXCLUSIVE" or any(map(_rebuilds, statement.actions))
    return Alteration(old, new, method, on_copy, tuple([(key, parent_of(new, key, after)) for key in references]), exclusive)


def _rebuilds(action: object) -> bool:
    """Tell whether an action may rebuild a table without changing its columns or keys.

    That must not happen beside writers: InnoDB serves a snapshot from that time with the new table, which lacks old versions."""
    if isinstance(action, ast.SetTableOptions):
        return bool(action.options.engine or action.options.row_format or action.options.other)
    return isinstance(action, (ast.RebuildTable, ast.OrderTable))


def on_each_shard(statement: ast.AlterTable, alteration: Alteration, *, closes: bool) -> ast.AlterTable:
    """Return the statement with the ALGORITHM under which its clauses hold for the whole table, or raise error 1235.

    closes  no transaction may use the table while the shards alter it.  LOCK=NONE then allows only an instant change."""
    is_copied = alteration.method is not Method.IN_PLACE
    reads_rows = is_copied or bool(alteration.references)
    if statement.lock == "SHARED":
        raise unsupported_method(statement, "on a cluster with several shards")
    if is_copied and statement.algorithm not in ("", "COPY") or reads_rows and statement.lock == "NONE":
        raise must_close(statement)
    return replace(statement, algorithm="INSTANT") if closes and statement.lock == "NONE" else statement


def must_close(statement: ast.AlterTable) -> SqlError:
    return unsupported_method(statement, "for a change that copies or locks the table, on a cluster with several shards")


def _starts_null(column: Column, old_numbers: set[int]) -> bool:
    is_filled = column.default is not None or column.default_expr or column.generated or column.auto_increment
    return column.number not in old_numbers and column.nullable and not is_filled


def _method(old: Table, new: Table, *, moves_partitions: bool, copies: bool) -> Method:
    before = {column.number: column for column in old.columns}
    placement = placement_of(new)
    shard_key = {column.number for column in placement.columns}
    new_keys = [key for key in _unique_keys(new) if key not in _unique_keys(old)]
    spans_shards = any(not shard_key or not shard_key <= {number for number, length, *_ in key if not length} for key in new_keys)
    is_numbered = new.auto_column is not None and (old.auto_column is None or old.auto_column.number != new.auto_column.number)
    if not keeps_rows_on_shards(old, new) or old.row_key != new.row_key or spans_shards or is_numbered:
        return Method.GATHER
    if any(_may_have_state(column.default_expr) for column in new.columns if column.number not in before):
        return Method.GATHER
    is_plain = (
        all(_fits_all_rows(before.get(column.number), column) for column in new.columns)
        and {check.text for check in server_checks(new)} <= {check.text for check in server_checks(old)}
        and not (new_keys or moves_partitions and old.partitioning != new.partitioning)
        and not any(index.kind == "SPATIAL" and index not in old.indexes for index in new.indexes)
    )
    if is_plain and not copies:
        return Method.IN_PLACE
    # A copy computes generated columns again, which can make the keys of rows on different shards equal.
    return Method.COPY if placement.kind == "HASH" and not has_generated_key(new) else Method.GATHER


def _may_have_state(default: str) -> bool:
    """Tell whether a default expression may depend on earlier rows, as a sequence and RAND(1) do."""
    return bool(default) and not default.startswith("current_timestamp(")


def _unique_keys(table: Table) -> list[set[tuple[object, ...]]]:
    """Return each unique key's columns, by all that decides which of their values are equal."""
    parts = [[(table.by_name[p.column.lower()], p.length) for p in index.parts] for index in table.indexes if index.unique]
    return [{(each.number, length, each.sql_type, each.generated, each.nullable) for each, length in key} for key in parts]


def _fits_all_rows(old: Column | None, new: Column) -> bool:
    """Tell whether every row gets or keeps a value of this column without a conversion or a computation."""
    if old is None:
        lacks_value = not new.nullable and new.default is None and (new.sql_type.kind in DATETIMES or bool(new.declared))
        return not (new.default_expr or new.generated or new.declared_json or lacks_value)
    was, now = old.sql_type, new.sql_type
    is_longer = now.kind is Kind.VARCHAR and now.length >= was.length and replace(was, length=now.length) == now
    is_same = (old.generated, old.stored, old.declared, old.secret) == (new.generated, new.stored, new.declared, new.secret)
    return is_same and (was == now or is_longer) and new.nullable >= old.nullable


# ── adding shards ──


def must_understand_all(catalog: Catalog, feature: str) -> None:
    """Refuse a feature with error 1235 if the catalog has an object that only MariaDB understands."""
    for database in catalog.databases.values():
        programs = [*database.routines("PROCEDURE").values(), *database.routines("FUNCTION").values()]
        relations = [each for each in database.relations.values() if isinstance(each, (Table, View))]
        triggers = [trigger for each in relations if isinstance(each, Table) for trigger in each.triggers]
        objects: list[Table | View | Procedure | Trigger] = [*relations, *programs, *triggers]
        for name in [each.name for each in objects if each.mariadb_only]:
            raise unsupported(
                f"{feature} while {quote_name(database.name, name)} exists, which only MariaDB understands "
                "(it uses a feature that FaunaDB lacks); change or drop it first"
            )


def for_several_shards(catalog: Catalog) -> tuple[Catalog, list[Step]]:
    """Return the catalog of a cluster that gets its second shard, and the idempotent steps that then remain on the first.

    Raise error 1235 for an object that only MariaDB understands."""
    must_understand_all(catalog, "several shards")
    for table in catalog.tables():
        for collation in sorted(unsupported_collations(table)):
            raise unsupported(
                f"several shards while {quote_name(table.schema, table.name)} has the collation {collation}, which FaunaDB "
                "lacks; convert or drop the table first"
            )
    after, steps = catalog, []
    for database in catalog.databases.values():
        tables = [each for each in database.relations.values() if isinstance(each, Table)]
        views = [each for each in database.relations.values() if isinstance(each, View)]
        for view in [view for view in views if view.on_server]:
            after = after.with_relation(replace(view, on_server=False))
            steps.append(Step(f"DROP VIEW IF EXISTS {quote_name(view.schema, view.name)}"))
        for table in tables:
            if placement_of(table) == Placement("HASH") and not table.row_key:  # nothing in its rows could pick a shard
                after = after.with_relation(replace(table, placement="SINGLE"))
            drops = ", ".join([f"DROP FOREIGN KEY IF EXISTS {quote_name(key.name)}" for key in table.foreign_keys])
            steps += [Step(f"ALTER TABLE {name_of(table)} {drops}")] if drops else []
    return after, steps


def definitions_for_new_shard(catalog: Catalog) -> Iterator[Step]:
    """Yield the statements that give a new shard all databases and tables, without rows."""
    for database in catalog.databases.values():
        yield Step(f"DROP DATABASE IF EXISTS {quote_name(database.name)}")  # of an earlier attempt
        yield Step(f"CREATE DATABASE {quote_name(database.name)} {database_options(database)}")
    for relation in [each for database in catalog.databases.values() for each in database.relations.values()]:
        if isinstance(relation, Sequence):  # a default may name it
            yield Step(f"CREATE SEQUENCE {name_of(relation)} {sequence_options(relation)}")
    for table in catalog.tables():
        yield Step(create_table(without_foreign_keys(table), ast.TableOptions()), database=table.schema)
