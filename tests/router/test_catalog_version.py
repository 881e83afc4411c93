"""The catalog version check at a query node: a refused statement is routed again, and runs exactly once."""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Iterator
from pathlib import Path

import pymysql
import pytest

from fauna import native
from fauna.errors import SqlError
from fauna.router.backend.catalog_version import CHECKED_ATTEMPTS, StaleCatalog
from fauna.router.backend.connection import CLIENT_DEPRECATE_EOF
from fauna.router.backend.pool import Pool
from fauna.router.backend.replies import rows_of
from fauna.router.backend.session import READ, ROLLBACK, WRITE, BackendSession
from fauna.wire import protocol
from tests.harness import NotAvailable, Server, mariadb
from tests.router.cluster import Cluster, cluster
from tests.router.fixed_primary import FixedPrimary
from tests.router.relaying import ADDS, BY_KEY, LONGLONG, STRING, Asker, fill, refusal, runs_there


@pytest.fixture(scope="module")
def group() -> Iterator[Cluster]:
    try:
        behind = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with behind, cluster(behind) as found:
        found.node.stop()
        found.raise_catalog_version()
        found.node = found.start_node("query1")
        yield found


@pytest.fixture
def node(group: Cluster) -> Server:
    fill(group.node)
    return group.node


def versions_in_use(group: Cluster) -> set[int]:
    """Return the versions to which the proxy has tied its sessions."""

    async def found() -> set[int]:
        sessions = list(group.backend.sessions.by_connection.values())
        for session in sessions:
            session.recall()
        return {session._version for session in sessions}

    return group._run(found())


def test_a_session_is_refused_until_its_node_has_reloaded(group: Cluster, node: Server) -> None:
    async def check() -> None:
        pool = Pool(FixedPrimary(group), "test", None, 4, 10)
        catalog, session = pool.catalog, BackendSession(pool, CLIENT_DEPRECATE_EOF)
        catalog.loaded = await catalog.at_proxy()
        stored = await asyncio.to_thread(group.raise_catalog_version)
        session.begin_routing()
        catalog.loaded = stored  # too late for the statement that is being routed
        with pytest.raises(StaleCatalog) as stale:
            await session.whole(b"\x03UPDATE relay.t SET n = 5", WRITE)
        assert stale.value.version == stored
        assert (await session.whole(b"\x03ROLLBACK", ROLLBACK))[4] == 0
        session.begin_routing()
        assert rows_of(await session.whole(b"\x03SELECT SUM(n) FROM relay.t", READ), True) == [("0",)]
        catalog.loaded = stored - 1
        session.begin_routing(CHECKED_ATTEMPTS)
        await session.whole(b"\x03DO 0", READ)
        with pytest.raises(SqlError, match="1412"):
            await catalog.confirm()  # this node's reload finds nothing
        reloads = []

        async def reload() -> None:
            reloads.append(await asyncio.sleep(0.01))
            catalog.loaded = stored

        catalog.reload = reload
        await asyncio.gather(*(catalog.confirm() for _ in range(10)))
        await catalog.raise_to(stored - 1)
        assert len(reloads) == 1 and await catalog.at_proxy() == stored
        await pool.close()

    asyncio.run(check())


def test_each_kind_of_statement_runs_once(group: Cluster, node: Server, tmp_path: Path) -> None:
    (tmp_path / "rows").write_text("2001\t7\tx\n")
    statements = [
        "USE relay", "SET @a = 1", "SET @a = @a + 1", "SELECT @a := @a + 1 FROM t WHERE id = 1", "BEGIN", ADDS.format(1),
        "COMMIT", "PREPARE s FROM 'UPDATE t SET n = n + 10 WHERE id = 1'", "EXECUTE s", "SHOW GRANTS",
        f"LOAD DATA LOCAL INFILE '{tmp_path}/rows' INTO TABLE t", "CREATE TABLE u (a INT)", "INSERT INTO u VALUES (1)",
    ]  # fmt: skip
    with node.connect(local_infile=True) as client, client.cursor() as cursor:
        for statement in statements:
            group.raise_catalog_version()
            cursor.execute(statement)
        group.raise_catalog_version()
        client.select_db("relay")
        cursor.execute("SELECT @a, SUM(n), (SELECT COUNT(*) FROM u) FROM t")
        assert cursor.fetchall() == ((3, 18, 1),)


def test_a_refused_execution_keeps_its_types_and_long_data(group: Cluster, node: Server) -> None:
    with Asker(node) as client:
        group.raise_catalog_version()
        adds, appends = client.prepare(ADDS.format("?")), client.prepare("UPDATE t SET wide = ? WHERE id = 2")
        group.raise_catalog_version()
        client.execute(adds, struct.pack("<q", 1), LONGLONG)
        group.raise_catalog_version()
        client.execute(adds, struct.pack("<q", 1))
        for part in (b"ab", b"cd"):
            client.command(protocol.COM_STMT_SEND_LONG_DATA, appends + b"\0\0" + part)
        group.raise_catalog_version()
        client.execute(appends, b"", STRING)
        assert (client.value(BY_KEY.format(1)), client.value("SELECT wide FROM t WHERE id = 2")) == ("2", "abcd")


@pytest.mark.skipif(not native.HAS_SOCKET_THREADS, reason="the threads exist only on Linux")
def test_a_relay_thread_is_refused_too(group: Cluster, node: Server) -> None:
    with Asker(node) as client:
        number = client.prepare(ADDS.format("?"))
        client.offloaded(ADDS.format(2), lambda: client.execute(number, struct.pack("<q", 2), LONGLONG))
        for run in (lambda: client.text(ADDS.format(1)), lambda: client.execute(number, b"\1", b"\1\0")):
            version = group.raise_catalog_version()
            run()
            assert version in versions_in_use(group)
            client.offloaded(ADDS.format(2), lambda: client.execute(number, struct.pack("<q", 2), LONGLONG))
        assert client.value(BY_KEY.format(1)) == "2"


def test_only_a_read_is_repeated_when_the_version_rises_while_it_runs(group: Cluster, node: Server) -> None:
    """Only the second run of a statement can see the new version in use."""
    with Asker(node) as client, group.server.connect(database="relay") as other:
        for statement, is_repeated in ((BY_KEY.format(1), True), (ADDS.format(1), False)):
            other.query("LOCK TABLES t WRITE")
            client.send(statement)
            runs_there(group, statement)
            version = group.raise_catalog_version()
            other.query("UNLOCK TABLES")
            client.told()
            assert (version in versions_in_use(group)) == is_repeated
        assert client.value(BY_KEY.format(1)) == "1"


def test_a_denial_is_confirmed_with_the_proxy(group: Cluster, node: Server) -> None:
    node.query("CREATE OR REPLACE USER reader IDENTIFIED BY 'Pass_word-123'")
    node.query("GRANT SELECT ON relay.t TO reader")
    with node.connect(user="reader", password="Pass_word-123", database="relay") as client:
        version = group.raise_catalog_version()
        with pytest.raises(pymysql.MySQLError, match="1142"):
            client.query("DELETE FROM t")
        group.server.query("UPDATE fauna_cluster.catalog_version SET version = 0")  # another reload would fail
        try:
            client.query(BY_KEY.format(1))
        finally:
            group.server.query(f"UPDATE fauna_cluster.catalog_version SET version = {version}")


def test_a_client_cannot_imitate_the_proxy(node: Server) -> None:
    with Asker(node) as client:
        for errno in (3169, 3170):
            assert refusal(lambda: client.text(f"SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = {errno}")) == errno  # noqa: B023
