"""Execution of ALTER TABLE in SQLite: in place where possible, otherwise by copying the table.

In-place changes are: names, defaults, comments and column order (catalog only); columns appended to an SQLite table with many
rows, or dropped from it (`instant_drop`); indexes; and type changes that keep the stored values.  Any other change creates
t<new id>, copies the rows with the conversions of a strict assignment, and drops the old table.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from fauna.access.secrets.hashed_text import Cost, hash_of
from fauna.catalog.charsets import charset_of
from fauna.catalog.expressions import names_in, rename_columns
from fauna.catalog.foreign_keys import is_enforced_by_query_node, is_self_reference
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import quote_name, sqlite_literal
from fauna.catalog.schema import Check, Column, ForeignKey, ScriptLine, Table
from fauna.catalog.sqlite import columns as sqlite_schema
from fauna.catalog.sqlite.dropped_columns import drop_marker
from fauna.catalog.sqlite.encrypted_columns import decrypted, encrypted, json_check, key_columns, referred
from fauna.catalog.values import has_own_text, implicit_default, keeps_values
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.drop import with_new_id
from fauna.ddl.planned import OnlineCopy, OrderedCopy
from fauna.ddl.sqlite import instant_drop, shadows, tables
from fauna.ddl.sqlite.stored_expressions import compiled_expressions, stored_expression, stored_value, with_time_zone
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.runtime.declared import BYTES_IN, TEXTUAL
from fauna.sqltypes import BLOBS, BYTES, CHARS, DATETIMES, FLOATS, INTEGERS, TEXTS, UBIGINT_TYPE, Kind, SqlType, Stored, varbinary

_VARYING: Final = frozenset({"RAND", "UUID", "UUID_SHORT", "SYS_GUID", "RANDOM_BYTES", "SYSDATE"})
_NOW: Final = re.compile(r"current_timestamp\((\d?)\)")


def apply(
    work: DdlWork,
    old: Table,
    new: Table,
    *,
    renames: Mapping[str, str],
    auto_increment: int | None,
    ignore: bool,
    force: bool = False,
    purge: bool = False,
) -> Table:
    """Add the statements that change the SQLite table to match `new`; return `new` with its final id.

    `force` rebuilds the table, and `purge` does so if it would otherwise hold the values of dropped columns."""
    is_rezoned = new.time_zone != old.time_zone
    new = with_time_zone(work.context, new)
    force = force or is_rezoned and bool(new.time_zone)
    # IGNORE drops the rows that break a new key.  A parent's rows are never dropped.
    ignore = ignore and not work.catalog.children_of(old)
    skips = ignore and not unique_keys(new) <= unique_keys(old)
    if ignore and not skips and _fills_nulls_in_key(old, new):
        ignore = skips = not _keeps_types(old, new)  # MariaDB drops duplicates only while it copies the table
    dropped = instant_drop.dropped_by(old, new)
    may_drop = not dropped or not (ignore or force or purge) and instant_drop.may_stay(work, old, new, dropped)
    in_place = not skips and may_drop and _in_place(work, instant_drop.without(old, dropped), new, renames)
    new = instant_drop.with_dropped(new, dropped) if in_place else new
    force = force or instant_drop.must_purge(work.catalog, new, requested=purge)
    # A change stream names rows by their primary key, so it must repeat them under a new one, as it does after a copy.
    force = force or _key_columns(old) != _key_columns(new)
    if in_place and not force and not _prefers_copy(work, old, new):
        _change_in_place(work, old, new)
        if auto_increment is not None and new.auto_column is not None:
            work.script += tables.raise_auto_increment(new, auto_increment)
        if _retyped(old, new):
            work.count_rows = f"SELECT count(*) FROM {new.physical}"
        return new
    counted = _retyped(old, new) if in_place else ignore or not _keeps_types(old, new)
    number = work.context.copy_id or work.new_id(temporary=new.temporary)
    new = replace(with_new_id(new, number), origin=lineage(old))
    if counted:
        work.count_rows = f"SELECT count(*) FROM {new.physical}"
    work.first_number = auto_increment or 1
    _copy(work, old, new, ignore=ignore)
    condition = "1" if skips else _to_be_numbered(work, old, new)
    if condition:
        work.ordered_copy = OrderedCopy(old, new.id, condition)
    if new.auto_column is not None:
        before = old if old.auto_column is not None and auto_increment is None else None
        work.script += tables.raise_auto_increment(new, auto_increment or 1, before)
    work.script += tables.drop_table(old)
    if not ignore:
        work.script += tables.create_indexes(new)
    return new


def _prefers_copy(work: DdlWork, old: Table, new: Table) -> bool:
    """Tell whether to add or drop columns by copying the table.  A copy would compute generated columns again."""
    is_plain = not any(column.generated for column in old.columns)
    has_other_columns = {column.number for column in new.columns} != {column.number for column in old.columns}
    return has_other_columns and is_plain and work.context.is_cheap_to_copy(old)


def _key_columns(table: Table) -> list[int]:
    key = table.primary_key
    return [table.by_name[part.column.lower()].number for part in key.parts] if key is not None else []


def unique_keys(table: Table) -> set[tuple[tuple[int, SqlType, int | None], ...]]:
    keys = [[(table.by_name[part.column.lower()], part.length) for part in each.parts] for each in table.indexes if each.unique]
    return {tuple([(column.number, column.sql_type, length) for column, length in key]) for key in keys}


def _fills_nulls_in_key(old: Table, new: Table) -> bool:
    """Tell whether a column of a unique key becomes NOT NULL, so that its NULLs become equal values."""
    nullable = {column.number for column in old.columns if column.nullable}
    keyed = {number for key in unique_keys(new) for number, _, _ in key}
    return any(column.number in nullable & keyed and not column.nullable for column in new.columns)


def _to_be_numbered(work: DdlWork, old: Table, new: Table) -> str:
    """Return the condition for the old rows that get an AUTO_INCREMENT value; "" if none can."""
    auto = new.auto_column
    if auto is None:
        return ""
    previous = next((column for column in old.columns if column.number == auto.number), None)
    if previous is None:
        return "1"
    return "" if previous.auto_increment else f"{_given_number(work, f'CAST({previous.physical} AS NUMERIC)')} IS NULL"


def _given_number(work: DdlWork, value: str) -> str:
    """Return `value`, or NULL where it asks for the next AUTO_INCREMENT value."""
    return value if "NO_AUTO_VALUE_ON_ZERO" in work.context.sql_mode else f"nullif({value}, 0)"


def _series(work: DdlWork) -> tuple[int, int, int]:
    """Return the step and offset of the AUTO_INCREMENT series for existing rows, and how many values `first_number` skips."""
    step, offset = work.context.auto_increment
    offset = offset if offset <= step else 1
    return step, offset, max(-((offset - work.first_number) // step), 0)


def _numbered(work: DdlWork, old: Table, value: str) -> str:
    """Return `value`, or the next number after the greatest before it."""
    given, order = _given_number(work, value), _order(old).strip()
    step, offset, skipped = _series(work)
    counted = (
        f"SELECT rowid AS id, row_number() OVER ({order}) AS at, {given} AS given, sum({given} IS NULL) OVER ({order}) AS made "
        f"FROM {old.physical}"
    )
    passed = f"max({skipped}, coalesce(max((given - {offset} + {step}) / {step} - made) OVER (ORDER BY at), 0))"
    numbers = f"SELECT id, {offset} + {step} * (made - 1 + {passed}) AS number FROM ({counted})"
    return f"coalesce({given}, (SELECT number FROM ({numbers}) WHERE id = {old.physical}.rowid))"


def _keeps_types(old: Table, new: Table) -> bool:
    """Return whether MariaDB rebuilds in place and reports 0 rows, as for a primary key, NULL, defaults, checks and indexes."""
    before = {column.number: column for column in old.columns}
    for column in new.columns:
        previous = before.get(column.number)
        if previous is None or (previous.sql_type, previous.declared) != (column.sql_type, column.declared):
            return False
        if previous.generated != column.generated or previous.auto_increment != column.auto_increment:
            return False
        if column.sql_type.kind is Kind.TIMESTAMP and previous.nullable and not column.nullable:
            return False
    return set(new.checks) <= set(old.checks) and (old.primary_key is None or new.primary_key is not None)


def _retyped(old: Table, new: Table) -> bool:
    """Return whether a column change makes MariaDB copy the table and report the row count."""
    before = {column.number: column.sql_type for column in old.columns}
    return any(_copied(before[column.number], column.sql_type) for column in new.columns if column.number in before)


def _copied(old: SqlType, new: SqlType) -> bool:
    if old.kind is not new.kind or old.unsigned != new.unsigned:
        return True
    return new.kind is Kind.DECIMAL and (old.length, old.scale) != (new.length, new.scale)


# ── in place ─────────────────────────────────────────────────────────────────────────────────────────────────────


def _in_place(work: DdlWork, old: Table, new: Table, renames: Mapping[str, str]) -> bool:
    """Tell whether SQLite's table can become `new`, which has all columns of `old`."""
    if (old.rowid_column and old.rowid_column.number) != (new.rowid_column and new.rowid_column.number):
        return False
    if not _keeps_places(old, new):
        return False
    before = {column.number: column for column in old.columns}
    for column in new.columns:
        previous = before.get(column.number)
        if previous is None:
            if not _addable(column):
                return False
        elif not _same_storage(work, previous, column, renames):
            return False
    # SQLite does not say which CHECK of an added column the old rows fail.
    return len(added_checks(old, new)) <= 1 and _same_checks(work, old, new, renames) and _same_expressions(work, old, new)


