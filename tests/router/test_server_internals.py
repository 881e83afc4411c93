"""A cluster shows InnoDB's tables and the functions of `sys`, and compares definitions that MariaDB cannot load."""

from __future__ import annotations

import pymysql

from fauna.cluster.consistency.definitions import definition_hashes
from fauna.sql.information_schema.innodb import OF_DATA_NODES
from tests.harness.statements import errno
from tests.router.shards.support import run
from tests.unit.wire.raw_client import RawClient


def test_an_administrator_reads_innodb_tables(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, up INT REFERENCES t (id), v INT AS (id + 1))")
    assert [name for name in OF_DATA_NODES if not run(client, f"SELECT * FROM information_schema.{name}")] == []
    assert run(client, "SELECT row_format FROM information_schema.innodb_sys_tables WHERE name = 'relay/t'") == [("Dynamic",)]
    assert run(client, "SELECT sys.format_bytes(2000)") == [("1.95 KiB",)]
    assert errno(client, "SELECT sys.ps_thread_id(NULL)") == 1305


def test_the_engine_status_is_the_primarys(group, client):
    [(engine, name, status)] = run(client, "SHOW ENGINE INNODB STATUS")
    assert (engine, name) == ("InnoDB", "") and "Log sequence number" in status
    assert run(client, "PREPARE s FROM 'SHOW ENGINE INNODB STATUS'", "EXECUTE s")[0][2].count("BUFFER POOL AND MEMORY") == 1
    with RawClient(group.node.port, group.node.user, group.node.password) as raw:
        assert raw.prepare("SHOW ENGINE INNODB STATUS")


def test_another_account_gets_a_warning(group, client):
    run(client, "CREATE USER monitor IDENTIFIED BY 'watching-1'", "GRANT PROCESS ON *.* TO monitor")
    with group.node.connect(user="monitor", password="watching-1") as monitor:
        assert run(monitor, "SELECT * FROM information_schema.innodb_sys_tablestats") == []
        assert [row[1] for row in run(monitor, "SHOW WARNINGS")] == [1227]
        assert errno(monitor, "SELECT sys.format_bytes(1)") == 1370
        assert errno(monitor, "SHOW ENGINE INNODB STATUS") == 1227
    run(client, "DROP USER monitor")


def test_an_unloadable_function_is_compared(mariadb_server):
    with mariadb_server.connect(cursorclass=pymysql.cursors.DictCursor) as server:
        run(server, "CREATE DATABASE unloadable", "CREATE FUNCTION unloadable.f() RETURNS INT RETURN 1")
        try:
            before = definition_hashes(lambda query: run(server, query))
            run(server, "UPDATE mysql.proc SET returns = 'enum(' WHERE db = 'unloadable'")
            after = definition_hashes(lambda query: run(server, query))
        finally:
            run(server, "DROP DATABASE unloadable")
    assert [name for name in before if before[name] != after[name]] == ["function `unloadable`.`f`"]
