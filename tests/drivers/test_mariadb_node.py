"""npm `mariadb`, which uses MariaDB's protocol extensions: pipelined prepare and execute, and bulk execution."""

from __future__ import annotations

from tests.drivers import node_driver
from tests.harness import Server


def test_story(database: Server) -> None:
    found = node_driver.run("mariadb.js", database, "drivers")
    [sums] = found.pop("sums")
    assert (sums["n"], sums["p"], round(sums["f"], 3), sums["c"]) == (5000, "1339080.575", 4166250.0, "10880472776267")
    assert found == {
        "first": [{"n": 7}],
        "inserted": 5000,
        "few": True,
        "duplicate": 1062,
        "missing": 1048,
        "left": [{"n": 0}],
        "updated": 2,
        "deleted": 3,
        "called": [[{"a": 9100}], [{"b": 9101, "c": "x"}]],
        "after": [{"name": "p"}],
        "mysql2": [[[{"a": 9200}], [{"b": 9201, "c": "x"}]], 1, [{"n": "x"}]],
    }
