"""Benchmark of what history takes in a shard's file: `python -m bench.history_size`.

Each case increments a counter beside a random, incompressible value, one row and one commit at a time: in a hot table of 100
rows, or spread over a table that has more rows than there are updates. The figures are the growth of the file's used pages,
gaps in them included, per update: as committed, once packed, and after pruning. The loaded rows are packed beforehand. The
last figure is that of a second round of updates, from one pruned state to the next.

    python -m bench.history_size               5,000 updates, and 1,000 of the largest rows
    python -m bench.history_size --scale 10
"""

from __future__ import annotations

import argparse
import random
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from fauna.session.client_info import ClientInfo  # noqa: E402
from fauna.session.instance.instance import Instance  # noqa: E402
from fauna.session.session import Session  # noqa: E402
from fauna.settings import Settings  # noqa: E402
from tests.unit.session.running import run_on  # noqa: E402

CASES: Final = ((200, 5_000), (1_000, 5_000), (100_000, 1_000))
"""The bytes of a row, and the number of updates."""
HOT_ROWS: Final = 100
STATEMENT_BYTES: Final = 2 << 20
USED: Final = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"


def measure(path: Path, row_bytes: int, rows: int, updates: int) -> list[float]:
    """Return the bytes per update as committed, packed and pruned, and the processor's µs to pack one."""
    dice, node = random.Random(0), Instance.open(path, Settings(data=path))
    session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    shard = node.storage.shards[0]
    shard.rewriting.close()  # the benchmark chooses when to pack

    def run(statement: str) -> None:
        if (durable := run_on(session, statement).durable) is not None:
            durable.wait()

    def used() -> int:
        with shard.reading() as connection:
            return int(connection.execute(USED).get)

    def update() -> None:
        for _ in range(updates):
            run(f"UPDATE kv SET n = n + 1 WHERE id = {dice.randrange(rows)}")

    for statement in ("CREATE DATABASE bench", "USE bench", "CREATE TABLE kv (id INT PRIMARY KEY, n INT, v MEDIUMBLOB)"):
        run(statement)
    table, at_once = node.storage.catalog.relation("bench", "kv").physical, STATEMENT_BYTES // row_bytes
    for first in range(0, rows, at_once):
        values = [f"({key}, 1000, x'{dice.randbytes(row_bytes).hex()}')" for key in range(first, min(rows, first + at_once))]
        run(f"INSERT INTO kv VALUES {','.join(values)}")
    shard.chain.pack()
    loaded = used()
    update()
    committed, started_s = used(), time.process_time()
    shard.chain.pack()
    packed, packing_s = used(), time.process_time() - started_s
    shard.pruning.prune({table: shard.time_us})
    pruned = used()
    update()
    shard.chain.pack()
    shard.pruning.prune({table: shard.time_us})
    figures = committed - loaded, packed - loaded, used() - pruned, 1e6 * packing_s
    session.close()
    node.close()
    return [figure / updates for figure in figures]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m bench.history_size", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--scale", type=int, default=1, help="factor for the updates and for the rows of the large table")
    parser.add_argument("--row-bytes", type=int, choices=[size for size, _ in CASES], help="run only this size")
    options = parser.parse_args()
    print("| row, bytes | rows | updates | bytes committed | packed | pruned | µs to pack |\n" + "|---:" * 7 + "|")
    for row_bytes, count in CASES:
        updates = count * options.scale
        for rows in (HOT_ROWS, 2 * updates) if options.row_bytes in (None, row_bytes) else ():
            with tempfile.TemporaryDirectory(prefix="fauna-bench-") as scratch:
                figures = [row_bytes, rows, updates, *measure(Path(scratch), row_bytes, rows, updates)]
            print(f"| {' | '.join([f'{figure:,.0f}' for figure in figures])} |", flush=True)


if __name__ == "__main__":
    main()
