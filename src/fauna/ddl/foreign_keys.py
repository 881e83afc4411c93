"""Foreign keys in DDL: naming, validation and following renames.  `catalog.foreign_keys` enforces them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, cast

from fauna.catalog.foreign_keys import Action, parent_of
from fauna.catalog.schema import Catalog, Column, ForeignKey, IndexPart, Table, is_reserved
from fauna.ddl.keys import Key
from fauna.errors import error
from fauna.parser import ast
from fauna.sqltypes import BLOBS, CHARS, TEXTS, Kind, SqlType

MALFORMED: Final = (150, "Foreign key constraint is incorrectly formed")
DUPLICATE: Final = (121, "Duplicate key on write or update")


def define_foreign_key(definition: ast.ForeignKeyDef, schema: str) -> ForeignKey:
    """Return the foreign key as written, with its parent unchecked and its name possibly empty."""
    name = definition.name or definition.index_name or ""
    reference = definition.reference
    if len(reference.columns) != len(definition.columns) and reference.columns:
        raise error("WRONG_FK_DEF", name or "foreign key without name", "Key reference and table reference don't match")
    return ForeignKey(
        name,
        definition.columns,
        reference.table.schema or schema,
        reference.table.name,
        reference.columns,
        _action(reference.on_delete),
        _action(reference.on_update),
    )


def _action(written: str) -> Action:
    return cast(Action, written if written in ("CASCADE", "SET NULL", "NO ACTION") else "RESTRICT")


def key_for(foreign_key: ForeignKey, name: str) -> Key:
    """Return the index that is created implicitly for a foreign key."""
    return Key("INDEX", name, tuple(IndexPart(column) for column in foreign_key.columns), generated=True)


def name_foreign_keys(keys: Sequence[ForeignKey], table: str, existing: Iterable[ForeignKey] = ()) -> list[ForeignKey]:
    """Number the foreign keys, and name unnamed ones `<table>_ibfk_<n>`.

    existing  the table's keys before the statement, dropped ones included: a new number marks a key whose rows need checking
    """
    taken = list(existing)
    prefix = f"{table}_ibfk_"
    used = [int(key.name[len(prefix) :]) for key in taken if key.name.startswith(prefix) and key.name[len(prefix) :].isdigit()]
    next_name = max(used, default=0) + 1
    number = max((key.number for key in taken), default=0) + 1
    named = []
    for key in keys:
        if not key.name:
            key = replace(key, name=f"{prefix}{next_name}")
            next_name += 1
        named.append(replace(key, number=number))
        number += 1
    return named


def check_foreign_key(table: Table, key: ForeignKey, catalog: Catalog, *, parent_required: bool) -> ForeignKey:
    """Return the key with column names as the tables spell them; raise error 1005 (150) if it cannot be enforced."""
    malformed = error("CANT_CREATE_TABLE", table.schema, table.name, *MALFORMED)
    columns = [_must_get_column(table, name) for name in key.columns]
    if "SET NULL" in (key.on_delete, key.on_update) and any(not column.nullable for column in columns):
        raise malformed
    key = replace(key, columns=tuple(column.name for column in columns))
    parent = parent_of(table, key, catalog)
    if is_reserved(key.ref_schema):
        raise malformed
    if parent is None:
        if parent_required:
            raise malformed
        return key
    names = key.ref_columns
    if not names and parent.primary_key is not None:
        names = tuple(part.column for part in parent.primary_key.parts)
    targets = [parent.column(name) for name in names]
    if not targets or len(targets) != len(columns) or any(target is None for target in targets):
        raise malformed
    found = [target for target in targets if target is not None]
    key = replace(key, ref_columns=tuple(column.name for column in found))
    compatible = all(_compatible(child.sql_type, other.sql_type) for child, other in zip(columns, found, strict=True))
    if not compatible or not has_index_on(parent, key.ref_columns) or any(_virtual(c) for c in (*columns, *found)):
        raise malformed
    return key


def _must_get_column(table: Table, name: str) -> Column:
    column = table.column(name)
    if column is None:
        raise error("KEY_COLUMN_DOES_NOT_EXIST", name)
    return column


def _virtual(column: Column) -> bool:
    return bool(column.generated) and not column.stored


def _compatible(child: SqlType, parent: SqlType) -> bool:
    """Apply InnoDB's rule: types and signs must be equal; strings may differ in length but not in collation."""
    if child.kind in CHARS and parent.kind in CHARS:
        return child.collation == parent.collation and child.kind not in TEXTS and parent.kind not in TEXTS
    if child.kind is not parent.kind or child.unsigned != parent.unsigned or child.kind in BLOBS:
        return child.kind in (Kind.BINARY, Kind.VARBINARY) and parent.kind in (Kind.BINARY, Kind.VARBINARY)
    if child.kind is Kind.DECIMAL:
        return (child.length, child.scale) == (parent.length, parent.scale)
    return child.scale == parent.scale or child.kind in (Kind.FLOAT, Kind.DOUBLE)


def has_index_on(table: Table, columns: Sequence[str], without: str | None = None) -> bool:
    """Return whether an index other than `without` begins with these whole columns, in any order."""
    wanted = sorted(column.lower() for column in columns)
    return any(
        index.name != without
        and index.kind in ("PRIMARY", "UNIQUE", "INDEX")
        and sorted(part.column.lower() for part in index.parts[: len(columns)] if part.length is None) == wanted
        for index in table.indexes
    )


def other_references(catalog: Catalog, table: Table) -> list[tuple[Table, ForeignKey]]:
    """Return the foreign keys of other tables that reference this one, sorted by name."""
    found = [(child, key) for child, key in catalog.children_of(table) if child.id != table.id]
    return sorted(found, key=lambda each: (each[0].schema, each[1].name))


def rename_in_references(
    catalog: Catalog, old: tuple[str, str], new: tuple[str, str], columns: Mapping[str, str] | None = None
) -> Catalog:
    """Return the catalog with the foreign keys that reference `old` pointing to `new` and to its renamed columns.

    `columns` maps lower-case old names to new names.
    """
    columns = columns or {}
    for child in {child.id: child for child, _ in catalog.references_to(*old)}.values():
        keys = tuple(
            replace(
                key,
                ref_schema=new[0],
                ref_table=new[1],
                ref_columns=tuple(columns.get(name.lower(), name) for name in key.ref_columns),
            )
            if (key.ref_schema, key.ref_table) == old
            else key
            for key in child.foreign_keys
        )
        catalog = catalog.with_relation(replace(child, foreign_keys=keys))
    return catalog
