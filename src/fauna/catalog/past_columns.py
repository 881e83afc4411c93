"""The protection of a column's past values, which follows from what the column is today.  Pure."""

from __future__ import annotations

from typing import Literal

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column, Table

Protection = Literal["ENCRYPTED", "DROPPED", "PASSWORD"]
"""ENCRYPTED needs DECRYPT on today's column, and DROPPED needs it on `*.*`.  Nobody sees a PASSWORD that was not hashed yet."""


def protected_since(then: Table, now: Table) -> dict[int, Protection]:
    """Return, by number, the columns of an earlier definition whose values are better protected today than they were stored."""
    today = {column.number: column for column in now.columns}
    found: dict[int, Protection] = {}
    for was in then.columns:
        column = today.get(was.number)
        if _is_password(was, column, now):
            found[was.number] = "PASSWORD"
        elif column is None:
            found[was.number] = "DROPPED"
        elif column.is_encrypted and not was.secret:
            found[was.number] = "ENCRYPTED"
    passwords = [quote_name(each.name).lower() for each in then.columns if found.get(each.number) == "PASSWORD"]
    for was in then.columns:  # a generated column can read only earlier generated ones
        if was.generated and was.number not in today and any(name in was.generated.lower() for name in passwords):
            found[was.number] = "PASSWORD"
            passwords.append(quote_name(was.name).lower())
    return found


def _is_password(was: Column, column: Column | None, now: Table) -> bool:
    if column is None:  # the catalog does not say which kind of secret a dropped column was
        return not was.secret and was.number in now.dropped_secrets
    return column.is_hashed and not was.is_hashed


def decrypt_place(now: Table, number: int) -> tuple[str, str, str]:
    """Return the database, table and column on which DECRYPT shows a column's past.  Empty names stand for `*.*`."""
    return next(((now.schema, now.name, each.name) for each in now.columns if each.number == number), ("", "", ""))
