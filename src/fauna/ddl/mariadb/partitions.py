"""The partition actions of ALTER TABLE, for MariaDB."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import ROW_KEY
from fauna.catalog.partitioning import Partitioning
from fauna.catalog.partitions import partition_definition
from fauna.catalog.schema import Table
from fauna.ddl.mariadb.definitions import name_of, row_key_index
from fauna.ddl.mariadb.script import Name, Script, Step
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.ast import partitions as actions

WITH_OTHER_TABLE: Final = (actions.ExchangePartition, actions.PartitionToTable, actions.TableToPartition)


def alter_partitions(action: ast.PartitionAction, old: Table, new: Table, resolve: Callable[[ast.TableName], Name]) -> Script:
    """Return the script for an action other than REMOVE PARTITIONING."""
    assert old.partitioning is not None and new.partitioning is not None
    if isinstance(action, WITH_OTHER_TABLE):
        return _with_other_table(action, new, resolve(action.table))
    text = _action(action, old.partitioning, new.partitioning)
    return Script(Step(f"ALTER TABLE {name_of(old)} {text}"), watched=((old.schema, old.name),)) if text else Script()


def _action(action: ast.PartitionAction, old: Partitioning, new: Partitioning) -> str:
    if isinstance(action, actions.AddPartitions):
        added = [each.name for each in new.partitions if old.find(each.name) is None]
        if not added:
            return ""
        return f"ADD PARTITION {_definitions(new, added)}" if action.definitions else f"ADD PARTITION PARTITIONS {len(added)}"
    if isinstance(action, actions.DropPartitions):
        dropped = [each.name for each in old.partitions if new.find(each.name) is None]
        return f"DROP PARTITION {_names(dropped)}" if dropped else ""
    if isinstance(action, actions.ReorganizePartitions):
        return f"REORGANIZE PARTITION {_names(action.names)} INTO {_definitions(new, [each.name for each in action.definitions])}"
    if isinstance(action, actions.CoalescePartitions):
        return f"COALESCE PARTITION {action.count}"
    assert isinstance(action, (actions.TruncatePartitions, actions.RebuildPartitions))
    verb = "TRUNCATE" if isinstance(action, actions.TruncatePartitions) else "REBUILD"
    return f"{verb} PARTITION {_names(action.names) or 'ALL'}"


def _with_other_table(
    action: actions.ExchangePartition | actions.PartitionToTable | actions.TableToPartition, table: Table, other: Name
) -> Script:
    """Move rows between a partition and a table.  MariaDB requires equal keys, so the table's row key changes its index."""
    assert table.partitioning is not None
    if any(column.is_encrypted for column in table.columns):  # ciphertext is bound to its table
        raise unsupported("moving a partition with ENCRYPTED columns to or from another table, on a cluster")
    name = quote_name(*other)
    if isinstance(action, actions.ExchangePartition):
        text = f"EXCHANGE PARTITION {quote_name(action.name)} WITH TABLE {name}"
    elif isinstance(action, actions.PartitionToTable):
        text = f"CONVERT PARTITION {quote_name(action.name)} TO TABLE {name}"
    else:
        text = f"CONVERT TABLE {name} TO {_definitions(table.partitioning, [action.definition.name])[1:-1]}"
    script = Script(Step(f"ALTER TABLE {name_of(table)} {text}"), watched=((table.schema, table.name),))
    if not table.row_key:
        return script
    to_primary = f"ALTER TABLE {name} DROP KEY IF EXISTS {ROW_KEY}, ADD PRIMARY KEY IF NOT EXISTS ({ROW_KEY})"
    to_plain = Step(f"ALTER TABLE {name} DROP PRIMARY KEY, ADD {row_key_index(table)[1]}", to_primary)
    return replace(
        script,
        prepare=() if isinstance(action, actions.PartitionToTable) else (to_plain,),
        finish=() if isinstance(action, actions.TableToPartition) else (Step(to_primary),),
    )


def _names(names: Iterable[str]) -> str:
    return ", ".join([quote_name(name) for name in names])


def _definitions(by: Partitioning, names: Iterable[str]) -> str:
    wanted = {name.lower() for name in names}
    return f"({', '.join([partition_definition(by, each) for each in by.partitions if each.name.lower() in wanted])})"
