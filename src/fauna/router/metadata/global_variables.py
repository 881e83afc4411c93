"""SET GLOBAL on a cluster: values are stored in the replica group and apply to new sessions on every query node."""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Mapping
from typing import Any, Final

from fauna.catalog.mariadb import SHARED
from fauna.ddl.mariadb.system_zone import is_same_zone
from fauna.errors import unsupported
from fauna.parser.deparse import quote_string
from fauna.router.metadata.connection import ControlConnection
from fauna.session.variables import GlobalVariables
from fauna.sql.convert import timestamp

log = logging.getLogger("fauna")
SETTINGS: Final = f"{SHARED}.settings"
_PACKET: Final = "max_allowed_packet"
_MADE: Final = (
    f"CREATE TABLE IF NOT EXISTS {SETTINGS} (name VARCHAR(64) PRIMARY KEY, number BIGINT NOT NULL, value LONGTEXT NOT NULL) "
    "CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
)


class GroupSettings:
    """The cluster's global variables on this node.

    number       the count of changes known here
    on_change    is called after the shared values have been loaded
    """

    def __init__(self, control: ControlConnection, variables: GlobalVariables) -> None:
        self.number = 0
        self.on_change: Callable[[], None] = lambda: None
        self._control = control
        self._variables = variables
        self._packet_bytes: int = variables.values[_PACKET]  # as configured; the primary's limit may be lower
        self._primary_packet_bytes = 0

    async def start(self) -> None:
        if not await self._control.ask(f"SHOW TABLES IN {SHARED} LIKE 'settings'"):
            await self._control.ask(_MADE)
        await self._compare_system_zones()
        await self.take(-1)

    async def _compare_system_zones(self) -> None:
        """Keep statements in the zone SYSTEM from passing through if the primary would show other local times."""
        if timestamp.is_utc("SYSTEM"):
            return  # it is sent as an offset
        if not await self._control.ask(f"SELECT 1 FROM DUAL WHERE {is_same_zone()}"):
            log.warning("The data nodes have another system time zone, so statements in the zone SYSTEM cannot pass through")
            self._variables.system_zone = timestamp.OWN_SYSTEM_ZONE

    async def take(self, number: int) -> None:
        """Load the shared values, unless version `number` and the primary's packet limit are already known."""
        if number == self.number and self._primary_packet_bytes == self._control.packet_bytes_max:
            return
        found = await self._control.ask(f"SELECT name, number, value FROM {SETTINGS}")
        values: dict[str, Any] = {name or "": json.loads(value or "null") for name, _, value in found}
        self._primary_packet_bytes = self._control.packet_bytes_max
        values |= self._control.token_sizes  # a planned search must find the words that MariaDB's index has
        self._variables.values |= values | {_PACKET: min(values.get(_PACKET, self._packet_bytes), self._primary_packet_bytes)}
        self.number = sum([int(times or 0) for _, times, _ in found])
        self.on_change()

    async def share(self, changes: Mapping[str, Any]) -> None:
        """Store new values for all nodes, and load them here."""
        limit = self._control.packet_bytes_max
        if changes.get(_PACKET, 0) > limit:
            raise unsupported(f"SET GLOBAL {_PACKET} above the data nodes' {limit} bytes (raise it in their mariadb.cnf first)")
        if not changes.get("local_infile", True):  # the data nodes would still allow it
            raise unsupported("SET GLOBAL local_infile = OFF on a cluster")
        rows = ", ".join([f"({quote_string(name)}, 1, {quote_string(json.dumps(value))})" for name, value in changes.items()])
        await self._control.ask(
            f"INSERT INTO {SETTINGS} VALUES {rows} ON DUPLICATE KEY UPDATE number = number + 1, value = VALUES(value)"
        )
        await self.take(-1)
