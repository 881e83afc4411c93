"""A fault-injection drill: a cluster under load repeatedly loses nodes, and must keep every acknowledged commit and accept
writes.

    python -m tests.cluster.drill                              continue from the log, for at most 45 minutes
    python -m tests.cluster.drill --rounds 3 --fault "kill the primary's machine" --coordinator etcd

Each round runs bank transfers and list appends (`tests.histories`), injects one fault, and checks that every acknowledged
commit
is present, no history has an anomaly, and all three servers have the same table checksums.  The log has one JSON line per
round:
its seed, the fault, the write outage (`pause_s`, starting `from_s` after the fault), the machine's load and the outcome.
Partitions and full disks require root: each node then has its own network and disk.
"""

from __future__ import annotations

import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Collection
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Final

import pymysql

from fauna.cluster.local import local_cluster as description
from fauna.cluster.local.status import node_statuses
from tests.cluster.drill_faults import (
    A_MOMENT_S,
    FAULTS,
    OF_MACHINES,
    RECOVERY_S,
    STILL_S,
    UNFELT,
    WITHOUT_COORDINATOR_S,
    Struck,
    is_whole,
)
from tests.cluster.drill_machines import ENTER, INSIDE, Machines, missing
from tests.harness.local_cluster import LocalCluster, until
from tests.histories.checker import anomalies
from tests.histories.clients import TextLists, Workload
from tests.histories.history import save
from tests.server import bank
from tests.server.worker import Worker

SERVICES: Final = ("etcd", "zookeeper")
BANK_CLIENTS: Final = 3
TRANSACTIONS: Final = 600
# At REPEATABLE READ two transactions may each miss what the other wrote, and nothing else.
ALLOWED: Final = frozenset({"G2-item", "G2-item-realtime"})


@dataclass
class Customer(bank.Client):
    """A bank client that starts over after any connection failure."""

    def _run(self) -> None:
        while not self.stopping:
            super()._run()
            time.sleep(0.02)


@dataclass
class Prober(Worker):
    """Writes one row after the other, and notes when each was acknowledged."""

    cluster: LocalCluster
    acknowledged_s: list[float] = field(default_factory=list)

    def _run(self) -> None:
        while not self.stopping:
            with contextlib.suppress(pymysql.MySQLError, OSError), self.cluster.connect(database="test") as connection:
                while not self.stopping:
                    with connection.cursor() as cursor:
                        cursor.execute("REPLACE INTO probe VALUES (1, %s)", (len(self.acknowledged_s),))
                    self.acknowledged_s.append(time.monotonic())
                    time.sleep(0.01)
            time.sleep(0.02)

    def pause(self, since_s: float) -> tuple[float, float]:
        """The longest time without an acknowledgement from that moment until now, and how long after it that began."""
        times = [since_s, *(each for each in self.acknowledged_s if each > since_s), time.monotonic()]
        return max((later - earlier, earlier - since_s) for earlier, later in itertools.pairwise(times))


class NearCluster(LocalCluster):
    """Asked in this process: a command each time would take from the nodes the processor that they need."""

    def nodes(self) -> dict[str, dict[str, Any]]:
        return {node.name: asdict(node) for node in node_statuses(description.LocalCluster.load(self.directory))}


