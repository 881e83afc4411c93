"""The keys of the rows that the source has changed, from its change stream."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.exporting.snapshot import Column
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link

Name = tuple[str, str]
_KEYS_MAX: Final = 500_000  # of all tables; beyond that a table is copied whole
_EVENTS_AT_ONCE: Final = 1000


class ChangedKeys:
    """The changes since its creation, each with the time of the latest.

    keys   the keys of changed rows as literals, by table
    whole  the tables in which any row may have changed
    """

    def __init__(self, link: Link) -> None:
        self._link = link
        self.keys: dict[Name, dict[str, int]] = {}
        self.whole: dict[Name, int] = {}
        self._position = f"{self.now_us()}.0"

    def now_us(self) -> int:
        """Return a time of the commit clock that is above all commits so far, and not above any later one."""
        position = next(iter(self._link.run("CALL fauna.changes(NULL, 1, 0)").rows))[0]
        return int(position.partition(".")[0])

    def read(self, key_columns: Mapping[Name, Sequence[Column]]) -> None:
        """Read at least the changes committed before this call."""
        until_us = self.now_us()
        while int(self._position.partition(".")[0]) < until_us:
            rows = list(self._link.run(f"CALL fauna.changes('{self._position}', {_EVENTS_AT_ONCE}, 0)").rows)
            self._position = rows[-1][0]
            if rows[0][1] is None:
                return
            for _, event in rows:
                self._take(json.loads(event), key_columns)
            while sum(map(len, self.keys.values())) > _KEYS_MAX:
                name = max(self.keys, key=lambda each: len(self.keys[each]))
                self.whole[name] = max(self.keys.pop(name).values())

    def _take(self, event: dict[str, Any], key_columns: Mapping[Name, Sequence[Column]]) -> None:
        name, time_us = (event["source"]["db"], event["source"]["table"]), event["source"]["ts_us"]
        if event["op"] == "ddl":
            raise InterfaceError(0, f"the definition of {'.'.join(name)} changed during the import; run the import again")
        if event["op"] == "t" or name in self.whole or not key_columns[name]:
            self.whole[name] = time_us
            self.keys.pop(name, None)
            return
        for row in filter(None, (event["before"], event["after"])):
            self.keys.setdefault(name, {})[", ".join([_literal(each, row[each.name]) for each in key_columns[name]])] = time_us

    def forget_before(self, name: Name, time_us: int) -> None:
        """Forget the changes of a table that a snapshot opened at `time_us` or later certainly had."""
        if later := {key: at_us for key, at_us in self.keys.pop(name, {}).items() if at_us >= time_us}:
            self.keys[name] = later
        if self.whole.get(name, time_us) < time_us:
            del self.whole[name]


def condition(columns: Sequence[Column], keys: Sequence[str]) -> str:
    names = ", ".join([quote_name(column.name) for column in columns])
    return f"{names} IN ({', '.join(keys)})" if len(columns) == 1 else " OR ".join([f"({names}) = ({key})" for key in keys])


def _literal(column: Column, value: Any) -> str:
    if column.is_binary:
        return f"X'{base64.b64decode(value).hex()}'"
    return str(value) if column.is_number else quote_for_any_mode(value)
