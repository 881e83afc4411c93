"""Normalization: extracted literals match the lexer's, and texts with the same digest differ only in literals."""

from __future__ import annotations

import random
import time
import timeit
from random import Random

import pytest

from fauna import native
from fauna.parser import lexer, parse_full
from fauna.parser.lexer import ANSI_QUOTES, LITERALS, NO_BACKSLASH_ESCAPES, tokenize
from fauna.parser.multi_statements import split_statements
from fauna.parser.normalize import normalize
from fauna.parser.text_template import Hole, text_template

_FRAGMENTS = (
    "select", "a", "t1", "`x 1'2`", "`b``c`", "from", "(", ")", ",", "=", "+", "-", "--1", "/", "*", ".", "t.5", "t2.c3", "a1.b2c",
    "1", "0", "42", "2147483647", "2147483648", "9223372036854775808", "18446744073709551616", "007", "1.5", ".5", "3.", "1e5",
    "2.5E-3", "1a", "1e", "0x41", "0b101", "0xZZ", "'a'", "'it''s'", r"'a\'b'", '"d"', '"d""e"', "''", "'é'", "_utf8mb4'x'",
    "_binary 'y'", "N'z'", "-- c 1 'x'\n", "/* 2 'y' */", "# 3 \"\n", "@a", "@@b.c1", "$d1", "é1", "?", "@v1", ":=", "'1' '2'",
    "x'41'", "X'4142'", "b'101'", "x'4'", "b'2'",
)  # fmt: skip


def random_text(rng: random.Random) -> str:
    return "".join(rng.choice(_FRAGMENTS) + rng.choice((" ", " ", "\n", "")) for _ in range(rng.randint(1, 14)))


@pytest.mark.parametrize("flags", [0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES, ANSI_QUOTES | NO_BACKSLASH_ESCAPES])
def test_lifts_what_the_lexer_numbers(flags: int) -> None:
    rng = random.Random(flags)
    normalized_texts = 0
    for _ in range(4000):
        text = random_text(rng)
        normalized = normalize(text, flags)
        tokens = tokenize(text, flags)
        if normalized is None or any(token.kind == lexer.ERROR for token in tokens):
            continue
        normalized_texts += 1
        assert list(normalized.literals) == [token.value for token in tokens if token.kind in LITERALS], text
    assert normalized_texts > 2000


def digest(text: str) -> str:
    normalized = normalize(text)
    assert normalized is not None
    return normalized.digest


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("select 1", "select 2147483647"),
        ("select 'a'", "select ''"),
        ("select 1.50", "select 9.99"),
        ("select 1e5", "select 2.5E-3"),
        ("select 0x41", "select 0x4142"),
        ("select x'41'", "select X'4142'"),
        ("insert into t values (x'41', b'1')", "insert into t values (x'42', b'0'), (x'4344', b'11')"),
        ("select a from t where b = 3000000000", "select a from t where b = 9223372036854775807"),
        ("select 1;", " select 2 "),
        ("select /*!40001 sql_no_cache */ a from t where b = 1", "select sql_no_cache a from t where b = 2"),
        ("insert into t values (1, 'a')", "insert into t values (2, 'b'), (3, 'c')"),
        ("replace into t (a, b) values (1, null)", "replace into t (a, b) values (1, null), (2, null), (3, null)"),
        ("insert into t values (1) on duplicate key update a = 5", "insert into t values (1), (2) on duplicate key update a = 7"),
    ],
)
def test_same_shape(one: str, other: str) -> None:
    assert digest(one) == digest(other)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("select 1", "select 2147483648"),
        ("select 9223372036854775807", "select 9223372036854775808"),
        ("select 18446744073709551615", "select 18446744073709551616"),
        ("select 1", "select '1'"),
        ("select 1", "select 1.0"),
        ("select 1.5", "select 1.50"),
        ("select 1.5", "select 11.5"),
        ("select 1.5", "select 1.5e0"),
        ("select '1'", "select 0x31"),
        ("select null", "select 1"),
        ("select `1`", "select `2`"),
        ("select t1.a from t1", "select t2.a from t2"),
        ("select _latin1'a'", "select _utf8mb4'a'"),
        ("insert into t values (1), (2)", "insert into t values ('a'), ('b')"),
        ("insert into t select * from (values (1)) x", "insert into t select * from (values (1), (2)) x"),
    ],
)
def test_different_shape(one: str, other: str) -> None:
    assert digest(one) != digest(other)


@pytest.mark.parametrize(
    "text",
    [
        "select 1 /*!50000 + 1 */", "select x'41' /*!50000 , 1 */, 7", "select /*!40001 sql_no_cache */ 1 /*! + 1 */", "select x'4'",
        "select b'2'", "set @'a' = 1", "select \x01", "grant x to 'a'@'b'",
    ],
)  # fmt: skip
def test_not_normalized(text: str) -> None:
    assert normalize(text) is None


