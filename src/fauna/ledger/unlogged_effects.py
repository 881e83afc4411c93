"""The cases in which logged events may have another effect in the ledger than they had on the source. Pure.

The source does not log the rows of a foreign key action. The ledger runs the action again, in commit order and with the
statement's settings.
"""

from __future__ import annotations

from typing import Final

from fauna.catalog.schema import Catalog, ForeignKey, Table

CHANGING_ACTIONS: Final = frozenset({"CASCADE", "SET NULL"})  # the foreign key actions that change child rows


def enforces_keys(table: Table) -> bool:
    """Tell whether the source runs the actions of foreign keys that refer to this table. Only InnoDB has them."""
    return table.engine.lower() == "innodb" and table.partitioning is None and not table.shard_key


def acting_keys(catalog: Catalog, parent: Table, operation: str) -> list[ForeignKey]:
    """Return the foreign keys that change child rows when a DELETE or an UPDATE changes their parent."""
    keys = [key for _, key in catalog.children_of(parent)]
    return [key for key in keys if (key.on_delete if operation == "DELETE" else key.on_update) in CHANGING_ACTIONS]


def depends_on_order(catalog: Catalog, parent: Table, operation: str) -> bool:
    """Tell whether the result of the actions of a DELETE or an UPDATE can depend on the order in which they reach child rows.

    That is so if one action changes a column by which another, with a different effect, finds its rows."""
    effects: dict[tuple[int, int, str], tuple[Table, ForeignKey]] = {}
    waiting = [(parent, operation)]
    while waiting:
        table, operation = waiting.pop()
        for child, key in catalog.children_of(table):
            action = key.on_delete if operation == "DELETE" else key.on_update
            effect = operation if action == "CASCADE" else action
            if action in CHANGING_ACTIONS and (child.id, key.number, effect) not in effects:
                effects[child.id, key.number, effect] = child, key
                waiting.append((child, "DELETE" if effect == "DELETE" else "UPDATE"))
    return any(
        _are_rivals(key, other, is_alike=other_effect == effect)
        for (_, _, effect), (child, key) in effects.items() if effect == "SET NULL"
        for other in child.foreign_keys if other is not key
        for other_effect in ("DELETE", "UPDATE", "SET NULL") if (child.id, other.number, other_effect) in effects
    )  # fmt: skip


def _are_rivals(key: ForeignKey, other: ForeignKey, *, is_alike: bool) -> bool:
    """Tell whether two keys share a column. Duplicates of one key run in a known order, and equal effects commute."""
    ours, theirs = [[name.lower() for name in each.columns] for each in (key, other)]
    targets = {(each.ref_schema, each.ref_table, each.ref_columns) for each in (key, other)}
    return not set(ours).isdisjoint(theirs) and not (ours == theirs and (is_alike or len(targets) == 1))


def may_follow_action(catalog: Catalog, table: Table) -> bool:
    """Tell whether deleting a parent changes this table, with the same result before and after the deletion of its own row."""
    nulled = {name.lower() for key in table.foreign_keys if key.on_delete == "SET NULL" for name in key.columns}
    referred = {name.lower() for _, key in catalog.children_of(table) for name in key.ref_columns}
    return any(key.on_delete in CHANGING_ACTIONS for key in table.foreign_keys) and nulled.isdisjoint(referred)


def lacks_parent_index(parent: Table, key: ForeignKey) -> bool:
    """Tell whether the index that a key refers to has been dropped. InnoDB then runs none of the key's actions."""
    named = [name.lower() for name in key.ref_columns]
    indexes = [index for index in (parent.primary_key, *parent.indexes) if index is not None]
    return not any([part.column.lower() for part in index.parts[:1]] == named[:1] for index in indexes)


def may_have_several_parents(parent: Table, key: ForeignKey) -> bool:
    """Tell whether a key refers to columns that are not unique.

    Another transaction may then have added a child for an equal parent, after the action and before its commit."""
    named = {name.lower() for name in key.ref_columns}
    unique = [index for index in (parent.primary_key, *parent.indexes) if index is not None and index.unique]
    return not any({part.column.lower() for part in index.parts} <= named for index in unique)
