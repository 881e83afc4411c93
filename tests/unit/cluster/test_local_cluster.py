"""A cluster on one machine."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from fauna.cluster.local import local_cluster, ports
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.processes import Process
from fauna.errors import FaunaError, StartError


# The configuration that `faunadb cluster up` builds, and the missing programs that it reports.
def installed(monkeypatch: pytest.MonkeyPatch, *missing: str) -> None:
    """Pretend that all programs except these are installed."""
    monkeypatch.setattr(shutil, "which", lambda program, path="": None if program in missing else f"/usr/bin/{program}")


def test_what_is_missing_is_named_with_the_line_that_installs_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    installed(monkeypatch, "mariadbd", "mariadb-backup", "mbstream")
    with pytest.raises(
        StartError, match=r"mariadbd and mariadb-backup and mbstream .*apt install mariadb-server mariadb-backup\)"
    ):
        LocalCluster.make(tmp_path, 3, "", 0)
    installed(monkeypatch, "etcd", "java")
    with pytest.raises(
        StartError, match=r"neither ZooKeeper nor etcd .*apt install default-jre-headless.*apt install etcd-server"
    ):
        LocalCluster.make(tmp_path, 3, "", 0)
    assert list(tmp_path.iterdir()) == []


def test_it_is_read_as_it_was_written(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    installed(monkeypatch)
    made = LocalCluster.make(tmp_path, 2, "etcd", 0)
    assert LocalCluster.load(tmp_path) == made
    assert [program.name for program in made.programs] == [
        "coordinator1", "coordinator2", "coordinator3", "node1", "node2", "query1"
    ]  # fmt: skip
    assert len({program.port for program in made.programs}) == len(made.programs)
    assert made.programs[-1].port == made.port


def test_no_name_is_used_twice(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node's certificate outlives it, and lets in who has its name."""
    installed(monkeypatch)
    made = LocalCluster.make(tmp_path, 3, "etcd", 0)
    later = made.without("node3").with_node(reader=True)
    assert later.programs[-1].name == "node4" and "--reader" in later.programs[-1].command
    with pytest.raises(FaunaError, match="the cluster has no node 'node3'"):
        later.program("node3")


def test_a_newer_one_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / local_cluster.FILE_NAME).write_text('{"format": 99}')
    with pytest.raises(StartError, match="newer version of FaunaDB"):
        LocalCluster.load(tmp_path)


def test_a_process_is_known_by_its_start() -> None:
    """The pid may have been reused by another process, which must not be signalled."""
    assert Process.of(os.getpid()).is_alive()
    former = Process(os.getpid(), 1)
    assert not former.is_alive() and not former.send(0)


def test_another_python_environment_is_detected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    installed(monkeypatch)
    monkeypatch.setattr("sys.executable", "/old/bin/python")
    made = LocalCluster.make(tmp_path, 2, "etcd", 0)
    monkeypatch.setattr("sys.executable", "/old/bin/python3")
    assert made.other_interpreters() == []
    monkeypatch.setattr("sys.executable", "/new/bin/python")
    assert made.other_interpreters() == ["/old/bin/python"]


def test_no_port_is_given_twice_or_after_its_reservation(monkeypatch):
    """The programs of a local cluster get their ports before any of them starts."""
    offered = iter([20_010, 20_020, 20_020, 20_021, 20_030])
    monkeypatch.setattr(ports, "_promised", [])
    monkeypatch.setattr(ports, "is_free", lambda port: True)
    monkeypatch.setattr(ports.random, "randrange", lambda *_: next(offered))
    ports.reserve(20_011)
    assert ports.free_ports(1, 2) + ports.free_ports(1) == [20_020, 20_030]
