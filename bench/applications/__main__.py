"""Command line of the application workloads; the package's docstring describes them."""

from __future__ import annotations

import argparse
import os
import sys
import time
from dataclasses import replace
from typing import Final

from bench import applications, page
from bench.applications import orm, tpcc, tpch
from bench.applications.measuring import Cost, Pair
from bench.figures import BINLOG_OPTIONS, WITH_BINLOG
from tests.harness import NotAvailable, faunadb, mariadb


def _beside_binlog(servers: Pair, rounds: int) -> list[Cost]:
    costs = [*tpcc.measure(servers, rounds), orm.measure_writes(servers, rounds)]
    return [replace(each, name=f"{each.name}, beside {WITH_BINLOG}") for each in costs]


WORKLOADS: Final = {
    "tpcc": tpcc.measure, "embedded": tpcc.measure_embedded, "tpch": tpch.measure, "orm": orm.measure,
    "overheads": orm.measure_overheads, "binlog": _beside_binlog,
}  # fmt: skip


def run(names: list[str], rounds: int, *, writes_page: bool) -> None:
    """Measure each workload on fresh servers."""
    for name in names:
        options = BINLOG_OPTIONS if name == "binlog" else ()
        with mariadb.start("--innodb-buffer-pool-size=512M", *options) as theirs, faunadb.start() as ours:
            costs = WORKLOADS[name]((theirs, ours), rounds)
        conditions = f"{time.strftime('%Y-%m-%d', time.gmtime())}, load {os.getloadavg()[0]:.1f} on {os.cpu_count()} processors"
        lines = [
            f"| {each.name} | {each.mariadb_us:,.0f} | {each.faunadb_us:,.0f} | {each.time:.2f} | {each.speed:.2f} "
            f"| {conditions} |"
            for each in costs
        ]
        print(*lines, sep="\n", flush=True)
        if writes_page:
            page.write_applications(lines)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m bench.applications", description=applications.__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--only", action="append", choices=WORKLOADS, help="run this workload; may be repeated")
    parser.add_argument("--rounds", type=int, default=3, help="number of measurements of each server (%(default)s)")
    parser.add_argument("--no-page", action="store_true", help="only print the results")
    args = parser.parse_args()
    if args.rounds < 1:
        parser.error("--rounds must be at least 1")
    try:
        run(args.only or [*WORKLOADS], args.rounds, writes_page=not args.no_page)
    except NotAvailable as reason:
        print(f"bench: {reason}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
