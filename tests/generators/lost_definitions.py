"""Random DDL mistakes among random later work, undone and compared with a twin database in which they never happened."""

from __future__ import annotations

import json
import random
import re
from collections import Counter
from itertools import count

KEYS = (
    ("k INT NOT NULL AUTO_INCREMENT", "PRIMARY KEY (k)"), ("k BIGINT NOT NULL", "PRIMARY KEY (k)"),
    ("k VARCHAR(12) NOT NULL", "PRIMARY KEY (k)"), ("k INT NOT NULL", "PRIMARY KEY (k, one)"), ("k INT NOT NULL", "KEY (k)"),
)  # fmt: skip
PLACEMENTS = ("", "", "", "BROADCAST", "SINGLE", "PARTITION BY KEY (k)")
MISTAKES = {
    "TRUNCATE TABLE {t}": "empties",
    "DROP TABLE {t}": "drops",
    "DROP DATABASE {d}": "drops all",
    "CREATE OR REPLACE TABLE {t} (other INT)": "drops",
    "ALTER TABLE {t} DROP COLUMN note": "",
    "ALTER TABLE {t} DROP COLUMN note, ALGORITHM=INSTANT": "",
    "ALTER TABLE {t} MODIFY price INT DEFAULT 2": "rounds",
    "ALTER TABLE {t} DROP COLUMN note, MODIFY price DECIMAL(10,0) DEFAULT 2": "rounds",
    "SET STATEMENT sql_mode = '' FOR ALTER TABLE {t} MODIFY note VARCHAR(3) DEFAULT 'no'": "",
    "ALTER TABLE {t} DROP KEY by_a": "",
    "CREATE INDEX needless ON {t} (price)": "",
    "ALTER TABLE {t} ADD COLUMN wrong INT DEFAULT 4 AFTER k, ADD KEY by_wrong (wrong)": "",
    "ALTER TABLE {t} RENAME COLUMN price TO cost": "",
    "RENAME TABLE {t} TO elsewhere": "renames",
    "DROP VIEW v": "",
    "DROP TRIGGER counted": "",
    "DROP PROCEDURE hello": "",
}


def state(run, database):
    """Return the definitions and rows of a database, without its name and its counters."""
    if not run(f"SHOW DATABASES LIKE '{database}'"):
        return None
    run(f"USE {database}")
    found = {}
    for name, kind in run("SHOW FULL TABLES"):
        found[name] = re.sub(r" AUTO_INCREMENT=\d+", "", run(f"SHOW CREATE TABLE {name}")[0][1]).replace(database, "")
        if kind == "BASE TABLE":
            rows = found[name, "rows"] = Counter(map(tuple, run(f"SELECT * FROM {name}")))
            for key in sorted({row[0] for row in rows})[:2] if "`k`" in found[name] else ():  # a misplaced row is not found
                assert run(f"SELECT 1 FROM {name} WHERE k = '{key}'")
    found["triggers"] = [tuple(row[:5]) for row in run("SHOW TRIGGERS")]
    found["routines"] = [row[1] for row in run(f"SHOW PROCEDURE STATUS WHERE Db = '{database}'")]
    return found


