"""A parent's key may be widened without its children's, which MariaDB refuses."""

from contextlib import closing

import pytest

from fauna.errors import SqlError
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize(("narrow", "wide", "value"), [("VARCHAR(2)", "VARCHAR(9)", "'long'"), ("INT", "BIGINT", "9999999999")])
def test_a_key_that_the_child_cannot_hold_is_refused(tmp_path, shards, narrow, wide, value):
    with closing(opened(tmp_path / "data", shards)) as node:
        session = connect(node)
        for sql in (
            "CREATE DATABASE d",
            "USE d",
            f"CREATE TABLE p (a {narrow} PRIMARY KEY)",
            f"CREATE TABLE c (id INT PRIMARY KEY, a {narrow}, FOREIGN KEY (a) REFERENCES p (a) ON UPDATE CASCADE)",
            "INSERT INTO p VALUES (1)",
            "INSERT INTO c VALUES (1, 1)",
            f"SET STATEMENT foreign_key_checks = 0 FOR ALTER TABLE p MODIFY a {wide}",
            "UPDATE p SET a = 2",
        ):
            ask(session, sql)
        with pytest.raises(SqlError, match="1451"):
            ask(session, f"UPDATE p SET a = {value}")
        assert ask(session, "SELECT a = 2 FROM c") == [(1,)]
