"""Semicolons within a stored program's body do not end the statement."""

from __future__ import annotations

import time

import pytest

from fauna.parser.multi_statements import split_statements

BODY = "CREATE OR REPLACE PROCEDURE p() BEGIN SELECT CASE WHEN 1 THEN ';' END; IF 1 THEN SELECT 2; END IF; CASE 1 WHEN 1 THEN SELECT 3; END CASE; END"


@pytest.mark.parametrize(
    ("text", "statements"),
    [
        (f"SELECT 1; {BODY}; SELECT 2", ["SELECT 1", BODY, "SELECT 2"]),
        (f"{BODY};", [BODY]),
        ("CREATE PROCEDURE p() SELECT 1; SELECT 2", ["CREATE PROCEDURE p() SELECT 1", "SELECT 2"]),
        ("CREATE TABLE begin_ (a INT); BEGIN; SELECT 1", ["CREATE TABLE begin_ (a INT)", "BEGIN", "SELECT 1"]),
        ("CREATE PROCEDURE p() BEGIN SELECT 1; SELECT 'x", ["CREATE PROCEDURE p() BEGIN SELECT 1; SELECT 'x"]),
    ],
)
def test_split(text: str, statements: list[str]) -> None:
    assert split_statements(text) == statements


def test_it_takes_linear_time() -> None:
    started = time.thread_time()
    split_statements("CREATE PROCEDURE p() BEGIN " + "SELECT 1;" * 50_000)
    assert time.thread_time() - started < 5


@pytest.mark.parametrize(
    "body",
    [
        "CREATE PROCEDURE p(a INT) IF a THEN SELECT 1; ELSE SELECT REPEAT('x', 2), IF(a, 1, 2); END IF",
        "CREATE FUNCTION f() RETURNS INT DETERMINISTIC BEGIN l: WHILE 1 DO LEAVE l; END WHILE; FOR i IN 1..2 DO SET @a = 1; END FOR; RETURN 1; END",
        "CREATE PROCEDURE p() LOOP SELECT a FROM `t` FOR UPDATE; SELECT CASE WHEN 1 THEN 2 END; END LOOP",
        "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW IF NEW.a THEN SET NEW.a = 1; END IF",
        "BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR NOT FOUND BEGIN END; SELECT 1; END",
        "IF @a THEN SELECT 1; END IF",
        "REPEAT SET @a = @a + 1; UNTIL @a > 3 END REPEAT",
    ],
)
def test_control_statements_are_one(body: str) -> None:
    assert split_statements(f"SELECT 1; {body}; SELECT a FROM t WHERE b IN (1) FOR UPDATE; SELECT 2") == [
        "SELECT 1", body, "SELECT a FROM t WHERE b IN (1) FOR UPDATE", "SELECT 2",
    ]  # fmt: skip


@pytest.mark.parametrize("part", ["/* it's */", "SET @a = '*/';", "SET @a = 'image/*';", "-- it's\n", "SET @a = 2*3/4-1;"])
def test_a_program_in_an_executable_comment(part: str) -> None:
    trigger = f"/*!50003 CREATE*/ /*!50003 TRIGGER g BEFORE INSERT ON t FOR EACH ROW BEGIN {part} SET NEW.a = 1; END */"
    assert split_statements(f"{trigger}; SELECT 1") == [trigger, "SELECT 1"]