def _same_expressions(work: DdlWork, old: Table, new: Table) -> bool:
    """Tell whether the generated columns and checks of `old` compile to the same SQL under the new definitions.

    That SQL depends on the columns that it reads: on their members, widths, ranges and defaults."""
    after = {column.number: column for column in new.columns}

    def redefined(column: Column) -> Column:
        changed = after[column.number]
        reads_columns = changed.default_expr and any(names_in(work.context.parse_expression(changed.default_expr)))
        # A default that reads columns may use their new names, which the old table does not have.
        default_expr = column.default_expr if reads_columns else changed.default_expr
        return replace(changed, name=column.name, generated=column.generated, default_expr=default_expr)

    altered = replace(old, columns=tuple(map(redefined, old.columns)))
    return altered == old or compiled_expressions(work.context, altered) == compiled_expressions(work.context, old)


def added_checks(old: Table, new: Table) -> list[Check]:
    """Return the checks of added columns that old rows may fail."""
    numbers = {column.number for column in old.columns}
    owned = [(check, new.by_name[check.column.lower()]) for check in new.checks if check.column]
    return [
        check for check, column in owned
        if column.number not in numbers
        and (check.text != json_check(column.name) or column.default is not None or column.generated)
    ]  # fmt: skip


def _keeps_places(old: Table, new: Table) -> bool:
    """Return whether the key columns to which encrypted values are bound stay the same."""
    if not _has_bound_values(old):
        return True
    before, after = key_columns(old), key_columns(new)
    return [(column.number, column.secret) for column in before] == [(column.number, column.secret) for column in after] and all(
        keeps_values(one.sql_type, other.sql_type)
        and one.declared == other.declared
        and one.auto_increment >= other.auto_increment
        for one, other in zip(before, after, strict=True)
    )


