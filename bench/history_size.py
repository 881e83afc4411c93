"""Benchmark of what history takes in a shard's file: `python -m bench.history_size`.

Each case increments a counter beside a random, incompressible value, one row and one commit at a time: in a hot table of 100
rows, or spread over a table that has more rows than there are updates. The figures are the growth of the shrunk file,
gaps in its pages included, per update: as committed, once packed, and after pruning. The loaded rows are packed beforehand. The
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
from itertools import batched
from pathlib import Path
from typing import Final

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from fauna import database  # noqa: E402

CASES: Final = ((200, 5_000), (1_000, 5_000), (100_000, 1_000))
"""The bytes of a row, and the number of updates."""
HOT_ROWS: Final = 100
STATEMENT_BYTES: Final = 2 << 20
USED: Final = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"


def measure(path: Path, row_bytes: int, rows: int, updates: int) -> list[float]:
    """Return the bytes per update as committed, packed and pruned, and the processor's µs to pack one."""
    dice, db = random.Random(0), database.connect(path=path, database="bench")
    storage = db._link._place.session.instance.storage  # type: ignore[attr-defined]
    shard = storage.shards[0]
    shard.rewriting.close()  # the benchmark chooses when to pack

    def used() -> int:
        shard.shrink(lambda: False, lambda done: None, None)
        with shard.reading() as connection:
            return int(connection.execute(USED).get)

    def update() -> None:
        for _ in range(updates):
            db.execute("UPDATE kv SET n = n + 1 WHERE id = %s", (dice.randrange(rows),))

    db.execute("CREATE TABLE kv (id INT PRIMARY KEY, n INT, v MEDIUMBLOB)")
    table = storage.catalog.relation("bench", "kv").physical
    for keys in batched(range(rows), STATEMENT_BYTES // row_bytes, strict=False):
        db.execute_many("INSERT INTO kv VALUES (%s, 1000, %s)", [(key, dice.randbytes(row_bytes)) for key in keys])
    shard.chain.pack()
    loaded = used()
    update()
    committed, started_s = used(), time.process_time()
    shard.chain.pack()
    packing_s, packed = time.process_time() - started_s, used()
    shard.pruning.prune({table: shard.time_us})
    pruned = used()
    update()
    shard.chain.pack()
    shard.pruning.prune({table: shard.time_us})
    figures = committed - loaded, packed - loaded, used() - pruned, 1e6 * packing_s
    db.close()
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
