"""The variable `insert_id` waits for a statement that generates an id."""

from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on


def test_an_insert_with_its_own_id_leaves_it(session):
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE TABLE ids.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    run_on(session, "SET insert_id = 900")
    for value in ("5", "NULL", "NULL"):
        run_on(session, f"INSERT INTO ids.t VALUES ({value})")
    assert rows(session, "SELECT id FROM ids.t ORDER BY id") == [(5,), (900,), (901,)]
