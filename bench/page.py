"""docs/benchmarks.md: one table, made of the newest figures of each kind, and how they were measured."""

from __future__ import annotations

import json
import os
import platform
import time
from pathlib import Path
from typing import Final

from bench.figures import Figure, growth, table

ROOT: Final = Path(__file__).resolve().parents[1]
PAGE: Final = ROOT / "docs" / "benchmarks.md"
KEPT: Final = ROOT / "bench" / "results" / "figures.json"

_TEXT: Final = """# Benchmarks

FaunaDB beside MariaDB 10.11 on the same machine, in turns, both flushing at each commit. Machines differ and are noisy: trust the
ratios, not the figures. `python -m bench` writes this page, `--help` has its options and what else can be measured.

{table}
{growth}

`speed` is FaunaDB's by the other's; `time` the same of the processor time that one transaction, statement or row takes, by the
server's own clock until it is at rest again. Both are the median of the rounds' own ratios. `owed` is what a release is held to.

## How it is measured

Measured {days} on {machine}.

- **sysbench** is Debian's, with 8 threads on one table and keys from all of it (`--rand-type=uniform`).
- **In the program**: one connection in the benchmark's own process. Raw SQLite is apsw, with a write-ahead log and
  `synchronous=FULL`.
- **Many rows**: a table of five columns, one a text of 20 to 40 letters. Files and clients are MariaDB's for both servers:
  `LOAD DATA LOCAL`, `mariadb-dump`, and `mariadb --quick`, which reads all rows. `load` is INSERT of 5,000 rows at a time.
- **Two shards**: two UPDATEs by key in one transaction, of rows on two shards and of the same rows on one.
- **The chain**: sysbench's `write_only` on two servers, one of them with `--chain off`.
- MariaDB has a buffer pool of 128 MiB and else its defaults, FaunaDB its own. From a million rows on sysbench's table is
  larger than that pool, while FaunaDB has the system's cache too: a larger pool would bring MariaDB nearer to its figures
  for 100,000.
"""


def remember(figures: list[Figure]) -> list[Figure]:
    """Put them in the place of older ones of the same kind; returns all that are known."""
    known = (
        {(each.what, each.rows): each for each in map(Figure.from_dict, json.loads(KEPT.read_text()))} if KEPT.exists() else {}
    )
    today = time.strftime("%Y-%m-%d", time.gmtime())
    for each in figures:
        each.day = today
        known[each.what, each.rows] = each
    KEPT.parent.mkdir(exist_ok=True)
    KEPT.write_text(json.dumps([each.as_dict() for each in known.values()], indent=1) + "\n")
    return list(known.values())


def write(figures: list[Figure]) -> None:
    days = " and ".join(sorted({each.day for each in figures}))
    machine = f"{os.cpu_count()} processors, {platform.system()} {platform.release()}, Python {platform.python_version()}"
    PAGE.write_text(
        _TEXT.format(
            table=table(figures),
            growth="".join(f"\n{line}\n" for line in growth(figures).splitlines()),
            days=days,
            machine=machine,
        )
    )
