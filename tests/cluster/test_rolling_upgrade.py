"""A running cluster of the first build with this protocol number is upgraded to this one while clients write."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pymysql
import pytest

from tests.cluster.steady_writes import assert_no_write_is_lost, query
from tests.harness import faunadb
from tests.harness.local_cluster import running

pytestmark = [pytest.mark.long, pytest.mark.real_start]

SAME_PROTOCOL = "aae8998f"


@pytest.fixture
def old_sources(tmp_path: Path) -> Path:
    archive = subprocess.run(["git", "-C", faunadb.ROOT, "archive", "--prefix=old/", SAME_PROTOCOL, "src"], capture_output=True)
    if archive.returncode:
        pytest.skip(f"this clone lacks commit {SAME_PROTOCOL}")
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    old_dependency = "zstandard"
    subprocess.run(
        [sys.executable, "-m", "pip", "install", "-q", "--target", tmp_path / "old" / "src", old_dependency], check=True
    )
    return tmp_path / "old"


def test_no_write_is_lost(tmp_path: Path, old_sources: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The new sources replace the old ones under the same path, as a package upgrade does."""
    current, installed = faunadb.ROOT, tmp_path / "installed"
    installed.symlink_to(old_sources)
    monkeypatch.setattr(faunadb, "ROOT", installed)
    with running(tmp_path / "cluster") as cluster:

        def upgrade() -> None:
            (tmp_path / "next").symlink_to(current)
            (tmp_path / "next").replace(installed)
            cluster.run("upgrade")

        only_in_this_release = "CALL fauna.backup_periods('/nowhere')"
        with pytest.raises(pymysql.MySQLError) as refused:
            query(cluster.connect, only_in_this_release)
        assert "/nowhere" not in str(refused.value)
        assert_no_write_is_lost(cluster.connect, upgrade)
        with pytest.raises(pymysql.MySQLError, match="'/nowhere' does not exist"):
            query(cluster.connect, only_in_this_release)
        query(cluster.connect, "ALTER TABLE kept.t ADD b INT")
        cluster.run("add-node")
        cluster.run("check")
