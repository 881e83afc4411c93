"""The metadata poller, which checks the replica group for changed accounts and definitions, and for KILL requests.

A node that has failed to poll for STALE_S blocks all statements until it succeeds, so a REVOKE or a new row policy applies
everywhere within that time.
"""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from fauna.errors import FaunaError
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.pool import Pool
from fauna.router.metadata.accounts import ACCOUNTS, GroupAccounts
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.global_variables import SETTINGS, GroupSettings
from fauna.router.metadata.kills import KILLS, Kills
from fauna.router.metadata.schema_log import LOG, POLICY_CHANGES, SchemaLog

log = logging.getLogger("fauna")
STALE_S: Final = 0.9
_ASK_S: Final = 0.25


class Watch:
    def __init__(
        self, control: ControlConnection, pool: Pool, accounts: GroupAccounts, settings: GroupSettings, definitions: SchemaLog,
        kills: Kills,
    ) -> None:  # fmt: skip
        self._control = control
        self._pool = pool
        self._accounts = accounts
        self._settings = settings
        self._definitions = definitions
        self._kills = kills
        self._loop = asyncio.get_running_loop()
        self._reading: asyncio.Task[None] | None = None

    async def run(self) -> None:
        """Poll until cancelled."""
        asked = (
            f"SELECT (SELECT number FROM {ACCOUNTS} WHERE id = 1), (SELECT COALESCE(MAX(number), 0) FROM {LOG}), "
            f"(SELECT COUNT(*) FROM {KILLS} WHERE {self._kills.wanted}), (SELECT COALESCE(SUM(number), 0) FROM {SETTINGS}), "
            f"(SELECT number FROM {POLICY_CHANGES} WHERE id = 1)"
        )
        while True:
            began = self._loop.time()
            stale = self._loop.call_later(STALE_S - _ASK_S, self._pool.hold)
            try:
                [found] = await self._control.ask(asked)
                accounts, definitions, kills, settings, policies = [int(number or 0) for number in found]
                await self._accounts.take(accounts)
                if policies > self._definitions.number:
                    await asyncio.to_thread(self._definitions.look)
                stale.cancel()
                self._pool.go_on()
                self._pool.threads.allow(began + STALE_S - self._loop.time())
                await self._settings.take(settings)
                if definitions > self._definitions.number and (self._reading is None or self._reading.done()):
                    self._reading = self._loop.create_task(self._read_definitions())
                if kills:
                    await self._kills.look()
            except (BackendClosed, FaunaError) as problem:
                log.info("could not read the accounts from the primary: %s", problem)
            finally:
                stale.cancel()
            await asyncio.sleep(max(0.05, _ASK_S - (self._loop.time() - began)))

    async def _read_definitions(self) -> None:
        """Read changed definitions in a thread, so that accounts are still polled meanwhile."""
        try:
            await asyncio.to_thread(self._definitions.look)
        except (BackendClosed, FaunaError) as problem:
            log.info("could not read the definitions from the primary: %s", problem)
