"""The hashing threads, and how a statement gets their results."""

from __future__ import annotations

import threading
from collections.abc import Iterator

import pytest

from fauna.access.secrets.hashed_text import Cost, hash_of
from fauna.access.secrets.hashes import COMPARED_MAX, Hashes, HashesPending, Hashing
from fauna.errors import SqlError, error

CHEAP = Cost(memory_kib=64, passes=1)


@pytest.fixture
def hashing() -> Iterator[Hashing]:
    made = Hashing(CHEAP, threads=1)
    yield made
    made.close()


@pytest.fixture
def hashes(hashing: Hashing) -> Hashes:
    return Hashes(hashing, lambda: None)


def test_short_work_does_not_wait_for_long_work(hashing: Hashing) -> None:
    begins, done = threading.Event(), list[str]()
    long = hashing.begin([begins.wait, *[lambda: done.append("long")] * 50], lambda: None)  # type: ignore[list-item]
    short = hashing.begin([lambda: done.append("short")], lambda: None)
    begins.set()
    assert short.ticket.wait(10) and long.ticket.wait(10)
    assert done.index("short") <= 1 and len(done) == 51


def test_noted_first_and_known_afterwards(hashes: Hashes) -> None:
    """Hashing the same text twice gives different hashes."""
    with pytest.raises(HashesPending), hashes.ahead():
        assert [hashes.of(text) for text in ("a", "a", "b")] == ["", "", ""]
    hashes.begin(lambda: None).ticket.wait()
    with hashes.ahead():
        made = [hashes.of(text) for text in ("a", "a", "b")]
    assert len(set(made)) == 3 and "" not in made
    hashes.forget()
    assert hashes.of("a") not in made


def test_an_error_of_what_is_not_known_is_not_told(hashes: Hashes) -> None:
    stored = hash_of("x", CHEAP)
    with pytest.raises(HashesPending), hashes.ahead():
        assert hashes.is_of(stored, "x", "`c`", "") is None
        raise error("SUBQUERY_NO_1_ROW")
    hashes.begin(lambda: None).ticket.wait()
    with pytest.raises(SqlError), hashes.ahead():
        assert hashes.is_of(stored, "x", "`c`", "") is True
        raise error("SUBQUERY_NO_1_ROW")


def test_no_more_than_a_hundred_are_compared(hashes: Hashes) -> None:
    stored = hash_of("x", CHEAP)
    with pytest.raises(SqlError, match="add an index"), hashes.ahead():
        for number in range(COMPARED_MAX + 1):
            hashes.is_of(stored, str(number), "`c`", "add an index")


def test_a_statement_that_is_stopped(hashes: Hashes) -> None:
    with pytest.raises(HashesPending), hashes.ahead():
        hashes.of("a")
    hashes.begin(lambda: error("STATEMENT_TIMEOUT")).ticket.wait()
    with pytest.raises(SqlError, match="1969"), hashes.ahead():
        hashes.of("a")


def test_where_nothing_may_take_long(hashing: Hashing) -> None:
    def refuse() -> None:
        raise BlockingIOError

    with pytest.raises(BlockingIOError):
        Hashes(hashing, refuse).of("a")
