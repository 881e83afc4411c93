"""The search for a ledger file that this node's binlog continues: its own, a new one, or a copy of a peer's."""

from __future__ import annotations

import hashlib
import logging
import os
import re
import shutil
import time
from compression import zstd
from contextlib import closing
from pathlib import Path
from typing import Final

from fauna.cluster.chain import schema
from fauna.cluster.chain.requests import AWAITS_COPY, LedgerConnection
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.peer_client import Unreachable
from fauna.cluster_ledger.node import Node, connect, value_of
from fauna.cluster_ledger.store import FORMAT, Store
from fauna.directories import sync_directory
from fauna.errors import NO_SUCH_TABLE
from fauna.ledger.errors import CannotFollow
from fauna.link.exceptions import Error

log = logging.getLogger(__name__)
DIRECTORY: Final = Path("ledger")
_INCOMING: Final = Path("ledger.incoming")
_FIRST_EVENTS: Final = 10
_GTID: Final = re.compile(rb"\d+-\d+-\d+")
_RESERVED_BYTES: Final = 256 << 20


class Waiting(CannotFollow):
    """A state that ends without an operator."""


def chain_start() -> str:
    with closing(connect()) as link:
        try:
            start = value_of(link, f"SELECT start FROM {schema.CATALOG}")
        except Error as problem:
            if problem.errno != NO_SUCH_TABLE:
                raise
            start = ""
    if not start:
        raise Waiting("the cluster's history has not begun; it begins once a query node runs")
    return start


def close_store(node: Node) -> None:
    store, node.store = node.store, None
    if store is not None:
        store.close()


def acquire(node: Node) -> Store:
    """Return the open file; raise CannotFollow if there is none yet."""
    start = chain_start()
    store = node.store = node.store or Store(DIRECTORY.absolute(), node.cluster, node.shard, start)
    if store.state.format > FORMAT:
        raise CannotFollow("the ledger was written by a newer version of FaunaDB")
    if store.state.start != start:
        _set_aside(node, store)
        return acquire(node)
    if _is_logged(store.state.position):
        node.lost = ""
        return store
    node.lost = start
    if _copy_from_peer(node, start):
        return acquire(node)
    raise Waiting(AWAITS_COPY)


def _set_aside(node: Node, store: Store) -> None:
    has_blocks = store.shard.height
    close_store(node)
    if has_blocks:
        kept = DIRECTORY.rename(f"{DIRECTORY}.ended-{time.time_ns() // 1000}")
        log.warning("A new chain has started. The earlier one is kept in %s.", kept.absolute())
    else:
        shutil.rmtree(DIRECTORY)


def _is_logged(position: str) -> bool:
    """Tell whether the binlog has all that follows a position."""
    with closing(connect()) as link:
        if position_of(value_of(link, "SELECT @@gtid_binlog_pos")) < position_of(position):
            raise Waiting("waiting for this node's MariaDB server to replicate the commits that its ledger already has")
        oldest = value_of(link, "SHOW BINARY LOGS")
        first = value_of(link, f"SELECT BINLOG_GTID_POS('{oldest}', 4)")
        for name in [] if first else [(row[0] or b"").decode() for row in link.raw_rows("SHOW BINARY LOGS")]:
            # A clone's binlog does not name the position at which it begins, and the server would skip the hole silently.
            rows = list(link.raw_rows(f"SHOW BINLOG EVENTS IN '{name}' LIMIT {_FIRST_EVENTS}"))
            if found := _GTID.search(b" ".join([row[5] or b"" for row in rows if row[2] == b"Gtid"])):
                first = found[0].decode()
                break
    return 0 < position_of(first) <= position_of(position)


def _copy_from_peer(node: Node, start: str) -> bool:
    """Copy a peer's file. If every member says that it cannot continue the chain either, the primary ends the chain."""
    is_lost = node.peers is not None
    for address in node.peers or ():
        try:
            with closing(LedgerConnection.remote(address, node.tls, node.shard)) as peer:
                status = peer.call("status")
                is_lost &= status["lost"] == start
                if status.get("start") == start and _is_logged(status["position"]):
                    _receive(node, peer)
                    log.info("The ledger was copied from %s.", address)
                    return True
        except Unreachable:
            is_lost = False
    if is_lost and node.may_write:
        log.warning("No node can continue the chain of shard %d, so a new one starts.", node.shard)
        with closing(connect(writes=True)) as link:
            link.run(f"UPDATE {schema.CATALOG} SET start = '', digest = '' WHERE start = '{start}'")
    return False


def _receive(node: Node, peer: LedgerConnection) -> None:
    assert node.store is not None
    shutil.rmtree(_INCOMING, ignore_errors=True)
    _INCOMING.mkdir(0o700)
    digest, expected = hashlib.sha256(), ""
    try:
        with open(_INCOMING / node.store.shard.path.name, "wb") as file:
            while not expected:
                _, size, packed, expected = peer.call("file_part")
                must_have_room(size - file.tell())
                data = zstd.decompress(packed) if packed else b""
                digest.update(data)
                file.write(data)
            file.flush()
            os.fsync(file.fileno())
        if digest.hexdigest() != expected:
            raise CannotFollow("the copy of another node's ledger is damaged")
        close_store(node)
        shutil.rmtree(DIRECTORY)
        _INCOMING.rename(DIRECTORY)
        sync_directory(Path())
    finally:
        shutil.rmtree(_INCOMING, ignore_errors=True)


def must_have_room(needed_bytes: int = 0) -> None:
    """Leave the last free space to the server."""
    if shutil.disk_usage(".").free - needed_bytes < _RESERVED_BYTES:
        raise CannotFollow(f"the ledger pauses so that {_RESERVED_BYTES >> 20} MiB of the disk stay free")
