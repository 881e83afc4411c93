"""Shell commands mixed with statements, and completion."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from fauna.client.shell import completion_context
from fauna.client.shell.completion_context import wanted
from fauna.client.shell.names import Names
from fauna.client.shell.reader import Command, Reader, complete, lines_of, pieces


def read(script: str) -> list[str | tuple[str, str]]:
    found = pieces(Reader(), lines_of(script.encode()))
    return [(each.letter, each.argument) if isinstance(each, Command) else each.text for each in found]


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("use shop\nselect 1;", [("u", "shop"), "select 1"]),
        ("use shop; select 1; exit", [("u", "shop"), "select 1", ("q", "")]),
        ("select 1 \\c select 2;", ["select 2"]),
        ("select 5 \\p;", [("p", "select 5 "), "select 5"]),
        ("\\d //\nselect 1; //\n\\d ;\nselect 2;", [("d", "//"), "select 1;", ("d", ";"), "select 2"]),
        ("\\u a;select 2;\\. x y.sql\nselect 3", [("u", "a"), "select 2", (".", "x y.sql"), "select 3"]),
        ("\\! echo a; echo b\nselect 1;", [("!", "echo a; echo b"), "select 1"]),
        ("\\history t 1 2;\n\\import 'a b.csv' t\n\\export t > x.csv",
         [("history", "t 1 2"), ("import", "'a b.csv' t"), ("export", "t > x.csv")]),
        ("/*M!999999\\- enable the sandbox mode */ \nselect 1;", [("-", ""), "select 1"]),
        ("select \\N, 'a\\q', `\\q`;", ["select \\N, 'a\\q', `\\q`"]),
        ("select\nstatus\n;", ["select\nstatus"]),
        ("status x;", ["status x"]),
        ("--no space\nselect 'a\r\nb';\r\n", ["select 'a\nb'"]),
    ],
)  # fmt: skip
def test_commands_among_statements(script: str, expected: list[str | tuple[str, str]]) -> None:
    assert read(script) == expected


def test_a_delimiter_lasts() -> None:
    assert complete("select 1 //", b"//")
    assert not complete("select 1;", b"//")
    assert complete("delimiter ;\nselect 1;", b"//")


NAMES = Names(
    "shop", ["shop", "blog"], {"shop": ["orders", "customers"], "blog": ["posts"]},
    {"orders": ["id", "customer"], "customers": ["id", "name", "city"]},
)  # fmt: skip


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("select * from ", "", ["orders", "customers", "shop", "blog"]),
        ("select * from blog.", "", ["posts"]),
        ("select * from orders o join ", "", ["orders", "customers", "shop", "blog"]),
        ("select * from orders, ", "", ["orders", "customers", "shop", "blog"]),
        ("select ", " from customers", ["id", "name", "city", "customers", "orders", "customers"]),
        ("select c.", " from orders o join customers as c", ["id", "name", "city"]),
        ("select * from orders o where o.cu", "", ["id", "customer"]),
        ("select * from `orders` where `orders`.", "", ["id", "customer"]),
        ("update orders set ", "", ["id", "customer", "orders", "orders", "customers"]),
        ("select na", "", ["orders", "customers", "id", "customer", "id", "name", "city"]),
        ("use ", "", ["shop", "blog"]),
        ("select 'from ", "", []),
        ("select 1; insert into ", "", ["orders", "customers", "shop", "blog"]),
    ],
)
def test_names_that_fit_the_place(before: str, after: str, expected: list[str]) -> None:
    assert list(NAMES.fitting(wanted(before, after))) == expected


def test_files_after_source() -> None:
    place = wanted("source /tmp/a")
    assert (place.kind, place.start) == ("file", "/tmp/a")


def test_a_long_text_is_looked_at_quickly(monkeypatch: pytest.MonkeyPatch) -> None:
    """The regular expressions are given a bounded number of characters, however long the text is."""
    scanned: list[int] = []

    class Counted:
        def __init__(self, pattern: re.Pattern[str]) -> None:
            self.pattern = pattern

        def __getattr__(self, method: str) -> Callable[..., object]:
            return lambda *texts: scanned.append(len(texts[-1])) or getattr(self.pattern, method)(*texts)

    for name, value in list(vars(completion_context).items()):
        if isinstance(value, re.Pattern):
            monkeypatch.setattr(completion_context, name, Counted(value))
    for text in ("select '" + "a" * 1_000_000, "select " + "a, " * 300_000, "(" * 1_000_000, "from a " * 100_000):
        scanned.clear()
        wanted(text, text)
        assert 0 < sum(scanned) <= 200_000
