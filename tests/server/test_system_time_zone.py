"""A table's expressions keep their time zone when the system's changes."""

from tests.harness import faunadb
from tests.harness.statements import errno
from tests.router.shards.support import run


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


def test_a_definition_carries_the_zone_of_its_expressions(tmp_path):
    with faunadb.start(data=tmp_path) as server, server.database("zoned"), server.connect(database="zoned") as client:
        run(client, "SET time_zone = 'Asia/Tokyo'", "CREATE TABLE g (ts TIMESTAMP, day DATE AS (DATE(ts)) STORED, KEY (day))")
        ((_, definition),) = run(client, "SHOW CREATE TABLE g")
        run(client, "SET time_zone = '+00:00'", "DROP TABLE g", definition, "INSERT INTO g (ts) VALUES ('2026-01-01 20:00:00')")
        assert run(client, "SELECT day + 0 FROM g WHERE day = '2026-01-02'") == [(20260102,)]
        assert errno(client, "ALTER TABLE g TIME_ZONE = 'Nowhere'") == 1298
        run(client, "ALTER TABLE g TIME_ZONE = '+0:00'")
        assert run(client, "SELECT day + 0 FROM g WHERE day = '2026-01-01'") == [(20260101,)]
        assert "TIME_ZONE" not in run(client, "SHOW CREATE TABLE g")[0][1]