def _has_bound_values(table: Table) -> bool:
    """Return whether the table has ciphertext that is bound to the primary key."""
    return any(column.is_encrypted and not column.is_deterministic for column in table.columns)


def _addable(column: Column) -> bool:
    if column.generated:
        return not column.stored
    if column.is_encrypted and not (column.nullable and column.default is None and not column.default_expr):
        return False  # each row has a value of its own
    return not column.auto_increment and (not column.default_expr or _is_now(column))


def _is_now(column: Column) -> bool:
    """Tell whether the column's default is the current time, with the column's own type and precision."""
    found, sql_type = _NOW.fullmatch(column.default_expr), column.sql_type
    return found is not None and sql_type.kind in (Kind.DATETIME, Kind.TIMESTAMP) and int(found[1] or 0) >= sql_type.scale


def _same_storage(work: DdlWork, old: Column, new: Column, renames: Mapping[str, str]) -> bool:
    if sqlite_schema.storage_class(old.sql_type) != sqlite_schema.storage_class(new.sql_type):
        return False
    if sqlite_schema.collate_clause(old.sql_type) != sqlite_schema.collate_clause(new.sql_type):
        return False
    if old.secret != new.secret or new.declared not in ("", old.declared):
        return False
    if old.nullable != new.nullable or bool(old.generated) != bool(new.generated) or old.stored != new.stored:
        return False
    if new.auto_increment and not old.auto_increment:
        return False
    if new.generated and (_renamed(work, old.generated, renames) != new.generated or old.sql_type != new.sql_type):
        return False
    return keeps_values(old.sql_type, new.sql_type)


