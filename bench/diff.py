"""Benchmark of `faunadb diff`: `python -m bench.diff`. Prints the CPU time and peak memory of the command, engine included."""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

SOURCE: Final = str(Path(__file__).resolve().parents[1] / "src")
FILL: Final = """
    CREATE DATABASE {0}; CREATE TABLE {0}.keyed (id INT PRIMARY KEY, n INT, v VARCHAR(40)); CREATE TABLE {0}.heap LIKE {0}.keyed;
    ALTER TABLE {0}.heap DROP PRIMARY KEY;
    INSERT INTO {0}.keyed SELECT seq, seq % 100 = 0 AND {1}, MD5(seq) FROM seq_1_to_{2};
    INSERT INTO {0}.heap SELECT seq, {1}, MD5(seq) FROM seq_1_to_{2};
"""


def measured(*words: str) -> tuple[float, int]:
    """Run a command, and return its CPU seconds and peak MiB."""
    with subprocess.Popen(
        [sys.executable, "-m", "fauna", *words], stdout=subprocess.DEVNULL, env=os.environ | {"PYTHONPATH": SOURCE}
    ) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if os.waitstatus_to_exitcode(status) != (words[0] == "diff"):
        raise SystemExit(f"faunadb {words[0]} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    rows = parser.parse_args().rows
    with tempfile.TemporaryDirectory() as data:
        measured("sql", "--data", data, "-D", "bench", "-e", FILL.format("a", 0, rows) + FILL.format("b", 1, rows))
        for table, what in (("keyed", "a primary key, 1% of the rows differ"), ("heap", "no key, all rows differ")):
            seconds, mebibytes = measured("diff", "--data", data, "a", "b", "--table", table, "--limit", "10")
            print(f"{rows} rows a side, {what}: {seconds:.1f} s, {mebibytes} MiB")


if __name__ == "__main__":
    main()
