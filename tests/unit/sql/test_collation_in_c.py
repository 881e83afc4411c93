"""C makes the keys that Python makes, and compares as it does."""

from __future__ import annotations

import random
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import apsw
import pytest

import fauna
from fauna import native
from fauna.catalog.charsets import COLLATIONS
from fauna.catalog.collation_revisions import REVISED
from fauna.errors import SqlError
from fauna.shard.work_meter import work_meter_of
from fauna.sql.runtime.collation import _must_table, _pads, _table, compare, is_supported, levels_of, sort_key, weights_of_pages
from fauna.sql.runtime.collation_callbacks import _lk, _sk, register_collations
from fauna.sql.runtime.collation_in_c import collation_in_c

if TYPE_CHECKING:
    from fauna.native.library import Collation

SUPPORTED = [name for name in (*COLLATIONS, *REVISED.values()) if is_supported(name)]
# Character sets share tables of weights: one name for each.
DIFFERENT = list({(_must_table(name), levels_of(name), _pads(name)): name for name in SUPPORTED}.values())
PAGES = [page for page in range(0x1100) if not 0xD8 <= page < 0xE0]
# Spaces and what stands before them; letters with and without accents; ignored by some; of several weights in some.
CHARACTERS = (
    " \t\n\0\x1f~aAbBcChHzZ09_\x7f\x80\xa0\xadéÉßøÆœŁŸĳŉ你、가ⅷ㏒ﬃﷺ\u0300\u0345\u200b\u2002\u3000\ufeff\ufffd\uffff😀\U0010ffff"
)


def in_c(name: str) -> Collation:
    made: Collation = collation_in_c(name)
    return made


class ThroughSqlite:
    """A collation as a connection with the compiled module has it.  One with several levels is left to Python there."""

    def __init__(self, name: str) -> None:
        self._name, self._connection = name, opened(":memory:", True)

    def key(self, text: str) -> bytes:
        return bytes(self._connection.execute("SELECT sk(?, ?)", (self._name, text)).get)

    def compare(self, one: str, other: str) -> int:
        order = f"SELECT (?1 > ?2 COLLATE {self._name}) - (?1 < ?2 COLLATE {self._name})"
        return int(self._connection.execute(order, (one, other)).get)


def alike(name: str, pages: list[int], pairs: int) -> None:
    """Every character of the pages, and pairs of short texts."""
    collation = ThroughSqlite(name) if levels_of(name) else in_c(name)
    key, order = sort_key(name), compare(name)
    for page in pages:
        text = "0".join(map(chr, range(page << 8, (page + 1) << 8)))
        assert collation.key(text) == key(text), f"page {page:x}"
    random_ = random.Random(name)
    characters = CHARACTERS + "".join(chr((random_.choice(pages) << 8) + random_.randrange(256)) for _ in range(20))
    texts = ["".join(random_.choices(characters, k=random_.randrange(5))) for _ in range(pairs)]
    for text in texts:
        # Texts that begin alike, and such as differ in their spaces.
        other = text[: random_.randrange(5)] + random_.choice(["", " ", "  ", random_.choice(texts)])
        assert collation.key(text) == key(text), repr(text)
        assert collation.compare(text, other) == order(text, other), repr((text, other))
        assert collation.compare(other, text) == -order(text, other), repr((text, other))


def test_of_every_collation_some_characters() -> None:
    for name in SUPPORTED:
        alike(name, [0, 3, 0x20, 0x4E, 0x1F6], 30)


@pytest.mark.long
@pytest.mark.parametrize("name", DIFFERENT)
def test_of_every_collation_all_characters(name: str) -> None:
    alike(name, PAGES, 10_000)
    _table.cache_clear()  # a million weights


def test_c_gets_no_table_of_a_collation_with_levels() -> None:
    with pytest.raises(ValueError, match="several levels"):
        weights_of_pages("utf8mb4_uca1400_as_cs")


def test_what_is_no_text() -> None:
    with pytest.raises(UnicodeEncodeError):
        in_c("utf8mb4_general_ci").key("\ud800")
    with pytest.raises(TypeError):
        in_c("utf8mb4_general_ci").compare("a")  # type: ignore[call-arg]


def opened(path: str, in_c: bool) -> apsw.Connection:
    """A connection that compares texts in C, or in Python."""
    connection = apsw.Connection(path)
    if in_c:
        register_collations(connection)
    else:
        connection.collation_needed(lambda wanting, name: wanting.create_collation(name, compare(name)))
        connection.create_scalar_function("sk", _sk, 2)
        connection.create_scalar_function("lk", partial(_lk, work_meter_of(connection)))
    return connection


