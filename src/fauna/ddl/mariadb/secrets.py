"""The definitions and changes for which MariaDB would have to hash, encrypt or decrypt values, which only query nodes can do."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.schema import Table
from fauna.catalog.sqlite.encrypted_columns import json_check, key_columns
from fauna.ddl.mariadb.definitions import reads_ciphertext
from fauna.ddl.sqlite.rebuild import rewrites_secrets
from fauna.errors import unsupported


def must_keep_secrets(old: Table, new: Table, has_rows: Callable[[str, str], bool]) -> None:
    """Raise error 1235 if stored values would have to be hashed, encrypted or decrypted."""
    if rewrites_secrets(old, new) and has_rows(old.schema, old.name):
        raise unsupported("ALTER TABLE that hashes, encrypts or decrypts existing rows, on a cluster; copy them to a new table")
    known = {column.number for column in old.columns}
    defaults = [column.default_expr for column in new.columns if column.number not in known]
    if any(reads_ciphertext(new, text) for text in defaults) and has_rows(old.schema, old.name):
        raise unsupported(
            "adding a column whose default reads an ENCRYPTED column, on a cluster; "
            "add it without the default, then fill it with UPDATE"
        )


def must_not_need_plaintext(table: Table) -> None:
    """Raise error 1235 for a constraint that MariaDB could enforce only with the keys of ENCRYPTED columns."""
    if any(trigger.mariadb_only for trigger in table.triggers) and any(column.is_encrypted for column in table.columns):
        raise unsupported(
            "an ENCRYPTED column in a table with a trigger that only MariaDB understands (it uses a feature that FaunaDB lacks)"
        )
    for check in table.checks:
        is_json = check.column and check.text == json_check(check.column)  # the query node validates it before encrypting
        if check.enforced and not is_json and reads_ciphertext(table, check.text):
            raise unsupported("a CHECK that names an ENCRYPTED column, on a cluster")
    if any(column.is_encrypted and not column.is_deterministic for column in table.columns):
        bound = {column.name.lower() for column in key_columns(table)}  # ciphertext is bound to the primary key
        if any(key.on_update == "CASCADE" and bound & {name.lower() for name in key.columns} for key in table.foreign_keys):
            raise unsupported("ON UPDATE CASCADE to the primary key of a table with ENCRYPTED columns, on a cluster")
