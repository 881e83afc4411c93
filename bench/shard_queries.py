"""Benchmark of the TPC-H-shaped queries on a standalone server with four shards against one: `python -m bench.shard_queries`.

The tables have the default placement. Each line gives the CPU time on one shard and on several, and the results must be equal.
"""

from __future__ import annotations

import argparse

from bench.applications import tpch
from tests.harness import faunadb


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"shards": 4, "rounds": 3}.items():
        parser.add_argument(f"--{name}", type=int, default=default, help=f"default: {default}")
    options = parser.parse_args()
    with faunadb.start() as one, faunadb.start("--shards", str(options.shards)) as several:
        for cost in tpch.measure((one, several), options.rounds):
            print(f"{cost.name}: {cost.time:.1f} times the CPU time, {1 / cost.speed:.1f} times the elapsed time")


if __name__ == "__main__":
    main()
