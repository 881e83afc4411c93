"""Single-row writes in C, and the cases that fall back to Python."""

from __future__ import annotations

from typing import Any

import apsw
import pytest

from fauna import native
from fauna.chain.encoding import DELETE, INSERT, UPDATE, Header, block_hash, encode_change, encode_row, split_payload, text
from fauna.chain.merkle import leaf_hash, root_of
from fauna.chain.packing import Packer, unpacked
from fauna.shard.stamp import Stamp

READERS = {"t": 'SELECT id, a FROM "t" WHERE rowid = ?', "unseen": "", "odd": None}
INSERTS, UPDATES, DELETES = "INSERT INTO t VALUES (?, ?)", "UPDATE t SET a = ? WHERE id = ?", "DELETE FROM t WHERE id = ?"


@pytest.fixture
def connection() -> apsw.Connection:
    connection = apsw.Connection(":memory:")
    if native.library(connection) is None:
        pytest.skip("there is no compiled module")
    connection.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, a NOT NULL); CREATE TABLE unseen (id INTEGER PRIMARY KEY)")
    return connection


def writer_of(connection: apsw.Connection) -> Any:
    library = native.library(connection)
    assert library is not None
    return library.RowWriter(connection)


def test_rows_of_the_hook_are_encoded_as_in_python(connection: apsw.Connection) -> None:
    in_c, same = native.compiled().encode_row, apsw.no_change
    row = (None, 0, -1, 2**63 - 1, -(2**63), -0.0, 1e300, "", "é\0" * 200, b"", b"\xff" * 20_000)
    assert in_c(row, None, same) == in_c((same,) * len(row), row, same) == encode_row(row)
    assert in_c((same, None), (1, 2), same) == encode_row((1, None))
    assert [in_c(each, None, same) for each in ([1], ("\ud800",), (2**64,), (same,))] == [None] * 4


def test_images(connection: apsw.Connection) -> None:
    writer = writer_of(connection)
    changes = [
        ("t", "INSERT", 1, 1, INSERTS, (1, "é")),
        ("t", "UPDATE", 1, 1, UPDATES, [b"\0", 1]),
        ("unseen", "INSERT", 5, 5, "INSERT INTO unseen VALUES (?)", (5,)),
        ("t", "DELETE", 1, 1, DELETES, (1,)),
    ]
    before, after = encode_row((1, "é")), encode_row((1, b"\0"))
    assert writer.write(changes, READERS) == [
        (INSERT, "t", 1, 1, b"", before), (UPDATE, "t", 1, 1, before, after), None, (DELETE, "t", 1, 1, after, b""),
    ]  # fmt: skip
    assert writer.read("SELECT id, 1.5, NULL FROM unseen WHERE id > ?", (2,)) == [(5, 1.5, None)]
    writer.close()
    assert writer.write(changes, READERS) == []
    connection.close()


LEFT = pytest.mark.parametrize(
    "left",
    [
        ("t", "INSERT", 1, 1, INSERTS, (1, "there is one")),
        ("t", "INSERT", 2, 2, INSERTS, (2, None)),
        ("t", "INSERT", 2, 2, INSERTS, (2,)),
        ("t", "INSERT", 2, 2, INSERTS, (2, 2**64)),
        ("t", "INSERT", 2, 2, INSERTS, (2, object())),
        ("t", "INSERT", 2, 2, INSERTS, (2, "\ud800")),
        ("t", "INSERT", 2, 2, INSERTS, (2, b"x" * 2**20)),
        ("t", "UPDATE", 7, 7, UPDATES, ("there is none", 7)),
        ("t", "UPDATE", 1, 2, UPDATES, ("moved", 1)),
        ("t", "DELETE", 1, 1, "DELETE FROM nothing", ()),
        ("odd", "INSERT", 1, 1, INSERTS, (3, 1)),
        ("unknown", "INSERT", 1, 1, INSERTS, (3, 1)),
        ("", "t", 0, 0, INSERTS, (3, 1)),
        ("t", "INSERT"),
    ],
)


@LEFT
def test_left_to_python(connection: apsw.Connection, left: tuple[Any, ...]) -> None:
    """The C code stops before an unsupported write and applies none of it."""
    connection.execute("BEGIN")
    first = ("t", "INSERT", 1, 1, INSERTS, (1, "a"))
    assert len(writer_of(connection).write([first, left, first], READERS)) == 1
    assert connection.execute("SELECT * FROM t").fetchall() == [(1, "a")]


def test_what_is_raised_within(connection: apsw.Connection) -> None:
    def fail(*values: object) -> None:
        raise ZeroDivisionError("by a function")

    connection.create_scalar_function("fail", fail)
    writer = writer_of(connection)
    with pytest.raises(ZeroDivisionError):
        writer.read("SELECT fail()", ())
    with pytest.raises(ZeroDivisionError):
        writer.write([("t", "INSERT", 1, 1, "INSERT INTO t VALUES (?, fail())", (1,))], READERS)
    with pytest.raises(apsw.SQLError, match="integer overflow"):
        writer.read("SELECT abs(?)", (-(2**63),))
    assert writer.run("SELECT nothing", ()) is False


def test_more_statements_than_are_kept(connection: apsw.Connection) -> None:
    writer = writer_of(connection)
    for number in range(1100):
        assert writer.read(f"SELECT {number}", ()) == [(number,)]


# --- a whole commit -----------------------------------------------------------------------------------------------------

