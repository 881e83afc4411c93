"""The child process of the kill test: writes until it is killed, and prints the acknowledged commits.

    python kill_writer.py DATA FIRST_NUMBER

Eight threads commit transactions that insert one row into t1 and one into t2, with the same number; at times several
rows in each.  A line "number rows" is printed only when the commit's ticket is done.
"""

from __future__ import annotations

import itertools
import os
import random
import sys
import threading
from functools import partial

from fauna.shard.data_directory import DataDirectory
from fauna.shard.shard import Isolation, TransactionOptions, locked, waited
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite.transactions import engine

THREADS = 8
ROWS_PER_NUMBER = 100


def write(shard: SqliteShard, number: int, rows: int) -> None:
    branch = shard.begin(TransactionOptions(Isolation.REPEATABLE_READ))
    for table in ("t1", "t2"):
        first = number * ROWS_PER_NUMBER
        waited(
            partial(branch.writer(0).write_many, f"INSERT INTO {table} VALUES (?, ?)", [(first + n, number) for n in range(rows)])
        )
    ticket = branch.commit()
    acknowledgement = f"{number} {rows}\n".encode()
    if number % 2:
        ticket.wait()
        os.write(1, acknowledgement)
    else:
        ticket.on_done(lambda: os.write(1, acknowledgement))


def main() -> None:
    # Small limits, so that checkpoints and restarts of the log happen all the time.
    engine._LOG_BYTES_MAX = 1 << 15
    settings = EngineSettings(checkpoint_pages=50, truncate_pages=300)
    shard = SqliteShard(DataDirectory(sys.argv[1]), settings=settings)
    branch = locked(shard)
    for table in ("t1", "t2"):
        branch.statements.execute_ddl(
            [(f"CREATE TABLE IF NOT EXISTS {table} (c0 INTEGER PRIMARY KEY, c1 INTEGER NOT NULL) STRICT", ())]
        )
    branch.commit().wait()
    numbers = itertools.count(int(sys.argv[2]))
    os.write(1, b"ready\n")

    def work(chance: random.Random) -> None:
        while True:
            write(shard, next(numbers), chance.choice([1, 1, 1, 2, 50]))

    for seed in range(THREADS):
        threading.Thread(target=work, args=(random.Random(seed),), daemon=True).start()
    threading.Event().wait()


if __name__ == "__main__":
    main()
