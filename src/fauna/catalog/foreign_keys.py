"""Foreign key enforcement with triggers, and the SQL text of foreign keys (`ddl.foreign_keys` defines them).

SQLite's own foreign keys are checked at the end of a statement and use only the parent's collation, whereas InnoDB checks row
by row.  Each key is therefore four triggers on physical tables, named fk<child id>_<number>_<which>:

    ci, cu   child insert, child update: a parent row must exist (unless a column is NULL: MATCH SIMPLE)
    pd, pu   parent delete, parent update: RESTRICT, CASCADE or SET NULL

Two functions guard the triggers: fk_checks(), which returns 0 under foreign_key_checks=0, and fauna_replaying(), because a
replayed transaction already contains the effects of its triggers.  fauna_hold(table, rowid) records that the transaction
depends on the parent row.  A violation is RAISE(ABORT, 'fk:child:<child id>.<number>') or 'fk:parent:…'.  A rename changes no
ids, so it leaves the triggers alone.  CASCADE to the same table needs PRAGMA recursive_triggers = ON.

Under foreign_key_checks=0, DDL can leave a key without a parent table, which accepts only NULLs, or with columns of
incompatible types, whose checks and cascades fail with error 3780.

With several shards, the related rows may be on shards that a trigger cannot see.  Such a key has no triggers, and the query
node enforces it (`is_enforced_by_query_node`).
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, Literal

from fauna.catalog import difference
from fauna.catalog.literals import quote_name, sqlite_literal
from fauna.catalog.schema import Catalog, Column, ForeignKey, ScriptLine, Table
from fauna.catalog.sqlite.columns import update_event
from fauna.catalog.sqlite.encrypted_columns import assignments, held, referred
from fauna.errors import SqlError
from fauna.sqltypes import BYTES, CHARS, FLOATS, INTEGERS, Kind, SqlType

_GUARD: Final = "fk_checks() AND NOT fauna_replaying()"
_TRIGGER_KINDS: Final = ("ci", "cu", "pd", "pu")

Action = Literal["RESTRICT", "CASCADE", "SET NULL", "NO ACTION"]


def parent_of(table: Table, key: ForeignKey, catalog: Catalog) -> Table | None:
    if is_self_reference(table, key):
        return table
    relation = catalog.referenced_by(key)
    return relation if isinstance(relation, Table) else None


def is_self_reference(table: Table, key: ForeignKey) -> bool:
    return (key.ref_schema, key.ref_table) == (table.schema, table.name)


def search_value(source: tuple[Table, Column], value: str, target: tuple[Table, Column]) -> str:
    """Return the SQL of the value that finds the related rows in `target`.  For incompatible types it raises error 3780."""
    if _are_stored_alike(source[1].sql_type, target[1].sql_type):
        return referred(source, value, target)
    names = [sqlite_literal(f"{table.name}.{column.name}") for table, column in (source, target)]
    return f"incompatible_keys({value}, {names[0]}, {names[1]})"


def _are_stored_alike(one: SqlType, other: SqlType) -> bool:
    """Tell whether equal values of two types have equal stored forms."""
    if any(one.kind in family and other.kind in family for family in (INTEGERS, FLOATS, CHARS, BYTES)):
        return True
    if one.kind in (Kind.ENUM, Kind.SET) and one.kind is other.kind:
        positions = {member: at for at, member in enumerate(one.members)}
        return all(positions.get(member, at) == at for at, member in enumerate(other.members))
    return (one.kind, one.scale, one.wide) == (other.kind, other.scale, other.wide)


# ── text ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def _names(names: Iterable[str]) -> str:
    return ", ".join(quote_name(name) for name in names)


def definition_text(table: Table, key: ForeignKey, *, whole_parent: bool = False) -> str:
    """Return the CONSTRAINT clause as SHOW CREATE TABLE and errors 1451 and 1452 print it.

    whole_parent  use the form of error 1701, with the parent's database and without the actions
    """
    parent = quote_name(key.ref_table)
    if key.ref_schema != table.schema or whole_parent:
        parent = f"{quote_name(key.ref_schema)}.{parent}"
    text = (
        f"CONSTRAINT {quote_name(key.name)} FOREIGN KEY ({_names(key.columns)}) REFERENCES {parent} ({_names(key.ref_columns)})"
    )
    for event, action in (("DELETE", key.on_delete), ("UPDATE", key.on_update)):
        if action != "RESTRICT" and not whole_parent:
            text += f" ON {event} {action}"
    return text


def constraint_text(table: Table, key: ForeignKey, *, whole_parent: bool = False) -> str:
    definition = definition_text(table, key, whole_parent=whole_parent)
    return f"{quote_name(table.schema)}.{quote_name(table.name)}, {definition}"


def naming(problem: SqlError, table: Table, key: ForeignKey) -> SqlError:
    """Record on an error the two tables that its `constraint_text` names, and return the error."""
    problem.tables = (table.schema, table.name), (key.ref_schema, key.ref_table)
    return problem


def is_enforced_by_query_node(catalog: Catalog, table: Table, key: ForeignKey) -> bool:
    """Return whether the query node, rather than triggers, enforces this key.

    That is so if the child or the parent is not entirely on the first shard, or if the key cascades to such a key.  The
    servers of a sharded cluster have no foreign keys at all.
    """
    if catalog.slots.shards == 1 or catalog.on_cluster:
        return catalog.slots.shards > 1
    seen: set[tuple[int, int]] = set()
    ahead = [(table, key)]
    while ahead:
        child, each = ahead.pop()
        if (child.id, each.number) in seen:
            continue
        seen.add((child.id, each.number))
        parent = parent_of(child, each, catalog)
        if child.placement != "SINGLE" or parent is not None and parent.placement != "SINGLE":
            return True
        ahead += catalog.children_of(child)
    return False


# ── triggers ─────────────────────────────────────────────────────────────────────────────────────────────────────


def triggers(catalog: Catalog) -> dict[str, str]:
    """Return the CREATE TRIGGER statements of all foreign keys, by trigger name."""
    return _triggers_of(catalog, ((table, key) for table in catalog.tables() for key in table.foreign_keys))


def _triggers_of(catalog: Catalog, keys: Iterable[tuple[Table, ForeignKey]]) -> dict[str, str]:
    made: dict[str, str] = {}
    for table, key in keys:
        if not is_enforced_by_query_node(catalog, table, key):
            for which, text in _key_triggers(catalog, table, key):
                name = _trigger_name(table, key, which)
                made[name] = f"CREATE TRIGGER {name} {text}"
    return made


def _touching(catalog: Catalog, changed: Iterable[tuple[str, str]]) -> list[tuple[Table, ForeignKey]]:
    """The keys whose child or parent is named.  With several shards also the keys that lead to these from parent to child,
    because `is_enforced_by_query_node` depends on all descendants."""
    keys: list[tuple[Table, ForeignKey]] = []
    ahead = list(changed)
    seen = set(ahead)
    for name in ahead:
        keys += catalog.references_to(*name)
    while ahead:
        relation = catalog.relation(*ahead.pop())
        if not isinstance(relation, Table):
            continue
        for key in relation.foreign_keys:
            keys.append((relation, key))
            if catalog.slots.shards > 1 and (key.ref_schema, key.ref_table) not in seen:
                seen.add((key.ref_schema, key.ref_table))
                ahead.append((key.ref_schema, key.ref_table))
    return keys


def trigger_changes(old: Catalog, new: Catalog) -> tuple[list[ScriptLine], list[ScriptLine]]:
    """Return the statements to run before (drops) and after (creates) the script that turns `old` into `new`."""
    changed = dict.fromkeys([(each.schema, each.name) for each in (*difference.lost(old, new), *difference.made(old, new))])
    keys = [*_touching(old, changed), *_touching(new, changed)]
    names = dict.fromkeys([*changed, *[(table.schema, table.name) for table, _ in keys]])
    labels = {(table.id, key.number) for table, key in keys}
    before, after = _triggers_of(old, _labelled(old, names, labels)), _triggers_of(new, _labelled(new, names, labels))
    # Files of earlier releases may have or lack the triggers of a key between SINGLE tables, whatever `old` says.
    doubtful = [
        _trigger_name(table, key, which) for table, key in _labelled(old, names, labels) for which in _TRIGGER_KINDS
        if old.slots.shards > 1 and table.placement == "SINGLE"
    ]  # fmt: skip
    dropped = dict.fromkeys([*doubtful, *[name for name, text in before.items() if after.get(name) != text]])
    made = {name: text for name, text in after.items() if name in dropped or name not in before}
    keys = [(table, key) for table, key in _labelled(new, names, labels) if _trigger_name(table, key, "pd") in made]
    for parent in dict.fromkeys([(key.ref_schema, key.ref_table) for _, key in keys]):
        for name, text in _parent_triggers_in_order(new, parent).items():
            dropped[name] = None
            made.pop(name, None)
            made[name] = text
    return [(f"DROP TRIGGER IF EXISTS {name}", ()) for name in dropped], [(text, ()) for text in made.values()]


def in_checking_order(catalog: Catalog, schema: str, name: str) -> list[tuple[Table, ForeignKey]]:
    """Return the keys that refer to a table in the order in which InnoDB applies them: by the table's index, and then by name."""
    parent = catalog.without_temporaries().relation(schema, name)
    indexes = [[part.column.lower() for part in index.parts] for index in parent.indexes] if isinstance(parent, Table) else []

    def order(found: tuple[Table, ForeignKey]) -> tuple[int, str]:
        child, key = found
        named = [each.lower() for each in key.ref_columns]
        return next((at for at, columns in enumerate(indexes) if columns[: len(named)] == named), 0), f"{child.schema}/{key.name}"

    return sorted(catalog.references_to(schema, name), key=order)


