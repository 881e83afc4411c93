"""The compiled module by itself."""

from __future__ import annotations

import functools
import random
import re
from pathlib import Path

import apsw
import pytest

from fauna import native
from fauna.chain.encoding import encode_row, split_payload
from fauna.chain.merkle import Frontier, leaf_hash, root_of
from fauna.shard.sqlite.chain.leaves import add_changes

ROOT = Path(native.__file__).parent
HEADER = Path("/usr/include/sqlite3ext.h")


@pytest.fixture
def connection() -> apsw.Connection:
    connection = apsw.Connection(":memory:")
    native.library(connection)
    connection.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, a, b)")
    return connection


def test_rows_of_the_hook_are_encoded_as_in_python() -> None:
    in_c, same = native.compiled().encode_row, apsw.no_change
    row = (None, 0, -1, 2**63 - 1, -(2**63), -0.0, 1e300, "", "é\0" * 200, b"", b"\xff" * 20_000)
    assert in_c(row, None, same) == in_c((same,) * len(row), row, same) == encode_row(row)
    assert in_c((same, None), (1, 2), same) == encode_row((1, None))
    assert [in_c(each, None, same) for each in ([1], ("\ud800",), (2**64,), (same,))] == [None] * 4


@pytest.mark.parametrize("directly", [True, False])
def test_leaves_are_hashed_as_in_python(directly: bool) -> None:
    library, dice = native.compiled(), random.Random(1)
    changes, frontier = [dice.randbytes(dice.choice((1, 55, 64, 300))) for _ in range(77)], Frontier()
    library.calls_openssl(directly)
    try:
        payload = add_changes(frontier, changes[:30]) + add_changes(frontier, changes[30:])
    finally:
        library.calls_openssl(True)
    assert [*split_payload(payload)] == changes
    assert frontier.root() == root_of([leaf_hash(change) for change in changes])


def told(value: object) -> bytes:
    return repr(value).encode()


def test_the_places_of_sqlites_functions() -> None:
    """The function offsets are counted from the header that SQLite publishes for extensions."""
    if not HEADER.exists():
        pytest.skip("sqlite3ext.h is not installed (Debian: libsqlite3-dev)")
    struct = HEADER.read_text().partition("struct sqlite3_api_routines {")[2].partition("\n};")[0]
    struct = re.sub(r"/\*.*?\*/", "", struct, flags=re.DOTALL)
    names = [re.search(r"\(\s*\*\s*(\w+)\s*\)", each) for each in struct.split(";") if each.strip()]
    places = {f"sqlite3_{found[1]}": place for place, found in enumerate(names) if found}
    places["sqlite3_libversion_number"] = places.pop("sqlite3_libversion_number")
    ours = re.findall(r"#define (sqlite3_\w+)\s*(?:\\\n\s*)?AT\((\d+),", (ROOT / "sqlite_api.h").read_text())
    assert len(ours) > 40
    assert {name: int(place) for name, place in ours} == {name: places[name] for name, _ in ours}


def test_rows_as_text(connection: apsw.Connection) -> None:
    library = native.library(connection)
    connection.execute("INSERT INTO t VALUES (1, 'é', x'00ff'), (2, NULL, 1.5), (-3, 'a', 7)")
    query = library.Query(connection, "SELECT id, a, b FROM t WHERE id <= ? ORDER BY id DESC")
    format = library.Format(b"i\x08t\0b\0", (told, told, told), False)
    rows = query.rows((2,), format, 255, 10, 1000, None)
    assert rows == b"\x06\0\0\xff\x012\xfb1.5" + b"\x08\0\0\0\x011\x02\xc3\xa9\x02\0\xff" + b"\x06\0\0\x01\x02-3\x01a7"
    assert query.count == 3
    assert query.rows((2,), format, 0, 2, 1000, None) is None, "more rows than allowed"
    assert query.rows((2,), format, 0, 10, 5, None) is None, "more bytes than allowed"
    assert query.rows((2**64,), format, 0, 10, 1000, None) is None, "no value of SQLite's"
    assert query.rows((), format, 0, 10, 1000, None) is None, "an argument is missing"
    assert query.rows((2,), library.Format(b"i\x08", (told,), False), 0, 10, 1000, None) is None, "other columns"


