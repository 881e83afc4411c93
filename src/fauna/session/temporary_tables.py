"""The temporary tables of a session."""

from __future__ import annotations

from fauna.catalog.schema import Table


class TemporaryTables:
    """A session's temporary tables.

    by_name  the tables by schema and lower-case name
    missed   a table is missing because its creation was rolled back (see `ddl.lost_temporary_tables`)
    """

    __slots__ = ("by_name", "missed")

    def __init__(self) -> None:
        self.by_name: dict[tuple[str, str], Table] = {}
        self.missed = False
