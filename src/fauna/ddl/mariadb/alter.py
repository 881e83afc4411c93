"""ALTER TABLE for MariaDB, as the difference between two definitions.  Columns are matched by number.

MariaDB replicates ALTER TABLE as a statement, so each replica would compute its own values for a column that is added with a
default such as UUID().  Such a column is first added under another name and filled by UPDATE, which is replicated as rows.
The main statement then rebuilds the table, so that a snapshot from before the UPDATE gets error 1412 instead of reading NULL.

Recovery compares SHOW CREATE TABLE, which may be the same after columns have swapped names or one was dropped and added again.
Such a statement also gives AVG_ROW_LENGTH, which InnoDB ignores, a new value.  The marker stays, because removing it would need
the table's metadata lock a second time.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from fauna.catalog.expressions import names_in, rename_columns
from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.literals import quote_name
from fauna.catalog.mariadb import ROW_KEY, has_zoned_expressions
from fauna.catalog.partitions import clause
from fauna.catalog.schema import Column, Table
from fauna.ddl.mariadb import definitions
from fauna.ddl.mariadb.definitions import column_definition, name_of
from fauna.ddl.mariadb.fills import CLOCK_FUNCTIONS, fill_statement, fills_default
from fauna.ddl.mariadb.script import Script, Step
from fauna.ddl.mariadb.server_expressions import Fill
from fauna.ddl.mariadb.system_zone import replicated_check
from fauna.errors import SqlError, unsupported
from fauna.parser import ast, parse_expression
from fauna.parser.deparse import deparse
from fauna.sqltypes import Kind

_MARKER_MAX: Final = (1 << 31) - 1
_STRICT: Final = "sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')"  # a fill could not report its warnings
_IGNORED: Final = " IGNORED"


def alter_table(
    statement: ast.AlterTable, old: Table, new: Table, zone: str, fills: Mapping[int, Fill], version: int | None = None
) -> Script:
    """Return the script that turns `old` into `new`.  `zone` is the session's time zone, and `fills` its `session_fills`.

    version  the stored catalog's, for the marker; None for a copy, which recovery discards"""
    zone = zone if _depends_on_zone(old, new) else "+00:00"
    change = _Change(old, new, zone, fills)
    clauses = [*change.foreign_keys(), *change.keys(), *change.checks(), *change.columns(), *change.options(statement)]
    if (old.schema, old.name) != (new.schema, new.name):
        clauses.append(f"RENAME TO {name_of(new)}")
    elif version is not None and _reuses_names(old, new):
        clauses.append(f"AVG_ROW_LENGTH={version % _MARKER_MAX + 1}")
    if not (clauses or change.partitioning()):
        return Script()
    if change.has_filled and (statement.algorithm in ("INSTANT", "NOCOPY") or statement.lock in ("SHARED", "EXCLUSIVE")):
        raise unsupported_method(statement, "for a column that a cluster fills by UPDATE")
    if change.has_checked_fill:  # MariaDB tests a column's CHECK on the existing rows only when it copies them
        if statement.algorithm == "INPLACE" or statement.lock == "NONE":
            raise unsupported_method(statement, "for a column with a CHECK that a cluster fills by UPDATE")
        statement = replace(statement, algorithm="COPY")
    text = ", ".join([*clauses, *method_clauses(statement)]) + change.partitioning()
    main = Step(f"ALTER {'IGNORE ' * statement.ignore}TABLE {name_of(old)} {text}")
    check = replicated_check() if zone == "SYSTEM" else []
    return Script(main, (*check, *change.prepare), watched=((old.schema, old.name),), time_zone=zone)


def method_clauses(statement: ast.AlterTable) -> list[str]:
    """Return the statement's ALGORITHM and LOCK clauses."""
    return [f"{name}={value}" for name, value in (("ALGORITHM", statement.algorithm), ("LOCK", statement.lock)) if value]


def unsupported_method(statement: ast.AlterTable, case: str) -> SqlError:
    return unsupported(f"{', '.join(method_clauses(statement))} {case}")


def _reuses_names(old: Table, new: Table) -> bool:
    """Tell whether the table keeps all its column names, but one of them passes to another column."""
    before, after = [{column.name.lower(): column.number for column in table.columns} for table in (old, new)]
    return before.keys() == after.keys() and before != after


def _depends_on_zone(old: Table, new: Table) -> bool:
    """Tell whether MariaDB computes or converts values that may depend on the time zone."""
    return converts_timestamps(old, new) or bool(_computed_columns(old, new))


