"""Backup settings either take effect or are refused."""

import json
import os
from datetime import datetime, timedelta

import fauna
from fauna.cli import main
from fauna.server.secret_files import environment_warnings
from fauna.sql.convert.timestamp import zone_of_tz
from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.monitoring import scrape


def test_variables_without_effect_are_reported():
    assert not list(environment_warnings({"TZ": "Europe/Berlin", "FAUNADB_ENCRYPT_KEY": "key"}))
    key, zone = environment_warnings({"TZ": "Europe/Berln", "FAUNADB_ENCRYPT_KEY": ""})
    assert "FAUNADB_ENCRYPT_KEY is empty" in key and "Europe/Berln" in zone


def test_every_value_of_tz_takes_effect_or_is_reported():
    for unknown in ("Berlin", "+03:00", "/no/such/file", "CET-1CEST,junk"):
        assert list(environment_warnings({"TZ": unknown}))
    for rule, hours in {"CET-1CEST": [1, 2], "EST5EDT4": [-5, -4], "<+03>-3": [3, 3], "UTC0": [0, 0]}.items():
        assert not list(environment_warnings({"TZ": rule}))
        assert [zone_of_tz(rule).utcoffset(datetime(2025, month, 1)) / timedelta(hours=1) for month in (1, 7)] == hours


def test_the_key_file_of_the_environment_encrypts_a_backup(tmp_path, monkeypatch):
    fauna.connect(path=tmp_path / "data").close()
    (tmp_path / "key").write_bytes(os.urandom(32))
    monkeypatch.setenv("FAUNADB_BACKUP_KEY_FILE", str(tmp_path / "key"))
    assert main(["backup", str(tmp_path / "backup"), "--data", str(tmp_path / "data")]) == 0
    assert json.loads((tmp_path / "backup" / "manifest.json").read_text())["encryption"]
    assert main(["backup", "verify", str(tmp_path / "backup")]) == 0


def test_a_clean_shutdown_archives_the_last_commits(tmp_path):
    with faunadb.start("--archive-target", str(tmp_path / "backup"), "--archive-interval", "3600") as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.t SELECT 7 AS n")
        server.process.terminate()
        assert server.process.wait(120) == 0
    assert main(["restore", str(tmp_path / "backup"), "--data", str(tmp_path / "restored")]) == 0
    with faunadb.start(data=tmp_path / "restored") as restored:
        assert list(restored.query("SELECT n FROM d.t")) == [(7,)]


def test_a_metric_shows_that_archiving_fails(tmp_path):
    (target := tmp_path / "backup").mkdir()
    (target / "foreign").touch()
    with faunadb.start("--archive-target", str(target), "--archive-interval", "1") as server:
        port = faunadb.http_port(server)
        until(lambda: scrape(port)["faunadb_archive_failing"] == 1, "the failure is not shown")
        (target / "foreign").unlink()
        until(lambda: scrape(port)["faunadb_archive_failing"] == 0, "the recovery is not shown")