def _parent_triggers_in_order(catalog: Catalog, parent: tuple[str, str]) -> dict[str, str]:
    """Return a parent's triggers in the order in which to create them; none if no key changes rows, so that any order does.

    One key may cascade to a row that another key, of any table, restricts.  SQLite fires the newest trigger first."""
    keys = in_checking_order(catalog, *parent)
    if len(keys) < 2 or not any({key.on_delete, key.on_update} & {"CASCADE", "SET NULL"} for _, key in keys):
        return {}
    return {name: text for name, text in _triggers_of(catalog, reversed(keys)).items() if name.endswith(("_pd", "_pu"))}


def _labelled(catalog: Catalog, names: Iterable[tuple[str, str]], labels: set[tuple[int, int]]) -> list[tuple[Table, ForeignKey]]:
    """Select the foreign keys of the named tables that are in `labels`, which are pairs of table id and key number."""
    tables = [table for name in names if isinstance(table := catalog.relation(*name), Table)]
    return [(table, key) for table in tables for key in table.foreign_keys if (table.id, key.number) in labels]


def _trigger_name(table: Table, key: ForeignKey, which: str) -> str:
    return f"fk{table.id}_{key.number}_{which}"


def _key_triggers(catalog: Catalog, table: Table, key: ForeignKey) -> list[tuple[str, str]]:
    columns = [_column(table, name) for name in key.columns]
    child = [column.physical for column in columns]
    parent = parent_of(table, key, catalog)
    label = f"{table.id}.{key.number}"
    present = " AND ".join(f"NEW.{column} IS NOT NULL" for column in child)
    changed = " OR ".join(f"OLD.{column} IS NOT NEW.{column}" for column in child)
    targets = [parent.column(name) for name in key.ref_columns] if parent is not None else [None]
    if parent is None or any(target is None for target in targets):
        raising = f"SELECT RAISE(ABORT, 'fk:child:{label}')"
    else:
        found = " AND ".join(
            f"{target.physical} = {search_value((table, column), f'NEW.{column.physical}', (parent, target))}"
            for target, column in zip(targets, columns, strict=True) if target is not None
        )  # fmt: skip
        raising = f"SELECT RAISE(ABORT, 'fk:child:{label}') WHERE NOT EXISTS ("
        raising += f"SELECT 1 FROM {parent.physical} WHERE {found} AND fauna_hold('{parent.physical}', rowid))"
    made = [
        ("ci", f"AFTER INSERT ON {table.physical} WHEN {present} AND {_GUARD} BEGIN {raising}; END"),
        (
            "cu",
            f"AFTER {update_event(columns)} ON {table.physical} WHEN {present} AND ({changed}) AND {_GUARD} BEGIN {raising}; END",
        ),
    ]
    if parent is None or any(target is None for target in targets):
        return made
    return made + _parent_triggers(table, parent, key, columns, [target for target in targets if target is not None], label)


