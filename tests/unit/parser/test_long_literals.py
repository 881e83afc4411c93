"""A text whose long literals were taken out says the same as the text itself."""

from __future__ import annotations

import random
import tracemalloc
from collections.abc import Callable

import pytest

from fauna.parser import lexer, long_literals, parse
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES, tokenize
from fauna.parser.long_literals import LongText, extract_long_literals
from fauna.parser.multi_statements import split_statements
from fauna.parser.normalize import normalize
from fauna.session.charset import CHARSETS

UTF8 = CHARSETS["utf8mb4"]
_LONG = "0123456789abcdef" * 3
_FRAGMENTS = (
    "select", "a", "`x 1'2`", "from", "(", ")", ",", "=", "-", "--1", "/", "*", "1.5", "0x41", "'a'", "'it''s'", '"d"', "''",
    f"'{_LONG}'", f"'{_LONG}''s'", rf"'\'{_LONG}\\'", f'"{_LONG}"', f'"{_LONG}"" "', f"x'{_LONG}'", f"0x{_LONG}", f"0x1{_LONG}",
    f"_binary'{_LONG}'", f"_binary '{_LONG}'", f"_latin1'{_LONG}'", f"b'{'10' * 30}'", f"N'{_LONG}'", "'" + "é漢" * 20 + "'",
    "'" + "''" * 20 + "'", "'" + r"\n" * 20 + "'", f"-- {_LONG}'\n", f"/* {_LONG}' */", f"# {_LONG}'\n", "t.b2", f"`{_LONG}`", "é" * 30,
)  # fmt: skip


@pytest.fixture
def short_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_literals, "PIECE_BYTES", 32)


def values(text: str, flags: int) -> list[object]:
    """Kinds and values of the tokens; a byte string may be written in another way."""
    tokens = tokenize(text, flags)
    found = [token.value for token in tokens]
    if isinstance(text, LongText):
        found = list(text.with_values(found))
    return [v.encode() if isinstance(v, str) else v for v, t in zip(found, tokens, strict=True) if t.kind != lexer.ERROR]


@pytest.mark.usefixtures("short_pieces")
@pytest.mark.parametrize("flags", [0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES, ANSI_QUOTES | NO_BACKSLASH_ESCAPES])
def test_reads_the_same_literals(flags: int) -> None:
    rng = random.Random(flags)
    taken = 0
    for _ in range(3000):
        text = "".join(rng.choice(_FRAGMENTS) + rng.choice((" ", "\n")) for _ in range(rng.randint(1, 9)))
        found = extract_long_literals(b"#" + text.encode(), 1, flags, UTF8)
        assert values(found, flags) == values(text, flags), text
        taken += isinstance(found, LongText)
    assert taken > 1500


@pytest.mark.usefixtures("short_pieces")
@pytest.mark.parametrize("flags", [0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES])
def test_a_piece_may_end_anywhere_in_a_literal(flags: int) -> None:
    rng = random.Random(flags)

    def literal() -> str:
        quote = rng.choice("''\"`")
        parts = ["a", "é", _LONG, quote * 2, quote * 2, "\\\\", "-- ", "/*", "0x"]
        parts += ["\\'"] * (quote == "'" and not flags & NO_BACKSLASH_ESCAPES)
        return quote + "".join(rng.choices(parts, k=rng.randint(1, 30))) + quote

    for _ in range(3000):
        text = " " * rng.randrange(32) + rng.choice((",", " ")).join([literal() for _ in range(3)])
        assert values(extract_long_literals(text.encode(), 0, flags, UTF8), flags) == values(text, flags), text


@pytest.mark.usefixtures("short_pieces")
def test_normalized_literals_are_the_long_ones() -> None:
    blob = bytes(range(256))
    escaped = blob.replace(b"\\", b"\\\\").replace(b"'", b"\\'").replace(b"\0", b"\\0")
    text = b"insert into t values (1, _binary'" + escaped + b"', 'x'), (2, x'" + blob.hex().encode() + b"', 'y')"
    found = normalize(extract_long_literals(text, 0, 0, UTF8))
    assert found is not None
    assert [value for part in (found, *found.more) for value in part.literals] == [1, blob, "x", 2, blob, "y"]


@pytest.mark.usefixtures("short_pieces")
def test_bytes_that_are_no_text_are_a_byte_string() -> None:
    found = normalize(extract_long_literals(b"select '" + b"\xff\xfe" * 40 + b"' as x", 0, 0, UTF8))
    assert found is not None and found.literals == (b"\xff\xfe" * 40,)


@pytest.mark.usefixtures("short_pieces")
def test_a_definition_keeps_its_text() -> None:
    text = "create view v as select 'it''s " + "long " * 20 + "' as a, x'" + "41" * 40 + "' as b"
    found = extract_long_literals(text.encode(), 0, 0, UTF8)
    assert isinstance(found, LongText) and len(found) < len(text) + 300
    assert found.for_definitions(0) == text


@pytest.mark.usefixtures("short_pieces")
def test_statements_are_split_with_their_literals() -> None:
    text = "select ';" + "a;" * 40 + "'; select 2"
    first, second = split_statements(extract_long_literals(text.encode(), 0, 0, UTF8))
    assert isinstance(first, LongText)
    assert parse(first) == parse("select ';" + "a;" * 40 + "'")
    assert second == "select 2"


_ESCAPED = "some text, " + r"it\'s \n"


@pytest.mark.parametrize("written", ["x'{}'", "0x{}", "_binary'{}'", "'{}'", '"{}"'])
def test_memory_is_a_few_times_the_value(written: str) -> None:
    data = written.format("41" * 2_000_000 if "x" in written else _ESCAPED * 200_000).encode()
    assert peak_bytes(lambda: normalize(extract_long_literals(b"insert into t values (1, " + data + b")", 0, 0, UTF8))) < 4 * len(
        data
    )


@pytest.mark.parametrize("written", ["'{}'", "x'{}'", '"{}"'])
def test_memory_for_a_text_that_is_read_whole(written: str) -> None:
    text = "select " + written.format("41" * 400_000 if "x" in written else _ESCAPED * 40_000)
    assert peak_bytes(lambda: tokenize(text)) < 16 * len(text)
    assert peak_bytes(lambda: normalize(text)) < 16 * len(text)


def peak_bytes(work: Callable[[], object]) -> int:
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
