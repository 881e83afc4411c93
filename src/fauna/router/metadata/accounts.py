"""The accounts of a cluster: one document in the replica group, which every query node caches in memory."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from typing import Final

from fauna.access.accounts import Accounts
from fauna.access.acl import AclSnapshot
from fauna.access.acl_json import acl_from_json, acl_to_json
from fauna.catalog.mariadb import SHARED
from fauna.parser.deparse import quote_string
from fauna.router.backend.connection import BackendClosed
from fauna.router.metadata.catalog_store import VERSION
from fauna.router.metadata.connection import ControlConnection

ACCOUNTS: Final = f"{SHARED}.accounts"
_MADE: Final = (
    f"CREATE TABLE IF NOT EXISTS {ACCOUNTS} (id INT PRIMARY KEY, number BIGINT NOT NULL, roster LONGTEXT NOT NULL) "
    "CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
)


class GroupAccounts:
    """The cluster's accounts on this node.

    number    the version of the document in effect; each change increases it, and the catalog's version with it
    announce  blocks until no query node can run a statement without the stored changes
    """

    def __init__(self, control: ControlConnection, accounts: Accounts) -> None:
        self.number = -1
        self.announce: Callable[[], object] = lambda: None
        self._newest: tuple[int, AclSnapshot] = (-1, AclSnapshot({}, {}))
        self._learning = threading.Lock()
        self._control = control
        self._accounts = accounts

    async def start(self) -> None:
        """Load the accounts, if there are any.  This waits for a primary."""
        if not await self._has_table():
            await self._control.ask(_MADE)
        if not await self._control.ask(f"SELECT 1 FROM {ACCOUNTS}"):  # another node may have created only the table so far
            await self._control.ask(f"INSERT IGNORE INTO {ACCOUNTS} VALUES (1, 0, {_written(AclSnapshot({}, {}))})")
        await self.take(0)
        self._accounts.agree = self.change

    async def stored_names(self) -> set[tuple[str, str]]:
        """Return the user and host of the cluster's accounts, without loading them into this node."""
        rows = await self._control.ask(f"SELECT number, roster FROM {ACCOUNTS}") if await self._has_table() else []
        return {name for row in rows for name in self._read(*row)[1].accounts}

    async def _has_table(self) -> bool:
        return bool(await self._control.ask(f"SHOW TABLES IN {SHARED} LIKE 'accounts'"))

    async def reload(self) -> None:
        await self.take(int((await self._control.ask(f"SELECT number FROM {ACCOUNTS} WHERE id = 1"))[0][0] or 0))

    async def take(self, number: int) -> None:
        """Return once the document with that version, or a later one, is in effect."""
        if number > self.number:
            self._learn(*self._read(*(await self._control.ask(f"SELECT number, roster FROM {ACCOUNTS} WHERE id = 1"))[0]))
            await asyncio.to_thread(self._accounts.keep, self._known)
            self.number = max(self.number, number)  # only now, so that a concurrent caller waits too

    def _learn(self, number: int, acl: AclSnapshot) -> None:
        with self._learning:
            if number > self._newest[0]:
                self._newest = number, acl

    def _known(self, _: AclSnapshot) -> AclSnapshot:
        """Return the newest snapshot to `Accounts.keep`, which serializes calls, so an older one never replaces a newer."""
        return self._newest[1]

    @staticmethod
    def _read(number: str | None, acl: str | None) -> tuple[int, AclSnapshot]:
        return int(number or 0), acl_from_json(acl or "")

    def change(self, changed: Callable[[AclSnapshot], AclSnapshot]) -> Callable[[AclSnapshot], AclSnapshot]:
        """Apply a change to the shared accounts, preserving concurrent changes, and return the update for `Accounts.keep`.

        This blocks, so it is called in a thread.
        """
        ask = self._control.ask_idempotent
        while True:
            number, acl = self._read(*ask(f"SELECT number, roster FROM {ACCOUNTS} WHERE id = 1")[0])
            after = changed(acl)
            written = _written(after)
            try:
                self._control.ask_from_thread(
                    f"UPDATE {ACCOUNTS} a, {VERSION} v SET a.number = {number + 1}, a.roster = {written}, "
                    f"v.version = v.version + 1 WHERE a.id = 1 AND a.number = {number} AND v.id = 1"
                )
            except BackendClosed:
                pass  # the next query checks whether it was applied
            if ask(f"SELECT 1 FROM {ACCOUNTS} WHERE id = 1 AND number > {number} AND roster = {written}"):
                self._learn(number + 1, after)
                self.announce()
                return self._known


def _written(acl: AclSnapshot) -> str:
    return quote_string(acl_to_json(acl))