def _parent_triggers(
    table: Table, parent: Table, key: ForeignKey, child: Sequence[Column], columns: Sequence[Column], label: str
) -> list[tuple[str, str]]:
    pairs = list(zip(child, columns, strict=True))
    matching = " AND ".join(
        f"{mine.physical} = {search_value((parent, column), f'OLD.{column.physical}', (table, mine))}" for mine, column in pairs
    )
    following = assignments(table, {mine.physical: _followed(parent, column, mine, len(pairs)) for mine, column in pairs})
    present = " AND ".join(f"OLD.{column.physical} IS NOT NULL" for column in columns)
    self_reference = parent.id == table.id
    # InnoDB lets ON UPDATE CASCADE and SET NULL act as RESTRICT where they would come back to the same table.
    on_update = "RESTRICT" if self_reference else key.on_update
    changed = " OR ".join(
        f"OLD.{c.physical} IS NOT NEW.{c.physical}" + (" COLLATE BINARY" if c.sql_type.kind in CHARS else "") for c in columns
    )
    event = update_event(columns)
    nothing = ", ".join(f"{column.physical} = NULL" for column in child)
    # As in InnoDB, a row that refers to itself restricts its own deletion.
    own = " AND ".join(
        f"OLD.{mine.physical} = {search_value((parent, column), f'OLD.{column.physical}', (table, mine))}"
        for mine, column in pairs
    )
    also = f" OR {own}" if self_reference else ""
    deleting = _parent_action(table, key.on_delete, nothing, matching, label, "", also)
    updating = _parent_action(table, on_update, nothing, matching, label, following, also)
    if on_update == "CASCADE" and (misfits := _misfits(parent, pairs)):
        updating = f"{_parent_action(table, 'RESTRICT', '', f'{matching} AND ({misfits})', label, '', '')}; {updating}"
    return [
        ("pd", f"AFTER DELETE ON {parent.physical} WHEN {present} AND {_GUARD} BEGIN {deleting}; END"),
        (
            "pu",
            f"AFTER {event} ON {parent.physical} WHEN {present} AND ({changed}) AND {_GUARD} BEGIN {updating}; END",
        ),
    ]


