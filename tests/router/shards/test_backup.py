"""Backups of a real cluster that grows from one shard to two while the bank's clients write."""

from __future__ import annotations

from functools import partial

import pytest

from fauna.backup.cluster.manifest import read
from fauna.backup.manifest import shown_utc
from fauna.cli import main
from tests.harness.local_cluster import running
from tests.router.shards import bank
from tests.router.shards.support import run, until

OPTIONS = ("--coordinator", "etcd", "--nodes", "2")


@pytest.mark.long
def test_each_restore_point_has_whole_transfers(tmp_path):
    backup, promised = tmp_path / "backup", []
    with running(tmp_path / "cluster", 1, *OPTIONS) as cluster:
        take = ["backup", str(backup), "--data", str(cluster.directory)]
        with cluster.connect() as client:
            run(client, "CREATE DATABASE bank", "USE bank")
            bank.create(client)
        assert main(take) == 0
        cluster.run("add-shard")
        with bank.Bank(partial(cluster.connect, database="bank"), faults=True) as clients:
            for options in ([], [], ["--full"]):
                wanted = len(clients.acknowledged) + 30
                until(lambda wanted=wanted: len(clients.acknowledged) > wanted, 240, every_s=0.2)
                promised.append(set(clients.acknowledged))
                assert main([*take, *options]) == 0
                cluster.run("switchover", "--shard", "1")
    assert main(["backup", "verify", str(backup), "--restore", "--scratch", str(tmp_path)]) == 0
    clients.doubtful |= clients.acknowledged
    for point, clients.acknowledged in zip(read(backup, None)[0].points, promised, strict=True):
        source = ("--from-backup", str(backup), "--to-time", shown_utc(point.at_us).removesuffix(" UTC"))
        with running(tmp_path / str(point.at_us), 2, *OPTIONS, *source) as restored, restored.connect(database="bank") as client:
            clients.audit(client)
            run(client, "INSERT INTO transfers (serial, source, target, amount) VALUES (0, 1, 2, 0)")
