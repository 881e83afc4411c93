"""The work per transaction as a cluster gets more shards: `python -m bench --only scaling`.

One machine cannot show more throughput. A workload scales if the statements of the busiest primary fall as shards are added,
and the query node's CPU time stays flat, since query nodes can be added too.
"""

from __future__ import annotations

import math
import multiprocessing
import time
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from bench import clusters, sysbench
from bench.applications import tpcc
from bench.applications.measuring import fill

SHARDS: Final = (1, 2, 4, 8)
_CLIENTS: Final = 8
_WORK: Final = sysbench.Workload(size=10_000)
_TENANTS: Final = tpcc.Size(warehouses=200, items=50, customers=4, names=2)
_ONE_READ: Final = ("--point_selects=1", "--range_selects=off")
_COLOURS: Final = ("#1b6ca8", "#c8553d", "#2a9d6f", "#8e5bb5", "#b8860b", "#555555")


class Work(NamedTuple):
    """The cost of one transaction."""

    statements: float  # on the busiest primary
    query_node_us: float


Results = dict[str, dict[int, Work]]
"""By workload and number of shards."""


def _work(cluster: clusters.Cluster, run: Callable[[int], object], count: int) -> Work:
    """Subtract a short run from a long one, which leaves out logins and planning, and subtract what an idle cluster does."""

    def used(work: Callable[[], object]) -> tuple[Counter[str], float]:
        statements, cpu_us, start_s = cluster.statements(), cluster.cpu_us(), time.monotonic()
        work()
        found = cluster.statements() - statements
        found[clusters.QUERY_NODE] = (cluster.cpu_us() - cpu_us)[clusters.QUERY_NODE]
        return found, time.monotonic() - start_s

    run(count // 5)
    (idle, idle_s), (short, short_s) = used(partial(time.sleep, 1)), used(partial(run, count // 5))
    long, long_s = used(partial(run, count // 5 + count))
    each = {name: (long[name] - short[name] - idle[name] * (long_s - short_s) / idle_s) / count for name in long}
    query_node_us = each.pop(clusters.QUERY_NODE)
    return Work(max(each.values()), query_node_us)


def _by_warehouse(create: str) -> str:
    first_column = create.partition("(")[2].split()[0]
    return f"{create} BROADCAST" if first_column == "i_id" else f"{create} PARTITION BY KEY ({first_column})"


def _order_entry(cluster: clusters.Cluster, count: int) -> Work:
    cluster.query("CREATE DATABASE tpcc")
    with cluster.connect(database="tpcc", init_command="SET foreign_key_checks = 0") as connection:
        fill(connection.cursor(), "tpcc", tpcc.tables(_TENANTS), _by_warehouse)
    with multiprocessing.get_context("spawn").Pool(_CLIENTS) as pool:

        def run(transactions: int) -> None:
            client = partial(tpcc.client, cluster.options, transactions // _CLIENTS, size=_TENANTS)
            pool.map(client, [f"{transactions} {number}" for number in range(_CLIENTS)], 1)

        return _work(cluster, run, count)


def measure(counts: Sequence[int] = SHARDS) -> Results:
    results: Results = {}
    for shards in counts:
        with clusters.running(shards, "--nodes", "2", "--chain", "off") as cluster:
            cluster.query("SET GLOBAL single_shard_snapshots = ON")
            cluster.query(f"CREATE DATABASE {sysbench.DATABASE}")
            sysbench.fill(cluster.login, _WORK)

            def of_sysbench(test: str, count: int, *options: str, cluster: clusters.Cluster = cluster) -> Work:
                return _work(cluster, partial(sysbench.run_times, cluster.login, _WORK, test, _CLIENTS, options), count)

            workloads = {
                "SELECT by key": partial(of_sysbench, "oltp_point_select", 20_000),
                "UPDATE by key": partial(of_sysbench, "oltp_update_non_index", 2000),
                "BEGIN, SELECT by key, COMMIT": partial(of_sysbench, "oltp_read_only", 3000, *_ONE_READ),
                "TPC-C shape, by warehouse": partial(_order_entry, cluster, 1000),
                "write_only, on random shards": partial(of_sysbench, "oltp_write_only", 600),
                "INSERT with a generated id": partial(of_sysbench, "oltp_insert", 1500),
            }
            for name, work in workloads.items():
                found = results.setdefault(name, {})[shards] = work()
                print(f"{shards} shards  {name:32}{found.statements:7.2f} statements{found.query_node_us:9,.0f} µs", flush=True)
    return results


def table(results: Results) -> str:
    counts = list(next(iter(results.values())))
    listed = ", ".join(map(str, counts))
    lines = [f"| transaction | statements on the busiest primary at {listed} shards | query node µs |", "|---|---:|---:|"]
    for name, works in results.items():
        statements = ", ".join([f"{each.statements:.3g}" for each in works.values()])
        lines.append(f"| {name} | {statements} | {', '.join([f'{each.query_node_us:.0f}' for each in works.values()])} |")
    return "\n".join(lines)


def chart(results: Results) -> str:
    """Return an SVG image of both columns, relative to two shards, on logarithmic axes."""
    parts = [
        '<text x="20" y="24" font-weight="bold">Projection from one machine: work per transaction, relative to two shards</text>'
    ]
    for left, title, field in ((60, "statements on the busiest primary", 0), (400, "CPU time of the query node", 1)):

        def point(shards: int, ratio: float, left: int = left) -> tuple[float, float]:
            return left + 90 * math.log2(shards), 160 - 22 * math.log2(min(max(ratio, 1 / 32), 4))

        parts.append(f'<text x="{left}" y="92">{title}</text>')
        for ratio, label in ((4, "4"), (1, "1"), (1 / 4, "1/4"), (1 / 32, "≤ 1/32")):
            x, y = point(1, ratio)
            parts.append(f'<path d="M{x} {y}h270" stroke="#ddd"/><text x="{x - 8}" y="{y + 4}" text-anchor="end">{label}</text>')
        parts += [f'<text x="{point(n, 1)[0]}" y="292" text-anchor="middle">{n} shard{"s" * (n > 1)}</text>' for n in SHARDS]
        for colour, works in zip(_COLOURS, results.values(), strict=False):
            points = " ".join(["{:.0f},{:.0f}".format(*point(n, each[field] / works[2][field])) for n, each in works.items()])
            parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2"/>')
    for at, (colour, name) in enumerate(zip(_COLOURS, results, strict=False)):
        parts.append(f'<text x="{20 + at % 3 * 235}" y="{46 + at // 3 * 18}" fill="{colour}">━ {name}</text>')
    head = '<svg xmlns="http://www.w3.org/2000/svg" width="720" height="305" font-family="sans-serif" font-size="13">'
    return "\n".join([head, '<rect width="720" height="305" fill="#fff"/>', *parts, "</svg>", ""])
