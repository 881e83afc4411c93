"""A query node's cache, a data node's directory and a standalone database cannot be taken for each other."""

import shutil
import subprocess
import sys

import pytest

from fauna import database
from fauna.cli import main
from tests.harness import faunadb
from tests.harness.server import free_port


@pytest.mark.parametrize(
    ("content", "evidence"),
    [
        (["CREATE DATABASE mine"], "the database `mine`"),
        (["CREATE TABLE t (i INT)", "INSERT INTO t VALUES (1)"], "rows in `relay`.`t`"),
        (["CREATE USER mine"], "the account 'mine'@'%'"),
    ],
)
def test_a_query_node_leaves_a_standalone_database_alone(group, client, tmp_path, content, evidence):
    def state(db):
        return [
            [tuple(row) for row in db.query(each)] for each in ("SHOW DATABASES", "SHOW TABLES", "SELECT user FROM mysql.user")
        ]

    with database.connect(path=tmp_path / "data", database="relay") as db:
        for statement in content:
            db.execute(statement)
        before = state(db)
    arguments = [group.directory / "group", tmp_path / "data", str(free_port()), ""]
    command = [sys.executable, "-m", "tests.router.query_node", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, env=faunadb.environment())
    assert f"holds a standalone database with {evidence}" in done.stderr
    with database.connect(path=tmp_path / "data", database="relay") as db:
        assert state(db) == before


def test_the_cache_of_an_earlier_release_is_marked_and_no_other_command_opens_it(group, client, tmp_path, capsys):
    cache = group.directory / "earlier"
    with database.connect(path=cache, database="relay") as db:
        db.execute("CREATE TABLE empty_copy (i INT)")
    with group.start_node("earlier") as node:
        assert node.query("SHOW TABLES IN relay") == ()
        cache = shutil.copytree(cache, tmp_path / "cache")  # stopping the node removes its directory
    group.forget_other_nodes()
    for command in (
        ["backup", str(tmp_path / "backup"), "--data", str(cache)],
        ["sql", "--path", str(cache), "-e", "SELECT 1"],
        ["verify", "--data", str(cache)],
    ):
        assert main(command) != 0
        assert "is the cache of a query node" in capsys.readouterr().err


def test_no_database_is_created_in_the_directory_of_a_data_node(tmp_path, capsys):
    (tmp_path / "node.json").write_text("{}")
    assert main(["sql", "--path", str(tmp_path), "-e", "SELECT 1"]) != 0
    assert "is the directory of a data node" in capsys.readouterr().err
    assert [each.name for each in tmp_path.iterdir()] == ["node.json"]
