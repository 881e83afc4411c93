"""The child process of the two-phase kill test: prepares, decides and finishes transactions, printing each step, until
killed.

    python kill_preparer.py DATA FIRST_NUMBER

"commit N" or "rollback N" is the coordinator's decision.  It is printed before it is carried out, and is final.
"""

from __future__ import annotations

import itertools
import os
import random
import sys

from fauna.shard.data_directory import DataDirectory
from fauna.shard.shard import Isolation, TransactionOptions, locked
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite.transactions.prepared import prepare


def say(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def main() -> None:
    shard = SqliteShard(DataDirectory(sys.argv[1]), settings=EngineSettings(checkpoint_pages=20))
    branch = locked(shard)
    for table in ("t1", "t2"):
        branch.statements.execute_ddl(
            [(f"CREATE TABLE IF NOT EXISTS {table} (c0 INTEGER PRIMARY KEY, c1 INTEGER NOT NULL) STRICT", ())]
        )
    branch.commit().wait()
    chance = random.Random(sys.argv[2])
    say("ready")
    for number in itertools.count(int(sys.argv[2])):
        branch = shard.begin(TransactionOptions(Isolation.REPEATABLE_READ))
        for table in ("t1", "t2"):
            branch.writer(0).write(f"INSERT INTO {table} VALUES (?, ?)", (number, number))
        held = prepare(branch, f"g{number}")
        say("prepared", number)
        if chance.random() < 0.7:
            say("commit", number)
            held.commit().wait()
        else:
            say("rollback", number)
            held.rollback()
        say("done", number)


if __name__ == "__main__":
    main()
