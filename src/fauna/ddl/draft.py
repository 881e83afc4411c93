"""The mutable table definition that CREATE TABLE and ALTER TABLE fill in, and its validation."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import field, replace
from typing import Final

from fauna.catalog.expressions import (
    check_column_qualifiers,
    check_names,
    expression_default_text,
    find_nondeterministic,
    has_subquery,
    names_in,
    with_bare_columns,
    with_sequences_in,
)
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Catalog, Check, Column, ForeignKey, Index, Table
from fauna.ddl import encrypted_columns, foreign_keys, functional_keys, hashed_columns, keys
from fauna.ddl.keys import Key
from fauna.ddl.planned import DdlContext, Notes
from fauna.ddl.sqlite import fulltext_keys
from fauna.errors import error
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.functions import must_be_built_in
from fauna.sql.fulltext.words import Rules

COLUMNS_MAX: Final = 1017  # InnoDB's
ROW_BYTES_MAX: Final = 65_535
_QUALIFIED: Final = "`.`"  # in the text of an expression that names a table


@mutable
class Draft:
    """A table definition under construction.

    table         the name, id and options; `finish` adds the columns, indexes and constraints
    keys          existing and new keys, in order
    foreign_keys  existing and new foreign keys; new ones may be unnamed
    checks        existing and new checks; new ones may be unnamed
    """

    table: Table
    columns: list[Column] = field(default_factory=list)
    keys: list[Key] = field(default_factory=list)
    foreign_keys: list[ForeignKey] = field(default_factory=list)
    checks: list[Check] = field(default_factory=list)

    def find(self, name: str) -> int | None:
        """Return the position of a column, or None."""
        folded = name.lower()
        return next((at for at, column in enumerate(self.columns) if column.name.lower() == folded), None)

    def by_name(self) -> dict[str, Column]:
        return {column.name.lower(): column for column in self.columns}

    def next_number(self) -> int:
        return max([self.table.next_column, *(column.number + 1 for column in self.columns)])


def finish(draft: Draft, catalog: Catalog, context: DdlContext, notes: Notes) -> Table:
    """Validate the draft as a whole and return the table.  `catalog` supplies the parents of foreign keys."""
    _check_columns(draft)
    number = draft.next_number()
    draft.columns, draft.keys = functional_keys.with_hidden_columns(draft.table, draft.columns, draft.keys, number, context)
    named = keys.name_keys(keys.drop_redundant(draft.keys), draft.by_name())
    if sum(key.kind == "PRIMARY" for key in named) > 1:
        raise error("MULTIPLE_PRI_KEY")
    _primary_columns_not_null(draft, named)
    for column in draft.columns:
        if column.invisible and not (column.has_default or column.nullable or column.auto_increment or column.generated):
            raise error("INVISIBLE_WITHOUT_DEFAULT", column.name)
    columns = draft.by_name()
    resolved = keys.resolve_keys(named, columns, notes)
    keys.check_auto_column(draft.columns, resolved)
    keys.note_duplicates(resolved, notes)
    checks = _name_columns_alone(draft, _name_checks(draft, named), context)
    _qualify_sequences(draft, context)
    _check_expressions(draft, checks, columns, context)
    if sum(keys.row_bytes(column) for column in draft.columns if not column.is_functional) > ROW_BYTES_MAX:
        raise error("ROW_SIZE_LIMIT")
    in_keys = [part.column for key in resolved for part in key.parts]
    hashed_columns.check(columns, [*in_keys, *draft.table.shard_key], checks, context)
    table = replace(draft.table, columns=tuple(draft.columns), checks=tuple(checks), next_column=draft.next_number())
    if table.temporary and any(key.kind == "FULLTEXT" for key in resolved):
        raise error("INNODB_NO_FT_TEMP_TABLE")
    table = replace(table, indexes=_indexes(table, resolved, context.words))
    table = replace(table, foreign_keys=_foreign_keys(draft, table, catalog, context))
    encrypted_columns.check(table, catalog, context)
    encrypted_columns.must_decrypt_for_cascades(draft.table, table, context)
    encrypted_columns.warn_of_plain_defaults(draft.table, table, context, notes)
    return table


def _check_columns(draft: Draft) -> None:
    seen: set[str] = set()
    for column in draft.columns:
        if column.name.lower() in seen:
            raise error("DUP_FIELDNAME", column.name)
        seen.add(column.name.lower())
    if len(draft.columns) > COLUMNS_MAX:
        raise error("TOO_MANY_FIELDS")
    if all(column.invisible for column in draft.columns):
        raise error("TABLE_MUST_HAVE_COLUMNS")


def _name_columns_alone(draft: Draft, checks: list[Check], context: DdlContext) -> list[Check]:
    """Remove table qualifiers from the draft's expressions; return the updated checks."""

    def bare(text: str, clause: str, name: str) -> tuple[ast.Expr, str]:
        expr = context.parse_expression(text)
        check_column_qualifiers(expr, draft.table.schema, draft.table.name, clause, name)
        expr = with_bare_columns(expr)
        return expr, context.deparse(expr)

    for at, column in enumerate(draft.columns):
        if _QUALIFIED in column.generated:
            draft.columns[at] = replace(column, generated=bare(column.generated, "GENERATED ALWAYS AS", column.name)[1])
        elif _QUALIFIED in column.default_expr:
            expr, text = bare(column.default_expr, "DEFAULT", column.name)
            draft.columns[at] = replace(column, default_expr=text, default_text=expression_default_text(expr, text))
    return [
        replace(check, text=bare(check.text, "CHECK", check.column or check.name)[1]) if _QUALIFIED in check.text else check
        for check in checks
    ]


