"""The wiring between a follower and its instance, which is notified of the applied blocks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.access.stored_documents import STORED_IN
from fauna.errors import FaunaError
from fauna.follow.applier import Applied, Applier
from fauna.follow.follower import Follower
from fauna.follow.inbox import Inbox
from fauna.link.address import Address

if TYPE_CHECKING:
    from fauna.access.accounts import Accounts
    from fauna.access.secrets.column_secrets import ColumnSecrets
    from fauna.execute.auto_increment import AutoIncrement
    from fauna.txn.history import Past
    from fauna.txn.storage import Storage


def follow(
    address: Address,
    server_id: str,
    storage: Storage,
    past: Past,
    accounts: Accounts,
    auto_increments: AutoIncrement,
    secrets: ColumnSecrets,
) -> Follower:
    """Start applying the commits of the server at `address`. `server_id` keeps this server from following itself."""

    def settled(time_us: int) -> None:
        storage.clock.observe(time_us)
        storage.growth.happened()

    def stuck(problem: FaunaError) -> None:
        follower.stop_serving()
        follower.stopping.wait()

    def published(applied: Applied) -> None:
        before, catalog = storage.catalog, applied.catalog
        if catalog is not None:
            if catalog.slots.shards > len(storage.shards):
                storage.add_shards(applier.shards[len(storage.shards) : catalog.slots.shards], catalog)
            storage.publish(catalog)
            auto_increments.forget(before, catalog)
        if not applied.changed.isdisjoint(STORED_IN):
            accounts.reload()
        follower.applied(applied)

    inbox = Inbox(storage.directory.path)
    follower = Follower(address, storage.database, server_id, inbox, secrets, settled)
    past.known_us = lambda: follower.known_us
    applier = Applier(storage.shards, storage.open_shard, inbox, lambda: storage.gate, published, stuck)
    follower.start(applier)
    return follower
