"""The golden scripts in a time zone with daylight saving time: FaunaDB must answer as MariaDB does.

The recorded answers are those of UTC, so both servers run each script.  Statements in known_differences.toml are left out.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymysql.constants import CLIENT

from tests.conftest import running_mariadb
from tests.golden import run, script
from tests.harness import Server, faunadb

ZONE = "Europe/Berlin"
_OWN_SCRIPTS = Path(__file__).parent / "time_zones"
_TEMPORAL = re.compile(r"TIMESTAMP|UNIXTIME|CONVERT_TZ|NOW\(", re.IGNORECASE)


def _is_sampled(name: str) -> bool:
    """Choose half of the scripts that use time zones for the short tests, by name alone."""
    if zlib.crc32(name.encode()) % 2:
        return False
    story = script.load(name)
    return len(story.sessions) == 1 and any(_TEMPORAL.search(statement.sql) for statement in story.statements)


@pytest.fixture(scope="module")
def oracle() -> Iterator[Server]:
    """A MariaDB whose sessions start in the zone."""
    tool, zone_file = shutil.which("mariadb-tzinfo-to-sql"), Path("/usr/share/zoneinfo", ZONE)
    if tool is None or not zone_file.exists():
        pytest.skip("mariadb-tzinfo-to-sql or the system's time zone files are not installed")
    load = subprocess.run([tool, zone_file, ZONE], capture_output=True, text=True, check=True).stdout
    for server in running_mariadb():
        with server.connect(database="mysql", client_flag=CLIENT.MULTI_STATEMENTS) as connection, connection.cursor() as cursor:
            cursor.execute(load)
            while cursor.nextset():
                pass
        server.query(f"SET GLOBAL time_zone = '{ZONE}'")
        yield server


@pytest.fixture(scope="module")
def ours() -> Iterator[Server]:
    """A FaunaDB whose system zone it is, and in which nothing is set."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", ZONE)
        server = faunadb.start()
    with server:
        yield server


def _differences(oracle: Server, ours: Server, story: script.Script) -> list[run.Difference]:
    expected = ["\n".join(answer + later) for _, answer, later in run.execute(oracle, story)]
    actual = ["\n".join(answer + later) for _, answer, later in run.execute(ours, story)]
    return [
        run.Difference(story.name, statement.line, statement.sql, theirs, own)
        for statement, theirs, own in zip(story.statements, expected, actual, strict=True)
        if not run.same(theirs, own)
    ]


@pytest.mark.parametrize(
    "name", [name if _is_sampled(name) else pytest.param(name, marks=pytest.mark.long) for name in script.names()]
)
def test_golden_script(oracle: Server, ours: Server, name: str) -> None:
    story = script.load(name)
    known = {sql for sql, _ in run.known_differences(name)}
    # `@@time_zone` is SYSTEM on one server and the zone's name on the other.
    found = [each for each in _differences(oracle, ours, story) if each.sql not in known and "time_zone" not in each.sql]
    assert not found, "\n\n".join(map(str, found[:8]))


@pytest.mark.parametrize("shards", [1, 4])
def test_the_hour_that_occurs_twice(oracle: Server, shards: int) -> None:
    stories = [script.parse(path.stem, path.read_text(encoding="utf-8")) for path in sorted(_OWN_SCRIPTS.glob("*.test"))]
    with faunadb.start("--shards", str(shards)) as server:
        found = [each for story in stories for each in _differences(oracle, server, story)]
    assert not found, "\n\n".join(map(str, found[:8]))


def test_system_time_zone_is_the_servers(ours: Server) -> None:
    assert ours.query("SELECT @@system_time_zone, @@time_zone") in ((("CET", "SYSTEM"),), (("CEST", "SYSTEM"),))
