"""After any series of writes and changes of the primary key, shredding erases one current row's values and no other's."""

from contextlib import suppress
from random import Random

import pytest

from fauna import database
from fauna.link.exceptions import IntegrityError, NotSupportedError
from fauna.settings import Settings
from tests.extent import extent


def _write(dice: Random, step: int) -> str:
    one, other, column = dice.randrange(8), dice.randrange(8), dice.choice("ab")
    value = dice.choice([f"'v{step}'"] * 4 + ["NULL"])
    return dice.choice([
        *[f"INSERT INTO t VALUES ({one}, {other}, {value})"] * 3,
        f"INSERT INTO t VALUES ({one}, {other}, {value}) ON DUPLICATE KEY UPDATE {column} = {step % 8}",
        f"REPLACE INTO t VALUES ({one}, {other}, {value})",
        f"UPDATE t SET secret = {value} WHERE a = {one}",
        f"UPDATE t SET {column} = {other} WHERE a = {one}",
        f"UPDATE t SET {column} = {column} + 1, secret = {value} WHERE {column} < 7 ORDER BY {column} DESC",
        "UPDATE t SET a = 7 - a, b = 7 - b",
        f"DELETE FROM t WHERE a = {one}",
    ])  # fmt: skip


@pytest.mark.parametrize("seed", range(extent(2, 24)))
def test_other_rows_survive(seed, tmp_path):
    dice, key, log = Random(seed), "", []
    with database.connect(path=tmp_path, settings=Settings(shards=1 + seed % 2, master_key="m" * 32)) as db:

        def run(*statements):
            log.extend(statements)
            return [[tuple(row) for row in db.query(each)] for each in statements][-1]

        run("CREATE DATABASE d", "USE d")
        run("CREATE TABLE t (a INT NOT NULL UNIQUE, b INT NOT NULL UNIQUE, secret TEXT ENCRYPTED)", "SET @then = NOW(6)")
        for step in range(200):
            choice, rows = dice.random(), run("SELECT * FROM t ORDER BY a")
            log.pop()
            if choice < 0.06:
                old, key = key, dice.choice(["a", "b", "ab", "ba", ""])
                changes = ["DROP PRIMARY KEY"] * bool(old) + [f"ADD PRIMARY KEY ({', '.join(key)})"] * bool(key)
                run(f"ALTER TABLE t {', '.join(changes)}", "SET @then = NOW(6)")
            elif choice < 0.12:
                run(dice.choice(["SET @then = NOW(6)", "FLASHBACK TABLE t TO TIMESTAMP @then"]))
            elif choice < 0.25 and key and rows and (row := dice.choice(rows))[2]:
                expected = rows
                with suppress(NotSupportedError):  # earlier versions of the row would stay readable
                    run(f"CALL fauna.shred('t', {', '.join(str(row['ab'.index(name)]) for name in key)})")
                    expected = [(*each[:2], None) if each == row else each for each in rows]
                assert run("SELECT * FROM t ORDER BY a") == expected, "\n".join(log[-40:])
            else:
                with suppress(IntegrityError):
                    run("BEGIN", _write(dice, step))
                run(dice.choice(["COMMIT"] * 4 + ["ROLLBACK"]))