def converts_timestamps(old: Table, new: Table) -> bool:
    """Tell whether a column becomes a TIMESTAMP or stops being one, or an expression may convert the times of existing rows."""
    if has_zoned_expressions(new):  # an ALTER TABLE that copies the table evaluates them again
        return True
    was = {column.number: column.sql_type.kind is Kind.TIMESTAMP for column in old.columns}
    if any(was[each.number] != (each.sql_type.kind is Kind.TIMESTAMP) for each in new.columns if each.number in was):
        return True
    times = {column.number for column in old.columns if column.sql_type.kind is Kind.TIME}
    if any(each.number in times and each.sql_type.kind in (Kind.DATE, Kind.DATETIME) for each in new.columns):
        return True  # a TIME gets the session's current date
    return any(_converts_rows(each, new) for each in _computed_columns(old, new))


def _computed_columns(old: Table, new: Table) -> list[Column]:
    """List the columns whose expression ALTER TABLE evaluates for the first time."""
    before = {column.number: column for column in old.columns}
    renames = {before[each.number].name.lower(): each.name for each in new.columns if each.number in before}

    def is_computed(column: Column) -> bool:
        previous = before.get(column.number)
        if previous is None:
            return bool(column.default_expr or column.generated)
        if not column.generated or column.generated == previous.generated:
            return False
        return not previous.generated or column.generated != _with_names(previous.generated, renames)

    return [column for column in new.columns if is_computed(column)]


def _converts_rows(column: Column, table: Table) -> bool:
    """Tell whether a column's expression converts between local time and an instant other than the present."""
    text = column.default_expr or column.generated
    expr = parse_expression(text)
    if isinstance(expr, ast.Call) and expr.name in CLOCK_FUNCTIONS and not (expr.name == "UNIX_TIMESTAMP" and expr.args):
        return False
    read = [table.column(name) for name in names_in(expr)]
    has_instant = any(each is not None and each.sql_type.kind is Kind.TIMESTAMP for each in (column, *read))
    return has_instant or any(call in text.lower() for call in ("unix_timestamp(", "from_unixtime("))


