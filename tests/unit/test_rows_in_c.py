"""Row parsing in C, for statements and files: unusual bytes safely fall back to Python."""

from __future__ import annotations

import random
from typing import Any, Final

import apsw
import pytest

from fauna import native

# As sql/convert/plain.py describes columns, one of each kind.
COLUMNS: Final = [
    (1, 0, 1, 0, -128, 127, None), (2, 2, 0, 0, -99999, 99999, None), (3, 0, 1, 0, 0, 0, None), (4, 0, 1, 0, 0, 0, None),
    (5, 0, 1, 2, 0, 6, None), (6, 0, 0, 1, 0, 4, None), (7, 0, 1, 0, 0, 50, None), (8, 0, 1, 2, 0, 9, None),
    (9, 0, 1, 0, 0, 0, None), (10, 3, 1, 0, 0, 0, None), (11, 0, 1, 0, 0, 0, None), (12, 0, 1, 0, 0, 0, {"a": 1, "b": 2}),
    (13, 30, 1, 0, -1, 65, None), (14, 2, 1, 0, 0, 0, None), (15, 0, 1, 0, 0, 0, None),
]  # fmt: skip
BYTES: Final = [
    b"(", b")", b",", b"'", b'"', b"\\", b"NULL", b"1", b"-", b".", b"e", b"9" * 20, b"1.5", b"'abc'", b"'2024-02-29'", b" ",
    b"'2024-02-29 01:02:03.5'", b"\n", b"\t", b"\xc3\xa9", b"\xf0\x9f\x98\x80", b"\xff", b"\0", b"\\N", b"a", b"b", b"x'41'",
    b"0x4", b"x'", b"TRUE", b"NOW()", b"/*", b"'01:02:03.5'",
]  # fmt: skip
SEPARATORS: Final = [(b"\t", b"\n", b"", b"\\"), (b",", b"\r\n", b'"', b"\\"), (b"ab", b"\n", b"'", b"")]


@pytest.fixture
def library() -> Any:
    return native.library(apsw.Connection(":memory:"))


def test_values_and_lines_at_random(library: Any) -> None:
    dice = random.Random(5)
    read = 0
    for _ in range(8_000):
        columns = dice.choices(COLUMNS, k=dice.randint(1, 4))
        stores = library.Stores(tuple(columns), tuple(range(len(columns))))
        text = b",".join([b"(" + b",".join(dice.choices(BYTES, k=len(columns))) + b")" for _ in range(dice.randint(1, 4))])
        if dice.random() < 0.5:
            text = b"".join(dice.choices(BYTES, k=dice.randint(0, 14)))
        constants = (None,) * len(columns)
        found = library.read_values(stores, constants, text, 0, dice.randint(0, 3), dice.choice([1, 2, 100]))
        counted = library.read_values(stores, None, text, 0, 0, 10)
        assert counted is None or not any(counted[0])
        assert 0 <= library.measure_values(text, 0, dice.randint(0, 3))[2] <= len(text)
        read += found is not None
        rows, at = library.read_lines(stores, constants, text, 0, dice.choice(SEPARATORS), 9)
        assert 0 <= at <= len(text) and len(rows) <= 9
    assert read
