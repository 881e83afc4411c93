"""The writes of the functions in one assignment or argument list are kept or undone together."""

from __future__ import annotations

import contextlib

import pytest

from fauna.errors import SqlError
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask

SETUP = (
    "CREATE DATABASE shop",
    "USE shop",
    "CREATE TABLE l (s INT)",
    "CREATE TABLE d (v DECIMAL(18, 0))",
    "INSERT INTO d VALUES (999999999999999999)",
    "CREATE FUNCTION f(x INT) RETURNS INT BEGIN INSERT INTO l VALUES (x); RETURN x; END",
    "CREATE PROCEDURE p(a TINYINT, b DECIMAL(60, 0)) DO 1",
)
BODIES = {
    "SELECT f(400) INTO x": [],
    "SELECT f(4) INTO x": [4],
    "SET x = f(5)": [5],
    "CALL p(f(1), f(2))": [1, 2],
    "CALL p(f(300), f(2))": [],
    "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO f(21); SET x = f(20), x = f(500)": [20, 21],
    "CALL p(f(10), f(11) + (SELECT v * v FROM d))": [10, 11],  # the second is planned again for wide decimals
}


@pytest.fixture(scope="module", params=[1, 4])
def session(request, tmp_path_factory):
    node = opened(tmp_path_factory.mktemp("calls") / "data", request.param)
    made = connect(node)
    for text in SETUP:
        ask(made, text)
    yield made
    made.close()
    node.close()


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
@pytest.mark.parametrize("body", BODIES)
def test_writes_that_stay(session, start, body):
    for text in ("DELETE FROM l", start, "INSERT INTO l VALUES (0)"):
        ask(session, text)
    with contextlib.nullcontext() if BODIES[body] else pytest.raises(SqlError, match="1264"):
        ask(session, f"BEGIN NOT ATOMIC DECLARE x TINYINT; {body}; END")
    ask(session, "COMMIT" if start == "BEGIN" else "ROLLBACK")
    assert ask(session, "SELECT s FROM l ORDER BY s") == [(s,) for s in (0, *BODIES[body])]
