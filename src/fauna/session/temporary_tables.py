"""The temporary tables of a session."""

from __future__ import annotations

import itertools
from typing import Final

from fauna.catalog.schema import Table

_versions: Final = itertools.count(1)


class TemporaryTables:
    """A session's temporary tables.

    version      identifies these definitions among those of all sessions, for the plan cache
    uncommitted  the open transaction has created a table in the engine (see `ddl.lost_temporary_tables`)
    may_be_lost  a rollback has followed, and no write has checked the tables since
    """

    __slots__ = ("_by_name", "may_be_lost", "uncommitted", "version")

    def __init__(self) -> None:
        self._by_name: dict[tuple[str, str], Table] = {}
        self.version = 0
        self.uncommitted = self.may_be_lost = False

    @property
    def by_name(self) -> dict[tuple[str, str], Table]:
        """The tables by schema and name."""
        return self._by_name

    @by_name.setter
    def by_name(self, tables: dict[tuple[str, str], Table]) -> None:
        self._by_name, self.version = tables, next(_versions)

    def rolled_back(self) -> None:
        """Note a rollback, of the whole transaction or to a savepoint."""
        self.may_be_lost = self.may_be_lost or self.uncommitted
