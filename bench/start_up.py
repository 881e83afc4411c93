"""The CPU time of a new process that imports FaunaDB, opens a directory and runs one statement.

    python -m bench.start_up [--beside PYTHON]

`ready` is the time until the statement has returned, and `exited` that of the whole process. Both include Python's own start.
"""

from __future__ import annotations

import argparse
import shutil
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Final

from bench.processor import command_cpu_s

_PROGRAM: Final = """
import sys, time
import fauna
cursor = fauna.connect(path=sys.argv[1], database="shop", autocommit=True).cursor()
for sql in sys.argv[3:]:
    cursor.execute(sql)
with open(sys.argv[2], "w") as file:
    file.write(str(time.process_time()))
"""
_TABLE: Final = "CREATE TABLE {} (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80), price DECIMAL(9, 2), KEY (name))"
_INSERT: Final = "INSERT INTO t0 (name, price) VALUES ('lamp', 49.90)"
_TABLES: Final = 20
# The name of each case, whether its directory exists, and its statement.
CASES: Final = (
    ("new directory, SELECT 1", False, "SELECT 1"),
    ("new directory, CREATE TABLE", False, _TABLE.format("t")),
    (f"{_TABLES} tables, SELECT 1", True, "SELECT 1"),
    (f"{_TABLES} tables, point SELECT", True, "SELECT name, price FROM t0 WHERE id = 1"),
    (f"{_TABLES} tables, INSERT", True, _INSERT),
    (f"{_TABLES} tables, CREATE TABLE", True, _TABLE.format("t")),
)


def _run(python: str, directory: Path, *statements: str) -> tuple[float, float]:
    """Return the CPU seconds until the statements have returned, and until the process has exited."""
    ready = directory.with_name("ready")
    # -I ignores PYTHONDONTWRITEBYTECODE, so only the first run compiles the modules.
    exited_s = command_cpu_s([python, "-I", "-c", _PROGRAM, str(directory), str(ready), *statements])
    return float(ready.read_text()), exited_s


def measure(pythons: list[str], rounds: int, scratch: Path) -> None:
    """Print the medians of each case for each interpreter, and those of the first divided by those of the last."""
    for number, python in enumerate(pythons):
        _run(python, scratch / str(number), *[_TABLE.format(f"t{each}") for each in range(_TABLES)], _INSERT)
    for name, exists, sql in CASES:
        runs: list[list[tuple[float, float]]] = [[] for _ in pythons]
        for _ in range(rounds):
            for number, python in enumerate(pythons):
                if exists:
                    shutil.copytree(scratch / str(number), scratch / "data")
                runs[number].append(_run(python, scratch / "data", sql))
                shutil.rmtree(scratch / "data")
        medians = [[statistics.median(each) for each in zip(*found, strict=True)] for found in runs]
        line = "".join(f"  ready {ready:.3f} s, exited {exited:.3f} s" for ready, exited in medians)
        if len(pythons) > 1:
            line += "  time " + ", ".join(f"{ours / theirs:.2f}" for ours, theirs in zip(*medians, strict=True))
        print(f"{name:28}{line}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m bench.start_up", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--python", default=sys.executable, help="the interpreter to measure, if not this one")
    parser.add_argument("--beside", metavar="PYTHON", help="an interpreter with another version of FaunaDB, as the baseline")
    parser.add_argument("--rounds", type=int, default=5, help="number of processes for each case (%(default)s)")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as scratch:
        measure([args.python, *filter(None, [args.beside])], args.rounds, Path(scratch))


if __name__ == "__main__":
    main()
