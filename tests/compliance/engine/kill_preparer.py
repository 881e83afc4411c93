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
from fauna.shard.shard import Isolation, TransactionOptions
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard


def say(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def main() -> None:
    shard = SqliteShard(DataDirectory(sys.argv[1]), settings=EngineSettings(checkpoint_pages=20))
    branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
    for table in ("t1", "t2"):
        branch.statements.execute_ddl(
            [(f"CREATE TABLE IF NOT EXISTS {table} (c0 INTEGER PRIMARY KEY, c1 INTEGER NOT NULL) STRICT", ())]
        )
    branch.commit().wait()
    chance = random.Random(sys.argv[2])
    say("ready")
    for number in itertools.count(int(sys.argv[2])):
        branch = shard.begin(TransactionOptions(Isolation.REPEATABLE_READ, two_phase=True))
        for table in ("t1", "t2"):
            branch.statements.write(f"INSERT INTO {table} VALUES (?, ?)", (number, number))
        branch.prepare(f"g{number}").ticket.wait()
        say("prepared", number)
        if chance.random() < 0.7:
            say("commit", number)
            shard.prepared.commit(f"g{number}").wait()
        else:
            say("rollback", number)
            shard.prepared.rollback(f"g{number}")
        say("done", number)


if __name__ == "__main__":
    main()