def _renamed(work: DdlWork, text: str, renames: Mapping[str, str]) -> str:
    if not renames:
        return text
    return work.context.deparse(rename_columns(work.context.parse_expression(text), renames))


def _same_checks(work: DdlWork, old: Table, new: Table, renames: Mapping[str, str]) -> bool:
    """Return whether the table checks and the checks of existing columns are unchanged."""
    numbers = {column.number for column in old.columns}

    def key(table: Table, check: Check, text: str) -> tuple[object, str, bool]:
        column = table.column(check.column) if check.column else None
        return (column.number if column is not None else check.name), text, check.enforced

    before = {key(old, check, _renamed(work, check.text, renames)) for check in old.checks}
    after = {key(new, check, check.text) for check in new.checks}
    return {item for item in after if not isinstance(item[0], int) or item[0] in numbers} == before


def _change_in_place(work: DdlWork, old: Table, new: Table) -> None:
    before = {index: tables.create_index(old, index) for index in old.indexes if index.physical}
    after = {index.physical: tables.create_index(new, index) for index in new.indexes if index.physical}
    for index, lines in before.items():
        if after.get(index.physical) != lines:
            work.script += tables.drop_index(index)
    numbers = {column.number for column in old.columns}
    added: dict[str, str] = {}
    for column in sorted(new.columns, key=lambda each: each.number):
        if column.number not in numbers:
            value = None if column.generated else _value_for_old_rows(work, column)
            work.script.append(tables.add_column(new, column, value, work.context))
            added[column.physical] = sqlite_literal(value)
    if new.dropped_columns != old.dropped_columns and not added:  # an added column begins new row versions too
        work.script.append((drop_marker(new), ()))
    had = {index.physical: lines for index, lines in before.items()}
    built = [index for index in new.indexes if index.physical and had.get(index.physical) != after[index.physical]]
    for index in reversed(built):
        work.script += after[index.physical]
    if built and not added_checks(old, new) and shadows.copies_row_by_row(old, new):
        work.online = OnlineCopy(old, partial(shadows.of_indexes, work.context, old, new, built, added))


def _value_for_old_rows(work: DdlWork, column: Column) -> int | float | str | bytes | None:
    """Return the value that an added column has in existing rows."""
    if _is_now(column):
        return _now(work, column)
    if column.has_default and not column.default_expr:
        return _hashed(column, column.default)
    if column.declared_json and not column.nullable:
        return "null"  # as in MySQL: the empty text is no JSON
    return None if column.nullable else implicit_default(column)


def _now(work: DdlWork, column: Column) -> str:
    """Return the time of the statement as a DATETIME or TIMESTAMP column stores it."""
    now = work.context.now_utc if column.sql_type.kind is Kind.TIMESTAMP else work.context.now_local or work.context.now_utc
    scale = column.sql_type.scale
    return now[:19] + ("." + now[20 : 20 + scale].ljust(scale, "0") if scale else "")


def _hashed(column: Column, value: Stored) -> Stored:
    """Return the value, hashed if the column is HASHED."""
    return hash_of(str(value), Cost()) if column.is_hashed and value is not None else value