class _Change:
    """The clauses of one ALTER TABLE.  `prepare` gathers the steps that must precede it."""

    def __init__(self, old: Table, new: Table, zone: str, fills: Mapping[int, Fill]) -> None:
        self.prepare: list[Step] = []
        self.has_filled = self.has_checked_fill = False
        self._old, self._new, self._zone, self._fills = old, new, zone, fills
        self._before = {column.number: column for column in old.columns}
        renamed = [(self._before[each.number].name, each.name) for each in new.columns if each.number in self._before]
        self._renames = {before.lower(): after for before, after in renamed if before != after}
        self._old_names = {after.lower(): before for before, after in renamed}

    def _renamed(self, text: str) -> str:
        """Return an old expression as MariaDB has it once the columns are renamed."""
        return _with_names(text, self._renames) if text and self._renames else text

    # ── columns ──

    def columns(self) -> list[str]:
        old, new = self._old, self._new
        kept = {column.number for column in new.columns}
        clauses = [f"DROP COLUMN {quote_name(column.name)}" for column in old.columns if column.number not in kept]
        unmoved = iter([column.number for column in old.columns if column.number in kept])
        following, place = next(unmoved, None), "FIRST"
        moved: set[int] = set()
        for column in new.columns:
            stays = column.number == following
            moved.add(column.number)
            while following in moved:
                following = next(unmoved, None)
            clauses += self._column(column, "" if stays else place)
            place = f"AFTER {quote_name(column.name)}"
        return [*clauses, *self._row_key(place)]

    def _column(self, column: Column, place: str) -> list[str]:
        definition = column_definition(self._new, column, self._zone)
        previous = self._before.get(column.number)
        if previous is not None:
            if not place and previous.name == column.name and definition == self._old_definition(previous, column.name):
                return []
            name = previous.name
        elif fill := self._fill_for_old_rows(column):
            name = f"fauna_new_{column.number}"
            self._add_filled(name, definitions.column_type(column), fill)
            has_check = any(check.column.lower() == column.name.lower() for check in self._new.checks)
            self.has_checked_fill |= has_check or bool(column.declared_json and column.default_expr)
        else:
            return [f"ADD COLUMN {quote_name(column.name)} {definition} {place}"]
        return [f"CHANGE COLUMN {quote_name(name)} {quote_name(column.name)} {definition} {place}".rstrip()]

    def _old_definition(self, column: Column, name: str) -> str:
        if not self._renames:
            return column_definition(self._old, column, self._zone)
        own = [check for check in definitions.server_checks(self._old) if check.column.lower() == column.name.lower()]
        table = replace(self._new, checks=tuple([replace(each, column=name, text=self._renamed(each.text)) for each in own]))
        renamed = replace(
            column, name=name, generated=self._renamed(column.generated), default_expr=self._renamed(column.default_expr)
        )
        return column_definition(table, renamed, self._zone)

    def _fill_for_old_rows(self, column: Column) -> Fill | None:
        """Return how UPDATE must fill an added column; None if ALTER TABLE can do it."""
        if column.declared_json and not (column.nullable or column.has_default or column.is_encrypted):
            return Fill("'null'")
        if not fills_default(column, self._fills):
            return None
        if not all(map(self._keeps_values, names_in(parse_expression(column.default_expr)))):
            raise unsupported(
                "a nondeterministic default that reads a column that the same ALTER TABLE adds or converts, on a cluster; "
                "use two ALTER TABLE statements"
            )
        text, settings = self._fills.get(column.number, Fill(column.default_expr))
        return Fill(definitions.expression(_with_names(text, self._old_names)), settings)

    def _keeps_values(self, name: str) -> bool:
        """Tell whether a column of the new table has its final values before the main statement runs."""
        column = self._new.by_name[name.lower()]
        old = self._before.get(column.number)
        if old is None or old.sql_type != column.sql_type or self._renamed(old.generated) != column.generated:
            return False
        if old.nullable and not column.nullable or column.auto_increment and not old.auto_increment:
            return False
        return not column.generated or all(map(self._keeps_values, names_in(parse_expression(column.generated))))

    def _row_key(self, place: str) -> list[str]:
        if self._old.row_key == self._new.row_key:
            # The stored default may have plain literals, which these character sets cannot read.
            renews = self._new.row_key and self._new.collation.startswith(("ucs2", "utf16", "utf32", "swe7"))
            return [f"ALTER COLUMN {ROW_KEY} SET DEFAULT ({definitions.ROW_KEY_VALUE})"] * renews
        if self._old.row_key:
            return [f"DROP COLUMN {ROW_KEY}"]
        self._add_filled(f"{ROW_KEY}_new", "binary(16)", Fill(definitions.ROW_KEY_VALUE), strict=False)
        return [f"CHANGE COLUMN {ROW_KEY}_new {ROW_KEY} {definitions.ROW_KEY_COLUMN} {place}"]

    def _add_filled(self, name: str, column_type: str, fill: Fill, *, strict: bool = True) -> None:
        """Add an invisible column.  Its default serves the rows that clients insert while the others are filled."""
        if any(trigger.mariadb_only and trigger.event == "UPDATE" for trigger in self._old.triggers):
            raise unsupported(
                "filling a new column while the table has an UPDATE trigger that only MariaDB understands "
                "(it uses a feature that FaunaDB lacks)"
            )
        table = name_of(self._old)
        undo = f"ALTER TABLE {table} DROP COLUMN IF EXISTS {name}"
        self.has_filled = True
        self.prepare += [
            Step(f"ALTER TABLE {table} ADD COLUMN {name} {column_type} NULL INVISIBLE", undo),
            Step(f"ALTER TABLE {table} ALTER COLUMN {name} SET DEFAULT ({fill.text})"),
            Step(fill_statement(self._old, name, fill.text), settings=", ".join([*[_STRICT] * strict, *fill.settings])),
        ]

    # ── keys and constraints ──

    def keys(self) -> list[str]:
        before, after = _keys(self._old, self._renames), _keys(self._new, {})
        # MariaDB matches a kept key's columns by their old names, and would take an added column that has such a name.
        added = {column.name.lower() for column in self._new.columns if column.number not in self._before}
        displaced = {column.number for column in self._old.columns if column.name.lower() in added}
        before |= {name: ("", ()) for name, (_, numbers) in before.items() if not displaced.isdisjoint(numbers)}
        toggled = [name for name, key in after.items() if name in before and _differ_in_ignored(before[name], key)]
        before |= {name: after[name] for name in toggled}
        dropped = [name for name, key in before.items() if after.get(name) != key]
        return [
            *[f"ALTER INDEX {quote_name(name)} {'' if after[name][0].endswith(_IGNORED) else 'NOT '}IGNORED" for name in toggled],
            *["DROP PRIMARY KEY" if name == "primary" else f"DROP KEY IF EXISTS {quote_name(name)}" for name in dropped],
            *[f"ADD {key[0]}" for name, key in after.items() if before.get(name) != key],
        ]

    def foreign_keys(self) -> list[str]:
        old, new = self._old, self._new
        kept = {key.number for key in old.foreign_keys} & {key.number for key in new.foreign_keys}
        added = [key for key in new.foreign_keys if key.number not in kept]
        clauses = []
        for key in [key for key in old.foreign_keys if key.number not in kept]:
            drop = f"DROP FOREIGN KEY {quote_name(key.name)}"
            if all(each.name.lower() != key.name.lower() for each in added):
                clauses.append(drop)
                continue
            # InnoDB cannot drop and add one name in the same statement.
            again = definitions.foreign_key_definition(old, key).replace(" FOREIGN KEY (", " FOREIGN KEY IF NOT EXISTS (", 1)
            undo = f"SET STATEMENT foreign_key_checks = 0 FOR ALTER TABLE {name_of(old)} ADD {again}"
            self.prepare.append(Step(f"ALTER TABLE {name_of(old)} {drop}", undo))
        in_place = replace(new, schema=old.schema, name=old.name)
        added = [replace(key, ref_schema=old.schema, ref_table=old.name) if is_self_reference(new, key) else key for key in added]
        return [*clauses, *[f"ADD {definitions.foreign_key_definition(in_place, key)}" for key in added]]

    def checks(self) -> list[str]:
        before = {each.name: self._renamed(each.text) for each in definitions.server_checks(self._old) if not each.column}
        after = {each.name: each for each in definitions.server_checks(self._new) if not each.column}
        same = {name for name, check in after.items() if before.get(name) == check.text}
        return [
            *[f"DROP CONSTRAINT {quote_name(name)}" for name in before if name not in same],
            *[f"ADD {definitions.check_definition(check)}" for name, check in after.items() if name not in same],
        ]

    # ── the table as a whole ──

    def options(self, statement: ast.AlterTable) -> list[str]:
        """Return the clauses for the whole table.  Call `columns` first."""
        before = definitions.table_options(self._old)
        written = [action.options for action in statement.actions if isinstance(action, ast.SetTableOptions)]
        rebuilds = any(isinstance(action, ast.RebuildTable) for action in statement.actions) or any(e.engine for e in written)
        changed = [text for name, text in definitions.table_options(self._new).items() if text != before[name]]
        old, new = self._old.auto_column, self._new.auto_column
        if old is not None and new is not None and old.number != new.number:
            # MariaDB would continue the old column's counter, which failed inserts have advanced only on the primary.
            changed += ["AUTO_INCREMENT=1"] * all(each.auto_increment is None for each in written)
        return [*changed, *definitions.written_options(written), *["FORCE"] * (rebuilds or self.has_filled)]

    def partitioning(self) -> str:
        before, after = self._old.partitioning, self._new.partitioning
        if before == after:
            return ""
        known = self._old.by_name
        if after is not None and any(known.get(each.name.lower(), each).number != each.number for each in self._new.columns):
            raise unsupported(  # MariaDB may resolve the clause with the old names
                "a change of the partitioning while a column's name passes to another column, on a cluster; "
                "use two ALTER TABLE statements"
            )
        return " REMOVE PARTITIONING" if after is None else clause(after)


