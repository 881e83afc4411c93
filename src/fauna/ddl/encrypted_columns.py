"""DDL restrictions on ENCRYPTED columns: features that need their plaintext values or would copy them elsewhere."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple, NoReturn

from fauna.catalog.expressions import names_in, rename_columns
from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.schema import Catalog, Column, ForeignKey, Table
from fauna.catalog.values import keeps_values
from fauna.ddl.planned import DdlContext, Notes
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.parser.trees import walk
from fauna.sqltypes import SqlType


def must_decrypt_for_alter(old: Table, new: Table, context: DdlContext) -> None:
    """Raise error 1227 if ALTER TABLE would compute with the values of a column on which the account lacks DECRYPT.

    A conversion, a CHECK or a default can copy a value, quote it in an error, or reveal it by failing."""
    hidden = {column.number: column for column in old.columns if column.is_encrypted and not _may_decrypt(old, column, context)}
    if not hidden:
        return
    converted = any(_is_converted(hidden[column.number], column) for column in new.columns if column.number in hidden)
    added = _expressions(new, context) - _expressions(old, context)
    if converted or any(not each.reads.isdisjoint(hidden) for each in added):
        raise error("SPECIFIC_ACCESS_DENIED", DECRYPT)


def must_decrypt_on_purpose(old: Column, new: ast.ColumnDef) -> None:
    """Raise error 1235 if a column would lose ENCRYPTED by omission, as in a migration that does not know the word."""
    if old.is_encrypted and not (new.secret or new.decrypts):
        raise unsupported(f"ALTER TABLE to {old.name} without ENCRYPTED: repeat it, or write NOT ENCRYPTED to decrypt the column")


def must_hide_from_triggers(old: Table, new: Table) -> None:
    """Raise error 1235 if a column that a trigger names becomes HASHED or ENCRYPTED, because the trigger would then fail."""
    plain = {column.number for column in old.columns if not column.secret}
    if secret := {column.name.lower(): column for column in new.columns if column.secret and column.number in plain}:
        from fauna.sql.routines.triggers import body_of

        for trigger in [each for each in new.triggers if not each.mariadb_only]:
            for _, name, _ in body_of(trigger).given:
                if (column := secret.get(name.lower())) is not None:
                    raise unsupported(
                        f"the {column.secret} column {column.name} in the trigger {trigger.name}; change that first"
                    )


def must_decrypt_for_rename(old: Table, new: Table, context: DdlContext) -> None:
    """Raise error 1227 if a new name would bring a secret column under a DECRYPT grant of the account."""
    before = {column.number: column for column in old.columns if column.secret}
    for column in new.columns:
        previous = before.get(column.number)
        if previous is not None and _could_decrypt(new, column, context) and not _may_decrypt(old, previous, context):
            raise error("SPECIFIC_ACCESS_DENIED", DECRYPT)


def must_decrypt_for_policy(table: Table, conditions: Iterable[ast.Expr | None], context: DdlContext) -> None:
    """Raise error 1227 if a new policy condition, which sees plain values, names a column on which the account lacks DECRYPT."""
    names = [node.parts[-1] for each in conditions if each is not None for node in walk(each) if isinstance(node, ast.Name)]
    for column in map(table.column, names):
        if column is not None and column.is_encrypted and not _may_decrypt(table, column, context):
            raise error("SPECIFIC_ACCESS_DENIED", DECRYPT)


def must_decrypt_for_cascades(old: Table, new: Table, context: DdlContext) -> None:
    """Raise error 1227 if a new ON UPDATE CASCADE would copy values that the account cannot decrypt to a column that it can.

    The parent need not exist yet, so the privilege is required by name."""
    had = _cascades_of_secrets(old)
    for key, own, source in [each for place, each in _cascades_of_secrets(new).items() if place not in had]:
        parent = (new.schema, new.name) if is_self_reference(new, key) else (key.ref_schema, key.ref_table)
        if _could_decrypt(new, own, context) and not context.definer_privileges.may_decrypt(*parent, source):
            raise error("SPECIFIC_ACCESS_DENIED", DECRYPT)


def _cascades_of_secrets(table: Table) -> dict[tuple[int, int], tuple[ForeignKey, Column, str]]:
    """List each ENCRYPTED column that a cascade writes, with its key and its source, by the numbers of key and column."""
    return {
        (key.number, own.number): (key, own, source)
        for key in table.foreign_keys if key.on_update == "CASCADE"
        for own, source in zip(map(table.column, key.columns), key.ref_columns, strict=False)
        if own is not None and own.is_encrypted
    }  # fmt: skip


def warn_of_plain_defaults(old: Table, new: Table, context: DdlContext, notes: Notes) -> None:
    """Warn about each default that begins to copy an ENCRYPTED column into a plain one."""
    encrypted = [column for column in new.columns if column.is_encrypted]
    had = {(column.number, column.default_expr, column.secret) for column in old.columns}
    were_encrypted = {column.number for column in old.columns if column.is_encrypted}
    for column in new.columns if encrypted else ():
        if column.default_expr and not column.secret:
            is_new = (column.number, column.default_expr, column.secret) not in had
            named = {name.lower() for name in names_in(context.parse_expression(column.default_expr))}
            for source in encrypted:
                if source.name.lower() in named and (is_new or source.number not in were_encrypted):
                    notes.add("SECRET_IN_PLAIN", column.name, f"{new.name}.{source.name}", level="Warning")


def _may_decrypt(table: Table, column: Column, context: DdlContext) -> bool:
    return context.definer_privileges.may_decrypt(table.schema, table.name, column.name)


def _could_decrypt(table: Table, column: Column, context: DdlContext) -> bool:
    return context.definer_privileges.could_decrypt(table.schema, table.name, column.name)


def _is_converted(old: Column, new: Column) -> bool:
    """Tell whether the values are converted, or become easier to read or to guess."""
    weaker = not new.is_encrypted or new.is_deterministic and not old.is_deterministic
    return weaker or old.declared != new.declared or not keeps_values(old.sql_type, new.sql_type)


class _Expression(NamedTuple):
    """An expression of a table definition, independent of column names.

    target  the number, type and secrecy of the column that stores the result; None for a CHECK
    reads   the numbers of the columns that it names
    """

    target: tuple[int, SqlType, str] | None
    text: str
    reads: frozenset[int]


def _expressions(table: Table, context: DdlContext) -> set[_Expression]:
    """Collect the defaults, generated columns and enforced checks."""
    numbered = {column.name.lower(): f"c{column.number}" for column in table.columns}

    def normalized(target: tuple[int, SqlType, str] | None, text: str) -> _Expression:
        expr = context.parse_expression(text)
        reads = frozenset([column.number for name in names_in(expr) if (column := table.column(name)) is not None])
        return _Expression(target, context.deparse(rename_columns(expr, numbered)), reads)

    found = {normalized(None, each.text) for each in table.checks if each.enforced}
    for column in table.columns:
        if text := column.generated or column.default_expr:
            found.add(normalized((column.number, column.sql_type, column.secret), text))
    return found


def check(table: Table, catalog: Catalog, context: DdlContext) -> None:
    """Raise error 1235 for a feature that is incompatible with the table's ENCRYPTED columns."""
    secret = {column.name.lower(): column for column in table.columns if column.is_encrypted}
    if secret:
        _check_columns(table, secret, context)
    for key in table.foreign_keys:
        parent = table if (key.ref_schema, key.ref_table) == (table.schema, table.name) else (catalog.referenced_by(key))
        referred = [parent.column(name) for name in key.ref_columns] if isinstance(parent, Table) else []
        for name, other in zip(key.columns, referred, strict=False):
            if other is not None and other.is_encrypted != (name.lower() in secret):
                plain, hidden = (name, other.name) if other.is_encrypted else (other.name, name)
                description = (
                    f"'{plain}' would store the values of the ENCRYPTED column '{hidden}' in plain text; make both DETERMINISTIC"
                )
                raise unsupported(f"this foreign key: {description}")


