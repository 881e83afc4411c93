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
