"""Target databases of an import.  They must be new or empty, so that a failed import can be undone."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.importing.target import value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link
from fauna.link.server_kind import is_faunadb

SYSTEM_DATABASE: Final = "mysql"
log = logging.getLogger("fauna")


def holds_accounts(link: Link, database: str) -> bool:
    """Tell whether this is FaunaDB's `mysql` database, which creates no tables and turns a dump's rows into accounts."""
    return database == SYSTEM_DATABASE and is_faunadb(link)


class Databases:
    """The databases that an import writes to.

    add  also allow databases that are not empty; changes to them are not undone
    """

    def __init__(self, link: Link, *, add: bool) -> None:
        self._link = link
        self._add = add
        self.names: set[str] = set()
        self._made: dict[str, str | None] = {}  # the original CREATE DATABASE; None if it did not exist
        self._collations: dict[str, str] = {}  # of the sources of existing databases

    def is_new(self, name: str) -> bool:
        return name in self._made and self._made[name] is None

    def enter(self, name: str) -> None:
        """Record the database's state so that later changes can be undone; raise InterfaceError if it is not empty."""
        if name in self._made or holds_accounts(self._link, name):
            return
        self.names.add(name)
        literal = quote_for_any_mode(name)
        if value_of(self._link, f"SELECT 1 FROM information_schema.schemata WHERE schema_name = {literal}") is None:
            self._made[name] = None
            return
        objects = (
            value_of(self._link, f"SELECT MIN({kind}_name) FROM information_schema.{kind}s WHERE {kind}_schema = {literal}")
            for kind in ("table", "routine", "event")
        )
        inside = next(filter(None, objects), None)
        if inside is not None and not self._add:
            raise InterfaceError(
                0, f"the database {name} already exists and contains {inside}; drop it, or use --add to import into it "
                "(with --add, a failed import is not undone)"
            )  # fmt: skip
        if not self._add:
            self._made[name] = str(next(iter(self._link.run(f"SHOW CREATE DATABASE {quote_name(name)}").rows))[1])

    def expect_collation(self, name: str, collation: str) -> None:
        """Record the default collation that the database has in the source."""
        if not self.is_new(name):
            self._collations[name] = collation

    def kept_collations(self) -> Iterator[str]:
        """Report the existing databases whose default collation differs from the source's."""
        query = "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = "
        for name, collation in self._collations.items():
            if (own := value_of(self._link, query + quote_for_any_mode(name))) not in (None, collation):
                yield f"the existing database {name} keeps its default collation {own} instead of the source's {collation}"

    def take_back(self) -> None:
        """Restore the databases to their original state, as far as that is still possible."""
        for name, definition in self._made.items():
            try:
                self._link.run("ROLLBACK")
                self._link.run("UNLOCK TABLES")  # a dump holds table locks while it inserts
                self._link.run(f"DROP DATABASE IF EXISTS {quote_name(name)}")
                if definition is not None:
                    self._link.run(definition)
            except Error as problem:
                log.warning("the partly imported database %s could not be removed: %s", name, problem.message)
