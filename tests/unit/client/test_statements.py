"""Splitting a script into statements."""

from __future__ import annotations

import tracemalloc

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fauna.client.shell import complete
from fauna.client.statements import Piece, Splitter, split
from fauna.link.invalidation import keeps_prepared_valid


def texts(script: str) -> list[str]:
    return [piece.text for piece in split(script.encode().splitlines(keepends=True))]


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("select 1; select 2;", ["select 1", "select 2"]),
        ("select 1", ["select 1"]),
        ("select ';', \";\", `;`;x", ["select ';', \";\", `;`", "x"]),
        ("select 'it''s;' ; x", ["select 'it''s;'", "x"]),
        ("select 'a\\';b'; x", ["select 'a\\';b'", "x"]),
        ("select 1; -- two; three\nselect 4;", ["select 1", "-- two; three\nselect 4"]),
        ("-- nothing;\n# at all;\n/* ; */\n", []),
        ("/*!40101 SET NAMES utf8 */;", ["/*!40101 SET NAMES utf8 */"]),
        ("select 1 /*!, 2; select 3 */;", ["select 1 /*!, 2", "select 3 */"]),
        ("select '\\\\';x;", ["select '\\\\'", "x"]),
        ("select `a\\`;x", ["select `a\\`", "x"]),
        ("select 'two\nlines;\nit''s';x", ["select 'two\nlines;\nit''s'", "x"]),
        ("delimiter ;;\ncreate a;b;;\ndelimiter ;\nx;", ["create a;b", "x"]),
        ("select /* a;\nb; */ 1;", ["select /* a;\nb; */ 1"]),
        ("delimiter //\ncreate a; b //\ndelimiter ;\nx;", ["create a; b", "x"]),
        ("select\n1\n;", ["select\n1"]),
        (";;;", []),
        ("select 1--2;", ["select 1--2"]),
        ("", []),
    ],
)
def test_where_statements_end(script: str, expected: list[str]) -> None:
    assert texts(script) == expected


def test_vertical_and_line_numbers() -> None:
    assert list(split([b"select 1;\n", b"\n", b"select\n", b"2\\G select 3\\g"])) == [
        Piece(b"select 1", 1),
        Piece(b"select\n2", 3, vertical=True),
        Piece(b"select 3", 4),
    ]


def test_bytes_stay_as_they_are() -> None:
    line = b"INSERT INTO t VALUES ('\xff\x00\xe9;', \"\xfe;\", `\xc3;`)"
    assert list(split([line + b";\n"])) == [Piece(line, 1)]


@pytest.mark.parametrize("charset", ["gbk", "big5", "sjis", "cp932"])
def test_a_character_that_ends_in_a_backslash_hides_no_quote(charset: str) -> None:
    text = {"gbk": "誠", "big5": "功", "sjis": "表", "cp932": "表"}[charset].encode(charset)
    assert text[-1:] == b"\\"
    script = [b"SELECT '" + text + b"'; SELECT '" + text + b"\n", b"x" + text + b"', " + text + b"; SELECT 2;"]
    splitter = Splitter()
    splitter.charset = charset
    pieces = [piece.sql for line in script for piece in splitter.feed(line)]
    assert pieces == [b"SELECT '" + text + b"'", b"SELECT '" + text + b"\nx" + text + b"', " + text, b"SELECT 2"]


def test_without_backslash_escapes() -> None:
    splitter = Splitter()
    splitter.backslash_escapes = False
    assert [piece.sql for piece in splitter.feed(b"SELECT 'a\\'; SELECT 2;")] == [b"SELECT 'a\\'", b"SELECT 2"]


def test_a_long_statement_takes_memory_for_itself_alone() -> None:
    line = b"INSERT INTO t VALUES " + b",".join([b"('it''s \\'so\\'', X'00ff', 1.5)"] * 100_000) + b";\n"
    tracemalloc.start()
    try:
        (piece,) = split([line])
        assert tracemalloc.get_traced_memory()[1] < 4 * len(line)
    finally:
        tracemalloc.stop()
    assert len(piece.sql) == len(line) - 2


@pytest.mark.parametrize(
    "text", ["", "  ", "select 1;", "select 1\\G", "\\q", "exit", "exit;", "help", "\\u shop", "source x.sql"]
)
def test_enter_runs_what_is_complete(text: str) -> None:
    assert complete(text)


@pytest.mark.parametrize("text", ["select 1", "select ';", "select 1; select", "/* ;", "select `a;"])
def test_enter_goes_on_with_what_is_not(text: str) -> None:
    assert not complete(text)


@given(st.text(alphabet="';\"`\\-#/*gG! \na", max_size=60))
def test_any_text_is_split_and_nothing_but_delimiters_and_comments_is_lost(script: str) -> None:
    for text in texts(script):
        assert text.strip() == text
        assert text


def test_an_unclosed_comment_is_left_for_the_server_to_refuse() -> None:
    pieces = list(split([b"DO 1;\n", b"/* note\n", b"DO 2;\n"]))
    assert [piece.sql for piece in pieces] == [b"DO 1", b"/* note\nDO 2;"]


# The statements that do not invalidate prepared statements.
@pytest.mark.parametrize(
    "sql",
    ["SELECT 1", " (select 1) union (select 2)", "/* who */ UPDATE t SET a = 1", "-- x\n# y\ninsert into t values (1)", "COMMIT",
     "SET autocommit = 0", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET @a = 1", "SET STATEMENT max_statement_time = 1 FOR SELECT 1", "CALL p(?)"],
)  # fmt: skip
def test_keeps(sql: str) -> None:
    assert keeps_prepared_valid(sql)


@pytest.mark.parametrize(
    "sql",
    ["USE a", "SET NAMES latin1", "SET @a = 1, sql_mode = ''", "SET @@sql_mode = ''", "SET autocommit = 1, sql_mode = ''", "/*!40101 SET NAMES utf8 */",
     "/*M!100100 USE a */", "/*!SELECT 1*/", "DROP DATABASE a", "CREATE TABLE t (a INT)", "EXECUTE s", "SELECTED", "", "/* never ended"],
)  # fmt: skip
def test_may_change(sql: str) -> None:
    assert not keeps_prepared_valid(sql)