def _qualify_sequences(draft: Draft, context: DdlContext) -> None:
    """Bind the sequences of new defaults to the session's database.  In the catalog, a bare name means the table's."""
    if context.database is None or context.database == draft.table.schema:
        return
    had = {(column.number, column.default_expr) for column in draft.table.columns}
    for at, column in enumerate(draft.columns):
        if column.default_expr and (column.number, column.default_expr) not in had:
            written = context.parse_expression(column.default_expr)
            expr = with_sequences_in(written, context.database)
            if expr != written:
                text = context.deparse(expr)
                draft.columns[at] = replace(column, default_expr=text, default_text=expression_default_text(expr, text))


def _primary_columns_not_null(draft: Draft, named: list[Key]) -> None:
    primary = next((key for key in named if key.kind == "PRIMARY"), None)
    for part in primary.parts if primary is not None else ():
        at = draft.find(part.column)
        if at is None or not draft.columns[at].nullable:
            continue
        column = replace(draft.columns[at], nullable=False)
        if column.default_text == "NULL":
            column = replace(column, has_default=False, default_text="")
        draft.columns[at] = column


def _name_checks(draft: Draft, named: list[Key]) -> list[Check]:
    """Name unnamed table checks CONSTRAINT_<n>; raise error 1826 for a duplicate name."""
    taken: set[str] = set()
    uniques = {key.name.lower() for key in named if key.kind == "UNIQUE"}
    for check in draft.checks:
        if not check.column and check.name:
            if check.name.lower() in taken or check.name.lower() in uniques:
                raise error("DUP_CONSTRAINT_NAME", "CHECK", check.name)
            if len(check.name) > NAME_MAX:
                raise error("TOO_LONG_IDENT", check.name)
            taken.add(check.name.lower())
    checks = []
    for check in draft.checks:
        if not check.name:
            number = 1
            while f"constraint_{number}" in taken:
                number += 1
            check = replace(check, name=f"CONSTRAINT_{number}")
            taken.add(check.name.lower())
        checks.append(check)
    return checks


def _check_expressions(draft: Draft, checks: list[Check], columns: Mapping[str, Column], context: DdlContext) -> None:
    before: set[str] = set()
    for column in draft.columns:
        if column.generated:
            expr = context.parse_expression(column.generated)
            _check_functions(expr, "GENERATED ALWAYS AS", column.name)
            _check_generated(expr, column, columns, before)
            _check_unchanging(expr, "GENERATED ALWAYS AS", column.name, context)
        elif column.default_expr:
            expr = context.parse_expression(column.default_expr)
            _check_functions(expr, "DEFAULT", column.name)
            check_names(expr, columns, "DEFAULT")
            _check_default(expr, column, columns, before)
        before.add(column.name.lower())
    for check in checks:
        expr = context.parse_expression(check.text)
        _check_functions(expr, "CHECK", check.name)
        _check_check(expr, check, columns)
        _check_unchanging(expr, "CHECK", check.name, context)


def _check_functions(expr: ast.Expr, clause: str, name: str) -> None:
    for node in walk(expr):
        if isinstance(node, ast.Call):
            must_be_built_in(node, clause, name)


