"""ALTER TABLE and RENAME TABLE.

The actions change a draft of the table in MariaDB's order: drops, changes, additions, renames.  The draft is then validated
as a whole, and `sqlite.rebuild` plans the changes in SQLite.  Actions use the names from before the statement, except in
AFTER.  IF NOT EXISTS also finds what the statement drops.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final

from fauna.catalog.expressions import expression_default_text, names_in, rename_columns
from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.schema import Check, Column, IndexPart, Table, View
from fauna.catalog.type_changes import with_type_changes
from fauna.ddl import alter_partitions, encrypted_columns, foreign_keys, hashed_columns, keys, partitions, policies, triggers
from fauna.ddl.column_definition import check_column_name, define_column, moved_columns, with_default
from fauna.ddl.column_revisions import converted_revision, in_revision_of_column
from fauna.ddl.create_table import add_attributes, add_column, add_foreign_key, with_options
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.draft import Draft, finish
from fauna.ddl.placement_clause import check_keeps_places, check_shard_key, place_again
from fauna.ddl.sqlite import rebuild
from fauna.ddl.sqlite.partitions import must_have_partitions
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.ast.partitions import PartitionBy
from fauna.sql.collation_clause import bytes_per_character, resolve
from fauna.sqltypes import BYTES_MAX, CHARS, TEXTS, Kind, SqlType


class Alteration:
    """The state of an ALTER TABLE while its actions are applied."""

    def __init__(self, work: DdlWork, table: Table) -> None:
        self.work = work
        self.old = table
        old_keys = [keys.of_index(index) for index in table.indexes]
        self.draft = Draft(table, list(table.columns), old_keys, list(table.foreign_keys))
        self.kept_checks = list(table.checks)
        self.redefined: set[int] = set()  # numbers of columns whose expressions are in new names already
        self.defined: set[int] = set()  # numbers of the old columns that CHANGE or MODIFY has named
        self.auto_increment: int | None = None
        self.added_names: set[str] = set()  # lower-case, of the columns that the statement adds unconditionally
        self.removed_names: set[str] = set()  # lower-case, of those that it drops and does not add again
        self.dropped_keys: list[str] = []
        self.dropped_columns: list[Column] = []
        self.new_name: tuple[str, str] | None = None
        self.placement: ast.TableOptions | None = None
        self.partitions: list[ast.PartitionAction] = []
        self.rebuilds = False
        self.purges = False  # the values of dropped columns must go

    @property
    def renames(self) -> dict[str, str]:
        """The new names of the renamed columns, by their old names in lower case."""
        before = {column.number: column.name for column in self.old.columns}
        pairs = [(before[column.number], column.name) for column in self.draft.columns if column.number in before]
        return {old.lower(): new for old, new in pairs if old != new}

    def position(self, name: str) -> int | None:
        """Return the current position of the column that had this name before the statement, or that the statement added."""
        column = self.old.column(name)
        if column is None:
            return self.draft.find(name)
        return next((at for at, other in enumerate(self.draft.columns) if other.number == column.number), None)

    def must_get_position(self, name: str) -> int:
        at = self.position(name)
        if at is None:
            raise error("BAD_FIELD", name, self.old.name)
        return at

    def position_to_change(self, name: str, *, defines: bool) -> int:
        """Return the position of a column to define or rename.  An action may not undo an earlier one on the same old column."""
        old = self.old.column(name)
        if old is None:
            return self.must_get_position(name)
        at = self.position(name)
        keeps_name = at is not None and self.draft.columns[at].name.lower() == name.lower()
        if at is not None and keeps_name and not (defines and old.number in self.defined):
            if defines:
                self.defined.add(old.number)
            return at
        added = self.draft.find(name)
        if added is None or any(each.number == self.draft.columns[added].number for each in self.old.columns):
            raise error("BAD_FIELD", name, self.old.name)
        return added

    def place(self, *, first: bool, after: str | None) -> int:
        """Return the position that FIRST or AFTER gives a column."""
        if first:
            return 0
        if after is None:
            return len(self.draft.columns)
        at = self.draft.find(after)
        if at is None:
            raise error("BAD_FIELD", after, self.old.name)
        return at + 1


# ── actions ──────────────────────────────────────────────────────────────────────────────────────────────────────


def _drop_column(alteration: Alteration, action: ast.DropColumn) -> None:
    at = alteration.position(action.column)
    if at is None:
        _missing(alteration, "COLUMN", action.column, action.if_exists)
        return
    column = alteration.draft.columns.pop(at)
    name = column.name.lower()
    alteration.kept_checks = [check for check in alteration.kept_checks if check.column.lower() != name]
    alteration.dropped_columns.append(column)
    if name in alteration.added_names:  # keys name their columns, so they pass to the new one
        return
    left = []
    for key in alteration.draft.keys:
        parts = tuple(part for part in key.parts if part.column.lower() != name)
        removed = [part.column for part in key.parts if part.column.lower() in alteration.removed_names]
        if parts != key.parts and 0 < len(removed) < len(key.parts) and key.kind in ("PRIMARY", "UNIQUE"):
            raise error("KEY_COLUMN_DOES_NOT_EXIST", removed[-1])
        if parts:
            left.append(key if parts == key.parts else replace(key, parts=parts))
    alteration.draft.keys = left


def _check_drop_allowed(alteration: Alteration, column: Column) -> None:
    for key in alteration.draft.foreign_keys:
        if column.name in key.columns:
            raise error("FK_COLUMN_CANNOT_DROP", column.name, key.name)
    for child, key in foreign_keys.other_references(alteration.work.catalog, alteration.old):
        if column.name in key.ref_columns and alteration.work.context.foreign_key_checks:
            raise error("FK_COLUMN_CANNOT_DROP_CHILD", column.name, key.name, f"`{child.schema}`.`{child.name}`")


def _missing(alteration: Alteration, what: str, name: str, if_exists: bool) -> None:
    if not if_exists:
        raise error("CANT_DROP", what, name)
    alteration.work.notes.add("CANT_DROP", what, name)


def _drop_key(alteration: Alteration, action: ast.DropKey) -> None:
    name = action.name.lower()
    found = next((key for key in alteration.draft.keys if key.name.lower() == name), None)
    if found is None:
        _missing(alteration, "INDEX", action.name, action.if_exists)
        return
    alteration.draft.keys.remove(found)
    alteration.dropped_keys.append(found.name)


def _drop_foreign_key(alteration: Alteration, action: ast.DropForeignKey) -> None:
    name = action.name.lower()
    found = next((key for key in alteration.draft.foreign_keys if key.name.lower() == name), None)
    if found is None:
        _missing(alteration, "FOREIGN KEY", action.name, action.if_exists)
        return
    alteration.draft.foreign_keys.remove(found)


def _drop_constraint(alteration: Alteration, action: ast.DropConstraint) -> None:
    name = action.name.lower()
    check = next((check for check in alteration.kept_checks if not check.column and check.name.lower() == name), None)
    if check is not None:
        alteration.kept_checks.remove(check)
    elif any(key.name.lower() == name for key in alteration.draft.foreign_keys):
        _drop_foreign_key(alteration, ast.DropForeignKey(action.name))
    elif any(key.name.lower() == name and key.kind in ("UNIQUE", "PRIMARY") for key in alteration.draft.keys):
        _drop_key(alteration, ast.DropKey(action.name))
    else:
        _missing(alteration, "CONSTRAINT", action.name, action.if_exists)


def _change_column(alteration: Alteration, action: ast.ChangeColumn) -> None:
    if _is_skipped(alteration, action.old_name, action.if_exists):
        return
    at = alteration.position_to_change(action.old_name, defines=True)
    old = alteration.draft.columns[at]
    work = alteration.work
    column = define_column(action.column, old.number, alteration.draft.table.collation, work.context, work.notes)
    column = in_revision_of_column(work, alteration.draft.table.schema, column, old)
    hashed_columns.must_stay_hashed(old, column)
    encrypted_columns.must_decrypt_on_purpose(old, action.column)
    if column.secret and not old.secret:
        work.notes.add("WAS_PLAIN", old.name, level="Warning")
    if bool(column.generated) != bool(old.generated) and not (old.stored or column.stored):
        raise error("GENERATED_UNSUPPORTED_ALTER")
    if bool(column.generated) and bool(old.generated) and column.stored != old.stored:
        raise error("GENERATED_UNSUPPORTED_ALTER")
    alteration.draft.columns.pop(at)
    alteration.kept_checks = [check for check in alteration.kept_checks if check.column.lower() != old.name.lower()]
    moved = action.first or action.after is not None
    alteration.draft.columns.insert(alteration.place(first=action.first, after=action.after) if moved else at, column)
    alteration.redefined.add(old.number)
    add_attributes(work, alteration.draft, action.column)


def _is_skipped(alteration: Alteration, name: str, if_exists: bool) -> bool:
    """Return whether IF EXISTS skips an action on this column, with a note."""
    skipped = if_exists and alteration.position(name) is None
    if skipped:
        alteration.work.notes.add("BAD_FIELD", name, alteration.old.name)
    return skipped


def _rename_column(alteration: Alteration, action: ast.RenameColumn) -> None:
    if _is_skipped(alteration, action.old_name, action.if_exists):
        return
    at = alteration.position_to_change(action.old_name, defines=False)
    check_column_name(action.new_name)
    column = alteration.draft.columns[at]
    alteration.draft.columns[at] = replace(column, name=action.new_name)


def _add_column(alteration: Alteration, action: ast.AddColumn) -> None:
    draft, name = alteration.draft, action.column.name
    if action.if_not_exists and (alteration.old.column(name) is not None or draft.find(name) is not None):
        alteration.work.notes.add("DUP_FIELDNAME", name)
        return
    column = add_column(alteration.work, draft, action.column, alteration.place(first=action.first, after=action.after))
    alteration.redefined.add(column.number)


def _alter_default(alteration: Alteration, action: ast.AlterColumnDefault) -> None:
    # A column that the statement adds takes precedence over a renamed or dropped one of that name.
    at = alteration.draft.find(action.column) if action.column.lower() in alteration.added_names else None
    if at is None:
        if _is_skipped(alteration, action.column, action.if_exists):
            return
        at = alteration.must_get_position(action.column)
    column = alteration.draft.columns[at]
    if column.generated:
        if action.default is None:
            return
        raise error("INVALID_DEFAULT", column.name)
    alteration.draft.columns[at] = with_default(column, action.default, alteration.work.context)
    if action.default is not None and all(alteration.draft.find(name) is not None for name in names_in(action.default)):
        alteration.redefined.add(column.number)  # the expression uses the new names, so renames must not rewrite it


def _add_key(alteration: Alteration, action: ast.AddKey) -> None:
    key = keys.define_key(action.key, alteration.work.notes)
    taken = [*[each.name for each in alteration.old.indexes], *[each.name for each in alteration.draft.keys]]
    name = key.name or key.parts[0].column
    if action.key.if_not_exists and name and name.lower() in map(str.lower, taken):
        alteration.work.notes.add("DUP_KEYNAME", name)
        return
    alteration.draft.keys.append(key)


def _add_foreign_key(alteration: Alteration, action: ast.AddForeignKey) -> None:
    name = action.foreign_key.name or action.foreign_key.index_name
    known = [*alteration.old.foreign_keys, *alteration.draft.foreign_keys]
    if action.if_not_exists and name and any(key.name.lower() == name.lower() for key in known):
        alteration.work.notes.add("DUP_KEYNAME", name)
        return
    add_foreign_key(alteration.draft, action.foreign_key)


def _add_check(alteration: Alteration, action: ast.AddCheck) -> None:
    name, checks = action.check.name or "", [*alteration.old.checks, *alteration.draft.checks]
    if action.if_not_exists and name and any(not check.column and check.name.lower() == name.lower() for check in checks):
        alteration.work.notes.add("DUP_CONSTRAINT_NAME", "CHECK", name)
        return
    if name and any(key.name.lower() == name.lower() for key in alteration.draft.foreign_keys):
        raise error("DUP_CONSTRAINT_NAME", "CHECK", name)
    text = alteration.work.context.deparse(action.check.expr)
    alteration.draft.checks.append(Check(name, text, enforced=action.check.enforced))


def _enforce_check(alteration: Alteration, action: ast.EnforceCheck) -> None:
    checks = alteration.kept_checks
    at = next((at for at, check in enumerate(checks) if check.name.lower() == action.name.lower()), None)
    if at is None:
        raise error("CHECK_CONSTRAINT_NOT_FOUND", action.name)
    checks[at] = replace(checks[at], enforced=action.enforced)


def _rename_key(alteration: Alteration, action: ast.RenameKey) -> None:
    for name in (action.old_name, action.new_name):
        if name.upper() == "PRIMARY":
            raise error("WRONG_NAME_FOR_INDEX", name)
    # A key is found by its name from before the statement, so that two keys can swap names.  `finish` detects duplicates.
    unchanged = [key for key in alteration.draft.keys if key.previous is not None and key.name == key.previous.name]
    found = next((key for key in unchanged if key.name.lower() == action.old_name.lower()), None)
    if found is None and action.if_exists:
        alteration.work.notes.add("KEY_DOES_NOT_EXIST", action.old_name, alteration.old.name)
        return
    if found is None:
        raise error("KEY_DOES_NOT_EXIST", action.old_name, alteration.old.name)
    alteration.draft.keys = [replace(key, name=action.new_name) if key is found else key for key in alteration.draft.keys]


def _ignore_key(alteration: Alteration, action: ast.IgnoreKey) -> None:
    found = next((key for key in alteration.draft.keys if key.name.lower() == action.name.lower()), None)
    if found is None:
        if not action.if_exists:
            raise error("KEY_DOES_NOT_EXIST", action.name, alteration.old.name)
        alteration.work.notes.add("KEY_DOES_NOT_EXIST", action.name, alteration.old.name)
        return
    if found.kind == "PRIMARY" and action.ignored:
        raise error("PK_INDEX_CANT_BE_IGNORED")
    alteration.draft.keys[alteration.draft.keys.index(found)] = replace(found, ignored=action.ignored)


def _convert_charset(alteration: Alteration, action: ast.ConvertCharset) -> None:
    draft = alteration.draft
    default = alteration.work.catalog.databases[draft.table.schema].collation
    collation = resolve(action.charset, action.collation, default)
    if collation == "binary":
        raise unsupported("CONVERT TO CHARACTER SET binary")
    draft.table = replace(draft.table, collation=collation)
    draft.columns = [
        replace(each, sql_type=_converted(each.sql_type, converted_revision(alteration.work, each, collation)))
        for each in draft.columns
    ]
    draft.columns = [
        hashed_columns.widened_for_hash(each, alteration.work.notes) if each.is_hashed else each for each in draft.columns
    ]


def _converted(sql_type: SqlType, collation: str) -> SqlType:
    """Return the type in another collation.  A TEXT type is widened if the same characters need more bytes."""
    if sql_type.kind not in CHARS and sql_type.kind not in (Kind.ENUM, Kind.SET):
        return sql_type
    kind = sql_type.kind
    grows = bytes_per_character(collation) > bytes_per_character(sql_type.collation)
    if kind in TEXTS and kind is not Kind.LONGTEXT and grows:
        kind = Kind(kind + 1)
    length = BYTES_MAX[kind] if kind in TEXTS else sql_type.length
    return sql_type.with_(kind=kind, length=length, collation=collation)


def _set_options(alteration: Alteration, action: ast.SetTableOptions) -> None:
    options = action.options
    draft = alteration.draft
    if options.policies:
        raise unsupported("POLICY in ALTER TABLE; use CREATE POLICY")
    if options.row_security is not None or options.row_security_forced is not None:
        alteration.work.context.definer_privileges.must_govern(alteration.old)
    draft.table = policies.with_options(with_options(alteration.work, draft.table, options), options, alteration.work.context)
    if options.shard_key is not None or options.placement or options.partition_by:
        alteration.placement = options
    inherited = alteration.work.catalog.databases[draft.table.schema].collation if options.charset else ""
    draft.table = replace(draft.table, collation=resolve(options.charset, options.collation, draft.table.collation, inherited))
    alteration.purges |= options.engine is not None
    if options.auto_increment is not None:
        alteration.auto_increment = options.auto_increment


def _rename_to(alteration: Alteration, action: ast.RenameTableTo) -> None:
    schema = action.table.schema or alteration.work.context.database or alteration.old.schema
    alteration.new_name = (schema, action.table.name)


def _order(alteration: Alteration, action: ast.OrderTable) -> None:
    """Ignore ORDER BY with a warning.  InnoDB also keeps rows in key order regardless."""
    alteration.work.count_rows = f"SELECT count(*) FROM {alteration.old.physical}"
    if any(key.kind == "PRIMARY" for key in alteration.draft.keys):
        text = f"ORDER BY ignored as there is a user-defined clustered index in the table '{alteration.old.name}'"
        alteration.work.notes.add("UNKNOWN_ERROR", text, level="Warning")
    else:
        text = f"ORDER BY ignored: the rows of '{alteration.old.name}' keep their order; use INSERT … SELECT … ORDER BY"
        alteration.work.notes.add("UNKNOWN_ERROR", text, level="Warning")


def _rebuild(alteration: Alteration, action: ast.RebuildTable) -> None:
    alteration.rebuilds = True


def _enable_keys(alteration: Alteration, action: ast.EnableKeys) -> None:
    alteration.work.notes.add("ILLEGAL_HA", "InnoDB", alteration.old.schema, alteration.old.name)


def _change_partitions(alteration: Alteration, action: ast.PartitionAction) -> None:
    alteration.partitions.append(action)


# The order in which kinds of actions are applied, whatever order they are written in.
_ACTIONS: Final[dict[type, Callable[[Alteration, Any], None]]] = {
    ast.DropForeignKey: _drop_foreign_key,
    ast.DropConstraint: _drop_constraint,
    ast.DropKey: _drop_key,
    ast.DropColumn: _drop_column,
    ast.ConvertCharset: _convert_charset,
    ast.SetTableOptions: _set_options,
    ast.ChangeColumn: _change_column,
    ast.RenameColumn: _rename_column,
    ast.AddColumn: _add_column,
    ast.AlterColumnDefault: _alter_default,
    ast.IgnoreKey: _ignore_key,
    ast.RenameKey: _rename_key,
    ast.AddKey: _add_key,
    ast.AddForeignKey: _add_foreign_key,
    ast.EnforceCheck: _enforce_check,
    ast.AddCheck: _add_check,
    ast.OrderTable: _order,
    ast.RebuildTable: _rebuild,
    ast.EnableKeys: _enable_keys,
    ast.RenameTableTo: _rename_to,
}
_ACTIONS.update(dict.fromkeys(alter_partitions.ACTIONS, _change_partitions))
_ORDER: Final = {kind: at for at, kind in enumerate(_ACTIONS)}
# Columns are changed and added in the order written, so that AFTER finds them.
_ORDER_SHARED: Final = {ast.RenameColumn: _ORDER[ast.ChangeColumn], ast.AddColumn: _ORDER[ast.ChangeColumn]}


def alter_table(work: DdlWork, statement: ast.AlterTable) -> None:
    relation = work.find(statement.table)
    if relation is None and statement.if_exists:
        work.notes.add("NO_SUCH_TABLE", work.schema_of(statement.table), statement.table.name, level="Error")
        return
    if isinstance(relation, Table) and not relation.temporary:
        policies.qualify_names(work, statement.table)
    old = work.must_get_table(statement.table)
    if old.row_security.enabled:
        work.context.definer_privileges.must_govern(old)  # ALTER reads all rows, and its errors can quote their values
    alteration = Alteration(work, old)
    drops = any(isinstance(each, ast.DropColumn) for each in statement.actions)
    alteration.purges = statement.algorithm == "COPY" or drops and statement.algorithm != "INSTANT"
    additions = [each for each in statement.actions if isinstance(each, ast.AddColumn)]
    alteration.added_names = {each.column.name.lower() for each in additions if not each.if_not_exists}
    dropped = {each.column.lower() for each in statement.actions if isinstance(each, ast.DropColumn)}
    alteration.removed_names = dropped - alteration.added_names
    for action in sorted(statement.actions, key=lambda each: _ORDER_SHARED.get(type(each), _ORDER[type(each)])):
        _ACTIONS[type(action)](alteration, action)
    if not alteration.draft.columns:
        raise error("CANT_REMOVE_ALL_FIELDS")
    for column in alteration.dropped_columns:
        _check_drop_allowed(alteration, column)
    policies.check_dropped(old, alteration.dropped_columns, work.context)
    _apply_renames(alteration)
    _drop_lonely_checks(alteration)
    alteration.draft.checks = [*alteration.kept_checks, *alteration.draft.checks]
    without = work.catalog if old.temporary else work.catalog.without_relation(old.schema, old.name)
    if alteration.placement is not None:
        place_again(alteration.draft, alteration.placement)
    new = finish(alteration.draft, without, work.context, work.notes)
    secrets = [column.number for column in alteration.dropped_columns if column.secret]
    new = replace(new, dropped_secrets=(*old.dropped_secrets, *secrets))
    new = with_type_changes(old, new, work.context.time_zone)
    encrypted_columns.must_decrypt_for_alter(old, new, work.context)
    encrypted_columns.must_hide_from_triggers(old, new)
    schema, name = alteration.new_name or (old.schema, old.name)
    encrypted_columns.must_decrypt_for_rename(old, replace(new, schema=schema, name=name), work.context)
    policies.check_columns(new, work.context)
    policies.check_meanings(old, new, work.catalog, work.context)
    partitions.check(new, work.context)
    if alteration.placement is None and not alteration.partitions and partitions.retyped_columns(old, new):
        new = partitions.with_checked_types(new, work.context)
    check_shard_key(new.by_name, new.shard_key)
    check_keeps_places(work.catalog, old, new, renamed=alteration.new_name not in (None, (old.schema, old.name)))
    if work.context.foreign_key_checks:
        _check_foreign_keys(alteration, new)
    _install(work, alteration, new, ignore=statement.ignore)


def _drop_lonely_checks(alteration: Alteration) -> None:
    """Drop each CHECK constraint whose columns are all dropped."""
    dropped = {column.name.lower() for column in alteration.dropped_columns}
    if not dropped:
        return
    parse = alteration.work.context.parse_expression

    def is_lonely(check: Check) -> bool:
        names = {name.lower() for name in names_in(parse(check.text))}
        return bool(names) and names <= dropped

    alteration.kept_checks = [check for check in alteration.kept_checks if not is_lonely(check)]


def _install(work: DdlWork, alteration: Alteration, new: Table, *, ignore: bool) -> None:
    old = alteration.old
    new = rebuild.apply(
        work, old, new, renames=alteration.renames, auto_increment=alteration.auto_increment, ignore=ignore,
        force=alteration.rebuilds, purge=alteration.purges,
    )  # fmt: skip
    if alteration.partitions or alteration.placement is not None:
        work.online = None
    new = _partitioned(work, alteration, new)
    if partitions.may_lose_partitions(old, new):
        work.online = None
        work.late_script += must_have_partitions(new, work.context)
    if alteration.renames and not old.temporary:
        here = (old.schema, old.name)
        work.catalog = foreign_keys.rename_in_references(work.catalog, here, here, alteration.renames)
    work.put(new)  # last, because its own foreign keys already have the new names
    if alteration.new_name is not None and alteration.new_name != (old.schema, old.name):
        rename_table(work, ast.TableName(old.name, old.schema), ast.TableName(alteration.new_name[1], alteration.new_name[0]))
    rebuild.check_new_foreign_keys(work, old, new)


def _partitioned(work: DdlWork, alteration: Alteration, new: Table) -> Table:
    """Apply the partition clauses.  They come last, and see the rows as the other actions left them."""
    for action in alteration.partitions:
        new = alter_partitions.altered(work, new, action)
    by = alteration.placement.partition_by if alteration.placement is not None else None
    if isinstance(by, PartitionBy):
        new = partitions.partitioned(new, by, work.context)
        if new.partitioning is not None:
            work.count_rows = f"SELECT count(*) FROM {new.physical}"
            work.late_script += must_have_partitions(new, work.context)
    return new


def _apply_renames(alteration: Alteration) -> None:
    """Update the existing keys, foreign keys and expressions with the new column names."""
    names = alteration.renames
    if not names:
        return
    draft = alteration.draft

    def renamed(name: str) -> str:
        return names.get(name.lower(), name)

    draft.keys = [
        key
        if key.previous is None
        else replace(key, parts=tuple(IndexPart(renamed(part.column), part.length, part.descending) for part in key.parts))
        for key in draft.keys
    ]
    draft.foreign_keys = [
        replace(key, columns=tuple(renamed(name) for name in key.columns)) if key.number else key for key in draft.foreign_keys
    ]
    draft.foreign_keys = [
        replace(key, ref_columns=tuple(renamed(name) for name in key.ref_columns))
        if key.number and is_self_reference(alteration.old, key)
        else key
        for key in draft.foreign_keys
    ]
    context = alteration.work.context
    draft.table = policies.with_policies(
        replace(draft.table, shard_key=tuple(renamed(name) for name in draft.table.shard_key)),
        policies.with_renamed_columns(alteration.old, names, alteration.work.catalog, context),
    )
    draft.table = partitions.renamed(draft.table, names, context)

    def rewrite(text: str) -> tuple[ast.Expr, str]:
        expr = rename_columns(context.parse_expression(text), names)
        return expr, context.deparse(expr)

    for at, column in enumerate(draft.columns):
        if column.number in alteration.redefined:
            continue
        if column.generated:
            draft.columns[at] = replace(column, generated=rewrite(column.generated)[1])
        elif column.default_expr:
            expr, text = rewrite(column.default_expr)
            draft.columns[at] = replace(column, default_expr=text, default_text=expression_default_text(expr, text))
    alteration.kept_checks = [
        Check(renamed(check.name) if check.column else check.name, rewrite(check.text)[1], renamed(check.column), check.enforced)
        for check in alteration.kept_checks
    ]


# ── foreign keys that an ALTER must not break ────────────────────────────────────────────────────────────────────


def _check_foreign_keys(alteration: Alteration, new: Table) -> None:
    old = alteration.old
    others = foreign_keys.other_references(alteration.work.catalog, old)
    renames = alteration.renames
    for key in new.foreign_keys:
        _check_covered(alteration, new, key.columns)
    for _, key in others:
        _check_covered(alteration, new, tuple(renames.get(name.lower(), name) for name in key.ref_columns))
    for column in old.columns:
        changed = next((other for other in new.columns if other.number == column.number), None)
        if changed is None:
            continue
        set_null = [k for k in old.foreign_keys if column.name in k.columns and "SET NULL" in (k.on_delete, k.on_update)]
        if column.nullable and not changed.nullable and set_null:
            raise error("FK_COLUMN_NOT_NULL", column.name, set_null[0].name)
        if column.declared == changed.declared and _same_for_foreign_key(column.sql_type, changed.sql_type):
            continue
        for key in old.foreign_keys:
            if column.name in key.columns:
                raise error("FK_COLUMN_CANNOT_CHANGE_OWN", column.name, key.name)
        for child, key in others:
            if column.name in key.ref_columns:
                raise error("FK_COLUMN_CANNOT_CHANGE", column.name, key.name, f"{child.schema}.{child.name}")


def _check_covered(alteration: Alteration, new: Table, columns: tuple[str, ...]) -> None:
    if foreign_keys.has_index_on(new, columns) or not alteration.dropped_keys:
        return
    raise error("DROP_INDEX_FK", alteration.dropped_keys[0])


def _same_for_foreign_key(old: SqlType, new: SqlType) -> bool:
    if old.kind in CHARS:
        return (old.kind, old.collation) == (new.kind, new.collation) and new.length >= old.length
    if new.members[: len(old.members)] != old.members:
        return False
    return (old.kind, old.unsigned, old.scale) == (new.kind, new.unsigned, new.scale) and (
        old.kind is not Kind.DECIMAL or old.length == new.length
    )


# ── names ────────────────────────────────────────────────────────────────────────────────────────────────────────


def rename_tables(work: DdlWork, statement: ast.RenameTable) -> None:
    for old, new in statement.renames:
        if statement.if_exists and work.find(old) is None:
            work.notes.add("NO_SUCH_TABLE", work.schema_of(old), old.name)
        else:
            rename_table(work, old, new)


def rename_table(work: DdlWork, old: ast.TableName, new: ast.TableName) -> None:
    relation = work.find(old)
    if relation is None:
        raise work.missing(old)
    schema = work.writable_schema(new)
    work.check_name(new.name)
    temporary = isinstance(relation, Table) and relation.temporary  # a temporary and a permanent table may share a name
    if (schema, new.name) in work.temporaries if temporary else work.is_taken(schema, new.name):
        raise error("TABLE_EXISTS", new.name)
    if isinstance(relation, View) and schema != relation.schema:  # its text would name the tables of the other database
        raise error("FORBID_SCHEMA_CHANGE", relation.schema, schema)
    work.remove(relation)
    if not isinstance(relation, Table):
        work.put(replace(relation, schema=schema, name=new.name))
        return
    work.put(under_name(work, relation, schema, new.name))
    if not relation.temporary:
        work.catalog = foreign_keys.rename_in_references(work.catalog, (relation.schema, relation.name), (schema, new.name))


def under_name(work: DdlWork, table: Table, schema: str, name: str) -> Table:
    """Return a table as RENAME TABLE leaves it, apart from the foreign keys that refer to it."""
    if (schema, name) == (table.schema, table.name):
        return table
    prefix = f"{table.name}_ibfk_"
    own = tuple(
        replace(key, name=f"{name}_ibfk_{key.name[len(prefix) :]}") if key.name.startswith(prefix) else key
        for key in table.foreign_keys
    )
    if schema != table.schema:
        policies.check_move(table, work.catalog, work.context)
    own_policies = policies.with_renamed_table(table, name, work.catalog, work.context)
    renamed = replace(triggers.with_renamed_table(table, schema, name), schema=schema, name=name, foreign_keys=own)
    return policies.with_policies(replace(renamed, columns=moved_columns(table, schema, work.context)), own_policies)


def with_column_names(work: DdlWork, table: Table, names: Mapping[int, str]) -> Table:
    """Return a table as RENAME COLUMN leaves it.  `names` has the new names by column number."""
    alteration = Alteration(work, table)
    draft = alteration.draft
    draft.columns = [replace(column, name=names.get(column.number, column.name)) for column in table.columns]
    _apply_renames(alteration)
    indexes = tuple([replace(index, parts=key.parts) for index, key in zip(table.indexes, draft.keys, strict=True)])
    keys, checks = tuple(draft.foreign_keys), tuple(alteration.kept_checks)
    return replace(draft.table, columns=tuple(draft.columns), indexes=indexes, foreign_keys=keys, checks=checks)
