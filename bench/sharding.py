"""sysbench on embedded shards and on clusters, beside one plain MariaDB and beside three that replicate."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any, Final, NamedTuple

from bench import clusters, sysbench
from bench.figures import BINLOG_OPTIONS, MANY_WRITERS, MARIADB, ON_SHARDS, REPLICATED, Figure, Speed
from bench.processor import cpu_ns
from tests.harness import Server, faunadb, mariadb

_BUFFER_POOL: Final = "--innodb-buffer-pool-size=512M"
_CLIENTS: Final = 8
_MANY_CLIENTS: Final = 64


class Subject(NamedTuple):
    """What sysbench is run on.  cpu_us: returns the CPU time of all its processes."""

    login: Sequence[str]
    query: Callable[[str], Any]
    cpu_us: Callable[[], float]


def _of_servers(first: Server, *others: Server) -> Subject:
    login = sysbench.login(first.host, first.port, first.user, first.password)
    return Subject(login, first.query, lambda: sum(map(cpu_ns, (first, *others))) / 1000)


@contextmanager
def _embedded() -> Iterator[Subject]:
    with faunadb.start("--shards", "4") as server:
        yield _of_servers(server)


@contextmanager
def _cluster(shards: int) -> Iterator[Subject]:
    with clusters.running(shards) as cluster:
        yield Subject(cluster.login, cluster.query, lambda: cluster.cpu_us().total())


@contextmanager
def _replicated() -> Iterator[Subject]:
    """Run three servers that give a cluster's guarantee: a commit is on a replica's disk before it is visible."""
    waits = ("--rpl-semi-sync-master-enabled", "--rpl-semi-sync-master-wait-point=AFTER_SYNC")
    with ExitStack() as running:
        primary = running.enter_context(mariadb.start(_BUFFER_POOL, *BINLOG_OPTIONS, *waits))
        ((file, position, *_),) = primary.query("SHOW MASTER STATUS")
        replicas = []
        for number in (2, 3):
            options = (f"--server-id={number}", "--rpl-semi-sync-slave-enabled", "--sync-relay-log=1")
            replicas.append(running.enter_context(mariadb.start(_BUFFER_POOL, *options, "--innodb-flush-log-at-trx-commit=2")))
            source = "MASTER_HOST=%s, MASTER_PORT=%s, MASTER_USER=%s, MASTER_PASSWORD=%s, MASTER_LOG_FILE=%s, MASTER_LOG_POS=%s"
            replicas[-1].query(
                f"CHANGE MASTER TO {source}", (primary.host, primary.port, primary.user, primary.password, file, position)
            )
            replicas[-1].query("START SLAVE")
        yield _of_servers(primary, *replicas)
        if primary.query("SHOW STATUS LIKE 'Rpl_semi_sync_master_status'")[0][1] != "ON":
            raise RuntimeError("the plain primary has stopped waiting for its replicas")


def _filled(subject: Subject, work: sysbench.Workload) -> Subject:
    subject.query(f"CREATE DATABASE {sysbench.DATABASE}")
    sysbench.fill(subject.login, work)
    sysbench.transactions_s(subject.login, sysbench.Workload(size=work.size, time_s=1), "oltp_read_write", _CLIENTS)
    return subject


def _speed(subject: Subject, work: sysbench.Workload, test: str, clients: int) -> Speed:
    before_us = subject.cpu_us()
    per_s = sysbench.transactions_s(subject.login, work, f"oltp_{test}", clients)
    return Speed(per_s, (subject.cpu_us() - before_us) / (per_s * work.time_s))


def measure(work: sysbench.Workload, rounds: int) -> Iterator[Figure]:
    def in_turns(theirs: Subject, ours: Subject, test: str, clients: int) -> list[tuple[Speed, Speed]]:
        return [(_speed(theirs, work, test, clients), _speed(ours, work, test, clients)) for _ in range(rounds)]

    with mariadb.start(_BUFFER_POOL) as server:
        plain = _filled(_of_servers(server), work)
        for names, start in zip(ON_SHARDS, (_embedded, partial(_cluster, 1), partial(_cluster, 2)), strict=True):
            with start() as subject:
                _filled(subject, work)
                for name in names:
                    yield Figure(name, work.size, MARIADB, rounds=in_turns(plain, subject, name.partition(",")[0], _CLIENTS))
    with _replicated() as theirs, _cluster(1) as ours:
        found = in_turns(_filled(theirs, work), _filled(ours, work), "write_only", _MANY_CLIENTS)
        yield Figure(MANY_WRITERS, work.size, REPLICATED, rounds=found)
