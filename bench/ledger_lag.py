"""Benchmark of a ledger's lag at half of its server's top write rate, and at the top rate: `python -m bench.ledger_lag`.

The server is a durable MariaDB that `faunadb follow` follows, or a cluster with three data nodes. The top rate is measured
with sysbench while the ledger is paused. The lag is the time until the ledger has all commits that preceded a probe.
"""

from __future__ import annotations

import argparse
import os
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from typing import Final, NamedTuple

import pymysql

from bench import sysbench
from fauna.binlog.gtid import Position
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import problems
from tests.harness.local_cluster import LocalCluster, until
from tests.harness.server import PASSWORD
from tests.ledger.pair import ask, followed, position_of, start_source

_TESTS: Final = ("oltp_write_only", "oltp_update_non_index")
_THREADS: Final = 8
_PROBE_EVERY_S: Final = 0.5
_POLL_EVERY_S: Final = 0.1  # each poll costs the ledger a connection


class Subject(NamedTuple):
    """A server with its ledgers.  catch_up: returns when they have all earlier commits; check: raises if they differ."""

    login: Sequence[str]
    ledger_pids: Sequence[int]
    catch_up: Callable[[], object]
    check: Callable[[], None]


@contextmanager
def _mariadb() -> Iterator[Subject]:
    with start_source("mariadb", "--innodb-flush-log-at-trx-commit=1", "--sync-binlog=1") as source, followed(source) as pair:

        def catch_up() -> None:
            wanted = position_of(source)
            while Position.parse(pair.status()["position"]).lacks(wanted):
                time.sleep(_POLL_EVERY_S)

        source.query(f"CREATE DATABASE {sysbench.DATABASE}")
        login = sysbench.login(source.host, source.port, source.user, source.password)
        yield Subject(login, [pair.ledger.process.pid], catch_up, pair.must_be_equal)


def _ledger_pids(cluster: LocalCluster) -> list[int]:
    pids = [(node.get("ledger") or {}).get("pid", 0) for node in cluster.nodes().values() if node["kind"] == "data"]
    return pids if all(pids) else []


@contextmanager
def _cluster() -> Iterator[Subject]:
    with started(1, 3) as cluster, closing(cluster.connect()) as client:

        def catch_up() -> None:
            while True:
                with suppress(pymysql.OperationalError):  # a query waits for 30 seconds
                    ask(client, "SELECT * FROM probe FOR SYSTEM_TIME AS OF NOW(6)")
                    return

        def check() -> None:
            if found := problems(client):
                raise RuntimeError(f"verification failed: {found}")

        for sql in (f"CREATE DATABASE {sysbench.DATABASE}", f"USE {sysbench.DATABASE}", "CREATE TABLE probe (n INT)"):
            ask(client, sql)
        pids = until(lambda: _ledger_pids(cluster), "a ledger has not started")
        yield Subject(sysbench.login(client.host, client.port, "root", PASSWORD), pids, catch_up, check)


def _top_rate(subject: Subject, test: str) -> float:
    try:
        for pid in subject.ledger_pids:
            os.kill(pid, signal.SIGSTOP)
        return sysbench.transactions_s(subject.login, sysbench.Workload(time_s=4), test, _THREADS)
    finally:
        for pid in subject.ledger_pids:
            os.kill(pid, signal.SIGCONT)


def _report_lag(subject: Subject, test: str, seconds: int, rate: int) -> None:
    """Run a load at this rate, or without a limit for 0."""
    subject.catch_up()
    with ThreadPoolExecutor(1) as threads:
        work = sysbench.Workload(time_s=seconds)
        load, lags_s = threads.submit(sysbench.transactions_s, subject.login, work, test, _THREADS, rate), []
        while True:
            is_last, began_s = load.done(), time.monotonic()
            subject.catch_up()
            lags_s.append(time.monotonic() - began_s)
            if is_last:
                break
            time.sleep(_PROBE_EVERY_S)
    print(f"  {'half' if rate else 'no limit'}: {load.result():,.0f} commits/s, lag ≤ {max(lags_s):.2f} s", flush=True)


def main() -> None:
    subjects = {"mariadb": _mariadb, "cluster": _cluster}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=subjects, help="measure this kind of server")
    parser.add_argument("--seconds", type=int, default=20, help="duration of the load at half the rate; default: 20")
    options = parser.parse_args()
    for name in [options.only] if options.only else subjects:
        with subjects[name]() as subject:
            sysbench.fill(subject.login, sysbench.Workload())
            for test in _TESTS:
                subject.catch_up()
                top = _top_rate(subject, test)
                print(f"{name}, {test}: top rate {top:,.0f} commits/s", flush=True)
                _report_lag(subject, test, options.seconds, round(top / 2))
                _report_lag(subject, test, options.seconds // 4, 0)
            subject.check()


if __name__ == "__main__":
    main()