# ── copy ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def _copy(work: DdlWork, old: Table, new: Table, *, ignore: bool) -> None:
    before = {column.number: column for column in old.columns}
    values = {each.physical: rebuilt_value(work, old, new, each, before) for each in new.columns if not each.generated}
    start = len(work.script)
    work.script += _null_guard(work, old, new, before)
    work.script.append(tables.create_table(new, work.context))
    if ignore:
        work.script += tables.create_indexes(new)
    copy = (shadows.copy_statement(old, new, values, "INSERT OR IGNORE" if ignore else "INSERT") + _order(old), ())
    work.script.append(copy)
    if shadows.copies_row_by_row(old, new) and not (ignore or _to_be_numbered(work, old, new) or rewrites_secrets(old, new)):
        work.online = OnlineCopy(old, partial(shadows.of_rebuild, work.context, old, new, values, work.script[start:]))


def _order(old: Table) -> str:
    """Return ORDER BY the clustered key, so that rows are numbered and checked in InnoDB's order."""
    key = old.clustered_key
    if key is None:
        return " ORDER BY rowid"
    names = ["rowid"] if old.rowid_column is not None else [old.by_name[part.column.lower()].physical for part in key.parts]
    return " ORDER BY " + ", ".join(name + " DESC" * part.descending for name, part in zip(names, key.parts, strict=True))


def _null_guard(work: DdlWork, old: Table, new: Table, before: Mapping[int, Column]) -> list[ScriptLine]:
    """Stop at the first NULL in a column that becomes NOT NULL, saying in which row it is.

    For the rowid it is needed besides: SQLite would give a NULL there a number."""
    script: list[ScriptLine] = []
    if not work.context.strict:
        return script
    for column in new.columns:
        previous = before.get(column.number)
        if previous is None or column.nullable or not previous.nullable or column.auto_increment or previous.generated:
            continue
        if column.sql_type.kind is Kind.TIMESTAMP:  # NULL becomes the current time
            continue
        guard = f"null{new.id}_{column.number}_guard"
        numbered = f"SELECT row_number() OVER ({_order(old).strip()}) AS at, {previous.physical} AS value FROM {old.physical}"
        script += [
            (f"CREATE TABLE {guard} (at INTEGER) STRICT", ()),
            (
                f"CREATE TRIGGER {guard}_t BEFORE INSERT ON {guard} BEGIN "
                f"SELECT RAISE(ABORT, 'null:{new.id}.{column.physical}:' || NEW.at); END",
                (),
            ),
            (f"INSERT INTO {guard} SELECT min(at) FROM ({numbered}) WHERE value IS NULL HAVING min(at) IS NOT NULL", ()),
            (f"DROP TABLE {guard}", ()),
        ]
    return script


def rebuilt_value(work: DdlWork, old: Table, new: Table, column: Column, before: Mapping[int, Column]) -> str:
    """Return the SQL that copies a ciphertext, or re-encrypts the value if necessary."""
    previous = before.get(column.number)
    if previous is not None and keeps_ciphertext(old, new, previous, column):
        return previous.physical
    value = copied_value(work, old, new, column, previous)
    function = "encrypt_("
    if previous is not None and previous.is_encrypted and not previous.is_deterministic:  # its history is shredded with its key
        function = f"{'encrypt_again_' if _keeps_places(old, new) else 'encrypt_moved_'}({previous.physical}, "
    return encrypted(new, column, value, lambda part: copied_value(work, old, new, part, before.get(part.number)), function)


def keeps_ciphertext(old: Table, new: Table, previous: Column, column: Column) -> bool:
    if not previous.is_encrypted or previous.secret != column.secret:
        return False
    same = old.secret_name(previous) == new.secret_name(column) if column.is_deterministic else _keeps_places(old, new)
    return same and keeps_values(previous.sql_type, column.sql_type) and (column.nullable or not previous.nullable)


