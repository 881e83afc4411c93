"""A table's expressions keep their time zone when the system's changes."""

from tests.harness import faunadb


def test_a_generated_column_keeps_the_system_zone_of_its_creation(tmp_path, monkeypatch):
    monkeypatch.setenv("TZ", "Europe/Berlin")
    with faunadb.start(data=tmp_path) as server:
        server.query("CREATE DATABASE d")
        server.query("CREATE TABLE d.g (ts TIMESTAMP NULL, day DATE AS (DATE(ts)), back TIMESTAMP AS (day), UNIQUE (day))")
        server.query("INSERT INTO d.g (ts) VALUES ('2026-07-01 01:00:00')")
    monkeypatch.setenv("TZ", "UTC")
    with faunadb.start(data=tmp_path) as server:
        found = server.query("SELECT CONCAT_WS(' | ', ts, day, back) FROM d.g IGNORE INDEX (day) WHERE day + 0 = 20260701")
        assert found == (("2026-06-30 23:00:00 | 2026-07-01 | 2026-06-30 22:00:00",),)
        assert server.query("CHECK TABLE d.g")[-1][-1] == "OK"
