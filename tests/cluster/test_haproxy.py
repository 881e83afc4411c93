"""The guide's HAProxy configuration: clients are balanced over the nodes, and continue when one dies."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD, free_port

GUIDE = Path(__file__).parents[2] / "docs" / "guide" / "query-nodes.md"
HAPROXY = shutil.which("haproxy", path="/usr/bin:/usr/sbin:/usr/local/sbin")


@pytest.mark.skipif(HAPROXY is None, reason="not installed: haproxy (apt install)")
def test_the_guides_configuration_avoids_a_dead_node(tmp_path: Path) -> None:
    found = re.search(r"```haproxy\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    assert found is not None
    port = free_port()
    with faunadb.start() as first, faunadb.start() as second:
        text = found[1].replace("bind :3306", f"bind 127.0.0.1:{port}")
        text = text.replace("mode tcp", "mode tcp\n    timeout check 30s")  # a busy machine must not fail a health check
        for address, server in (("10.0.0.21:3306", first), ("10.0.0.22:3306", second)):
            assert address in text
            text = text.replace(address, f"127.0.0.1:{server.port}")
        (tmp_path / "haproxy.cfg").write_text(text)
        assert HAPROXY is not None
        log = tmp_path / "haproxy.log"
        with log.open("w") as stderr:
            proxy = subprocess.Popen([HAPROXY, "-f", tmp_path / "haproxy.cfg"], stderr=stderr)

        def served() -> int:
            with pymysql.connect(host="127.0.0.1", port=port, user="root", password=PASSWORD, connect_timeout=30) as connection:
                with connection.cursor() as cursor:
                    cursor.execute("SELECT @@port")
                    return int(cursor.fetchone()[0])

        def answers() -> bool:
            try:
                return bool(served())
            except pymysql.MySQLError:
                return False

        dropped = []

        def is_marked_down() -> bool:
            """Connect until HAProxy has noticed the failure.  Meanwhile it redispatches the dead node's connections."""
            for _ in range(4):
                try:
                    assert served() == first.port
                except pymysql.OperationalError as problem:
                    dropped.append(problem.args[0])
            return "query2 is DOWN" in log.read_text()

        try:
            until(answers, "HAProxy lets nobody through")
            until(lambda: {served() for _ in range(8)} == {first.port, second.port}, "HAProxy uses only one server")
            second.kill()
            until(is_marked_down, "HAProxy does not mark the dead node down")
            assert dropped in ([], [2013])  # shutdown-sessions also ends an attempt that is under way at that instant
            assert {served() for _ in range(20)} == {first.port}
        finally:
            proxy.terminate()
            proxy.wait()