def _misfits(parent: Table, pairs: Sequence[tuple[Column, Column]]) -> str:
    """Return the condition that the parent's new key does not fit the child's columns; "" if every key does."""
    from fauna.catalog.cascaded_values import fit_of

    fits = [(fit_of(column.sql_type, mine.sql_type), held((parent, column), f"NEW.{column.physical}")) for mine, column in pairs]
    return " OR ".join([fit.refuses_sql(fit.stored_sql(new)) for fit, new in fits if fit is not None])


def _followed(parent: Table, column: Column, mine: Column, width: int) -> str:
    """Return the value that a cascade gives the child's column.  A part of the key that has not changed keeps its spelling."""
    from fauna.catalog.cascaded_values import fit_of

    new = held((parent, column), f"NEW.{column.physical}")
    fit = fit_of(column.sql_type, mine.sql_type)
    stored = new if fit is None else fit.stored_sql(new)
    if width == 1 or column.sql_type.kind not in CHARS or column.secret or mine.secret:
        return stored
    return f"iif(OLD.{column.physical} IS {new} COLLATE BINARY, {mine.physical}, {stored})"


def _parent_action(table: Table, action: str, nothing: str, matching: str, label: str, following: str, also: str) -> str:
    """Return the SQL of a referential action.

    nothing    the assignments that set the child's columns to NULL
    following  the assignments that copy the parent's new key; "" if the parent row is deleted
    also       an additional condition under which RESTRICT refuses
    """
    if action == "SET NULL":
        return f"UPDATE {table.physical} SET {nothing} WHERE {matching}"
    if action == "CASCADE" and not following:
        return f"DELETE FROM {table.physical} WHERE {matching}"
    if action == "CASCADE":
        return f"UPDATE {table.physical} SET {following} WHERE {matching}"
    return f"SELECT RAISE(ABORT, 'fk:parent:{label}') WHERE EXISTS (SELECT 1 FROM {table.physical} WHERE {matching}){also}"


def _column(table: Table, name: str) -> Column:
    column = table.column(name)
    assert column is not None, name
    return column


# ── what may not break a key ─────────────────────────────────────────────────────────────────────────────────────