def test_rows_of_an_insert() -> None:
    normalized = normalize("INSERT INTO `t` (`a`, b) VALUES (1, 'x'), (2, 'it''s'),\n(3, 'a\\nb') ON DUPLICATE KEY UPDATE a = 9;")
    assert normalized is not None
    assert (normalized.rows, normalized.literals, normalized.tail) == (3, (1, "x", 2, "it's", 3, "a\nb"), (9,))
    assert normalized.text == "INSERT INTO `t` (`a`, b) VALUES (1, 'x') ON DUPLICATE KEY UPDATE a = 9"


def test_rows_of_several_shapes_come_in_segments() -> None:
    normalized = normalize("insert into t values (1, null), (2, 'b'), (3, 'c'), (4, null), (now(), 'd')")
    assert normalized is not None
    segments = [normalized, *normalized.more]
    assert [(s.rows, s.literals) for s in segments] == [(1, (1,)), (2, (2, "b", 3, "c")), (1, (4,)), (1, ("d",))]
    assert segments[0].digest == segments[2].digest == digest("insert into t values (7, null)")
    assert all(s.digest == digest(s.text) for s in segments)


def test_collapsed_rows_equal_rows_normalized_one_by_one() -> None:
    rng = random.Random(5)
    values = (
        "1",
        "12345",
        "1234567890",
        "3000000000",
        "'a'",
        "'b,(c)'",
        r"'\'),('",
        '"q"',
        "NULL",
        "1.5",
        "-2",
        "0xFF",
        "NOW()",
        "(1 + 2)",
        "1e3",
    )
    for _ in range(300):
        columns = [rng.sample(values, rng.randint(1, 2)) for _ in range(rng.randint(1, 4))]
        rows = [f"({', '.join(rng.choice(column) for column in columns)})" for _ in range(rng.randint(2, 8))]
        normalized = normalize("insert into t values " + ", ".join(rows))
        assert normalized is not None
        singles = [normalize("insert into t values " + row) for row in rows]
        segments = [normalized, *normalized.more]
        assert [s.digest for s in segments for _ in range(s.rows)] == [s.digest for s in singles if s is not None]
        assert [v for s in segments for v in s.literals] == [v for s in singles if s is not None for v in s.literals]


def test_the_given_text_parses_to_slots_for_the_literals() -> None:
    normalized = normalize("insert into t (a, b) values (1, 'x'), (2, 'y') on duplicate key update b = 'z'")
    assert normalized is not None
    parsed = parse_full(normalized.text)
    assert parsed.literals == len(normalized.literals) // normalized.rows + len(normalized.tail) == 3
    assert parsed.structural == ()


@pytest.mark.parametrize(
    ("text", "structural", "naming"),
    [
        ("select a from t where b = 1 limit 5", (), ()),
        ("select a + 1, 2 as b from t", (), (0,)),
        ("select cast(a as char(3)) as x", (0,), ()),
        ("select 'a' 'b' as x", (0, 1), ()),
        ("select date '2020-01-01' as x, 5 as y", (0,), ()),
        ("create table t (a varchar(10) default 'x')", (0,), ()),
    ],
)
def test_literals_a_shared_plan_must_agree_on(text: str, structural: tuple[int, ...], naming: tuple[int, ...]) -> None:
    parsed = parse_full(text)
    assert (parsed.structural, parsed.naming) == (structural, naming)


def test_a_large_insert_is_normalized_in_linear_time() -> None:
    rows = ",".join(f"({i},'name {i}','some text {i}',{i * 7},NULL)" for i in range(40_000))
    text = f"INSERT INTO t (a,b,c,d,e) VALUES {rows}"
    normalized = normalize(text)
    # timeit suspends the garbage collector, whose pause depends on what earlier tests left; other threads are not counted.
    taken_s = min(timeit.repeat(lambda: normalize(text), timer=time.thread_time, repeat=3, number=1))
    assert normalized is not None and normalized.rows == 40_000 and normalized.more == ()
    assert len(text) / taken_s > 5_000_000, "bytes per second; about 40 million on an idle machine"


@pytest.mark.parametrize("piece", ["'\\''", "'\\", '"\\"', "`", "/*", "/*/", "('\\'),(", "1e", "@'", "x'"])
@pytest.mark.parametrize("head", ["select ", "insert into t values (1),(", "insert into t values ('"])
def test_text_that_never_closes_takes_linear_time(piece: str, head: str) -> None:
    text = head + piece * 50_000
    started = time.process_time()
    normalize(text)
    tokenize(text)
    split_statements(text + ";")
    assert time.process_time() - started < 5, "about 0.1 s on an idle machine"


def test_a_shape_too_long_for_a_cache_is_not_normalized() -> None:
    assert normalize("select a from t where " + " or ".join(["b = 1"] * 10_000)) is None


