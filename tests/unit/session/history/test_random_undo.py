"""Random transactions, undone newest first across resharding, give back each earlier state, as their previews say."""

import json
import random

import pytest

import fauna
from fauna.settings import Settings

TABLES = [
    f"(a {kind} NOT NULL, b INT NOT NULL, v INT{key}) {placement}"
    for kind in ("INT", "VARCHAR(2)")
    for key in ("", ", PRIMARY KEY (a)", ", PRIMARY KEY (a, b)", ", PRIMARY KEY (a), UNIQUE (b)")
    for placement in ("", "BROADCAST", "SINGLE", "PARTITION BY KEY (a)")
]


def write(rng, table):
    a, b, v = (rng.randrange(12) for _ in range(3))
    return rng.choice([
        f"INSERT IGNORE INTO {table} VALUES ({a}, {b}, {v}), ({b}, {v}, {a})", f"REPLACE INTO {table} VALUES ({a}, {b}, {v})",
        f"UPDATE IGNORE {table} SET a = (a + {a}) % 12 WHERE b < {b}", f"UPDATE {table} SET v = {v} WHERE b > {b}",
        f"DELETE FROM {table} WHERE b % 3 = {b % 3}",
    ])  # fmt: skip


def rows_of(db, table):
    """Return the rows, which lookups by key and a join on every shard must find too."""
    rows = sorted(map(tuple, db.query(f"SELECT * FROM {table}")))
    assert rows == sorted(tuple(row) for a in range(12) for row in db.query(f"SELECT * FROM {table} WHERE a = '{a}'"))
    assert rows == sorted(map(tuple, db.query(f"SELECT t.* FROM numbers JOIN {table} t ON n = b")))
    return rows


def undo(db, table, target, expected):
    rows, preview = rows_of(db, table), db.query(f"FLASHBACK {target} DRY RUN")
    assert not preview[0]["conflicts"], list(preview)
    for change in preview:
        if change["current"]:
            rows.remove(tuple(json.loads(change["current"]).values()))
        if change["restored"]:
            rows.append(tuple(json.loads(change["restored"]).values()))
    db.execute(f"FLASHBACK {target} EXPECT '{preview[0]['digest']}'")
    assert rows_of(db, table) == sorted(rows) == expected


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 30))])
def test_undo_gives_back_each_state(tmp_path, seed):
    rng, done = random.Random(seed), []
    with fauna.database.connect(path=tmp_path, database="d", settings=Settings(data=tmp_path, shards=1 + seed % 2)) as db:
        db.execute("CREATE TABLE numbers (n INT PRIMARY KEY) SELECT seq AS n FROM seq_0_to_11")
        for number in rng.sample(range(len(TABLES)), 8):
            table = f"t{number}"
            db.execute(f"CREATE TABLE {table} {TABLES[number]} SELECT seq AS a, seq AS b, 0 AS v FROM seq_0_to_11_step_2")
            for _ in range(4):
                before, (last, time) = rows_of(db, table), db.query("SELECT @@last_commit, NOW(6)")[0]
                for statement in ("BEGIN", *(write(rng, table) for _ in range(3)), "COMMIT"):
                    db.execute(statement)
                if (commit := db.query("SELECT @@last_commit").scalar()) != last:
                    done.append((table, commit, time, before))
        db.query("CALL fauna.shards_add(1)")
        assert db._link._session.instance.mover.wait(120)
        for table, commit, _, before in reversed(done):
            undo(db, table, f"TRANSACTION '{commit}'", before)
        for table, _, time, before in rng.sample(done, 8):
            try:
                undo(db, table, f"TABLE {table} TO TIMESTAMP '{time}'", before)
            except fauna.Error as refused:
                assert refused.errno == 1235 and "SINGLE" not in TABLES[int(table[1:])]