def _check_columns(table: Table, secret: dict[str, Column], context: DdlContext) -> None:
    for column in secret.values():
        if column.auto_increment:
            _refuse("AUTO_INCREMENT", column)
        if column.generated:
            _refuse("GENERATED ALWAYS AS", column)
        if column.on_update_now:
            _refuse("ON UPDATE", column)
    for index in table.indexes:
        for part in index.parts:
            found = secret.get(part.column.lower())
            if found is None:
                continue
            if not found.is_deterministic:
                raise unsupported(
                    f"an index on the ENCRYPTED column '{found.name}', which is not DETERMINISTIC; "
                    "declare it ENCRYPTED DETERMINISTIC to index it"
                )
            if part.length is not None or index.kind not in ("PRIMARY", "UNIQUE", "INDEX"):
                _refuse("a prefix, FULLTEXT or SPATIAL index", found)
    for name in table.shard_key:
        if name.lower() in secret:
            _refuse("PARTITION BY KEY", secret[name.lower()])
    for column in table.columns:
        if column.generated:
            _must_not_name(column, secret, context)


def _must_not_name(column: Column, secret: dict[str, Column], context: DdlContext) -> None:
    for name in names_in(context.parse_expression(column.generated)):
        found = secret.get(name.lower())
        if found is not None:
            description = (
                f"'{column.name}' would store the values of the {found.secret} column '{found.name}' in plain text; use a view"
            )
            raise unsupported(f"this generated column: {description}")


def _refuse(clause: str, column: Column) -> NoReturn:
    raise unsupported(f"{clause} with the {column.secret} column '{column.name}'")