class Case:
    """The database `live`, and its twin `model`, which gets everything but the mistake."""

    def __init__(self, run, seed, settle):
        self.settle, is_cluster = settle or (lambda: None), settle is not None
        self.dice, self.log, self._run, self.fresh = random.Random(seed), [], run, count(100)
        self.live, self.model, self.fork = f"live{seed}", f"model{seed}", f"fork{seed}"
        self.tables, self.a, self.keys = {self.live: "t", self.model: "t"}, "a", []
        self.mistake = self.dice.choice([each for each in MISTAKES if not (is_cluster and "INSTANT" in each)])
        (column, key), placement = self.dice.choice(KEYS), self.dice.choice(PLACEMENTS)
        more = ", FOREIGN KEY (parent) REFERENCES p (k)" * (placement != "BROADCAST" and self.dice.random() < 0.4)
        more += ", CHECK (a >= 0)" * (self.dice.random() < 0.3)
        generated = ", twice BIGINT AS (one * 2) " + self.dice.choice(("STORED", "VIRTUAL")) if self.dice.random() < 0.3 else ""
        for database in self.tables:
            self.run(f"CREATE DATABASE {database}")
        self.both("CREATE TABLE p (k INT PRIMARY KEY)")
        self.both(
            f"CREATE TABLE t ({column}, one INT NOT NULL DEFAULT 1, a INT NOT NULL, price DECIMAL(10,2) DEFAULT 2, "
            f"note VARCHAR(20) DEFAULT 'no', u INT, parent INT{generated}, {key}, UNIQUE KEY (u), KEY by_a (a){more}) {placement}"
        )
        self.both("INSERT INTO p VALUES (1), (2)")
        programs = {
            "VIEW": "CREATE VIEW v AS SELECT k FROM p",
            "TRIGGER": "CREATE TRIGGER counted BEFORE DELETE ON t FOR EACH ROW SET @deleted = 1",
            "PROCEDURE": "CREATE PROCEDURE hello() SELECT 1",
        }
        for kind, sql in programs.items():
            if kind in self.mistake or self.dice.random() < 0.3:
                self.both(sql)
        for _ in range(self.dice.randint(1, 6)):
            key = next(self.fresh)
            values = f"{key}, {key}, {key % 7}.25, 'note {key}', {key}, {self.dice.choice(['1', '2', 'NULL'])}"
            self.both(f"INSERT INTO t (k, a, price, note, u, parent) VALUES ({values})")
            self.keys.append(key)

    def run(self, sql):
        self.log.append(sql)
        return self._run(sql)

    def both(self, sql):
        for database, table in self.tables.items():
            self.run(f"USE {database}")
            self.run(sql.format(t=table, a=self.a))

    def value(self, expression):
        return self.run(f"SELECT {expression}")[0][0]

    def later_work(self):
        kind = self.dice.choice(("insert", "insert", "update", "update", "delete", "add", "rename column", "rebuild", "index"))
        number = next(self.fresh)
        if kind == "insert":
            self.both(f"INSERT INTO {{t}} (k, {{a}}, u, parent) VALUES ({number}, {number}, {number}, 1)")
            self.keys.append(number)
        elif kind == "update" and self.keys:
            self.both(f"UPDATE {{t}} SET {{a}} = {number} WHERE k = {self.dice.choice(self.keys)}")
        elif kind == "delete" and self.keys:
            self.both(f"DELETE FROM {{t}} WHERE k = {self.keys.pop(self.dice.randrange(len(self.keys)))}")
        elif kind == "add":
            self.both(f"ALTER TABLE {{t}} ADD COLUMN c{number} INT DEFAULT {number}")
        elif kind == "rename column":
            self.both(f"ALTER TABLE {{t}} RENAME COLUMN {{a}} TO a{number}")
            self.a = f"a{number}"
        elif kind == "rebuild":
            self.both("ALTER TABLE {t} FORCE")
        elif kind == "index":
            self.both(f"CREATE INDEX i{number} ON {{t}} (one)")

    def undone(self):
        """Make the mistake, work on, and undo it in one of the ways that fit.  Return that way."""
        effect, run, dice = MISTAKES[self.mistake], self.run, self.dice
        found, moment = state(run, self.live), self.value("CAST(NOW(6) AS CHAR)")
        run(self.mistake.format(t="t", d=self.live))
        commit = self.value("@@last_commit")
        self.settle()
        self.keys = [] if effect == "empties" else self.keys
        old_keys = list(self.keys)
        self.tables[self.live] = "elsewhere" if effect == "renames" else "t"
        for _ in range(dice.randint(0, 4) if not effect.startswith("drops") else 0):
            self.later_work()
        if effect != "drops all" and dice.random() < 0.3:
            self.both(f"INSERT INTO p VALUES ({next(self.fresh)})")
        ways = ["TRANSACTION"] * 4 + ["DATABASE TO TIMESTAMP", "FORK"]
        ways += ["TABLE"] * 3 * self.mistake.startswith("DROP TABLE") + ["DATABASE"] * 3 * (effect == "drops all")
        self.settle()
        way, live = dice.choice(ways), self.live
        statement = {
            "TRANSACTION": f"FLASHBACK TRANSACTION '{commit}'",
            "DATABASE TO TIMESTAMP": f"FLASHBACK DATABASE {live} TO TIMESTAMP '{moment}'",
            "FORK": f"FORK DATABASE {live} TO {self.fork} AS OF TIMESTAMP '{moment}'",
            "TABLE": f"FLASHBACK TABLE {live}.t",
            "DATABASE": f"FLASHBACK DATABASE {live}",
        }[way]
        if way == "TRANSACTION" and effect == "rounds" and (kept := set(old_keys) & set(self.keys)) and dice.random() < 0.6:
            statement += self._conflict(statement, min(kept))
            way += " with a conflict"
        result = self.fork if way == "FORK" else live
        mistaken = state(run, result)
        if dice.random() < 0.4:
            total = run(f"{statement} DRY RUN")[0]
            assert state(run, result) == mistaken
            statement += f" EXPECT '{total[9]}'"
        run(statement)
        undo = self.value("@@last_commit")
        self.settle()
        assert state(run, result) == (found if "TIMESTAMP" in statement else state(run, self.model))
        if dice.random() < 0.4:
            run(f"FLASHBACK TRANSACTION '{undo}'")
            assert state(run, result) == mistaken
        return way

    def _conflict(self, statement, key):
        mode = self.dice.choice(("SKIP", "OVERWRITE"))
        for database in (self.live, self.model)[: 1 + (mode == "SKIP")]:
            self.run(f"UPDATE {database}.t SET price = 77 WHERE k = {key}")
        [conflict] = [row for row in self.run(f"{statement} DRY RUN") if row[0] == "conflict"]
        assert str(json.loads(conflict[5])["k"]) == str(key)
        try:
            self.run(statement)
        except Exception as problem:  # noqa: BLE001 (each client has its own class)
            assert "has changed since" in str(problem)  # noqa: PT017
        else:
            raise AssertionError("the conflict was not reported")
        return f" ON CONFLICT {mode}"


def check(run, seeds, settle=None):
    """Run these cases, and return how often each way of undoing was used.

    settle  on a cluster, waits until the history has the rows of all rebuilt tables"""
    ways = Counter()
    for seed in seeds:
        case = Case(run, seed, settle)
        try:
            ways[case.undone()] += 1
        except Exception as problem:
            statements = [each for each in case.log if not each.startswith(("SHOW", "SELECT"))]
            problem.add_note(f"seed {seed}:\n" + ";\n".join(statements))
            raise
        for database in (case.live, case.model, case.fork):
            run(f"DROP DATABASE IF EXISTS {database}")
    return ways
