"""Trigger DDL on several shards waits for the transactions that use the table."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor, wait

from tests.router.shards.support import run, until


def test_drop_trigger_waits_for_a_writer(shards, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
    run(client, "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 1", "BEGIN", "INSERT INTO t (v) VALUES (0)")
    with ThreadPoolExecutor() as pool:
        try:
            dropping = pool.submit(shards.node.query, "DROP TRIGGER relay.g")
            assert not wait([dropping], 0.3).done
            run(client, "INSERT INTO t (v) VALUES (0)")
        finally:
            run(client, "COMMIT")
        dropping.result()
    assert run(client, "INSERT INTO t (v) VALUES (0)", "SELECT v FROM t ORDER BY id") == [(1,), (1,), (0,)]


def test_a_write_that_was_planned_before_a_new_trigger_fires_it(shards, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "DO GET_LOCK('gate', 0)")
    with ThreadPoolExecutor() as pool:
        try:
            writing = pool.submit(shards.node.query, "INSERT INTO relay.t SELECT 1, GET_LOCK('gate', 60)")
            until(lambda: shards.node.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%'"))
            run(client, "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = 7")
        finally:
            run(client, "DO RELEASE_LOCK('gate')")
        writing.result()
    assert run(client, "SELECT v FROM t") == [(7,)]
