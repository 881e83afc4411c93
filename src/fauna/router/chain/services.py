"""The chain services of a query node, which replace those of its own database."""

from __future__ import annotations

import asyncio
import ssl
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, cast

from fauna.changes.reader import ChangeSource
from fauna.cluster.peer_client import Unreachable
from fauna.errors import SqlError, error
from fauna.execute.engine import stored_columns
from fauna.follow.consistent_cut import Cuts
from fauna.router.chain.checkpoints import ClusterCheckpoints
from fauna.router.chain.ledgers import ShardLedgers
from fauna.router.chain.past import ClusterPast
from fauna.router.chain.remote_shard import RemoteProofs, RemoteShard
from fauna.router.chain.verification import verify
from fauna.router.shards.groups import ShardGroups
from fauna.session.instance.chain_services import ChainServices
from fauna.session.instance.instance import Instance
from fauna.shard.interrupt import Watch
from fauna.txn.history_space import Compacted, Report, Usage
from fauna.txn.retention import PrunedTable

_POLL_S: Final = 0.1
_WATCHED_S: Final = 5.0  # after the last use of the chain
_COPY_WAIT_S: Final = 2.0


class ClusterChain(ChainServices):
    """The services. A cluster refuses the procedures that copy files."""

    past: ClusterPast

    def __init__(self, instance: Instance, groups: ShardGroups, tls: ssl.SSLContext | None) -> None:
        self._instance, self._groups, self._tls = instance, groups, tls
        self._remote: dict[int, RemoteShard] = {}
        self._announced: dict[int, int] = {}
        self._lock = threading.Lock()
        self._used_s = float("-inf")
        self._used = asyncio.Event()
        super().__init__(instance.storage, ClusterPast(self._shards, instance.storage.clock))
        self.shards = cast(Any, self._shards)

    def install(self) -> None:
        """Become the instance's chain. The cluster's id must be known."""
        instance, storage, group = self._instance, self._instance.storage, self._groups.groups[0].primary.group
        assert group is not None
        for replaced in (instance.chain, instance.chain and instance.chain.changes, self.changes):
            if replaced is not None:
                replaced.close()
        self.changes = ChangeSource(
            self.shards, self.past, storage.clock, storage.growth, lambda: storage.catalog, stored_columns(), group.chain_id,
            has_one_clock=False,
        )  # fmt: skip
        self.cuts = Cuts(group.chain_id, self.shards, self.past)
        instance.chain = self
        instance.verifier.run = partial(verify, self.past)
        instance.checkpoints = ClusterCheckpoints(
            storage.directory.path, group.chain_id, self._for_proofs, self._groups, self._must_be_kept
        )

    @property
    def is_kept(self) -> bool:
        return bool(self._groups.groups[0].pool.keeps_chain)

    def _shards(self) -> Sequence[RemoteShard]:
        self._used_s = time.monotonic()
        if not self._used.is_set():
            with suppress(RuntimeError):  # the event loop has ended
                self._groups.bridge.loop.call_soon_threadsafe(self._used.set)
        return self._current()

    def _current(self) -> Sequence[RemoteShard]:
        groups = self._groups.groups[: self._groups.count]
        with self._lock:
            for group in groups:
                known = self._remote.get(group.shard)
                if known is None or known.ledgers.group is not group:
                    self._remote[group.shard] = RemoteShard(ShardLedgers(self._groups, group, self._tls, self._forget))
            return [self._remote[group.shard] for group in groups]

    def _forget(self) -> None:
        self.past.forget()
        self.changes.forget()

    def _for_proofs(self) -> Sequence[RemoteProofs]:
        now_us = self.past.now_us()
        self.past.settle(now_us)
        return [RemoteProofs(shard.ledgers, now_us) for shard in self._shards()]

    def _must_be_kept(self) -> None:
        self._shards()[0].ledgers.must_have_chain()

    def prune_now(self, watch: Watch) -> list[PrunedTable]:
        """Prune on every node, and report each shard's table once."""
        found = {tuple(each[:3]): PrunedTable(*each) for each in self._on_every_node("prune", watch)}
        return list(found.values())

    def compact(self, watch: Watch, report: Report) -> list[Compacted]:
        """Compact the history on every node, and report each shard once."""
        report("Compacting the history of the data nodes", 0.0)
        return list({each[0]: Compacted(*each) for each in self._on_every_node("compact", watch)}.values())

    def usage(self) -> list[Usage]:
        """Return what the history costs on one node of each shard."""
        self.past.settle(self.past.now_us())
        return [Usage(*each) for shard in self._shards() for each in shard.ledgers.call("usage")]

    def _on_every_node(self, call: str, watch: Watch) -> Iterator[Any]:
        self.past.settle(self.past.now_us(), watch.stop_reason)
        for ledgers in [shard.ledgers for shard in self._shards()]:
            for member in ledgers.members():
                try:
                    yield from ledgers.once_started(member, call, stop=watch.stop_reason)
                except Unreachable as problem:
                    raise error("LEDGER_LOST", member, problem) from None

    def await_copies(self) -> None:
        """Wait briefly for table copies, so that the client's next statement is not in a gap. A ledger may hang meanwhile."""
        deadline_s, now_us = time.monotonic() + _COPY_WAIT_S, self.past.now_us

        def wait() -> None:
            with suppress(SqlError):
                for ledgers in [shard.ledgers for shard in self._current()]:
                    while time.monotonic() < deadline_s:
                        ledgers.close_time(time_us := now_us())
                        if not ledgers.refresh(time_us, wait_s=0)["copying"]:
                            break
                        time.sleep(_POLL_S / 5)

        if self.is_kept:
            waiting = threading.Thread(target=wait, name="fauna-await-copies", daemon=True)
            waiting.start()
            waiting.join(_COPY_WAIT_S)

    async def watch(self) -> None:
        """Tell waiting clients of new commits, until cancelled."""
        while True:
            await asyncio.sleep(_POLL_S if self.is_kept else _WATCHED_S)
            if not self._is_watched:
                self._used.clear()
                if not self._is_watched:  # a thread that has used the chain meanwhile may have found the event set
                    await self._used.wait()
            elif self.is_kept:
                await self._groups.in_thread(self._poll)

    @property
    def _is_watched(self) -> bool:
        return (
            bool(self.changes.readers) or self._instance.storage.growth.is_awaited or time.monotonic() < self._used_s + _WATCHED_S
        )

    def _poll(self) -> None:
        for ledgers in [shard.ledgers for shard in self._current()]:
            try:
                ledgers.refresh(wait_s=0)
            except SqlError:  # the streams ask again, and report the error if it lasts
                ledgers.latest_us = self.past.now_us()
            if ledgers.latest_us != self._announced.get(ledgers.number):
                self._announced[ledgers.number] = ledgers.latest_us
                self._instance.storage.growth.happened()

    def close(self) -> None:
        for shard in self._remote.values():
            shard.ledgers.close()
