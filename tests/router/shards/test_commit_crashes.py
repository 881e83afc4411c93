"""Commits over three real MariaDB servers that lose connections at a random message of the protocol.

A server rolls back the transaction of a lost connection, as it does after a crash. FAUNA_CRASH_SEEDS sets the number of commits.
"""

from __future__ import annotations

import os
import socket
import threading
from collections import Counter
from contextlib import closing, suppress
from random import Random

import pymysql
import pytest

from tests.router.shards.support import ON, is_settled, run, until

SEEDS = int(os.environ.get("FAUNA_CRASH_SEEDS", "500"))
KEYS = [keys[0] for keys in ON]
MESSAGES = 44  # about the number of requests and replies of a commit
ROLLED_BACK, UNKNOWN = 1213, 1180


def cut(*ends):
    for end in ends:
        with suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


class Network:
    """Relays between the proxies and their servers.

    fuse     the number of messages that still pass
    victims  the shards that then lose all connections; if empty, only the connection of that message is lost
    """

    def __init__(self, cluster):
        self.fuse, self.victims = -1, []
        self._lock = threading.Lock()
        self._ends = {}
        for shard, group in enumerate(cluster.shards):
            listener = socket.create_server(("127.0.0.1", 0))
            self._ends[listener] = None
            threading.Thread(target=self._accept, args=(listener, shard, group.backend.server[:2]), daemon=True).start()
            group.backend.server = (*listener.getsockname(), *group.backend.server[2:])
            group.slam()
            group.open_again()

    def _accept(self, listener, shard, address):
        with listener, suppress(OSError):
            while True:
                pair = listener.accept()[0], socket.create_connection(address)
                for source, target in (pair, pair[::-1]):
                    source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._relay, args=(shard, source, target), daemon=True).start()

    def _relay(self, shard, source, target):
        with source, suppress(OSError):
            for _ in range(2):  # the login, which the fake proxy cannot repeat
                target.sendall(source.recv(65536))
            self._ends[source] = shard
            while data := source.recv(65536):
                with self._lock:
                    if self.fuse == 0:
                        cut(
                            *[end for end, owner in list(self._ends.items()) if owner in self.victims]
                            if self.victims
                            else [target]
                        )
                    self.fuse -= 1
                target.sendall(data)
        self._ends.pop(source, None)
        cut(target)

    def close(self):
        cut(*self._ends)


def attempt(client, *statements):
    """Return the last statement's rows, or None if the transaction was rolled back."""
    try:
        return run(client, *statements)
    except pymysql.MySQLError as problem:
        assert problem.args[0] == ROLLED_BACK, problem
        return None


@pytest.mark.long
def test_a_commit_holds_on_all_shards_or_none_as_the_client_was_told(shards, client):
    run(
        client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t VALUES {', '.join([f'({key}, 0)' for key in KEYS])}"
    )
    count, outcomes = 0, Counter()
    with closing(Network(shards)) as network:
        for seed in range(SEEDS):
            random = Random(seed)
            writes = [f"UPDATE t SET n = n + 1 WHERE id = {key}" for key in random.sample(KEYS, 3)]
            writes += [f"UPDATE t SET n = -n WHERE id = {random.choice(KEYS)}"] * 2  # chooses the commit shard
            until(lambda writes=writes: attempt(client, "BEGIN", *writes, "SELECT 1"))
            network.victims, network.fuse, errno = random.sample(range(3), random.randrange(4)), random.randrange(MESSAGES), 0
            try:
                run(client, "COMMIT")
            except pymysql.MySQLError as problem:
                errno = problem.args[0]
            with network._lock:
                network.fuse = -1
            rows = until(lambda: attempt(client, "SELECT n FROM t"))
            added = rows[0][0] - count
            assert rows == [rows[0]] * 3 and (errno, added) in {(0, 1), (ROLLED_BACK, 0), (UNKNOWN, 0), (UNKNOWN, 1)}, (
                seed,
                errno,
                count,
                rows,
            )
            count += added
            outcomes[errno, added] += 1
        until(lambda: is_settled(shards))
    recovered = "".join(shards.node.output).count("Recovery has applied")
    print(f"{SEEDS} commits by (error, applied): {dict(outcomes)}; {recovered} branches repeated from redo rows")
    assert outcomes[0, 1] and outcomes[ROLLED_BACK, 0] and recovered
