"""Databases that an import may fill: new or empty ones, which are as before when it fails."""

from __future__ import annotations

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.importing.target import value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link


class Databases:
    """add: databases that hold something may be written to as well; then nothing is taken back."""

    def __init__(self, link: Link, *, add: bool) -> None:
        self._link = link
        self._add = add
        self._made: dict[str, str | None] = {}  # how it was made before; None: it was not there

    @property
    def names(self) -> list[str]:
        return list(self._made)

    def enter(self, name: str) -> None:
        """Whatever is done to this database from now on can be taken back.  InterfaceError when it holds something."""
        if name in self._made:
            return
        literal = quote_for_any_mode(name)
        if value_of(self._link, f"SELECT 1 FROM information_schema.schemata WHERE schema_name = {literal}") is None:
            self._made[name] = None
            return
        inside = value_of(self._link, f"SELECT MIN(table_name) FROM information_schema.tables WHERE table_schema = {literal}")
        if inside is not None and not self._add:
            raise InterfaceError(
                0, f"the database {name} is there already, and holds {inside}: drop it, or --add lets the import change it "
                "(then an error leaves what was done before it)"
            )  # fmt: skip
        if not self._add:
            self._made[name] = str(next(iter(self._link.run(f"SHOW CREATE DATABASE {quote_name(name)}").rows))[1])

    def take_back(self) -> None:
        """As it was before; what cannot be done any more is left."""
        for name, definition in self._made.items():
            try:
                self._link.run(f"DROP DATABASE IF EXISTS {quote_name(name)}")
                if definition is not None:
                    self._link.run(definition)
            except Error:
                return