@pytest.mark.parametrize(
    ("kind", "binary", "value", "cell"),
    [
        (b"i\x01", True, -1, b"\xff"),
        (b"i\x08", True, -(2**63), b"\0" * 7 + b"\x80"),
        (b"i\x08", False, -(2**63), b"\x14-9223372036854775808"),
        (b"d\x02", False, -5, b"\x05-0.05"),
        (b"d\x02", True, 12345, b"\x06123.45"),
        (b"d\x12", True, 1, b"\x140.000000000000000001"),
        (b"f\x08", True, 1.5, b"\0\0\0\0\0\0\xf8?"),
        (b"t\0", True, "x" * 251, b"\xfc\xfb\0" + b"x" * 251),
        (b"a\0", True, "abc", b"\x03abc"),
        (b"a\0", True, "é" * 9, repr("é" * 9).encode()),
        (b"b\0", True, b"", b"\0"),
        (b"D\0", True, "2024-02-29", b"\x04\xe8\x07\x02\x1d"),
        (b"D\0", True, "0000-00-00", b"\0"),
        (b"D\0", True, "2024-02-29 00:00:00", b"\x04\xe8\x07\x02\x1d"),
        (b"D\0", True, "2024-02-29 01:02:03", b"\x07\xe8\x07\x02\x1d\x01\x02\x03"),
        (b"D\0", True, "2024-02-29 01:02:03.5", b"\x0b\xe8\x07\x02\x1d\x01\x02\x03\x20\xa1\x07\0"),
        (b"D\0", True, "someday", b"'someday'"),
        (b"?\0", True, 5, b"5"),
    ],
)
def test_cells(connection: apsw.Connection, kind: bytes, binary: bool, value: object, cell: bytes) -> None:
    library = native.library(connection)
    query = library.Query(connection, "SELECT ?")
    rows = query.rows((value,), library.Format(kind, (told,), binary), 0, 1, 1000, None)
    assert rows is not None
    assert rows[4 + 2 * binary :] == cell


def test_what_a_function_raises_stops_the_query(connection: apsw.Connection) -> None:
    library = native.library(connection)

    def stop() -> None:
        raise KeyError("enough")

    connection.create_scalar_function("stop", stop, 0)
    query = library.Query(connection, "SELECT stop()")
    format = library.Format(b"i\x08", (told,), False)
    with pytest.raises(KeyError, match="enough"):
        query.rows((), format, 0, 1, 1000, None)
    assert library.Query(connection, "SELECT 1").rows((), format, 0, 1, 1000, None) == b"\x02\0\0\0\x011"
    assert library.Query(connection, "SELECT abs(-9223372036854775808)").rows((), format, 0, 1, 1000, None) is None


def test_a_connection_closes_when_its_queries_have(connection: apsw.Connection) -> None:
    library = native.library(connection)
    query = library.Query(connection, "SELECT 1")
    query.close()
    assert query.rows((), library.Format(b"i\x08", (told,), False), 0, 1, 1000, None) is None
    connection.close()
    with pytest.raises(apsw.ConnectionClosedError):
        library.Query(connection, "SELECT 1")


@pytest.mark.parametrize("distinct", [False, True])
def test_rows_in_order(connection: apsw.Connection, distinct: bool) -> None:
    library = native.library(connection)
    texts = ["b", "A", None, "a", "c", "B ", None, "b"]
    connection.executemany("INSERT INTO t (a) VALUES (?)", [(text,) for text in texts])
    collation = library.Collation(lambda page: [chr(256 * page + i).upper() for i in range(256)], True)
    query = library.Query(connection, "SELECT a FROM t")
    format = library.Format(b"t\0", (told,), False)

    def told_in(descending: bool) -> list[str | None]:
        rows = query.rows((), format, 250, 10, 1000, library.Sort(((0, collation, descending),), distinct))
        assert rows is not None
        found: list[str | None] = []
        while rows:
            size = rows[0]
            assert rows[3] == (250 + len(found)) % 256
            found.append(None if rows[4] == 0xFB else rows[5 : 4 + size].decode())
            rows = rows[4 + size :]
        assert len(found) == query.count
        return found

    if distinct:
        assert told_in(False) == [None, "A", "b", "c"]
        assert told_in(True) == ["c", "b", "A", None]
    else:
        assert told_in(False) == [None, None, "A", "a", "b", "B ", "b", "c"]
        assert told_in(True) == ["c", "b", "B ", "b", "A", "a", None, None]


@pytest.mark.parametrize("pads", [False, True])
@pytest.mark.parametrize("descending", [False, True])
def test_abbreviated_keys_keep_the_order_of_the_collation(connection: apsw.Connection, pads: bool, descending: bool) -> None:
    library, dice = native.library(connection), random.Random(1)
    texts = ["".join(dice.choices("aAb \t\0-ßsé\U0010ffff", k=dice.randrange(6))) for _ in range(2000)]
    connection.executemany("INSERT INTO t (a) VALUES (?)", [(text,) for text in texts])
    collation = library.Collation(lambda page: [chr(256 * page + i).upper().replace("-", "") for i in range(256)], pads)
    sort, layout = library.Sort(((0, collation, descending),), False), library.Format(b"t\0", (told,), False)
    rows, found = library.Query(connection, "SELECT a FROM t").rows((), layout, 0, len(texts) + 1, 10**6, sort), []
    while rows:
        found.append(rows[5 : 4 + rows[0]].decode())
        rows = rows[4 + rows[0] :]
    assert found == sorted(texts, key=functools.cmp_to_key(collation.compare), reverse=descending)