def _with_names(text: str, names: Mapping[str, str]) -> str:
    return deparse(rename_columns(parse_expression(text), names))


def _keys(table: Table, renames: Mapping[str, str]) -> dict[str, tuple[str, tuple[int, ...]]]:
    """Return each index's definition under the new column names, and its column numbers, by lower-case name."""
    keys: dict[str, tuple[str, tuple[int, ...]]] = {}
    if table.row_key:
        name, text = definitions.row_key_index(table)
        keys[name.lower()] = text, ()
    for index in table.indexes:
        columns = [table.by_name[part.column.lower()] for part in index.parts]
        named = [replace(column, name=renames.get(column.name.lower(), column.name)) for column in columns]
        parts = tuple([replace(part, column=column.name) for part, column in zip(index.parts, named, strict=True)])
        text = definitions.key_definition(replace(table, columns=tuple(named)), replace(index, parts=parts))
        keys[index.name.lower()] = text, tuple([column.number for column in columns])
    return keys


def _differ_in_ignored(one: tuple[str, tuple[int, ...]], other: tuple[str, tuple[int, ...]]) -> bool:
    """Tell whether only IGNORED differs, which MariaDB overlooks in an index that is dropped and added again."""
    return one != other and (one[0].removesuffix(_IGNORED), one[1]) == (other[0].removesuffix(_IGNORED), other[1])
