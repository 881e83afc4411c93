"""Encrypted columns in SQLite's text: a value is encrypted on its way into a row, so that rows, indexes and blocks have no other.

    encrypt_(value, name, column, key…)     for the row of that primary key
    encrypt_again_(before, value, …)        the same for a row that is there, with its own key; before: what the column holds
    encrypt_moved_(before, value, …)        the same for a row that had another primary key
    encrypt_same_(value, name, column)      of a DETERMINISTIC column
    decrypt_(value, column, key…)      for what compares or copies rows
    find_(value, column)               what a DETERMINISTIC column holds for a value that is looked for
    refer_(stored, column, other)      what `other` holds for the value that a DETERMINISTIC column holds
    reveal_(value, mask, database, table, name, column, key…)   decrypted, for whoever may see it
    shown_(value, is_text, database, table, name)   what was plain when it was written, likewise
    granted_(value, authority, database, table, name)   the value, if the session or that account may see it; else error 1227
    json_(value, name, schema, table)  the value, which must be JSON: no CHECK could see it later

The functions are those of `access.secrets.column_secrets` and `sql.runtime.statement_callbacks`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from fauna.catalog.literals import quote_name, sqlite_literal
from fauna.catalog.schema import MASK, Column, Table
from fauna.catalog.sqlite.columns import collate_clause
from fauna.sqltypes import CHARS

KeyText = Callable[[Column], str]


def encrypted(table: Table, column: Column, value: str, key: KeyText, function: str = "encrypt_(") -> str:
    """What the column gets for `value`.  key: the text for a column of the row's primary key, its value or what it holds;
    function: what encrypts what is not DETERMINISTIC, with its first arguments."""
    if not column.is_encrypted:
        return value
    if is_json(table, column):
        value = f"json_({', '.join([value, *[str(sqlite_literal(name)) for name in (column.name, table.schema, table.name)]])})"
    name = sqlite_literal(quote_name(column.name))
    if column.is_deterministic:
        return f"encrypt_same_({value}, {name}, '{table.secret_name(column)}')"
    return f"{function}{value}, {name}, {place(table, column, lambda part: looked_for(table, part, key(part)))})"


def assignments(table: Table, values: Mapping[str, str], source: str = "") -> str:
    """The SET clause of an UPDATE; values: by the columns' physical names.  source: the row's alias, with its dot.

    What is encrypted is bound to the row's primary key: where that changes it is encrypted anew."""

    def key(part: Column) -> str:
        return values.get(part.physical, source + part.physical)

    settings = []
    moves = any(part.physical in values for part in key_columns(table))
    again = "encrypt_moved_" if moves else "encrypt_again_"
    for column in table.columns:
        value = values.get(column.physical)
        if value is None and moves and column.is_encrypted and not column.is_deterministic:
            value = decrypted(table, column, source)
        if value is not None:
            stored = encrypted(table, column, value, key, f"{again}({source}{column.physical}, ")
            settings.append(f"{column.physical} = {stored}")
    return ", ".join(settings)


def decrypted(table: Table, column: Column, source: str = "") -> str:
    """What the column of a row holds; source: the row's alias, with its dot."""
    text = source + column.physical
    if not column.is_encrypted:
        return text
    return f"decrypt_({text}, {place(table, column, lambda part: source + part.physical)})"


def revealed(table: Table, column: Column, source: str) -> str:
    """What the column of a row holds, as text that compares as the column would; source: the row's alias, with its dot."""
    bound = place(table, column, lambda part: source + part.physical)
    mask = MASK if column.sql_type.kind in CHARS else None
    shown = ", ".join([str(sqlite_literal(value)) for value in (mask, table.schema, table.name, column.name)])
    return f"reveal_({source}{column.physical}, {shown}, {bound}){collate_clause(column.sql_type)}"


def granted(table: Table, column: Column, source: str, authority: str) -> str:
    """Return the same for a condition that reads the column on the authority of that account."""
    whose = ", ".join([str(sqlite_literal(value)) for value in (authority, table.schema, table.name, column.name)])
    return f"granted_({decrypted(table, column, source)}, {whose}){collate_clause(column.sql_type)}"


def looked_for(table: Table, column: Column, value: str) -> str:
    """What `column` is compared with to find a value."""
    return f"find_({value}, '{table.secret_name(column)}')" if column.is_deterministic else value


def held(source: tuple[Table, Column], stored: str) -> str:
    """The value that a column of a foreign key holds as `stored`."""
    table, column = source
    return f"decrypt_({stored}, '{table.secret_name(column)}')" if column.is_encrypted else stored


def referred(source: tuple[Table, Column], value: str, target: tuple[Table, Column]) -> str:
    """What the column `target` of a foreign key holds where `source`, the other one, holds `value`."""
    if not source[1].is_encrypted:
        return value
    names = source[0].secret_name(source[1]), target[0].secret_name(target[1])
    return value if names[0] == names[1] else f"refer_({value}, '{names[0]}', '{names[1]}')"


def place(table: Table, column: Column, key: KeyText) -> str:
    """Arguments that say to what a value is bound; key: the text for what a column of the primary key holds."""
    parts = [] if column.is_deterministic else [key(part) for part in key_columns(table)]
    return ", ".join([f"'{table.secret_name(column)}'", *parts])


def key_columns(table: Table) -> Sequence[Column]:
    """To which the values of a row are bound."""
    key = table.primary_key
    return [table.by_name[part.column.lower()] for part in key.parts] if key is not None else []


def is_json(table: Table, column: Column) -> bool:
    """Whether it may hold nothing but JSON."""
    return any(check.column.lower() == column.name.lower() and check.text == json_check(column.name) for check in table.checks)


def json_check(name: str) -> str:
    """The CHECK that a JSON column brings along."""
    return f"json_valid({quote_name(name)})"