class Drill:
    """A cluster and the rounds that run on it."""

    shards = 1
    log = Path("drill.jsonl")
    faults = tuple(FAULTS | OF_MACHINES)

    def __init__(self, directory: Path, service: str, machines: Machines | None) -> None:
        """machines: the nodes are there; else they share this one's network and disk."""
        self.cluster = NearCluster(directory / "cluster", self.shards)
        self.service = service
        self.machines = machines
        self.clients = [Customer(self.cluster, number, random.randrange(1 << 30)) for number in range(BANK_CLIENTS)]

    def begin(self) -> None:
        if self.machines is not None:
            self.machines.describe(self.cluster, self.service)
        self.cluster.run("up", *(["--coordinator", self.service] if self.machines is None else []))
        with self.cluster.connect() as connection, connection.cursor() as cursor:
            cursor.execute("CREATE DATABASE test")
        bank.open_bank(self.cluster)
        with self.cluster.connect(database="test") as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE probe (id INT PRIMARY KEY, n INT NOT NULL)")
        until(self.is_whole, "not all nodes have joined", RECOVERY_S)

    def inject(self, fault: str, seed: int, shard: int = 0) -> list[str]:
        """Inject a fault, heal it once every lease has expired, and return the affected nodes."""
        struck = Struck(self.cluster, seed, self.machines, shard)
        try:
            met = (FAULTS | OF_MACHINES)[fault](struck)
            if struck.lasts:
                time.sleep(WITHOUT_COORDINATOR_S if met == struck.members else STILL_S)
        finally:
            struck.heal()
        return met

    def round(self, fault: str, seed: int) -> dict[str, Any]:
        """Run one round and return its measurements.  Raise AssertionError if a guarantee is violated."""
        prober = Prober(self.cluster)
        workload = Workload(self.cluster, TextLists(), "REPEATABLE READ", seed=seed, count=TRANSACTIONS, clients=3)
        problems: list[BaseException] = []
        lists = threading.Thread(target=caught, args=(workload.run, problems), daemon=True)
        for worker in (prober, *self.clients):
            worker.start()
        lists.start()
        until(lambda: workload.done >= TRANSACTIONS // 4 or problems, "the load does not begin")
        begun_s = time.monotonic()
        met = self.inject(fault, seed)
        lists.join(RECOVERY_S)
        assert not lists.is_alive(), "the load does not go on"
        if problems:
            raise problems[0]
        until(self.is_whole, "not all nodes are back", RECOVERY_S)
        pause_s, from_s = prober.pause(begun_s)
        for worker in (prober, *self.clients):
            worker.join()
        bank.audit(self.cluster, self.clients)
        found = [anomaly for anomaly in anomalies(workload.history) if anomaly.kind not in ALLOWED]
        if found:
            save(workload.history, self.cluster.directory / "history.jsonl")
        assert not found, f"{found[0]} (and {len(found) - 1} more)"
        self.check_replicas("test.account, test.journal, test.log, test.probe, test.lists")
        assert pause_s < A_MOMENT_S or fault not in UNFELT, f"nobody could write for {pause_s:.1f} s"
        self.cluster.run("resume")  # ten failovers in an hour are the most that nodes make by themselves
        return {"met": met, "pause_s": round(pause_s, 2), "from_s": round(from_s, 2), "writes": len(prober.acknowledged_s),
                "moved": sum(len(client.moved) for client in self.clients), "load": round(os.getloadavg()[0], 1)}  # fmt: skip

    def is_whole(self) -> bool:
        return is_whole(self.cluster.nodes().values())

    def check_replicas(self, tables: str, shard: int = 0) -> None:
        """Check that each server of an idle shard reaches the primary's position, and has the same rows there."""
        names = [name for name, node in self.cluster.nodes().items() if node["kind"] == "data" and node["shard"] == shard]
        primary = self.cluster.primary(shard)
        ((position,),) = self.ask(primary, "SELECT @@gtid_binlog_pos")
        for name in set(names) - {primary}:
            waited = self.ask(name, f"SELECT MASTER_GTID_WAIT('{position}', {RECOVERY_S})")
            assert waited == ((0,),), f"{name} does not catch up"
        sums = {name: self.ask(name, f"CHECKSUM TABLE {tables} EXTENDED") for name in names}
        assert len(set(sums.values())) == 1, f"the servers have different rows: {sums}"

    def ask(self, name: str, sql: str) -> tuple[Any, ...]:
        socket = self.cluster.directory / name / "data" / "mariadb" / "socket"
        with pymysql.connect(unix_socket=str(socket), user="root") as connection, connection.cursor() as cursor:
            cursor.execute(sql)
            return tuple(cursor.fetchall())


def caught(run: Any, problems: list[BaseException]) -> None:
    try:
        run()
    except BaseException as problem:
        problems.append(problem)


def done_so_far(log: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in log.read_text().splitlines()] if log.exists() else []


def next_fault(done: list[dict[str, Any]], service: str, seed: int, faults: Collection[str]) -> str:
    """Choose one of the faults that were tried least often with this coordinator."""
    tried = collections.Counter(line["fault"] for line in done if line["coordinator"] == service)
    least = min(tried[fault] for fault in faults)
    return random.Random(seed).choice([fault for fault in faults if tried[fault] == least])


def report(done: list[dict[str, Any]]) -> str:
    """Summarize the write outages by fault and coordinator, and list the failed rounds."""
    lines = ["rounds failed  median    max   seconds without a write"]
    for fault in (*FAULTS, *OF_MACHINES):
        for service in SERVICES:
            rounds = [line for line in done if line["fault"] == fault and line["coordinator"] == service]
            # Without `from_s` a round has its audit in the pause.
            pauses = sorted(line["pause_s"] for line in rounds if line["result"] == "ok" and "from_s" in line)
            if rounds:
                middle = f"{pauses[len(pauses) // 2]:6.2f} {pauses[-1]:6.2f}" if pauses else "     -      -"
                wrong = sum(line["result"] != "ok" for line in rounds)
                lines.append(f"{len(rounds):4} {wrong:6}   {middle}   {fault}, {service}")
    failed = [line for line in done if line["result"] != "ok"]
    for line in failed:
        lines.append(f"{line['at']} {line['fault']}, {line['coordinator']}: {line['result']}")
    counts = collections.Counter(line["coordinator"] for line in done)
    shares = ", ".join(f"{count} on {service}" for service, count in counts.items())
    return "\n".join([*lines, f"{len(done)} rounds ({shares}), {len(failed)} failed"])


def main(kind: type[Drill] = Drill) -> int:
    module = sys.modules[kind.__module__]
    parser = argparse.ArgumentParser(description=module.__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--log", type=Path, default=kind.log)
    parser.add_argument("--coordinator", choices=SERVICES, help="[the one with fewer rounds in the log]")
    parser.add_argument("--fault", choices=kind.faults, help="[those that were tried least]")
    parser.add_argument("--rounds", type=int, default=1000)
    parser.add_argument("--minutes", type=float, default=45)
    parser.add_argument("--report", action="store_true", help="only say what is in the log")
    args = parser.parse_args()
    if args.report:
        print(report(done_so_far(args.log)))
        return 0
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # as installed: else each program compiles all of its sources when it starts
    faults, machines = [fault for fault in kind.faults if fault not in OF_MACHINES], None
    if os.environ.get(INSIDE):
        faults, machines = list(kind.faults), Machines()
    elif not (lacking := missing()):
        os.execvpe(ENTER[0], [*ENTER, sys.executable, *sys.orig_argv[1:]], os.environ | {INSIDE: "1"})
    else:
        print(f"left out: {', '.join(OF_MACHINES)}: {lacking}", file=sys.stderr)
        if args.fault in OF_MACHINES:
            return 1
    done = done_so_far(args.log)
    service = args.coordinator or min(SERVICES, key=lambda each: sum(line["coordinator"] == each for line in done))
    try:
        return run(kind, args, service, machines, [args.fault] if args.fault else faults)
    finally:
        if machines is not None:
            machines.close()


def run(kind: type[Drill], args: argparse.Namespace, service: str, machines: Machines | None, faults: list[str]) -> int:
    """Rounds until the time is over or one has failed; what is left of that one stays.  SIGTERM and SIGINT end all of it in order."""
    for number in (signal.SIGTERM, signal.SIGINT):  # in a shell's background SIGINT is ignored
        signal.signal(number, signal.default_int_handler)
    directory = Path(tempfile.mkdtemp(prefix="fauna-drill-"))
    drill, ends_s, failed = kind(directory, service, machines), time.monotonic() + 60 * args.minutes, False
    try:
        drill.begin()
        for _ in range(args.rounds):
            if failed or time.monotonic() > ends_s:
                break
            seed = random.randrange(1 << 30)
            fault = next_fault(done_so_far(args.log), service, seed, faults)
            at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            line = {"at": at, "coordinator": service, "seed": seed, "fault": fault}
            try:
                line |= drill.round(fault, seed) | {"result": "ok"}
            except Exception as problem:
                failed = True
                line |= {"result": f"{type(problem).__name__}: {problem}"[:500]}
                traceback.print_exc()
            with args.log.open("a") as log:
                log.write(json.dumps(line) + "\n")
            print(json.dumps(line), flush=True)
    finally:
        drill.cluster.run("down")
        if machines is not None:
            machines.take_disks(drill.cluster, keep=failed)
        if failed:
            print(f"what is left of it: {directory}", file=sys.stderr)
        else:
            shutil.rmtree(directory)
    print(report(done_so_far(args.log)))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
