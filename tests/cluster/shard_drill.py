"""The fault-injection drill of `tests.cluster.drill` on two shards, during DDL and resharding.

    python -m tests.cluster.shard_drill --rounds 200 --minutes 120

Each round runs transfers between shards, changes of unique values and SERIALIZABLE list appends. In two of three rounds another
client meanwhile alters a table or moves slots. After one fault, the round checks that no acknowledged commit is lost, no sum was
wrong, no unique value exists twice, the history has no anomaly, the shards have one definition of the table, the redo and
decision tables are empty, and the replicas equal their primaries.
"""

from __future__ import annotations

import contextlib
import os
import random
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import pymysql

from tests.cluster.drill import Drill, Prober, caught, main
from tests.cluster.drill_faults import RECOVERY_S
from tests.harness.local_cluster import LocalCluster, until
from tests.histories.checker import anomalies
from tests.histories.clients import TextLists, Workload
from tests.histories.history import save
from tests.router.shards import bank
from tests.router.shards.support import run
from tests.server.worker import Worker

TRANSACTIONS: Final = 80
_TABLES: Final = "bank.kinds, bank.accounts, bank.transfers, bank.notes, bank.tickets, test.lists"
_UNFINISHED: Final = "SELECT (SELECT COUNT(*) FROM fauna_cluster.redo) + (SELECT COUNT(*) FROM fauna_cluster.decisions)"
_DEFINITION: Final = "SELECT column_name, column_type FROM information_schema.columns WHERE table_schema = 'bank' ORDER BY 1, 2"


def _alter(connection: Any, dice: random.Random) -> None:
    run(connection, dice.choice([
        f"ALTER TABLE accounts MODIFY balance {dice.choice(['INT', 'BIGINT'])} NOT NULL",
        "CREATE OR REPLACE INDEX by_amount ON transfers (amount)",
        "ALTER TABLE tickets DROP INDEX number, ADD UNIQUE number (number)",
    ]))  # fmt: skip


def _move_slots(connection: Any, dice: random.Random) -> None:
    if _is_resharded(connection):
        first = dice.randrange(4) * 4096
        run(connection, f"CALL fauna.shards_move('{first}-{first + 2047}', {dice.randrange(2)})")


def _is_resharded(connection: Any) -> bool:
    [status] = run(connection, "CALL fauna.shards_status()")
    assert status[0] != "stopped", f"resharding has stopped: {status}"
    return status[0] in ("none", "done")


_ACTIVITIES: Final[dict[str, Callable[[Any, random.Random], None]]] = {
    "transfers": lambda connection, dice: None,
    "DDL": _alter,
    "resharding": _move_slots,
}


@dataclass
class Operator(Worker):
    """A client that repeats an activity. Its errors are expected during a fault; the audit checks what they leave behind."""

    cluster: LocalCluster
    activity: str
    dice: random.Random
    attempts: int = 0
    successes: int = 0

    def _run(self) -> None:
        while not self.stopping:
            with contextlib.suppress(pymysql.MySQLError, OSError), self.cluster.connect(database="bank") as connection:
                self.attempts += 1
                _ACTIVITIES[self.activity](connection, self.dice)
                self.successes += 1
            time.sleep(0.5)


class ShardDrill(Drill):
    """A cluster with two shards, and the rounds that run on it."""

    shards = 2
    log = Path("shard-drill.jsonl")
    faults = (
        "kill the primary's server", "kill the primary's agent", "kill the primary's machine", "kill the query node",
        "kill the primary's machine and the query node", "kill the machines of all primaries",
        "stop the primary's machine", "stop the primary's agent", "stop the query node",
        "cut the primary from the replicas", "cut the primary from the query node", "cut the primary from all",
        "cut the query node from all", "lose a replica's unsynced relay log and the primary",
    )  # fmt: skip

    def round(self, fault: str, seed: int) -> dict[str, Any]:
        dice = random.Random(seed)
        shard, activity = dice.randrange(self.shards), dice.choice(list(_ACTIVITIES))
        connect = partial(self.cluster.connect, database="bank", read_timeout=RECOVERY_S)
        with self.cluster.connect(read_timeout=RECOVERY_S) as connection:
            run(connection, "CREATE OR REPLACE DATABASE bank", "USE bank")
            bank.create(connection)
        prober, operator = Prober(self.cluster), Operator(self.cluster, activity, dice)
        workload = Workload(self.cluster, TextLists(), "SERIALIZABLE", seed=seed, count=TRANSACTIONS, clients=3)
        problems: list[BaseException] = []
        lists = threading.Thread(target=caught, args=(workload.run, problems), daemon=True)
        with bank.Bank(connect, writers=2, faults=True) as clients:
            prober.start()
            lists.start()
            until(lambda: workload.done >= TRANSACTIONS // 4 and clients.acknowledged or problems, "the load does not begin")
            operator.start()
            until(lambda: operator.attempts, "the operator cannot connect")
            time.sleep(dice.random())  # the fault meets a random step of the activity
            begun_s = time.monotonic()
            met = self.inject(fault, seed, shard)
            before = len(clients.acknowledged)
            until(lambda: len(clients.acknowledged) > before + 3 or clients.problems, "transfers do not resume", RECOVERY_S)
            operator.join()
            lists.join(RECOVERY_S)
            assert not lists.is_alive(), "the list appends do not resume"
            pause_s, from_s = prober.pause(begun_s)
            prober.join()
        if problems:
            raise problems[0]
        until(self.is_whole, "not all nodes are back", RECOVERY_S)
        with connect() as connection:
            until(lambda: _is_resharded(connection), "resharding does not finish", RECOVERY_S)
            clients.audit(connection)
        if found := anomalies(workload.history):
            save(workload.history, self.cluster.directory / "history.jsonl")
        assert not found, f"{found[0]} (and {len(found) - 1} more)"
        self._check_shards()
        self.cluster.run("resume")  # automatic failover pauses after ten failovers in an hour
        return {"met": met, "during": activity, "pause_s": round(pause_s, 2), "from_s": round(from_s, 2),
                "moved": len(clients.acknowledged), "operations": operator.successes, "load": round(os.getloadavg()[0], 1)}  # fmt: skip

    def _check_shards(self) -> None:
        primaries = [self.cluster.primary(shard) for shard in range(self.shards)]
        until(lambda: all(self.ask(name, _UNFINISHED) == ((0,),) for name in primaries), "redo rows or decisions remain")
        until(lambda: len({self.ask(name, _DEFINITION) for name in primaries}) == 1, "the shards have different definitions")
        for shard in range(self.shards):
            self.check_replicas(_TABLES, shard)


if __name__ == "__main__":
    sys.exit(main(ShardDrill))
