"""The changes of ALTER TABLE for which a query node would have to hash or encrypt the existing rows."""

from __future__ import annotations

from collections.abc import Callable

from fauna.catalog.schema import Table
from fauna.ddl.sqlite.rebuild import rewrites_secrets
from fauna.errors import unsupported


def must_keep_secrets(old: Table, new: Table, has_rows: Callable[[str, str], bool]) -> None:
    """Raise error 1235 if stored values would have to be hashed, encrypted or decrypted."""
    if rewrites_secrets(old, new) and has_rows(old.schema, old.name):
        raise unsupported("ALTER TABLE that hashes, encrypts or decrypts existing rows, on a cluster; copy them to a new table")
