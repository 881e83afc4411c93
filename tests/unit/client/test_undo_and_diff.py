"""`faunadb undo`, `faunadb diff` and their calls in the SDK."""

from __future__ import annotations

import asyncio
import json
import random
import sys
from collections import Counter
from datetime import UTC, datetime

import pytest

from fauna import aio, database
from fauna.cli import main

pytestmark = pytest.mark.parametrize("connect_args", ["faunadb", "embedded", "joined"], indirect=True)


@pytest.fixture
def command(connect_args, db, capsys):
    """Run a command on the database of `db`, and return its exit status and all its output."""
    flags = [f"--{name}={value}" for name, value in connect_args.items()]

    def run(name: str, *words: str) -> tuple[int, str]:
        status = main([name, *flags, *words])
        return status, "".join(capsys.readouterr())

    return run


@pytest.fixture
def mistake(db) -> str:
    db.execute("CREATE TABLE products (id INT PRIMARY KEY, price INT, stock INT)")
    db.execute("INSERT INTO products VALUES (1, 10, 5), (2, 20, 5)")
    db.execute("UPDATE products SET price = 0")
    return db.query("SELECT @@last_commit").scalar()


def prices(db) -> list[int]:
    return [row.price for row in db.query("SELECT price FROM products ORDER BY id")]


def now(db) -> datetime:
    return db.query("SELECT UTC_TIMESTAMP(6)").scalar().replace(tzinfo=UTC)