def test_a_long_list_is_one_literal() -> None:
    normalized = normalize(
        f"select 'a', `b` from t where c = 5 and d in ({', '.join(map(str, range(200)))}) and e in ( {'0,' * 99} 1 ) or f = 'x'"
    )
    assert normalized is not None
    assert normalized.literals == ("a", 5, tuple(range(200)), (*[0] * 99, 1), "x")
    assert normalized.text == "select 'a', `b` from t where c = 5 and d in (0) and e in ( 0 ) or f = 'x'"
    assert parse_full(normalized.text).literals == len(normalized.literals)


@pytest.mark.parametrize("item", ["1", "3000000000", "'a'", "'it''s'", '"b"'])
def test_lists_of_any_length_share_a_shape(item: str) -> None:
    texts = [f"select a from t where b not in ({', '.join([item] * count)})" for count in (100, 1000)]
    assert digest(texts[0]) == digest(texts[1])


@pytest.mark.parametrize("other", ["null", "'a'", "1.5", "b", "-1", "/* c */ 1", "(1)"])
def test_a_list_of_several_kinds_stays(other: str) -> None:
    normalized = normalize(f"select a from t where b in ({'1, ' * 150} {other})")
    assert normalized is not None and len(normalized.literals) >= 150


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("select 1", ["select 1"]),
        ("select 1;", ["select 1"]),
        ("select 1; select 2", ["select 1", "select 2"]),
        ("select ';'; select \";\" /* ; */ -- ;\n; select `;`", ["select ';'", 'select ";" /* ; */ -- ;', "select `;`"]),
        ("/*!40101 set a = 1; */; select 1", ["/*!40101 set a = 1; */", "select 1"]),
        ("select 1;;select 2", ["select 1", "", "select 2"]),
        (";", [""]),
        ("select 'a", ["select 'a"]),
        (r"select 'a\';'; select 2", [r"select 'a\';'", "select 2"]),
    ],
)
def test_split_statements(text: str, expected: list[str]) -> None:
    assert split_statements(text) == expected


def test_split_statements_follows_sql_mode() -> None:
    assert split_statements(r"select 'a\'; select 2", NO_BACKSLASH_ESCAPES) == [r"select 'a\'", "select 2"]


USUAL = ["a", "t1", " ", " ", ",", "(", "=", ".", "`c 1`", "'x'", "'é😀 5'", "''", "7", "007", "999999999", "-", "*", "/", "\n"]
USUAL += ["12.50", "0.999999999"]
ODD = [*"'`\"\\#@$_?;éebxN\x00\x01\x07\udcff", "2147483648", "0x1", "1e5", "'--'", "'/*'", "`'`", "'\x01'", "`\x07`"]


def test_random_texts(monkeypatch):
    """C and Python give the same digest and literals for every text that C accepts."""
    dice, split = Random(1), native.compiled().split_literals
    texts = ["s " + "".join(dice.choices(USUAL * 6 + ODD, k=dice.randint(1, 9))) + " z" for _ in range(60_000)]
    accepted = {text: found for text in texts if (found := split(text)) is not None}
    assert len(accepted) > 5_000
    monkeypatch.setattr("fauna.parser.normalize.split_literals", lambda text: None)
    for text, found in accepted.items():
        assert normalize(text, dice.choice([0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES]))[:2] == found, text


@pytest.mark.parametrize(
    ("text", "holes", "template"),
    [
        ("SELECT a FROM t1", 0, "SELECT a FROM t1"),
        (" SELECT a FROM t WHERE b = 5 AND c = 'é' ;\n", 2, " SELECT a FROM t WHERE b = \x01 AND c = \x07 ;\n"),
        ("SELECT a FROM t WHERE b = 5 AND c = 'x' LIMIT 21", 1, "SELECT a FROM t WHERE b = \x01 AND c = 'x' LIMIT 21"),
        ("SELECT `1` FROM t /* 2 */ WHERE b = 3", 1, "SELECT `1` FROM t /* 2 */ WHERE b = \x01"),
        ("SELECT a FROM t WHERE b = 1.5", 1, None),
        ("SELECT a FROM t WHERE b = 4294967296", 1, None),
        ("SELECT a FROM t WHERE b = 05", 1, None),
        ("SELECT a FROM t WHERE b = 'it''s'", 1, None),
        ('SELECT a FROM t WHERE b = "x"', 1, None),
        ("SELECT a FROM t WHERE b = 1 AND c = '\x01'", 1, None),
        ("SELECT `\x07` FROM t WHERE b = 1.5", 1, None),
    ],
)
def test_templates(text, holes, template):
    """Text templates: the statements that have one, and the parts that it keeps."""
    assert text_template(text, normalize(text), [Hole.ANY] * holes) == template
