"""Tickets."""

from fauna.errors import SqlError
from fauna.ticket import OneShot, done_ticket


def test_done_ticket() -> None:
    assert done_ticket().done()
    assert done_ticket().wait(0)


def test_one_shot_is_completed_once() -> None:
    ticket, calls = OneShot(), []
    ticket.on_done(lambda: calls.append(1))
    ticket.complete()
    ticket.complete(SqlError(1, "HY000", "too late"))
    ticket.check()
    assert calls == [1]
