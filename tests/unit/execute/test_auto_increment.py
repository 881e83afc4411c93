"""AUTO_INCREMENT: only the values that a statement gives back are reused."""

from __future__ import annotations

from fauna.catalog.schema import Column, Table
from fauna.execute.auto_increment import Counter, Numbers
from fauna.sqltypes import BIGINT_TYPE


def numbers(counter: Counter) -> Numbers:
    column = Column("id", 1, BIGINT_TYPE, auto_increment=True)
    return Numbers(counter, Table(id=1, schema="d", name="t", columns=(column,)), 0, 1, 1, 0)


def test_what_was_taken_is_taken_again() -> None:
    counter = Counter(5, 100)
    own = numbers(counter)
    mark = own.mark()
    assert [own.take() for _ in range(4)] == [5, 6, 7, 8]
    own.given(50)
    own.given(-7)
    own.rewind_to(mark)
    assert counter.next == 5 and own.take() == 5


def test_what_others_have_taken_meanwhile_is_theirs() -> None:
    for place in range(4):
        counter = Counter(5, 100)
        own, taken = numbers(counter), []
        mark = own.mark()
        for number in range(4):
            if number == place:
                taken.append(numbers(counter).take())
            own.take()
        own.rewind_to(mark)
        assert own.take() not in taken
