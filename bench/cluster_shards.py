"""Benchmark of a cluster with three shards against one shard and against MariaDB Spider: `python -m bench.cluster_shards`.

Every shard is one MariaDB server without replicas, like Spider's data servers. The proxies run in this process, whose CPU time
counts as the cluster's. The subjects take turns in each round, and the result is the median. At the end the one-shard cluster
grows to three shards while clients write.
"""

from __future__ import annotations

import argparse
import random
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pymysql

from bench import spider, spider_servers
from bench.processor import cpu_ns
from bench.spider import DATABASE, TABLES, Plan, Results, Subject
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.slot_map import SlotMap
from tests.harness import Server, mariadb
from tests.router.cluster import Cluster, cluster

SHARDS: Final = 3
THREE: Final = "3 shards"
ONE: Final = "1 shard"
SPIDER: Final = "Spider"
QUERIES: Final = ("GROUP BY, 100 groups", "JOIN by the shard key")
WORKS: Final = {"point SELECT, text": "text", "point SELECT, prepared": "point", "UPDATE by key": "update", "write_only": "write"}
WITHIN: Final = "transfer within a shard"
ACROSS: Final = "transfer between two shards"


def _data_server(running: ExitStack) -> Server:
    return running.enter_context(mariadb.start("--innodb-snapshot-isolation=ON", spider_servers.BUFFER_POOL))


def _cluster(running: ExitStack, name: str, shards: int) -> tuple[Cluster, Subject]:
    servers = [_data_server(running) for _ in range(shards)]
    found = running.enter_context(cluster(servers[0], others=servers[1:]))
    found.node.query(f"CREATE DATABASE {DATABASE}")
    for table, (_, body, _) in TABLES.items():
        found.node.query(f"CREATE TABLE {DATABASE}.{table} ({body})")
    return found, Subject(name, found.node, lambda: time.process_time() + sum(map(cpu_ns, [found.node, *servers])) / 1e9)


def _spider(running: ExitStack) -> Subject:
    found = running.enter_context(spider_servers.start(SHARDS))
    found.make_database(DATABASE)
    for table, (_, body, key) in TABLES.items():
        found.make_table(DATABASE, table, body, key)
    return Subject(SPIDER, found.head, lambda: sum(map(cpu_ns, [found.head, *found.data])) / 1e9, spider.SETTINGS)


def _write_pairs(path: Path, rows: int, *, across: bool) -> Path:
    """Write pairs of keys that both Spider and FaunaDB place on one shard, or both on two."""
    owners, slot, chance = SlotMap.even(SHARDS).owners, slot_function((), str), random.Random(2)
    pairs = [sorted(chance.sample(range(1, rows + 1), 2)) for _ in range(spider.PAIRS * SHARDS**2)]
    fitting = [(a, b) for a, b in pairs if (owners[slot((a,))] != owners[slot((b,))]) == (a % SHARDS != b % SHARDS) == across]
    path.write_text("".join([f"{a} {b}\n" for a, b in fitting]))
    return path


def _compare(results: Results, subjects: list[Subject], directory: Path) -> None:
    plan = results.plan
    works: dict[str, dict[str, object]] = {what: {"work": work, "rows": plan.rows} for what, work in WORKS.items()}
    for what in (WITHIN, ACROSS):
        works[what] = {"work": "transfer", "pairs": _write_pairs(directory / str(len(works)), plan.rows, across=what == ACROSS)}
    spider.compare_answers(subjects, QUERIES)
    for _ in range(plan.rounds):
        for subject in subjects:
            for what in QUERIES * 3:
                spider.time_query(results, subject, what)
        for what, options in works.items():
            for subject in subjects:
                spider.drive(results, subject, what, plan.threads[0], **options)


def _report(results: Results) -> None:
    print("| | CPU ms: Spider | 1 shard | 3 shards | speed, 3 shards ÷ Spider | CPU, 3 shards ÷ 1 |\n|---" + "|---:" * 5 + "|")
    for what, threads in dict.fromkeys([key[:2] for key in results.lines]):
        theirs, one, three = [results.lines[what, threads, name].cpu or float("nan") for name in (SPIDER, ONE, THREE)]
        speed = results.faster(what, threads, THREE, SPIDER)
        print(f"| {what} | {theirs:.3f} | {one:.3f} | {three:.3f} | {speed:.2f} | {three / one:.1f} |")
    within, across = [results.lines[what, results.plan.threads[0], THREE] for what in (WITHIN, ACROSS)]
    print(
        f"Two shards ÷ one, per transfer: time {within.value / across.value:.2f}, CPU {across.cpu / within.cpu:.2f}", flush=True
    )


def _write_until(done: threading.Event, subject: Subject, rows: int) -> tuple[int, float]:
    """Return the number of committed updates, and the longest time between two of them."""
    count, longest_s, last_s = 0, 0.0, time.monotonic()
    with subject.connect() as connection:
        while not done.wait(0.01):
            try:
                connection.query(f"UPDATE sales SET amount = amount + 1 WHERE id = {random.randint(1, rows)}")
            except pymysql.MySQLError as problem:
                if problem.args[0] != 1213:
                    raise
            else:
                count, longest_s, last_s = count + 1, max(longest_s, time.monotonic() - last_s), time.monotonic()
    return count, longest_s


def _is_moving(subject: Subject) -> bool:
    return "done" not in subject.server.query("CALL fauna.shards_status()")[0]


def _grow(running: ExitStack, found: Cluster, subject: Subject, plan: Plan) -> None:
    for _ in range(SHARDS - 1):
        found.add_group(_data_server(running))
    running.callback(found.node.stop)  # before the new servers
    [[before]], done, began_s = spider.total_amount(subject), threading.Event(), time.monotonic()
    with ThreadPoolExecutor(plan.threads[0]) as threads:
        writers = [threads.submit(_write_until, done, subject, plan.rows) for _ in range(plan.threads[0])]
        try:
            subject.server.query(f"CALL fauna.shards_add({SHARDS - 1})")
            while _is_moving(subject):
                if time.monotonic() > began_s + plan.limit_s:
                    raise RuntimeError("resharding has not finished")
                time.sleep(0.5)
        finally:
            done.set()
    counts, pauses_s = zip(*[each.result() for each in writers], strict=True)
    if spider.total_amount(subject) != ((before + sum(counts),),):
        raise RuntimeError("resharding has lost or repeated an update")
    print(
        f"From 1 to {SHARDS} shards: {time.monotonic() - began_s:.0f} s, {sum(counts):,} updates, pause ≤ {max(pauses_s):.2f} s"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"rows": 1_000_000, "rounds": 3, "seconds": 3, "threads": 4}.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default: {default}")
    options = parser.parse_args()
    results = Results(Plan(options.rows, options.rounds, options.seconds, 3600, (options.threads,)))
    with ExitStack() as running:
        growing, one = _cluster(running, ONE, 1)
        with ExitStack() as compared, tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
            subjects = [_spider(compared), one, _cluster(compared, THREE, SHARDS)[1]]
            for subject in subjects:
                spider.load(results, subject, options.rows)
            _compare(results, subjects, Path(directory))
        _report(results)
        _grow(running, growing, one, results.plan)


if __name__ == "__main__":
    main()