def test_c_reads_the_indexes_that_python_wrote(tmp_path: Path) -> None:
    """And the other way round."""
    random_ = random.Random(7)
    texts = [("".join(random_.choices(CHARACTERS, k=random_.randrange(6))).replace("\0", ""),) for _ in range(500)]
    names = ("utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_bin", "utf8mb4_nopad_bin", "latin1_german2_ci")
    for writes in (True, False):
        path = str(tmp_path / f"{writes}.db")
        connection = opened(path, writes)
        with connection:
            for name in names:
                connection.execute(f"CREATE TABLE {name} (c TEXT COLLATE {name}); CREATE INDEX i_{name} ON {name} (c)")
                connection.executemany(f"INSERT INTO {name} VALUES (?)", texts)
        connection.close()
        connection = opened(path, not writes)
        assert connection.execute("PRAGMA integrity_check").get == "ok"
        connection.close()


@pytest.mark.parametrize("value", [None, "Straße ", "", b"\xdf", b""])
def test_sort_keys_in_sqlite(value: object) -> None:
    keys = [
        opened(":memory:", native_).execute("SELECT sk('utf8mb4_unicode_ci', ?1), sk('binary', ?1)", (value,)).get
        for native_ in (True, False)
    ]
    assert keys[0] == keys[1]


def test_like() -> None:
    """Python's `like` and C's match the same texts, whatever the pattern."""
    in_c, in_python = opened(":memory:", True), opened(":memory:", False)
    random_ = random.Random(5)
    test = "SELECT lk(?1, ?2, ?3), lk(?1, ?2, ?3, ''), lk(?1, ?2, ?3, '|'), lk(?1, ?2, ?3, NULL)"
    for name in DIFFERENT:
        for _ in range(25):
            text = "".join(random_.choices("aAbéß \\|%_ÉSs\xad你😀🎉", k=random_.randrange(7)))
            pattern = "".join(random_.choice([char, char.swapcase(), "%", "%", "_", "\\", "|", ""]) for char in text + " ")
            values = (name, text, pattern)
            assert in_c.execute(test, values).get == in_python.execute(test, values).get, values


@pytest.mark.parametrize("native_", [True, False])
def test_like_with_an_unusual_escape(native_: bool) -> None:
    connection = opened(":memory:", native_)
    assert connection.execute("SELECT lk('utf8mb4_bin', 'a%', 'a\\%', NULL)").get == 1
    with pytest.raises(SqlError, match="Incorrect arguments to ESCAPE"):
        connection.execute("SELECT lk('utf8mb4_bin', 'a', 'a', 'ab')")


@pytest.mark.parametrize("values", [(None, "a"), ("a", None), (b"a", "a"), ("a", b"%"), (b"\xff", b"_"), ("", ""), ("", "%")])
def test_like_of_other_values(values: tuple[object, object]) -> None:
    test = "SELECT lk('utf8mb4_bin', ?1, ?2), lk('utf8mb4_bin', ?1, ?2, x'5c'), lk('utf8mb4_bin', ?2, ?1)"
    assert opened(":memory:", True).execute(test, values).get == opened(":memory:", False).execute(test, values).get


def test_like_with_a_pattern_of_each_row() -> None:
    rows = "(VALUES ('abc', 'A%'), ('abc', 'b%'), ('b', 'B'), ('b', '_'), ('b', 'c'))"
    for in_c in (True, False):
        found = opened(":memory:", in_c).execute(f"SELECT lk('utf8mb4_general_ci', column1, column2) FROM {rows}")
        assert [row[0] for row in found] == [1, 0, 1, 1, 0]


def test_bytes_that_are_no_text() -> None:
    """Functions have Python's error; comparisons give an answer, and the opposite one to the opposite question."""
    random_ = random.Random(9)
    in_c = opened(":memory:", True)
    for function in ("sk('utf8mb4_bin', CAST(? AS TEXT))", "lk('utf8mb4_bin', 'a', CAST(? AS TEXT))"):
        for data in (b"\xff", b"a\xe4\xbd", b"\xc3", b"\xed\xa0\x80 "):
            for connection in (in_c, opened(":memory:", False)):
                with pytest.raises(UnicodeDecodeError):
                    connection.execute(f"SELECT {function}", (data,))
    for name in ("utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_bin"):
        order = f"SELECT CAST(?1 AS TEXT) < CAST(?2 AS TEXT) COLLATE {name}, CAST(?2 AS TEXT) > CAST(?1 AS TEXT) COLLATE {name}"
        for _ in range(200):
            one, other = (bytes(random_.choices(b"a \xc3\xa9\xe4\xbd\xa0\xf0\x9f\xff\xed", k=random_.randrange(6))) for _ in "ab")
            less, greater = in_c.execute(order, (one, other)).fetchall()[0]
            assert less == greater, (one, other)


