"""What a transform knows besides the tree: the two servers, and the definition's place in its database."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from fauna.catalog.charsets import find_collation
from fauna.foreign.tree import Tree

_UNICODE: Final = frozenset({"utf8mb3", "utf8mb4", "ucs2", "utf16", "utf32"})


@dataclass(frozen=True)
class Server:
    """A server, known by its VERSION().  That of a script's source may be unknown, and is then ''."""

    version: str = ""
    is_cluster: bool = False
    has_collation: Callable[[str], bool] = lambda name: find_collation(name) is not None

    @cached_property
    def release(self) -> tuple[int, ...]:
        return tuple(map(int, re.findall(r"\d+", self.version.removeprefix("5.5.5-"))[:2]))

    @property
    def is_faunadb(self) -> bool:
        return "FaunaDB" in self.version

    @property
    def is_other(self) -> bool:
        """Tell whether it is known to be MySQL or MariaDB."""
        return bool(self.version) and not self.is_faunadb

    @property
    def is_mariadb(self) -> bool:
        """Tell whether it has MariaDB's dialect, as FaunaDB does."""
        return "MariaDB" in self.version

    @property
    def is_mysql(self) -> bool:
        return bool(self.version) and not self.is_mariadb

    @property
    def is_mysql_8(self) -> bool:
        return self.is_mysql and self.release >= (8, 0)

    def default_collation(self, charset: str = "utf8mb4") -> str:
        """Return the collation that a character set implies there, or '' if it is the same as in FaunaDB."""
        charset = "utf8mb3" if charset == "utf8" else charset
        if self.is_mariadb:
            return f"{charset}_uca1400_ai_ci" if self.release >= (11, 5) and charset in _UNICODE else ""
        return "utf8mb4_0900_ai_ci" if self.is_mysql_8 and charset == "utf8mb4" else ""


FAUNADB: Final = Server("10.11-MariaDB-FaunaDB")


@dataclass(frozen=True)
class Context:
    """The circumstances of a definition's copy.

    database, into  the database's name in the source and in the target
    collation_of    returns the collation of the definition's "database" or "connection"
    is_key_taken    tells, by table and name, whether another table of the target's database has a foreign key of that name
    sequences       the names of the sequences that are copied with it
    relations       likewise, of the tables and views
    """

    source: Server = Server()
    target: Server = FAUNADB
    database: str = ""
    into: str = ""
    collation_of: Callable[[str], str | None] = lambda scope: None
    is_key_taken: Callable[[str, str], bool] = lambda table, name: False
    sequences: Collection[str] = ()
    relations: Collection[str] = ()


class Note(str):
    """A message about something that is kept, but that the user should review."""


Transform = Callable[[Tree, Context], Iterable[str] | None]
"""A function that edits a tree, and yields a message for each loss, or a `Note`."""
