"""State that is lost with a backend connection is reported to the client, and never replaced by a wrong value."""

from __future__ import annotations

import pymysql
import pytest

from tests.router.shards.support import errno, run, until

LOST = 1927
PARENTS = "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, v INT UNIQUE)"


def fail_over(group):
    group.slam()
    group.open_again()


def answer(client, statement):
    """Return a statement's rows, or its error number."""
    try:
        return run(client, statement)
    except pymysql.MySQLError as problem:
        return problem.args[0]


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        (["INSERT INTO p (v) VALUES (2)"], [(2,)]),
        (["INSERT INTO p (v) VALUES (2) RETURNING id"], LOST),
        (["REPLACE INTO p (v) VALUES (2) RETURNING id", "SELECT * FROM p"], LOST),
        (["ANALYZE INSERT INTO p (v) VALUES (2)"], LOST),
        (["INSERT INTO p (v) VALUES (2), (1)"], LOST),
        (["LOAD DATA LOCAL INFILE '{file}' INTO TABLE p (v)"], LOST),
        (["CALL on_server()"], LOST),
        (["INSERT INTO c VALUES (1) RETURNING a", "INSERT INTO c VALUES (1)"], [(1,)]),
        (["SELECT LAST_INSERT_ID(7) FROM p"], [(7,)]),
        (["INSERT INTO p VALUES (50, @unset)", "INSERT IGNORE INTO p (v) VALUES (1)"], [(1,)]),
    ],
)
def test_the_insert_id_is_right_or_lost(group, client, tmp_path, statements, expected):
    (tmp_path / "rows").write_text("2\n")
    run(client, PARENTS, "CREATE TABLE c (a INT PRIMARY KEY)")
    run(client, "CREATE PROCEDURE on_server() INSERT INTO p (v) VALUES (LENGTH(COLUMN_CREATE('a', 1)))")
    with group.node.connect(database="relay", local_infile=True) as session:
        run(session, "INSERT INTO p (v) VALUES (1)")
        for statement in statements:
            assert answer(session, statement.format(file=tmp_path / "rows")) not in (1064, 1235)
        fail_over(group)
        assert answer(session, "SELECT LAST_INSERT_ID()") == expected


def test_an_insert_without_a_reply_loses_the_id(group, client):
    run(client, PARENTS, "INSERT INTO p (v) VALUES (1)")
    with group.node.connect(database="relay") as holder:
        run(holder, "BEGIN", "INSERT INTO p (v) VALUES (2)")
        client._execute_command(3, "INSERT INTO p (v) VALUES (2)")
        until(lambda: group.server.query("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'INSERT INTO p %'"))
        fail_over(group)
    with pytest.raises(pymysql.MySQLError, match="1180"):
        client._read_query_result()
    run(client, "SELECT * FROM p")
    assert errno(client, "SELECT LAST_INSERT_ID()") == LOST


@pytest.mark.parametrize(
    ("before", "expected"),
    [(["BEGIN", "INSERT INTO p (v) VALUES (1)"], 1213), (["DO GET_LOCK('job', 0)"], LOST)],
)
@pytest.mark.parametrize("call", ["CALL careless()", "SELECT wrapped()"])
def test_a_handler_cannot_catch_a_loss(group, client, before, expected, call):
    handler = "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION, 1213, 1927 SET @caught = 1"
    run(client, PARENTS, f"CREATE PROCEDURE careless() BEGIN {handler}; INSERT INTO p (v) VALUES (2); END")
    run(client, f"CREATE FUNCTION wrapped() RETURNS INT BEGIN {handler}; CALL careless(); RETURN 1; END", *before)
    fail_over(group)
    assert errno(client, call) == expected
    assert run(client, "COMMIT", "SELECT COUNT(*), @caught FROM p") == [(0, None)]
    run(client, f"BEGIN NOT ATOMIC {handler}; SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = {expected}; END")
    assert run(client, "SELECT @caught") == [(1,)]