def _check_unchanging(expr: ast.Expr, clause: str, name: str, context: DdlContext) -> None:
    """Raise error 1901 for a nondeterministic function.  MariaDB allows them in VIRTUAL columns; SQLite does not."""
    found = find_nondeterministic(expr)
    if found is not None:
        raise error("GENERATED_FUNCTION_NOT_ALLOWED", context.deparse(found), clause, f"`{name}`")


def _check_generated(expr: ast.Expr, column: Column, columns: Mapping[str, Column], before: set[str]) -> None:
    check_names(expr, columns, "GENERATED ALWAYS AS")
    if has_subquery(expr):
        raise error("GENERATED_FUNCTION_NOT_ALLOWED", "select ...", "GENERATED ALWAYS AS", f"`{column.name}`")
    for name in names_in(expr):
        other = columns[name.lower()]
        if other.generated and name.lower() not in before:
            raise error("UNINITIALIZED_FIELD", column.name, other.name)
        if other.auto_increment and column.stored:
            raise error("GENERATED_FUNCTION_NOT_ALLOWED", "AUTO_INCREMENT", "GENERATED ALWAYS AS", f"`{other.name}`")


def _check_default(expr: ast.Expr, column: Column, columns: Mapping[str, Column], before: set[str]) -> None:
    if has_subquery(expr):
        raise error("GENERATED_FUNCTION_NOT_ALLOWED", "select ...", "DEFAULT", f"`{column.name}`")
    for name in names_in(expr):
        other = columns[name.lower()]
        if other.auto_increment:  # its number is generated after the defaults
            raise error("GENERATED_FUNCTION_NOT_ALLOWED", "AUTO_INCREMENT", "DEFAULT", f"`{other.name}`")
        if other is column or ((other.default_expr or other.generated) and name.lower() not in before):
            raise error("UNINITIALIZED_FIELD", column.name, other.name)


def _check_check(expr: ast.Expr, check: Check, columns: Mapping[str, Column]) -> None:
    if has_subquery(expr):
        raise error("SUBQUERIES_NOT_SUPPORTED", "CHECK")
    check_names(expr, columns, "CHECK")
    for name in names_in(expr):
        if columns[name.lower()].auto_increment:
            raise error("GENERATED_FUNCTION_NOT_ALLOWED", "AUTO_INCREMENT", "CHECK", f"`{columns[name.lower()].name}`")


def _indexes(table: Table, resolved: list[Key], words: Callable[[], Rules]) -> tuple[Index, ...]:
    """Return the indexes with physical names.  Existing indexes keep theirs, and a key that is the rowid has none."""
    bare = replace(table, indexes=tuple(keys.to_index(key, "") for key in resolved))
    by_rowid = bare.rowid_column is not None
    prefix = f"i{table.id}_"
    used = [
        int(key.previous.physical[len(prefix) :])
        for key in resolved
        if key.previous is not None and key.previous.physical.startswith(prefix)
    ]
    number = max(used, default=0)
    indexes = []
    for key in resolved:
        physical = key.previous.physical if key.previous is not None and key.previous.physical.startswith(prefix) else ""
        if key.kind == "PRIMARY" and by_rowid:
            physical = ""
        elif not physical:
            number += 1
            physical = f"{prefix}{number}"
        index = keys.to_index(key, physical)
        if key.kind == "FULLTEXT":
            rules = Rules.load(index.words) if index.words else words()
            if not index.words and key.parser != "ngram":
                rules = replace(rules, ngram=0)
            index = fulltext_keys.with_rules(index, table, rules)
        indexes.append(index)
    return tuple(indexes)


def _foreign_keys(draft: Draft, table: Table, catalog: Catalog, context: DdlContext) -> tuple[ForeignKey, ...]:
    existing = [key for key in draft.foreign_keys if key.number]
    new = [key for key in draft.foreign_keys if not key.number]
    if new and table.temporary:
        raise error("CANT_CREATE_TABLE", table.schema, table.name, *foreign_keys.MALFORMED)
    named = foreign_keys.name_foreign_keys(new, table.name, [*draft.table.foreign_keys, *existing])
    own = {key.name.lower() for key in existing}
    checked = []
    for key in named:
        if key.name.lower() in own:
            raise error("CANT_CREATE_TABLE", table.schema, table.name, *foreign_keys.MALFORMED)
        if catalog.owner_of_key(table.schema, key.name) not in (None, table.name):
            raise error("CANT_CREATE_TABLE", table.schema, table.name, *foreign_keys.DUPLICATE)
        own.add(key.name.lower())
        required = context.foreign_key_checks
        checked.append(foreign_keys.check_foreign_key(table, key, catalog, parent_required=required))
    return (*existing, *checked)
