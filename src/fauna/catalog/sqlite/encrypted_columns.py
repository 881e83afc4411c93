"""SQLite expressions for encrypted columns.  Values are encrypted on write, so rows, indexes and blocks hold only
ciphertext.

    encrypt_(value, name, column, key…)     encrypts for the row with that primary key
    encrypt_again_(before, value, …)        the same for an existing row with an unchanged key; before: the stored value
    encrypt_moved_(before, value, …)        the same for a row whose primary key changed
    encrypt_same_(value, name, column)      encrypts for a DETERMINISTIC column
    decrypt_(value, column, key…)           decrypts in order to compare or copy rows
    find_(value, column)                    the ciphertext of a search value in a DETERMINISTIC column
    refer_(stored, column, other)           converts a DETERMINISTIC column's ciphertext to that of `other`
    reveal_(value, mask, database, table, name, column, key…)   decrypts for a session that may see the value
    shown_(value, is_text, database, table, name)   the same for a value that was plain when it was written
    granted_(value, authority, database, table, name)   the value, if the session or that account may see it; else error 1227
    json_(value, name, schema, table)       validates JSON, which no CHECK could do after encryption

The functions are defined in `access.secrets.column_secrets` and `sql.runtime.statement_callbacks`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from fauna.catalog.literals import quote_name, sqlite_literal
from fauna.catalog.schema import MASK, Column, Table
from fauna.catalog.sqlite.columns import collate_clause
from fauna.sqltypes import CHARS

KeyText = Callable[[Column], str]


def encrypted(table: Table, column: Column, value: str, key: KeyText, function: str = "encrypt_(") -> str:
    """Return the SQL that encrypts `value` for the column.

    key       returns the SQL for a primary key column: its new or its stored value
    function  the function for a column that is not DETERMINISTIC, with its first arguments
    """
    if not column.is_encrypted:
        return value
    if is_json(table, column):
        value = f"json_({', '.join([value, *[str(sqlite_literal(name)) for name in (column.name, table.schema, table.name)]])})"
    name = sqlite_literal(quote_name(column.name))
    if column.is_deterministic:
        return f"encrypt_same_({value}, {name}, '{table.secret_name(column)}')"
    return f"{function}{value}, {name}, {place(table, column, lambda part: looked_for(table, part, key(part)))})"


def assignments(table: Table, values: Mapping[str, str], source: str = "") -> str:
    """Return the SET clause of an UPDATE.  `values` is keyed by physical name; `source` is the row's alias with its dot.

    Ciphertext is bound to the row's primary key, so it is re-encrypted when that key changes.
    """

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
    """Return the SQL for a column's plaintext.  `source` is the row's alias with its dot."""
    text = source + column.physical
    if not column.is_encrypted:
        return text
    return f"decrypt_({text}, {place(table, column, lambda part: source + part.physical)})"


def differs(table: Table, column: Column, value: str, source: str = "") -> str:
    """Return the SQL that tests whether storing `value` changes a column.

    Without DECRYPT every value changes an encrypted column, because the count of changed rows would confirm a guess."""
    test = f"{decrypted(table, column, source)} IS NOT {value}" + (" COLLATE BINARY" if column.sql_type.kind in CHARS else "")
    if not column.is_encrypted or column.is_deterministic:
        return test
    names = ", ".join([str(sqlite_literal(name)) for name in (table.schema, table.name, column.name)])
    return f"({test} OR NOT may_decrypt_({names}))"


def revealed(table: Table, column: Column, source: str) -> str:
    """Return the SQL for a column's plaintext or mask, in the column's collation.  `source` is the row's alias with its dot."""
    bound = place(table, column, lambda part: source + part.physical)
    mask = MASK if column.sql_type.kind in CHARS else None
    shown = ", ".join([str(sqlite_literal(value)) for value in (mask, table.schema, table.name, column.name)])
    return f"reveal_({source}{column.physical}, {shown}, {bound}){collate_clause(column.sql_type)}"


def granted(table: Table, column: Column, source: str, authority: str) -> str:
    """Return the SQL for a column's plaintext in a condition that reads it with the privileges of the account `authority`."""
    whose = ", ".join([str(sqlite_literal(value)) for value in (authority, table.schema, table.name, column.name)])
    return f"granted_({decrypted(table, column, source)}, {whose}){collate_clause(column.sql_type)}"


def looked_for(table: Table, column: Column, value: str) -> str:
    """Return the SQL that the stored `column` is compared with to find `value`."""
    return f"find_({value}, '{table.secret_name(column)}')" if column.is_deterministic else value


def held(source: tuple[Table, Column], stored: str) -> str:
    """Return the SQL for the plaintext of a foreign key column whose stored value is `stored`."""
    table, column = source
    return f"decrypt_({stored}, '{table.secret_name(column)}')" if column.is_encrypted else stored


def referred(source: tuple[Table, Column], value: str, target: tuple[Table, Column]) -> str:
    """Return the SQL for the stored value of `target` that matches the stored `value` of `source` in a foreign key."""
    if not source[1].is_encrypted:
        return value
    names = source[0].secret_name(source[1]), target[0].secret_name(target[1])
    return value if names[0] == names[1] else f"refer_({value}, '{names[0]}', '{names[1]}')"


def place(table: Table, column: Column, key: KeyText) -> str:
    """Return the arguments that a ciphertext is bound to.  `key` returns the SQL for a primary key column."""
    parts = [] if column.is_deterministic else [key(part) for part in key_columns(table)]
    return ", ".join([f"'{table.secret_name(column)}'", *parts])


def key_columns(table: Table) -> Sequence[Column]:
    """Return the columns to which a row's encrypted values are bound."""
    key = table.primary_key
    return [table.by_name[part.column.lower()] for part in key.parts] if key is not None else []


def is_json(table: Table, column: Column) -> bool:
    """Return whether the column accepts only JSON."""
    return any(check.column.lower() == column.name.lower() and check.text == json_check(column.name) for check in table.checks)


def json_check(name: str) -> str:
    """Return the implicit CHECK of a JSON column."""
    return f"json_valid({quote_name(name)})"
