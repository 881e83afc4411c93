"""Definitions as a cluster without the stored catalog prints them."""

import json

from argon2 import PasswordHasher

from fauna import database
from fauna.cli import main
from fauna.exporting.snapshot import Snapshot
from tests.harness import faunadb


def test_the_check_of_a_dump_means_hashed(tmp_path):
    (tmp_path / "d.sql").write_text(
        "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';\n"
        "CREATE TABLE u (`pw` varchar(128) DEFAULT NULL CHECK (`pw` = '' or `pw` like '$argon2id$%'));\n"
        f"INSERT INTO u VALUES ('{PasswordHasher(2, 19456, 1).hash('abc')}');\n"
    )
    assert main(["import", str(tmp_path / "d.sql"), "--path", str(tmp_path / "data"), "-D", "d"]) == 0
    with database.connect(path=tmp_path / "data", database="d") as db:
        db.execute("INSERT INTO u VALUES ('abc'), ('other')")
        assert db.query("SELECT COUNT(*) FROM u WHERE pw = 'abc'")[0][0] == 2


def test_a_policy_that_the_definition_omits_is_reported(tmp_path, monkeypatch, capfd):
    shown = Snapshot.shown
    bare = "CREATE TABLE `lost` (\n  `a` int(11) DEFAULT NULL\n) ENGINE=InnoDB"
    monkeypatch.setattr(
        Snapshot, "shown", lambda self, kind, name, *rest: bare if name == "lost" else shown(self, kind, name, *rest)
    )
    with faunadb.start() as server:
        server.query("CREATE DATABASE d")
        for table in ("lost", "kept"):
            server.query(f"CREATE TABLE d.{table} (a INT)")
            server.query(f"CREATE POLICY p ON d.{table} USING (a > 0)")
        main(["import", f"mysql://root:{server.password}@{server.host}:{server.port}/d", "--path", str(tmp_path), "--json"])
    assert json.loads(capfd.readouterr().out)["left_out"] == ["lost: the row policy p, so its rows are not protected"]
