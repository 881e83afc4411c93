"""The ledger process, which the agent starts with the node's directory, name, chain id, shard and certificates."""

from __future__ import annotations

import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

from fauna import background
from fauna.binlog.events import Heartbeat
from fauna.binlog.stream import events
from fauna.catalog import inet6
from fauna.cluster.tls import client_context
from fauna.cluster_ledger.acquiring import Waiting, acquire, chain_start, close_store, must_have_room
from fauna.cluster_ledger.node import Node, connect
from fauna.cluster_ledger.primary import Copier, Ticker, keep_writing
from fauna.cluster_ledger.restoring import reader_of
from fauna.cluster_ledger.sealing import WindowSealer
from fauna.cluster_ledger.service import serve
from fauna.cluster_ledger.store import Store
from fauna.errors import FaunaError
from fauna.link.exceptions import Error
from fauna.printable import start_logging
from fauna.settings import Settings
from fauna.txn.retention import Pruner

log = logging.getLogger("fauna.ledger")
_RETRY_S, _FAILED_S = 0.25, 5.0
_SYNC_S: Final = 10.0
_GATHER_S: Final = 0.01  # waking up for each transaction would cost more than sealing it


def _follow(node: Node, store: Store) -> None:
    """Seal the binlog until the connection ends or another chain starts."""
    sealer, synced_s = WindowSealer(store, node.name), time.monotonic()
    node.reader = reader = reader_of(store)
    pruner = Pruner(store.retention, Settings().retention_interval, lambda: bool(store.shard.height))
    with closing(pruner), closing(reader), closing(connect()) as link:
        for event in events(link, reader.position, True, annotated=True, pause_s=_GATHER_S):
            if isinstance(event, Heartbeat) and not reader.has_pending:
                node.behind_us, node.problem = time.time_ns() // 1000, ""
            for window in reader.read(event):
                with closing(window):
                    must_have_room()
                    sealer.seal(window)
                node.problem = ""
                with node.sealed:
                    node.sealed.notify_all()
            if time.monotonic() > synced_s + _SYNC_S:
                store.shard.sync()
                node.durable_us, synced_s = store.state.closed_us, time.monotonic()
                if chain_start() != store.state.start:
                    return


def _keep_following(node: Node) -> None:
    while True:
        try:
            must_have_room()
            _follow(node, acquire(node))
        except (Waiting, Error) as problem:  # neither is raised inside a block
            node.problem = str(problem)
            time.sleep(_RETRY_S)
        except Exception as problem:  # noqa: BLE001 (the sealed history stays readable, whatever the cause)
            if node.problem != str(problem):
                log.error("The ledger cannot continue: %s", problem, exc_info=not isinstance(problem, FaunaError))
            node.problem = str(problem)
            close_store(node)
            with suppress(FaunaError, OSError):
                acquire(node)
            time.sleep(_FAILED_S)


def main(directory: str, name: str, cluster: str, shard: str, certificates: str) -> None:
    os.chdir(directory)
    os.umask(0o077)
    with suppress(OSError):  # without memory, the kernel should end this process rather than the server
        Path("/proc/self/oom_score_adj").write_text("1000")
    start_logging(logging.INFO, "%(asctime)s %(levelname)s ledger: %(message)s", os.environ.get("FAUNADB_LOG_FORMAT", "text"))
    background.supervise()
    inet6.follow_mariadb()
    node = Node(name, cluster, int(shard), client_context(Path(certificates)))
    works: dict[str, Callable[[], None]] = {
        "requests": partial(serve, node),
        "ticks": partial(keep_writing, node, Ticker(node).tick),
        "copies": partial(keep_writing, node, Copier(node).copy),
    }
    for title, work in works.items():
        threading.Thread(target=work, name=title, daemon=True).start()
    _keep_following(node)


if __name__ == "__main__":
    main(*sys.argv[1:])
