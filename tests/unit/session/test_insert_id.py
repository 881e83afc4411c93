"""The variable `insert_id` waits for a statement that generates an id."""

import pytest

from fauna.errors import SqlError
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on


def test_an_insert_with_its_own_id_leaves_it(session):
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE TABLE ids.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    run_on(session, "SET insert_id = 900")
    for value in ("5", "NULL", "NULL"):
        run_on(session, f"INSERT INTO ids.t VALUES ({value})")
    assert rows(session, "SELECT id FROM ids.t ORDER BY id") == [(5,), (900,), (901,)]


def test_a_function_that_leaves_it_unused_is_refused(session):
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE FUNCTION ids.f() RETURNS INT BEGIN SET insert_id = 700; RETURN 3; END")
    with pytest.raises(SqlError) as raised:
        rows(session, "SELECT ids.f()")
    assert raised.value.errno == 1235
    assert rows(session, "SELECT @@insert_id") == [(0,)]


def test_a_duplicate_in_a_table_without_generated_ids_leaves_it(session):
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE TABLE ids.u (id INT PRIMARY KEY)")
    run_on(session, "SET insert_id = 50")
    run_on(session, "INSERT IGNORE INTO ids.u VALUES (1), (1)")
    assert rows(session, "SELECT @@insert_id") == [(50,)]