def rewrites_secrets(old: Table, new: Table) -> bool:
    """Tell whether ALTER TABLE hashes, encrypts or decrypts a value in each row."""
    before = {column.number: column for column in old.columns}
    for column in new.columns:
        previous = before.get(column.number)
        if previous is None:
            if column.is_encrypted and not _addable(column):
                return True
            if column.is_hashed and (column.default is not None or not column.nullable):
                return True
        elif previous.is_encrypted or column.is_encrypted:
            if not keeps_ciphertext(old, new, previous, column):
                return True
        elif column.is_hashed and not previous.is_hashed:
            return True
    return False


def copied_value(work: DdlWork, old: Table, new: Table, column: Column, previous: Column | None) -> str:
    if previous is None:
        return _added_value(work, old, new, column)
    text, source = _read_for(work, old, previous, column.sql_type)
    is_parsed = column.declared in TEXTUAL and source.kind in BYTES | CHARS  # `declared` reads any string as a UUID or an address
    if not is_parsed and not keeps_values(source if previous.declared else previous.sql_type, column.sql_type):
        text = stored_value(work.context, source, text, column)
    if column.is_hashed and not previous.is_hashed:  # existing hashes are kept as password hashes
        text = f"hash_of({text}, {sqlite_literal(quote_name(column.name))}, 1)"
        work.hashes = True
    if column.declared and column.declared != previous.declared:
        place = ", ".join(str(sqlite_literal(part)) for part in (column.declared, new.schema, new.name, column.name))
        text = f"declared({text}, {place})"
    if column.auto_increment and not previous.auto_increment:
        return _numbered(work, old, text)
    if column.nullable or not previous.nullable:
        return text
    zero = 0 if column.sql_type.kind is Kind.ENUM else implicit_default(column)  # the empty value, not the first member
    return _without_null(work, column, text, zero)


def _without_null(work: DdlWork, column: Column, text: str, zero: Stored) -> str:
    """Replace NULL for a NOT NULL column: by the current time in a TIMESTAMP, and outside strict mode by `zero`."""
    if column.sql_type.kind is Kind.TIMESTAMP:
        return f"coalesce({text}, {sqlite_literal(_now(work, column))})"
    if not work.context.strict:
        return f"coalesce({text}, null_for({sqlite_literal(column.name)}, {sqlite_literal(_hashed(column, zero))}))"
    return text


def _read_for(work: DdlWork, old: Table, previous: Column, target: SqlType) -> tuple[str, SqlType]:
    """Return the SQL and the type of a column's value as ALTER TABLE reads it for another type; an assignment reads otherwise."""
    text, source = decrypted(old, previous), previous.sql_type

    def computed(function: str) -> tuple[str, SqlType]:
        call = work.context.parse_expression(f"{function}({quote_name(previous.name)})")
        if not previous.is_encrypted:
            return work.context.compile_expression(old, call)
        columns = tuple([replace(each, secret="") if each is previous else each for each in old.columns])
        sql, result = work.context.compile_expression(replace(old, columns=columns), call)
        return f"(SELECT {sql} FROM (SELECT {text} AS {previous.physical}))", result

    if has_own_text(source) and target.kind in CHARS | BYTES or source.kind is Kind.BIT and target.kind in TEXTS | BLOBS:
        return computed("CONCAT")
    if source.kind in FLOATS and target.kind in DATETIMES:  # 0.5 and 128 are then no dates
        return computed("CONCAT")
    if source.kind in FLOATS | {Kind.DECIMAL} and target.kind in (Kind.BIT, Kind.ENUM, Kind.SET):
        return computed("ROUND")
    if source.kind in CHARS | BYTES and target.kind in INTEGERS:
        return f"leading_integer({text})", source
    if source.kind in CHARS | BYTES and target.kind is Kind.BIT:
        return work.context.store_expression(source, UBIGINT_TYPE, f"leading_integer({text})", previous.name), UBIGINT_TYPE
    is_shorter = source.kind is target.kind is Kind.VARCHAR and target.length < source.length
    if is_shorter and charset_of(source.collation) is charset_of(target.collation):
        return f"shortened({text}, {target.length}, {sqlite_literal(previous.name)})", source
    if previous.declared in TEXTUAL and target.kind in BYTES:
        return f"declared_bytes({text}, '{previous.declared}')", varbinary(BYTES_IN[previous.declared])
    return text, source


