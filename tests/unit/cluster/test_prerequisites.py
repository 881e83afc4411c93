"""Unsupported MariaDB versions and AppArmor profiles, on a fake directory tree."""

from __future__ import annotations

import functools
import os
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from fauna.cli import cluster_check, main
from fauna.cli.doctor import data_node_findings
from fauna.cluster import prerequisites
from fauna.cluster.mariadb import apparmor, run_as
from fauna.cluster.mariadb.process import Place, ServerProcess
from fauna.cluster.mariadb.run_as import RunAs
from fauna.cluster.status import NodeStatus
from fauna.errors import StartError

ENABLED, LOADED = "sys/module/apparmor/parameters/enabled", "sys/kernel/security/apparmor/profiles"
PROFILE, LOCAL = "etc/apparmor.d/mariadbd", "etc/apparmor.d/local/mariadbd"
RULES = "profile mariadbd /usr/sbin/mariadbd flags=(attach_disconnected) {\n  /var/lib/mysql/** rwk,\n}\n"
NODE = Path("/var/lib/faunadb/a")


def tree(root: Path, changes: dict[str, str]) -> Path:
    for name, text in {ENABLED: "Y\n", PROFILE: RULES, **changes}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root


@pytest.mark.parametrize(
    ("changes", "denied"),
    [
        ({}, True),
        ({LOADED: "man (enforce)\nmariadbd (enforce)\n"}, True),
        ({LOADED: "man (enforce)\nmariadbd (complain)\n"}, False),
        ({ENABLED: "N\n"}, False),
        ({PROFILE: "# mariadbd {\n"}, False),
        ({PROFILE: "", "etc/apparmor.d/usr.sbin.mariadbd": "/usr/sbin/mariadbd {\n}\n"}, True),
        ({PROFILE: RULES.replace("attach_disconnected", "complain")}, False),
        ({"etc/apparmor.d/disable/mariadbd": ""}, False),
        ({LOCAL: "/var/lib/faunadb/** rwk,\n"}, False),
        ({LOCAL: "owner /var/lib/*/a/{,**} rwkl,\n"}, False),
        ({LOCAL: "/var/lib/faunadb/** r,\n# /var/** rwk,\n/var/lib/fauna/** rwk,\ndeny /var/** rwk,\n"}, True),
    ],
)
def test_apparmor(changes: dict[str, str], denied: bool, tmp_path: Path) -> None:
    assert (apparmor.obstacle(apparmor.CONFINED_PROGRAM, NODE, tree(tmp_path, changes)) is not None) == denied
    assert apparmor.obstacle(Path("/opt/bin/mariadbd"), NODE, tmp_path) is None


def test_the_advised_rules_remove_the_obstacle(tmp_path: Path) -> None:
    found = apparmor.obstacle(apparmor.CONFINED_PROGRAM, NODE, tree(tmp_path, {}))
    assert found is not None and f"/{LOCAL}" in found.advice
    advised = "\n".join(found.advice.split("`")[1::2])
    assert apparmor.obstacle(apparmor.CONFINED_PROGRAM, NODE, tree(tmp_path, {LOCAL: advised})) is None


def test_versions() -> None:
    for version in ("10.5.29", "10.6.17", "10.9.8", "10.11.7-MariaDB", "11.3.2", "11.4.1"):
        assert prerequisites.unsupported(version), version
    for version in ("10.6.18", "10.11.8", "10.11.14-MariaDB-0+deb12u2", "11.4.2", "11.8.0", "12.0.1", ""):
        assert not prerequisites.unsupported(version), version


def test_commands_name_the_obstacles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(run_as, "_PATH", str(tmp_path))
    assert not data_node_findings(tmp_path, "wrong")
    for name, script in {"mariadbd": "echo /opt/12.0.0/mariadbd Ver 10.11.6-MariaDB", "mariadb-install-db": "exit 1"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setattr(apparmor, "CONFINED_PROGRAM", (tmp_path / "mariadbd").resolve())
    monkeypatch.setattr(apparmor, "obstacle", functools.partial(apparmor.obstacle, root=tree(tmp_path, {})))
    assert main(["doctor", "--data", str(tmp_path / "data"), "--port", "0"]) == 0
    out = capsys.readouterr().out
    assert "MariaDB 10.11.6 is not supported" in out and "10.11.8 or later" in out and f"/{LOCAL}" in out
    monkeypatch.setattr(cluster_check, "_group", lambda cluster, nodes: ())
    monkeypatch.setattr(cluster_check, "examine_data", lambda *arguments: ())
    monkeypatch.setattr(cluster_check, "problem_of", lambda certificate: None)
    down = Mock(statuses=lambda: [NodeStatus("a", "data", None, 0, None, 0, None, None, "down")])
    checked = cluster_check.examine(down, Mock(directory=tmp_path, certificates=tmp_path.joinpath), 0, Mock())
    assert {"MariaDB, for a cluster", "AppArmor, for a cluster"} <= {each.check for each in checked if each.state == "wrong"}
    monkeypatch.setattr(run_as.RunAs, "of", lambda directory: run_as.RunAs("", directory, directory, ()))
    with pytest.raises(StartError, match=r"10\.11\.6 is not supported.*mariadb-install-db failed"):
        ServerProcess(Place(tmp_path / "node", "127.0.0.1", 0, 1, True, None)).install()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives its programs to another user")
def test_a_program_reaches_a_directory_below_one_that_is_closed(tmp_path: Path) -> None:
    """Running programs as the server's user, who cannot enter the parents of the node's directory."""
    (tmp_path / "closed").mkdir(0o700)
    directory = tmp_path / "closed" / "node"
    directory.mkdir()
    (directory / "file").write_text("there")
    user = RunAs.of(directory)
    user.own(directory)
    command = user.command("sh", "-c", f"id --user && cat {user.seen(directory / 'file')}")
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert done.stdout.split()[0] != "0" and done.stdout.endswith("there")
