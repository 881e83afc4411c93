"""The zone SYSTEM is the query node's, also for statements that could pass through."""

import pymysql
import pytest

from tests.harness import mariadb
from tests.harness.statements import run
from tests.router.cluster import INHERITED, cluster


@pytest.mark.parametrize("zone", ["Asia/Tokyo", "JST-9"])
@pytest.mark.configurations("zone")
def test_the_data_nodes_may_have_another_zone(group, client, zone):
    client.autocommit(True)
    run(client, "SET time_zone = '+00:00'", "CREATE TABLE s (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
    run(client, "INSERT INTO s VALUES (1, '2024-01-01 00:00:00')")
    with group.start_node(f"zoned{len(zone)}", TZ=zone) as node, node.connect(database="relay", autocommit=True) as other:
        for number in range(2, 6):
            run(other, f"INSERT INTO s VALUES ({number}, '2024-01-01 09:00:00')")
            assert run(other, "SELECT CAST(ts AS CHAR), FROM_UNIXTIME(0) + 0 FROM s WHERE id = 1") == (
                ("2024-01-01 09:00:00", 19700101090000),
            )
        for change in ("MODIFY ts DATETIME", "ADD d DATE DEFAULT (DATE(ts))"):
            with pytest.raises(pymysql.NotSupportedError, match="converting stored times"):
                run(other, f"ALTER TABLE s {change}")
        run(other, "ALTER TABLE s ADD n DATETIME DEFAULT CURRENT_TIMESTAMP")
        assert run(other, "SELECT DISTINCT TIMESTAMPDIFF(MINUTE, n, NOW()) < 9 FROM s") == ((1,),)
    group.forget_other_nodes()
    assert run(client, "SELECT DISTINCT CAST(ts AS CHAR) FROM s") == (("2024-01-01 00:00:00",),)


def test_alter_fills_old_rows_in_a_named_zone(client):
    run(client, "SET time_zone = 'America/New_York'", "CREATE TABLE z (id INT PRIMARY KEY)", "INSERT INTO z VALUES (1)")
    summer, winter = "2026-07-01 12:00:00", "2026-01-01 12:00:00"
    run(
        client,
        f"ALTER TABLE z ADD s TIMESTAMP DEFAULT '{summer}', ADD w TIMESTAMP DEFAULT '{winter}', ADD d DATETIME DEFAULT NOW()",
    )
    assert run(client, "SELECT CAST(s AS CHAR), CAST(w AS CHAR) FROM z") == ((summer, winter),)
    for added in ("TIMESTAMP DEFAULT (NOW() + INTERVAL 6 MONTH)", f"BIGINT DEFAULT (UNIX_TIMESTAMP('{summer}'))"):
        with pytest.raises(pymysql.NotSupportedError, match="converting stored times"):
            run(client, f"ALTER TABLE z ADD x {added}")


def test_a_zone_may_be_named_in_any_case(client):
    run(client, "SET time_zone = 'utc'", "SET time_zone = 'asia/TOKYO'")
    assert run(client, "SELECT FROM_UNIXTIME(0) + 0") == ((19700101090000,),)


def test_a_data_node_that_comes_back_in_another_zone(group, monkeypatch):
    monkeypatch.setenv("TZ", "JST-9")
    with mariadb.start() as server, cluster(server) as zoned:
        zoned.node.query("CREATE DATABASE d")
        zoned.node.query("CREATE TABLE d.z (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
        zoned.node.query("INSERT INTO d.z VALUES (1, '2026-07-01 12:00:00')")
        monkeypatch.setenv("TZ", "EST5")
        server.restart()
        assert server.query("SELECT @@system_time_zone") == (("EST",),)
        zoned.slam()
        zoned.open_again()
        for statement in ("SELECT ts FROM d.z WHERE id = 1", "ALTER TABLE d.z MODIFY ts DATETIME"):
            with pytest.raises(pymysql.MySQLError, match="differs between a data node and the query node"):
                zoned.node.query(statement)


def test_the_repeated_hour_in_a_table_that_depends_on_the_zone(group, monkeypatch):
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    with mariadb.start() as server, cluster(server) as zoned, zoned.node.connect(autocommit=True) as root:
        run(root, "CREATE DATABASE d", "USE d", "SET time_zone = '+00:00', plan_all_statements = ON")
        run(root, f"CREATE TABLE r (ts TIMESTAMP(1) PRIMARY KEY, n INT, day DATE AS (DATE(ts)) STORED) {INHERITED}")
        run(root, "INSERT INTO r (ts, n) VALUES ('2026-10-25 00:30:00.5', 1), ('2026-10-25 01:30:00.5', 2), ('2026-11-01', 3)")
        run(root, "INSERT INTO r (ts, n) VALUES (0, 0)", "SET time_zone = SYSTEM")
        instants = run(root, "SELECT CAST(UNIX_TIMESTAMP(ts) AS CHAR) FROM r WHERE n IN (1, 2) ORDER BY n")
        assert instants == (("1792888200.5",), ("1792891800.5",))
        assert run(root, "SELECT CAST(ts AS CHAR) FROM r WHERE n = 0") == (("0000-00-00 00:00:00.0",),)
        assert run(root, "SELECT n FROM r WHERE ts = (SELECT ts FROM r WHERE n = 2)") == ((2,),)
        for change in ("UPDATE r SET n = 11 WHERE n = 1", "DELETE FROM r WHERE n = 2"):
            with pytest.raises(pymysql.NotSupportedError, match="hour that the system time zone repeats"):
                run(root, change)
        run(root, "UPDATE r SET n = 13 WHERE n = 3", "SET time_zone = '+01:00'", "UPDATE r SET n = 11 WHERE n = 1")
        assert run(root, "SELECT n FROM r ORDER BY ts") == ((0,), (11,), (2,), (13,))


def test_a_time_in_the_repeated_hour_is_always_the_earlier_instant(group, monkeypatch):
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    with mariadb.start() as server, cluster(server) as zoned, zoned.node.connect(autocommit=True) as root:
        run(root, "CREATE DATABASE d", "USE d", "CREATE TABLE r (id INT PRIMARY KEY, ts TIMESTAMP NULL, KEY (ts))")
        run(root, "CREATE VIEW v AS SELECT ts FROM r")
        for number in range(4):
            run(root, f"INSERT INTO r VALUES ({number}, '2026-10-25 02:30')")
        for zone, instant, count in ("+01:00", 1792891800, 0), ("SYSTEM", 1792888200, 4):
            run(root, f"SET time_zone = '{zone}'")
            for _ in range(4):
                assert run(root, "SELECT UNIX_TIMESTAMP('2026-10-25 02:30')") == ((instant,),)
                assert run(root, "SELECT COUNT(*) FROM r WHERE ts = '2026-10-25 02:30'") == ((count,),)
                assert run(root, "SELECT COUNT(*) FROM v WHERE ts = '2026-10-25 02:30'") == ((count,),)
