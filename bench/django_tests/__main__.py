"""Command line of the Django benchmark; the package's docstring describes it."""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import tempfile

from bench import django_tests
from bench.processor import command_cpu_s


def cpu_s(engine: str) -> float:
    """Return the CPU time of one run of the tests, with the start of Python and the migrations."""
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory:
        command = [sys.executable, "-m", "django", "test", "bench.django_tests.shop", "--settings=bench.django_tests.settings"]
        return command_cpu_s(command, os.environ | {"BENCH_ENGINE": engine, "BENCH_DIRECTORY": directory})


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m bench.django_tests", description=django_tests.__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--rounds", type=int, default=3, help="number of runs on each database (%(default)s)")
    rounds = [(cpu_s("sqlite"), cpu_s("faunadb")) for _ in range(parser.parse_args().rounds)]
    theirs, ours = map(statistics.median, zip(*rounds, strict=True))
    print(f"SQLite {theirs:.2f} s, FaunaDB {ours:.2f} s, time {statistics.median(b / a for a, b in rounds):.2f}")


if __name__ == "__main__":
    main()