BLOCK = "INSERT INTO blocks VALUES (?, ?, ?, ?)"
NAMES = {"t": text("t"), "unseen": b""}


def commit(writer: Any, changes: list[Any], name: Any = None) -> bytes | None:
    packed, previous = Packer().packed, b"p" * 32
    found: bytes | None = writer.commit(changes, READERS, NAMES, BLOCK, packed, 3, 7, previous, 123_456, name, "é@%", 2)
    return found


@pytest.mark.parametrize("count", [1, 2, 3, 5, 64])
@pytest.mark.parametrize("size", [1, 5000])
def test_commit_with_its_block(connection: apsw.Connection, count: int, size: int) -> None:
    connection.execute("CREATE TABLE blocks (height, header, payload, hash); INSERT INTO t VALUES (100, 'as it was')")
    rows = [(number, f"{number}" * size) for number in range(1, count)]
    changes = [("t", "INSERT", number, number, INSERTS, (number, value)) for number, value in rows]
    changes.append(("t", "UPDATE", 100, 100, UPDATES, ["as it is", 100]))
    found = commit(writer_of(connection), changes)
    assert not connection.in_transaction
    ((height, header, payload, hash_),) = connection.execute("SELECT * FROM blocks").fetchall()
    told = [encode_change(INSERT, text("t"), row[0], b"", encode_row(row)) for row in rows]
    told.append(encode_change(UPDATE, text("t"), 100, encode_row((100, "as it was")), encode_row((100, "as it is"))))
    root = root_of([leaf_hash(change) for change in told])
    assert header == Header(3, 7, b"p" * 32, root, count, 123_456, "", (), "é@%", 0, 2).encode()
    assert (height, hash_) == (7, found) and found == block_hash(header)  # type: ignore[arg-type]
    assert list(split_payload(unpacked(payload))) == told  # type: ignore[arg-type]
    assert connection.execute("SELECT * FROM t").fetchall() == [*rows, (100, "as it is")]


def test_a_commit_that_changes_nothing_has_no_block(connection: apsw.Connection) -> None:
    connection.execute("CREATE TABLE blocks (height, header, payload, hash); INSERT INTO t VALUES (1, 'a')")
    there_and_back = [("t", "UPDATE", 1, 1, UPDATES, [value, 1]) for value in "ba"]
    gone_again = [("t", "INSERT", 2, 2, INSERTS, (2, "b")), ("t", "DELETE", 2, 2, DELETES, (2,))]
    unseen = [("unseen", "INSERT", 5, 5, "INSERT INTO unseen VALUES (?)", (5,))]
    assert commit(writer_of(connection), [*there_and_back, *gone_again, *unseen]) == b""
    assert connection.execute("SELECT (SELECT COUNT(*) FROM blocks), (SELECT COUNT(*) FROM unseen)").fetchall() == [(0, 1)]


def test_a_commit_with_a_name(connection: apsw.Connection) -> None:
    connection.execute("CREATE TABLE blocks (height, header, payload, hash); CREATE TABLE names (gtrid, height)")
    name = Stamp(0, "", "g1", (0, 300)).name(), "INSERT INTO names VALUES (?, ?)", ("g1", 7)
    writer, change = writer_of(connection), ("t", "INSERT", 1, 1, INSERTS, (1, "a"))
    assert commit(writer, [change, ("t", "DELETE", 1, 1, DELETES, (1,))], name) is None, "it is to have a block all the same"
    found = commit(writer, [change], name)
    ((encoded,),) = connection.execute("SELECT header FROM blocks").fetchall()
    root = leaf_hash(encode_change(INSERT, text("t"), 1, b"", encode_row((1, "a"))))
    assert encoded == Header(3, 7, b"p" * 32, root, 1, 123_456, "g1", (0, 300), "é@%", 0, 2).encode()
    assert found == block_hash(encoded)  # type: ignore[arg-type]
    assert connection.execute("SELECT * FROM names").fetchall() == [("g1", 7)]


@LEFT
def test_a_commit_that_is_left_to_python(connection: apsw.Connection, left: tuple[Any, ...]) -> None:
    connection.execute("CREATE TABLE blocks (height, header, payload, hash)")
    first = ("t", "INSERT", 1, 1, INSERTS, (1, "a"))
    assert commit(writer_of(connection), [first, left]) is None
    assert not connection.in_transaction
    assert connection.execute("SELECT (SELECT COUNT(*) FROM blocks) + (SELECT COUNT(*) FROM t)").fetchall() == [(0,)]


def test_a_commit_without_a_table_for_its_block(connection: apsw.Connection) -> None:
    assert commit(writer_of(connection), [("t", "INSERT", 1, 1, INSERTS, (1, "a"))]) is None
    assert connection.execute("SELECT COUNT(*) FROM t").fetchall() == [(0,)] and not connection.in_transaction


def test_a_commit_in_which_all_is_to_end(connection: apsw.Connection) -> None:
    def end() -> bool:
        raise KeyboardInterrupt

    connection.execute("CREATE TABLE blocks (height, header, payload, hash)")
    connection.set_commit_hook(end)
    with pytest.raises(KeyboardInterrupt):
        commit(writer_of(connection), [("t", "INSERT", 1, 1, INSERTS, (1, "a"))])
    assert connection.execute("SELECT COUNT(*) FROM t").fetchall() == [(0,)] and not connection.in_transaction
