"""The metadata poller, which checks the replica group for changed accounts and definitions, and for KILL requests.

The proxy refuses commands of a node whose catalog is outdated.  Polling covers the changes that it does not hear of: those of a
query node that died before telling it.  A node that has failed to poll for STALE_S blocks all statements until it succeeds.
"""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from fauna.errors import FaunaError
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.pool import Pool
from fauna.router.metadata.accounts import ACCOUNTS, GroupAccounts
from fauna.router.metadata.catalog_cache import CatalogCache
from fauna.router.metadata.catalog_store import VERSION
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.global_variables import SETTINGS, GroupSettings
from fauna.router.metadata.kills import KILLS, Kills

log = logging.getLogger("fauna")
STALE_S: Final = 0.9
_ASK_S: Final = 0.25


class Watch:
    def __init__(
        self, control: ControlConnection, pool: Pool, accounts: GroupAccounts, settings: GroupSettings, catalog: CatalogCache,
        kills: Kills,
    ) -> None:  # fmt: skip
        self._control = control
        self._pool = pool
        self._accounts = accounts
        self._settings = settings
        self._catalog = catalog
        self._kills = kills
        self._loop = asyncio.get_running_loop()

    async def run(self) -> None:
        """Poll until cancelled."""
        asked = (
            f"SELECT (SELECT number FROM {ACCOUNTS} WHERE id = 1), (SELECT version FROM {VERSION} WHERE id = 1), "
            f"(SELECT COUNT(*) FROM {KILLS} WHERE {self._kills.wanted}), (SELECT COALESCE(SUM(number), 0) FROM {SETTINGS})"
        )
        while True:
            began = self._loop.time()
            stale = self._loop.call_later(STALE_S - _ASK_S, self._pool.hold)
            try:
                [found] = await self._control.ask(asked)
                accounts, version, kills, settings = [int(number or 0) for number in found]
                await self._accounts.take(accounts)
                if version > self._catalog.loaded.header.version:
                    await self._catalog.reload()
                stale.cancel()
                self._pool.proceed()
                self._pool.threads.allow(began + STALE_S - self._loop.time())
                await self._settings.take(settings)
                if kills:
                    await self._kills.carry_out()
            except (BackendClosed, FaunaError) as problem:
                log.info("could not read the accounts from the primary: %s", problem)
            finally:
                stale.cancel()
            await asyncio.sleep(max(0.05, _ASK_S - (self._loop.time() - began)))
