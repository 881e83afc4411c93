"""Command line of the benchmarks; the package's docstring describes them."""

from __future__ import annotations

import argparse
import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

import bench  # noqa: E402
from bench import embedded, frames, many_rows, page, processes, scaling, sharding, sysbench  # noqa: E402
from bench.applications import __main__ as applications  # noqa: E402
from bench.figures import BINLOG_OPTIONS, CHAIN, MARIADB, SYSBENCH, WITH_BINLOG, Figure, growth, table  # noqa: E402
from tests.harness import NotAvailable, Server, faunadb, mariadb  # noqa: E402

THREADS = 8
FRAME_ROWS = 1_000_000
SMALL_ROWS = 100_000
"""Table size for the workloads where size does not matter."""


@dataclass(frozen=True)
class Plan:
    """The parameters of a run.  sizes: table sizes in rows; seconds: duration of one sysbench run."""

    sizes: tuple[int, ...]
    rounds: int
    seconds: int
    is_quick: bool = False


def _mariadb(rows: int, *options: str) -> Server:
    """Start MariaDB with a buffer pool that holds a table of this size."""
    return mariadb.start(f"--innodb-buffer-pool-size={max(512, rows * 400 >> 20)}M", *options)


def _sysbench(baseline: str, options: tuple[str, ...], tests: tuple[str, ...], plan: Plan) -> list[Figure]:
    figures = []
    for rows in plan.sizes:
        with _mariadb(rows, *options) as theirs, faunadb.start() as ours:
            work = sysbench.Workload(size=rows, time_s=plan.seconds)
            for server in (theirs, ours):
                sysbench.prepare(server, work)
            for test in tests:
                rounds = sysbench.in_turns((theirs, ours), work, f"oltp_{test}", THREADS, plan.rounds)
                figures.append(_told(Figure(test, rows, baseline, rounds=rounds)))
    return figures


def _embedded(plan: Plan) -> list[Figure]:
    return list(map(_told, embedded.measure(min(SMALL_ROWS, *plan.sizes), plan.rounds, plan.seconds / 4)))


def _frames(plan: Plan) -> list[Figure]:
    return [_told(frames.measure(min(FRAME_ROWS, max(plan.sizes)), plan.rounds))]


def _processes(plan: Plan) -> list[Figure]:
    return list(map(_told, processes.measure(plan.rounds, plan.seconds)))


def _chain(plan: Plan) -> list[Figure]:
    rows = min(SMALL_ROWS, *plan.sizes)
    with faunadb.start("--chain", "off") as without, faunadb.start("--chain", "on") as with_chain:
        work = sysbench.Workload(size=rows, time_s=plan.seconds)
        for server in (without, with_chain):
            sysbench.prepare(server, work)
        rounds = sysbench.in_turns((without, with_chain), work, "oltp_write_only", THREADS, plan.rounds)
    return [_told(Figure(CHAIN, rows, "none", rounds=rounds))]


def _shards(plan: Plan) -> list[Figure]:
    return list(
        map(_told, sharding.measure(sysbench.Workload(size=min(SMALL_ROWS, *plan.sizes), time_s=plan.seconds), plan.rounds))
    )


def _scaling(plan: Plan) -> list[Figure]:
    """Measure the work by the number of shards, which has a table and a chart of its own."""
    if not plan.is_quick:
        results = scaling.measure()
        page.write_scaling(scaling.table(results), scaling.chart(results))
    return []


def _many_rows(measure: Callable[[dict[int, tuple[Server, Server]], int], Iterator[Figure]], plan: Plan) -> list[Figure]:
    with contextlib.ExitStack() as open_:
        servers = {rows: (open_.enter_context(_mariadb(rows)), open_.enter_context(faunadb.start())) for rows in plan.sizes}
        return list(map(_told, measure(servers, plan.rounds)))


def _applications(plan: Plan) -> list[Figure]:
    """Run the application workloads, which report their own results."""
    applications.run(["orm"] if plan.is_quick else [*applications.WORKLOADS], plan.rounds, writes_page=not plan.is_quick)
    return []


PARTS: dict[str, Callable[[Plan], list[Figure]]] = {
    "sysbench": partial(_sysbench, MARIADB, (), SYSBENCH),
    "binlog": partial(_sysbench, WITH_BINLOG, BINLOG_OPTIONS, ("read_write", "write_only")),
    "embedded": _embedded, "frames": _frames, "processes": _processes, "chain": _chain, "applications": _applications,
    "shards": _shards, "scaling": _scaling,
    "many_rows": partial(_many_rows, many_rows.writing), "scans": partial(_many_rows, many_rows.reading),
}  # fmt: skip


def _told(figure: Figure) -> Figure:
    print("  ".join(figure.cells()), flush=True)
    return figure


def main() -> int:
    args = _arguments()
    plan = Plan(tuple(args.rows), args.rounds, args.time, is_quick=args.quick)
    begun = time.monotonic()
    figures: list[Figure] = []
    try:
        for name in args.only:
            figures += PARTS[name](plan)
    except NotAvailable as reason:
        print(f"bench: {reason}", file=sys.stderr)
        return 2
    finally:
        if figures and not args.quick:
            with contextlib.suppress(KeyboardInterrupt):
                page.write(figures)
    print(
        f"\n{table(figures)}\n\n{growth(figures)}\n{time.monotonic() - begun:.0f} s"
        + ("" if args.quick else f"; written: {page.PAGE}")
    )
    return 0


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench", description=bench.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--quick", action="store_true", help="run a two-minute smoke test with few rows; write no page")
    parser.add_argument(
        "--only", default=",".join(PARTS), help=f"parts to run, from {','.join(PARTS)}; the page keeps the results of the others"
    )
    parser.add_argument("--rows", default="100000,1000000,10000000", help="table sizes in rows (%(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="number of measurements of each server (%(default)s)")
    parser.add_argument("--time", type=int, default=8, help="seconds for each run of sysbench (%(default)s)")
    if parser.parse_args().quick:
        parser.set_defaults(rows="20000", rounds=1, time=2)
    args = parser.parse_args()
    args.only = args.only.split(",")
    if unknown := [name for name in args.only if name not in PARTS]:
        parser.error(f"unknown part {', '.join(unknown)}; choose from {', '.join(PARTS)}")
    try:
        args.rows = sorted(int(rows) for rows in args.rows.split(","))
    except ValueError:
        parser.error("--rows must be a comma-separated list of numbers")
    if args.rounds < 1 or args.time < 1 or args.rows[0] < 1_000:
        parser.error("--rounds and --time must be at least 1, and --rows at least 1,000")
    return args


if __name__ == "__main__":
    sys.exit(main())
