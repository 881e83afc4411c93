"""docs/benchmarks.md: a table of the latest result of each workload, and the method."""

from __future__ import annotations

import os
import platform
import re
import time
from pathlib import Path
from typing import Final

from bench.figures import Figure, growth, table

ROOT: Final = Path(__file__).resolve().parents[1]
PAGE: Final = ROOT / "docs" / "benchmarks.md"
_WRITTEN: Final = "\n## Embedded programs\n"  # from here on, only the last table is generated

_TEXT: Final = """# Benchmarks

FaunaDB and a baseline, usually MariaDB 10.11, run alternately on the same machine, and both sync to disk at each commit.
Absolute figures vary between machines and runs, so compare the ratios. `python -m bench` writes this page; `--help` lists its
options and further benchmarks.

- `/s` is the number of transactions, statements or rows per second. `speed` is FaunaDB's figure divided by the baseline's, so
  higher is better.
- `µs` is the server's CPU time for one of them, measured until the server is idle again. `time` is FaunaDB's figure divided by
  the baseline's, so lower is better.
- `speed` and `time` are medians of the ratios of the individual rounds. `target` is the ratio that a release should reach.

{table}
{growth}
## Method

Measured {days} on {machine}.

- **sysbench** (`point_select`, `read_only`, `read_write`, `write_only`) is Debian's package, run with 8 threads on one table and
  uniformly distributed keys (`--rand-type=uniform`).
- **Embedded** workloads use one connection in the benchmark's own process. Raw SQLite is apsw with a write-ahead log and
  `synchronous=FULL`.
- **The pandas frame** has six columns of different types. The time includes closing the database. FaunaDB's table has a primary
  key; the one that `to_sql` creates through Python's `sqlite3` has none.
- **Four processes** write to one directory, or to one file of Python's `sqlite3` with the same settings. SQLite waits for one
  sync at a time and FaunaDB for the owner's processor, so the ratio rises if a sync takes longer than here (0.2 ms).
- **Bulk workloads** use a table of five columns, one of them a string of 20 to 40 letters. Both servers get the same files and
  MariaDB's clients: `LOAD DATA LOCAL`, `mariadb-dump`, and `mariadb --quick` for the full scan. Each multi-row INSERT has 5,000
  rows.
- **ADD INDEX** runs on the only connection. Beside other connections it is built online, at a
  [higher cost](decisions/0023-online-ddl.md#cost).
- **Two shards**: one transaction runs two UPDATEs by key. The rows are on two shards, and for the baseline on one.
- **Clusters** have their defaults: three data nodes for each shard, history, and TLS between the nodes. All run on one machine,
  and their CPU time counts. The replicated servers wait for a replica with `sync_relay_log=1`, for the same guarantee.
- **The chain**: sysbench's `write_only` runs on two FaunaDB servers. The baseline server has `--chain off`.
- **MariaDB with a synced binlog** has `log_bin` and `sync_binlog=1`. It keeps a durable history of its changes, as FaunaDB always
  does. No connection uses TLS.
- MariaDB has a buffer pool that holds the data: 512 MiB, or 400 bytes for each row if that is more. Both servers otherwise use
  their defaults.
"""


def write(figures: list[Figure]) -> None:
    """Put these results in place of the page's rows for the same workload, baseline and size."""
    old, heading, written = PAGE.read_text().partition(_WRITTEN)
    rows = {tuple(line.split(" | ")[:3]): line for line in [*re.findall(r"(?m)^\|.*", old), *table(figures).splitlines()]}
    is_whole = len(rows) == len(table(figures).splitlines())
    days = {time.strftime("%Y-%m-%d", time.gmtime()), *([] if is_whole else re.findall(r"\d{4}-\d\d-\d\d", old))}
    grown = growth(figures) or "".join(re.findall(r"(?m)^CPU time per row.*", old))
    text = _TEXT.format(
        table="\n".join(rows.values()),
        growth=grown and f"\n{grown}\n",
        days=" to ".join(sorted({min(days), max(days)})),
        machine=f"{os.cpu_count()} processors, {platform.system()} {platform.release()}, Python {platform.python_version()}",
    )
    PAGE.write_text(text + heading + written)


def write_scaling(table: str, chart: str) -> None:
    """Replace the table and the chart of the section on scaling."""
    before, heading, rest = PAGE.read_text().partition("\n## Scaling\n")
    PAGE.write_text(before + heading + re.sub(r"(?m)(^\|.*\n)+", lambda _: f"{table}\n", rest, count=1))
    (PAGE.parent / "images" / "scaling.svg").write_text(chart)


def write_applications(lines: list[str]) -> None:
    """Add rows to the table of application workloads, in place of older ones of the same workload."""
    before, rule, old = PAGE.read_text().rpartition("---|\n")
    workloads = {line.split(" | ")[0].partition(" (")[0]: line for line in [*old.splitlines(), *lines]}
    PAGE.write_text(before + rule + "".join(f"{line}\n" for line in workloads.values()))
