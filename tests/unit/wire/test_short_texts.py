"""Rows of one short text are written at once, with the same bytes as one by one."""

from __future__ import annotations

import pytest

from fauna.result import Result
from fauna.session.charset import UTF8MB4
from fauna.sqltypes import Kind, ResultColumn, SqlType
from fauna.wire.replies import BATCH_BYTES, ResultFormat, batch_in_memory

TEXTS = ["", "a", "x" * 243, "x" * 244, "x" * 250, "x" * 251, "é", None]


@pytest.mark.parametrize("binary", [False, True])
@pytest.mark.parametrize("number", [0, 1, 300, 2000])
@pytest.mark.parametrize("other", TEXTS)
def test_the_same_bytes(binary: bool, number: int, other: str | None) -> None:
    column = ResultColumn("c", SqlType(Kind.VARCHAR, 255, collation="utf8mb4_general_ci"))
    made = ResultFormat((column,), binary, UTF8MB4, False)
    rows = [(other,), *((f"text {i}",) for i in range(number))]
    one_by_one: list[bytes] = []
    made.batch(iter(rows), 3, one_by_one, 100 * BATCH_BYTES)
    at_once: list[bytes] = []
    result = Result(columns=(column,), rows=iter(rows), ready=True)
    sequence, done = 3, False
    while not done:
        sequence, done = batch_in_memory(result, made, sequence, at_once)
    assert sequence == 3 + len(rows)
    assert b"".join(at_once) == b"".join(one_by_one)
