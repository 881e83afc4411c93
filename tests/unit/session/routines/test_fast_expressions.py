"""Arithmetic of a body's integers, with the engine and without it: the same answers."""

from __future__ import annotations

import random

import pytest

from fauna import database
from fauna.database import Database
from fauna.session.routines import values

NUMBERS = (0, 1, -1, 2, -7, 100, 32767, -32768, 2**31 - 1, -(2**31))
OPERATORS = ("+", "-", "*", "DIV", "%", "=", "<>", "<", "<=", ">", ">=", "AND", "OR")


def expression(chance: random.Random, depth: int) -> str:
    if depth == 0 or chance.random() < 0.2:
        return chance.choice(("a", "b", "c", "n", "TRUE", str(abs(chance.choice(NUMBERS)))))
    left, right = expression(chance, depth - 1), expression(chance, depth - 1)
    wrapped = f"({left} {chance.choice(OPERATORS)} {right})"
    return chance.choice((wrapped, wrapped, wrapped, f"(NOT {wrapped})", f"({wrapped} IS NULL)", f"({wrapped} IS NOT NULL)"))


def answers(db: Database, made: list[str]) -> list[object]:
    found: list[object] = []
    for text in made:
        db.execute("SET @r = 'unset'")
        try:
            db.execute(
                f"BEGIN NOT ATOMIC DECLARE a INT DEFAULT 17; DECLARE b SMALLINT DEFAULT -5; DECLARE c BIGINT DEFAULT 4000000000; "
                f"DECLARE n, r BIGINT; SET r = {text}; SET @r = r; END"
            )
            found.append(db.query("SELECT @r").scalar())
        except database.Error as problem:
            found.append((problem.errno, str(problem)))
    return found


def test_the_same_with_and_without(monkeypatch: pytest.MonkeyPatch) -> None:
    chance = random.Random(7)
    made = [expression(chance, 3) for _ in range(150)]
    with database.connect(path=":memory:", database="shop") as db:
        quick = answers(db, made)
        monkeypatch.setattr(values, "quick", lambda node, types: None)
        slow = answers(db, made)
    assert [each for each in zip(made, quick, slow, strict=True) if each[1] != each[2]] == []
    assert len(set(map(str, quick))) > 8