def on_a_terminal(monkeypatch, *answers) -> None:
    """Answer the questions in turn. A function among the answers runs while the question is open."""
    given = iter(answers)
    for stream in (sys.stdin, sys.stdout):
        monkeypatch.setattr(stream, "isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _: answer() if callable(answer := next(given)) else answer)


def test_commits_are_listed_and_filtered(db, connect_args, mistake, command):
    db.execute("CREATE VIEW cheap AS SELECT id FROM products")
    found = db.commits(4, database=connect_args["database"])
    assert [(each.statements, each.rows) for each in found] == [
        ("CREATE VIEW", 0),
        ("UPDATE", 2),
        ("INSERT", 2),
        ("CREATE TABLE", 0),
    ]
    assert db.commits(table="products", since=found[2].time, until=found[1].time) == found[1:3]
    assert db.commits(user="nobody") == []
    status, text = command("undo", "--table", "products", "--since", "1h", "-n", "1")
    assert (status, text.splitlines()[1].split()[::4]) == (0, [mistake, "UPDATE"])
    assert [each["id"] for each in json.loads(command("undo", "--json", "-n", "4")[1])] == [each.id for each in found]


def test_an_undo_is_applied_only_with_consent(db, mistake, command, monkeypatch):
    status, text = command("undo", mistake)
    assert status == 1 and "id=2  price: 0 -> 20" in text and "add --yes" in text
    assert command("undo", mistake, "--dry-run")[0] == 0
    assert command("undo", "--yes")[0] == command("undo", mistake, "--table", "products")[0] == 2
    assert "Unknown transaction" in command("undo", "it's", "--yes")[1]
    on_a_terminal(monkeypatch, "", mistake, "", mistake, "y")
    assert (command("undo")[0], command("undo")[0], prices(db)) == (0, 1, [0, 0])
    assert (command("undo")[0], prices(db)) == (0, [10, 20])
    report = json.loads(command("undo", db.commits(1, table="products")[0].id, "--yes", "--json")[1])
    assert (report["applied"], report["rows"], prices(db)) == (True, 2, [0, 0])
    assert db.undo(report["new_commit"]) == db.commits(1, table="products")[0].id
    with db.transaction(), pytest.raises(database.ProgrammingError, match="inside a transaction"):
        db.undo(mistake)


@pytest.mark.parametrize(("choice", "expected"), [("skip", [7, 20]), ("overwrite", [10, 20])])
def test_a_conflict_needs_a_choice_and_a_stale_preview_is_refused(db, mistake, command, monkeypatch, choice, expected):
    def change_and_agree() -> str:
        db.execute("UPDATE products SET price = 7 WHERE id = 1")
        return "y"

    on_a_terminal(monkeypatch, change_and_agree)
    status, text = command("undo", mistake, "--on-conflict", choice)
    assert (status, "ERROR 1020" in text, prices(db)) == (1, True, [7, 0])
    status, text = command("undo", mistake, "--yes")
    assert status == 1 and "id=1  was changed since to price=7" in text and "--on-conflict" in text
    assert (command("undo", mistake, "--yes", "--on-conflict", choice)[0], prices(db)) == (0, expected)


def test_a_dropped_database_is_listed_and_brought_back(db, connect_args, mistake, command):
    name = connect_args["database"]
    db.execute(f"DROP DATABASE {name}")
    [dropped] = json.loads(command("undo", "--json", "-n", "1")[1])
    status, text = command("undo", dropped["id"], "--yes")
    assert (dropped["statements"], status) == ("DROP DATABASE", 0) and f"+ table {name}.products" in text
    db.execute(f"USE {name}")
    assert prices(db) == [0, 0]


def test_the_rows_of_two_times_differ_as_a_model_says(db, connect_args):
    """Applying the differences to the earlier rows gives the later ones, and none of them is needless."""
    choose = random.Random(88)
    columns = "a INT, b VARCHAR(9), c DECIMAL(30, 2), d VARBINARY(9), e BIGINT UNSIGNED INVISIBLE"
    db.execute(f"CREATE TABLE keyed ({columns}, PRIMARY KEY (b, a))")
    db.execute(f"CREATE TABLE heap ({columns})")

    def rows(table: str) -> Counter:
        return Counter(map(tuple, db.query(f"SELECT a, b, CAST(c AS CHAR), d, e FROM {table}")))

    for _ in range(4):
        time, before = now(db), {table: rows(table) for table in ("keyed", "heap")}
        with db.transaction():
            for table in [*before] * 12:
                a, b = choose.randrange(4), choose.choice(["x", "X", "é"])
                rest = [choose.choice(each) for each in ([None, "1.50"], [None, b"\xff"], [0, 2**64 - 1])]
                sql, values = choose.choice([
                    (f"REPLACE INTO {table} (a, b, c, d, e) VALUES (%s, %s, %s, %s, %s), (%s, %s, %s, %s, %s)", [a, b, *rest] * 2),
                    (f"UPDATE {table} SET c = %s, d = %s, e = %s WHERE a = %s LIMIT 1", [*rest, a]),
                    (f"DELETE FROM {table} WHERE a = %s LIMIT 1", [a]),
                ])  # fmt: skip
                db.execute(sql, values)
        found = list(db.diff(connect_args["database"], old_time=time))
        for table, was in before.items():
            old, new = (
                Counter(
                    tuple(row[name] for name in "abcde") for each in found if each.name == table and (row := getattr(each, side))
                )
                for side in ("old", "new")
            )
            assert (old, new) == (was - rows(table), rows(table) - was)
        keys = [tuple(each.key.values()) for each in found if each.name == "keyed"]
        assert len(keys) == len(set(keys))


def test_two_databases_and_two_times_differ_in_definitions(db, connect_args, command):
    name = connect_args["database"]
    schema = (
        "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, a INT, b INT)", "INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)",
        "CREATE TABLE gone (a INT)", "INSERT INTO gone VALUES (1)", "CREATE VIEW v AS SELECT id FROM t",
        "CREATE TRIGGER g BEFORE DELETE ON t FOR EACH ROW SET @a = 1", "CREATE PROCEDURE p() SELECT 1",
        "CREATE EVENT e ON SCHEDULE AT '2037-01-01' DISABLE DO SELECT 1", "CREATE SEQUENCE s",
    )  # fmt: skip
    try:
        for sql in (
            f"CREATE DATABASE {name}_2",
            f"USE {name}_2",
            *schema,
            "ALTER TABLE t AUTO_INCREMENT = 9",
            f"USE {name}",
            *schema,
        ):
            db.execute(sql)
        assert command("diff", f"{name}_2", name) == (0, "")
        time = now(db)
        for sql in (
            "ALTER TABLE t DROP b, ADD c INT DEFAULT 3", "UPDATE t SET a = 9 WHERE id = 2", "DROP TABLE gone", "DROP TRIGGER g",
            "CREATE OR REPLACE VIEW v AS SELECT a FROM t", "DROP PROCEDURE p", "CREATE FUNCTION f() RETURNS INT RETURN 1",
            "ALTER EVENT e DO SELECT 2",
        ):  # fmt: skip
            db.execute(sql)
        status, text = command("diff", f"{name}_2", name)
        assert status == 1
        assert [line for line in text.splitlines() if not line.startswith(" ")] == [
            "~ event e", "+ function f", "- procedure p", "- table gone", "~ table t", "- trigger g", "~ view v", "- gone  a=1",
            "~ t  id=2  a: 2 -> 9", "Rows of gone: 1 removed", "Rows of t: 1 changed",
        ]  # fmt: skip
        assert command("diff", f"{name}@{time:%Y-%m-%d %H:%M:%S.%f}") == (1, text)
        assert command("diff", f"{name}@{time.isoformat()}", f"{name}_2") == (0, "")
        *_, row, counts = map(json.loads, command("diff", f"{name}_2", name, "--table", "t", "--json")[1].splitlines())
        assert (row["old"], row["new"], counts["changed"]) == ({"id": 2, "a": 2, "b": 2}, {"id": 2, "a": 9, "c": 3}, 1)
    finally:
        db.execute(f"DROP DATABASE {name}_2")
    for words in ([name], [name, "absent"], [name, name, "--table", "absent"], [f"{name}@1999-01-01"]):
        assert command("diff", *words)[0] == 2, words


def test_with_an_event_loop(connect_args, db, mistake):
    async def work(time: datetime) -> list[str]:
        async with aio.connect(**connect_args) as other:
            [commit] = await other.commits(1, table="products")
            await other.undo(commit.id, expect=(await other.preview_undo(commit.id)).digest)
            return [each.change async for each in other.diff(connect_args["database"], old_time=time)]

    assert asyncio.run(work(now(db))) == ["changed", "changed"]