def test_no_sort_key() -> None:
    """A number or an unknown collation gives the same error in C and in Python."""
    for native_ in (True, False):
        with pytest.raises(AttributeError):
            opened(":memory:", native_).execute("SELECT sk('binary', 5)")
        with pytest.raises(SqlError, match="Unknown collation: 'x'"):
            opened(":memory:", native_).execute("SELECT sk('x', 'a')")


# DISTINCT and UNION of texts give the same rows, whatever is left out before they are sorted.
QUERIES = [
    "SELECT DISTINCT city FROM t",
    "SELECT DISTINCT city, k FROM t WHERE k < 3 LIMIT 7",
    "SELECT DISTINCT city, k FROM t ORDER BY 2 DESC, city LIMIT 30",
    "SELECT DISTINCT name FROM t ORDER BY name DESC LIMIT 5, 40",
    "SELECT DISTINCT UPPER(city) FROM t WHERE name > 'n5' ORDER BY 1",
    "SELECT DISTINCT city FROM t ORDER BY k, name LIMIT 3",
    "SELECT city FROM t WHERE k = 1 UNION SELECT name FROM t WHERE k < 3 UNION ALL SELECT 'a' ORDER BY 1",
    "SELECT k, (SELECT COUNT(*) FROM (SELECT DISTINCT city FROM t b WHERE b.k = a.k) x) FROM (SELECT DISTINCT k FROM t) a ORDER BY k",
    "SELECT id, name FROM t ORDER BY name, id LIMIT 50",
    "SELECT COUNT(DISTINCT city) FROM t",
    "SELECT COUNT(DISTINCT name) c FROM t a JOIN (SELECT 1 AS k) b USING (k) WHERE name > 'n2' LIMIT 1",
    "SELECT COUNT(DISTINCT city) FROM t WHERE k = 9",
    "SELECT COUNT(DISTINCT city COLLATE utf8mb4_bin), COUNT(DISTINCT k, city) FROM t LIMIT 0, 5",
    "SELECT city, COUNT(*), COUNT(DISTINCT name) FROM t GROUP BY city",
]


def answers(path: Path) -> list[object]:
    random_ = random.Random(3)
    with fauna.connect(path=path) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE DATABASE d")
        cursor.execute("USE d")
        cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, k INT, city VARCHAR(20), name VARCHAR(20) NOT NULL)")
        cities = ["Berlin", "berlin ", "BERLIN", "Köln", "koln", "", " ", None, "München", "x\tü"]
        rows = [(i, random_.randrange(5), random_.choice(cities), f"n{random_.randrange(200)}") for i in range(600)]
        cursor.executemany("INSERT INTO t VALUES (%s, %s, %s, %s)", rows)
        found = []
        for query in QUERIES * 2:  # the second time from the plan that was kept
            cursor.execute(query)
            found.append((query, cursor.fetchall()))
        return found


def test_the_same_rows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    filtered = answers(tmp_path / "filtered")
    monkeypatch.setattr(native.compiled(), "register_is_new", lambda each: each.create_scalar_function("is_new", lambda *row: 1))
    monkeypatch.setattr("fauna.shard.sqlite.compile.queries.counts_texts", lambda select: False)
    assert answers(tmp_path / "unfiltered") == filtered


def test_what_is_new() -> None:
    connection = apsw.Connection(":memory:")
    library = native.library(connection)
    library.register_is_new(connection)
    rows = "(VALUES (1), (1), (1.0), ('1'), (x'31'), ('1'), (NULL), (NULL), ('x'), (''), (x''), (''), (1))"
    found = connection.execute(f"SELECT is_new(0, column1, 2) FROM {rows}").fetchall()
    assert [row[0] for row in found] == [1, 0, 1, 1, 1, 0, 1, 0, 1, 1, 1, 0, 0]
    long = "x" * 100_000
    assert connection.execute("SELECT is_new(0, value, ?) FROM json_each('[1, 1]')", (long,)).fetchall() == [(1,), (1,)]
    numbers = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 200000)"
    assert connection.execute(f"{numbers} SELECT sum(is_new(0, i)) FROM n").get == 200_000
