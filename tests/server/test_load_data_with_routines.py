"""Triggers and stored functions in LOAD DATA see each record's variables, and the rows before it."""

import pytest

from tests.harness import faunadb
from tests.router.shards.support import run


@pytest.mark.parametrize("shards", ["1", "4"])
def test_each_record_in_turn(shards, tmp_path):
    (tmp_path / "f").write_text("1\t5\n2\t6\n3\t\\N\n")
    load = f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE"
    with faunadb.start("--shards", shards) as server, server.connect(local_infile=True) as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, field INT, earlier INT)")
        run(
            client,
            "CREATE FUNCTION given() RETURNS INT RETURN @a",
            "CREATE FUNCTION so_far() RETURNS INT RETURN (SELECT COUNT(*) FROM t)",
        )
        run(client, f"{load} t (id, @a) SET field = given(), earlier = so_far()")
        assert run(client, "SELECT * FROM t ORDER BY id") == [(1, 5, 0), (2, 6, 1), (3, None, 2)]
        run(client, "CREATE TABLE u LIKE t", "CREATE TRIGGER copies BEFORE INSERT ON u FOR EACH ROW SET NEW.field = @a")
        run(client, f"{load} u (id, @a)")
        assert run(client, "SELECT field FROM u ORDER BY id") == [(5,), (6,), (None,)]


def test_a_new_plan_in_a_trigger_repeats_no_write(tmp_path):
    (tmp_path / "f").write_text("1\n999999999999999999\n3\n")
    with faunadb.start() as server, server.connect(local_infile=True) as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (x DECIMAL(18, 0))", "CREATE TABLE log (v INT)")
        run(
            client,
            "CREATE TABLE squares (n INT, d DECIMAL(40, 0))",
            "CREATE FUNCTION logged() RETURNS INT BEGIN INSERT INTO log VALUES (1); RETURN 1; END",
            "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO squares VALUES (logged(), NEW.x * NEW.x)",
            f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE t",
        )
        assert [run(client, f"SELECT COUNT(*) FROM {name}") for name in ("t", "log", "squares")] == [[(3,)]] * 3