def _added_value(work: DdlWork, old: Table, new: Table, column: Column) -> str:
    if column.auto_increment:
        step, offset, skipped = _series(work)
        return f"{offset} + {step} * (row_number() OVER ({_order(old).strip()}) - 1 + {skipped})"
    if column.default_expr and not _is_now(column):
        text = _over_new_row(work, old, new, column.default_expr, column)
        return text if column.nullable else _without_null(work, column, text, implicit_default(column))
    return sqlite_literal(_value_for_old_rows(work, column))


def _varies(work: DdlWork, column: Column) -> bool:
    """Tell whether the column's default has another value each time it is computed."""
    parts = walk(work.context.parse_expression(column.default_expr)) if column.default_expr else ()
    return any(isinstance(part, ast.NextValue) or isinstance(part, ast.Call) and part.name in _VARYING for part in parts)


def _over_new_row(work: DdlWork, old: Table, new: Table, text: str, column: Column) -> str:
    """Compile an expression for `column` that names columns of the new row, which may be added or converted."""
    before = {each.number: each for each in old.columns}
    values = []
    for name in dict.fromkeys(name.lower() for name in names_in(work.context.parse_expression(text))):
        named = new.by_name[name]
        if named.number not in before and _varies(work, named):  # it would be computed a second time
            raise unsupported(
                f"adding '{named.name}' together with '{column.name}', which refers to it; use two ALTER TABLE statements"
            )
        if named.generated:
            values.append(f"{_over_new_row(work, old, new, named.generated, named)} AS {named.physical}")
        elif (value := rebuilt_value(work, old, new, named, before)) != named.physical:
            values.append(f"{value} AS {named.physical}")
    sql = stored_expression(work.context, new, text, column)
    return f"(SELECT {sql} FROM (SELECT {', '.join(values)}))" if values else sql


# ── foreign keys added to a table with rows ──────────────────────────────────────────────────────────────────────


def check_new_foreign_keys(work: DdlWork, old: Table, new: Table) -> None:
    """Make the script fail, after the triggers are created, with the trigger's own message if a row has no parent.

    RAISE exists only in triggers, hence the one-row table with a trigger of its own.
    """
    if not work.context.foreign_key_checks:
        return
    had = {key.number for key in old.foreign_keys}
    for key in new.foreign_keys:
        if key.number not in had:
            work.count_rows = f"SELECT count(*) FROM {new.physical}"
            work.late_script += _orphan_check(work, new, key)


def _orphan_check(work: DdlWork, table: Table, key: ForeignKey) -> list[ScriptLine]:
    parent = table if is_self_reference(table, key) else work.catalog.referenced_by(key)
    if not isinstance(parent, Table) or is_enforced_by_query_node(work.catalog, table, key):
        return []
    pairs = [
        (child, target)
        for child, target in ((table.column(a), parent.column(b)) for a, b in zip(key.columns, key.ref_columns, strict=True))
        if child is not None and target is not None
    ]
    present = " AND ".join(f"child.{child.physical} IS NOT NULL" for child, _ in pairs)
    found = " AND ".join(
        f"parent.{target.physical} = {referred((table, child), f'child.{child.physical}', (parent, target))}"
        for child, target in pairs
    )
    guard = f"fk{table.id}_{key.number}_guard"
    return [
        (f"CREATE TABLE {guard} (orphan INTEGER) STRICT", ()),
        (
            f"CREATE TRIGGER {guard}_t BEFORE INSERT ON {guard} BEGIN "
            f"SELECT RAISE(ABORT, 'fk:child:{table.id}.{key.number}'); END",
            (),
        ),
        (
            f"INSERT INTO {guard} SELECT 1 FROM {table.physical} AS child WHERE {present} "
            f"AND NOT EXISTS (SELECT 1 FROM {parent.physical} AS parent WHERE {found}) LIMIT 1",
            (),
        ),
        (f"DROP TABLE {guard}", ()),
    ]
