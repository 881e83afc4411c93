"""MariaDB Spider from Debian's packages, with private data servers: the baseline of the sharding benchmark.

The head server's Spider tables hold no rows; each data server has its part of every table in InnoDB.  All run like the
servers
of the tests: unprivileged, in temporary directories, on free loopback ports, and stopped by process id.

Each data server has its own loopback address.  Spider identifies the branches of its internal XA by host name, so with two
servers on one host the transaction fails with error 12606.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from tests.harness import NotAvailable, Server, mariadb

BUFFER_POOL = "--innodb-buffer-pool-size=512M"


@dataclass(frozen=True)
class Spider:
    """A Spider installation; clients connect to `head`."""

    head: Server
    data: Sequence[Server]

    def make_database(self, name: str) -> None:
        for server in (*self.data, self.head):
            server.query(f"CREATE DATABASE {name}")
        for number, server in enumerate(self.data):
            self.head.query(
                f"CREATE SERVER {name}_{number} FOREIGN DATA WRAPPER mysql OPTIONS (HOST '{server.host}', PORT {server.port}, "
                f"USER '{server.user}', PASSWORD '{server.password}', DATABASE '{name}')"
            )

    def make_table(self, database: str, table: str, body: str, key: str) -> None:
        """Create a table with the columns and keys in `body`, distributed by the integer column `key` modulo the number of
        data servers.
        """
        for server in self.data:
            server.query(f"CREATE TABLE {database}.{table} ({body}) ENGINE=InnoDB")
        parts = ", ".join(f'PARTITION p{n} COMMENT = \'srv "{database}_{n}", table "{table}"\'' for n in range(len(self.data)))
        self.head.query(
            f"CREATE TABLE {database}.{table} ({body}) ENGINE=SPIDER COMMENT = 'wrapper \"mysql\"' "
            f"PARTITION BY HASH ({key}) ({parts})"
        )

    def cpu_s(self) -> float:
        """Return the CPU time that all servers have used so far."""
        return self.head.cpu_s() + sum(server.cpu_s() for server in self.data)


@contextlib.contextmanager
def start(shards: int, *options: str) -> Iterator[Spider]:
    """Start a head with `options` and `shards` data servers.  Raise NotAvailable if the plugin is not installed."""
    with contextlib.ExitStack() as running:
        head = running.enter_context(mariadb.start("--plugin-load-add=ha_spider", *options))
        if not head.query("SELECT 1 FROM information_schema.engines WHERE engine = 'SPIDER' AND support = 'YES'"):
            raise NotAvailable("Spider is not installed (Debian: mariadb-plugin-spider)")
        data = [running.enter_context(mariadb.start(BUFFER_POOL, host=f"127.0.0.{n + 2}")) for n in range(shards)]
        yield Spider(head, data)
