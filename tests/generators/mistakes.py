"""Random mistakes among random later work, undone by FLASHBACK TRANSACTION and compared with a model.

Every value is a whole number, whatever its column's type, so that the model needs no conversions.
"""

from __future__ import annotations

import json
import os
import random
from collections import Counter
from collections.abc import Callable
from itertools import count, pairwise
from typing import Any

Rows = dict[int, dict[str, int | None]]
"""The rows by identity, which is the key `k` or else a number that only the model knows."""
Run = Callable[[str], list[tuple[Any, ...]]]
Settle = Callable[[str], None]
"""A function that waits until the history of a table has caught up with ALTER TABLE."""

KEYS = ("PRIMARY KEY (k)", "PRIMARY KEY (k)", "PRIMARY KEY (k, one)", "KEY (k)")
TYPES = ("INT", "BIGINT", "VARCHAR(12)", "DECIMAL(12,2)", "DECIMAL(30,1)", "DOUBLE")
PLACEMENTS = ("", "", "BROADCAST", "SINGLE", "PARTITION BY KEY (k)", "PARTITION BY KEY (a)")
MODES = ("", "ON CONFLICT SKIP", "ON CONFLICT OVERWRITE")
KEYS_MAX = 9


def case_count(default: int) -> int:
    """Return the number of cases of a long run, which FAUNA_UNDO_CASES overrides."""
    return int(os.environ.get("FAUNA_UNDO_CASES", default))


class Refused(Exception):
    """An error of the database or of the model: its number, and the message or a part of it."""


class Case:
    """A table with its model."""

    def __init__(self, run: Run, seed: int, settle: Settle) -> None:
        self.dice, self.seed, self.settle = random.Random(seed), seed, settle
        self.log: list[str] = []
        self._run, self.fresh, self.table = run, count(100), f"m{seed}"
        key, self.placement = self.dice.choice(KEYS), self.dice.choice(PLACEMENTS)
        self.key = self.first_key = key if "PRIMARY" in key else ""
        self.names = {name: name for name in ("k", "a", "b", "c", *["u"] * (self.dice.random() < 0.4))}
        self.added: dict[str, int] = {}
        self.has_twice = self.dice.random() < 0.3
        self.rows: Rows = {}
        more = ", u INT UNIQUE" * ("u" in self.names) + ", twice BIGINT AS (a * 2) STORED" * self.has_twice
        more += ", at TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6)" * (self.dice.random() < 0.3)
        k, b = self.dice.choice(TYPES[:3]), self.dice.choice(TYPES)
        columns = f"k {k} NOT NULL, one INT NOT NULL DEFAULT 1, a INT NOT NULL, b {b}, c INT{more}"
        self.run(f"CREATE TABLE {self.table} ({columns}, {key}) {self.placement}")
        self.commit(self.insert, self.insert, self.insert)
        self.states = [self.copy()]
        while self.rows == self.states[0]:
            self.commit(*self.dice.choices((self.insert, self.update, self.update, self.delete, self.rekey), k=self.few()))
        [(self.mistake,)] = self.run("SELECT @@last_commit")
        self.states.append(self.copy())

    def run(self, sql: str) -> list[tuple[Any, ...]]:
        self.log.append(sql)
        return self._run(sql)

    def few(self) -> int:
        return self.dice.randint(1, 3)

    def copy(self) -> Rows:
        return {identity: dict(row) for identity, row in self.rows.items()}

    def stored(self) -> Counter[Any]:
        names = [*self.names.values(), *["twice"] * self.has_twice]
        rows = self._run(f"SELECT {', '.join(f'CAST({name} + 0 AS SIGNED)' for name in names)} FROM {self.table}")
        for key in self.dice.sample(range(KEYS_MAX), 2):  # a row on the wrong shard is not found
            found = self._run(f"SELECT COUNT(*) FROM {self.table} WHERE k = '{key}'")
            assert found[0][0] == sum(row[0] == key for row in rows)
        return Counter(map(tuple, rows))

    def modelled(self, rows: Rows) -> Counter[Any]:
        return Counter((*[row[name] for name in self.names], *[row["a"] * 2] * self.has_twice) for row in rows.values())

    # -- work

    def commit(self, *writes: Callable[[], None]) -> None:
        self.run("BEGIN")
        for write in writes:
            write()
        self.run("COMMIT")

    def chosen(self) -> tuple[str, list[int]]:
        modulus = self.dice.randint(1, 5)
        rest = self.dice.randrange(modulus)
        return f"k % {modulus} = {rest}", [identity for identity, row in self.rows.items() if row["k"] % modulus == rest]

    def free(self, name: str) -> list[int]:
        return sorted(set(range(KEYS_MAX)) - {row[name] for row in self.rows.values()})

    def insert(self) -> None:
        for key in self.dice.sample(self.free("k"), min(2, len(self.free("k")))):
            row: dict[str, Any] = {name: next(self.fresh) for name in self.names} | {"k": key}
            if "u" in row:
                row["u"] = self.dice.choice([None, *self.free("u")[:2]])
            twins = 2 if not self.first_key and row.get("u") is None and self.dice.random() < 0.3 else 1
            values = f"({', '.join('NULL' if value is None else str(value) for value in row.values())})"
            self.run(f"INSERT INTO {self.table} ({', '.join(self.names.values())}) VALUES {', '.join([values] * twins)}")
            self.rows |= {key if self.first_key else next(self.fresh): dict(row) for _ in range(twins)}

    def update(self) -> None:
        (condition, identities), name = self.chosen(), self.dice.choice([name for name in self.names if name != "k"])
        value = next(self.fresh)
        self.run(f"UPDATE {self.table} SET {self.names[name]} = {value}{' * 100 + k' * (name == 'u')} WHERE {condition} AND "
                 f"{'u IS NOT NULL' if name == 'u' else 1}")  # fmt: skip
        for row in [self.rows[identity] for identity in identities]:
            row[name] = value if name != "u" else None if row["u"] is None else value * 100 + row["k"]

    def delete(self) -> None:
        condition, identities = self.chosen()
        self.run(f"DELETE FROM {self.table} WHERE {condition}")
        self.rows = {identity: row for identity, row in self.rows.items() if identity not in identities}

    def rekey(self) -> None:
        if self.rows and self.first_key and self.free("k"):
            old, new = self.dice.choice(sorted(self.rows)), self.dice.choice(self.free("k"))
            if self.states[0].get(new) == self.rows[old] | {"k": new}:
                return  # a move back leaves a change of `at` alone, which the model does not hold
            self.run(f"UPDATE {self.table} SET k = {new} WHERE k = '{old}'")
            self.rows[new] = self.rows.pop(old) | {"k": new}

    def alter(self) -> None:
        dice, number = self.dice, next(self.fresh)
        name = dice.choice([name for name in self.names if name not in ("k", "a", "u")] or [""])
        kind = dice.choice(("add", "drop", "rename", "retype", "retype key", "key", "rebuild", "move", "undrop", "flashback"))
        if kind == "add":
            self.names[f"x{number}"], self.added[f"x{number}"] = f"x{number}", number
            change = f"ADD x{number} INT NOT NULL DEFAULT {number} {dice.choice(('', 'FIRST'))}"
            for row in [row for rows in (self.rows, *self.states) for row in rows.values()]:
                row[f"x{number}"] = number
        elif kind == "drop" and name:
            change = f"DROP {self.names.pop(name)}"
        elif kind == "rename" and name:
            change, self.names[name] = f"RENAME COLUMN {self.names[name]} TO r{number}", f"r{number}"
        elif kind == "retype" and name in ("b", "c"):
            change = f"MODIFY {self.names[name]} {dice.choice(TYPES[1:2] + TYPES[3:])}"
        elif kind == "retype key":
            change = f"MODIFY k {dice.choice(TYPES[:3])} NOT NULL"
        elif kind == "key" and self.key:
            self.key = dice.choice([key for key in (*KEYS[1:3], "") if key != self.key])
            change = "DROP PRIMARY KEY" + f", ADD {self.key}" * bool(self.key)
        elif kind == "move":
            self.run(f"RENAME TABLE {self.table} TO m{self.seed}_{number}")
            self.table, change = f"m{self.seed}_{number}", "COMMENT 'moved'"
        elif kind == "undrop":
            self.run(f"DROP TABLE {self.table}")
            self.run(f"FLASHBACK TABLE {self.table}")
            change = "COMMENT 'back'"
        elif kind == "flashback":
            [(before,)] = self.run("SELECT CONCAT(NOW(6))")
            self.run(
                f"ALTER TABLE {self.table} {f'DROP {self.names[name]}' if name else 'ADD gone INT'}, MODIFY a BIGINT NOT NULL"
            )
            self.settle(self.table)
            self.run(f"FLASHBACK TABLE {self.table} TO TIMESTAMP '{before}'")
            change = "COMMENT 'back'"
        else:
            change = "FORCE"
        self.run(f"ALTER TABLE {self.table} {change}")
        self.settle(self.table)

    def work(self) -> None:
        for _ in range(self.dice.randint(0, 2)):
            if self.dice.random() < 0.35:
                self.alter()
            else:
                self.commit(self.dice.choice((self.insert, self.update, self.update, self.update, self.delete)))
                self.states.append(self.copy())

    # -- the undo

    def changes(self) -> list[tuple[int, Any, Any]]:
        """Return the identity of each row that the mistake has changed in today's columns, with its two forms."""
        was, made = ({i: {name: row[name] for name in self.names} for i, row in rows.items()} for rows in self.states[:2])
        return [(i, was.get(i), made.get(i)) for i in sorted(was.keys() | made.keys()) if was.get(i) != made.get(i)]

    def expected(self, mode: str) -> tuple[Rows, int]:
        """Return the rows after the undo and the number of conflicts, or raise Refused."""
        skips, now, changes = "SKIP" in mode, {i: {n: row[n] for n in self.names} for i, row in self.rows.items()}, self.changes()
        for earlier, later in pairwise(self.states[1:]) if changes else ():
            if all(was is None and i in earlier and i not in later for i, was, _ in changes):
                raise Refused(1020, "already been undone")
        rows, conflicts = dict(now), set()
        for i, was, made in changes:
            if was and made and i in now:
                cells = [name for name in was if was[name] != made[name]]
                clashes = [name for name in cells if now[i][name] not in (was[name], made[name])]
                conflicts |= {i} if clashes else set()
                rows[i] = now[i] | {name: was[name] for name in cells if not (skips and name in clashes)}
                continue
            is_missed = bool(was and made) or bool(made) and self.key != self.first_key
            if now[i] != (made or was) if i in now else is_missed:
                conflicts.add(i)
            if not (skips and i in conflicts):
                rows = {j: row for j, row in (rows | {i: was}).items() if row is not None}
        if conflicts and not mode:
            raise Refused(1020, f"{len(conflicts)} row")
        if rows == now and len(conflicts) < len(changes):
            raise Refused(1020, "already been undone")
        while duplicates := self.duplicates(now, rows):
            if not skips:
                raise Refused(1062, "needs the value")
            conflicts |= duplicates
            rows = {i: row for i, row in (rows | {i: now.get(i) for i in duplicates}).items() if row is not None}
        return rows, len(conflicts)

    @staticmethod
    def duplicates(now: Rows, rows: Rows) -> set[int]:
        holders = Counter(row.get("u") for row in rows.values())
        claims = {i for i, row in rows.items() if row.get("u") not in (None, now.get(i, {}).get("u"))}
        return {i for i in claims if holders[rows[i]["u"]] > 1}

    def undo(self, counts: Counter[str]) -> None:
        """Try the modes in a random order, until one undoes the mistake."""
        for mode in self.dice.sample(MODES, len(MODES)):
            statement = f"FLASHBACK TRANSACTION '{self.mistake}' {mode}"
            try:
                rows, conflicts = self.expected(mode)
            except Refused as refusal:
                self.must_refuse(statement, *refusal.args)
                counts[str(refusal.args[0])] += 1
                continue
            self.apply(statement, rows, conflicts)
            counts[mode if conflicts else "clean"] += 1
            return

    def must_refuse(self, statement: str, errno: int, text: str) -> None:
        try:
            self.run(statement)
        except Refused as refusal:
            assert refusal.args[0] == errno and text in refusal.args[1], (refusal, errno, text)
        else:
            raise AssertionError(f"expected error {errno}, {text}")
        assert self.stored() == self.modelled(self.rows)

    def apply(self, statement: str, rows: Rows, conflicts: int) -> None:
        before = self.modelled(self.rows)
        changed = sum(self.modelled({0: rows[i]} if i in rows else {}) != self.modelled({0: self.rows[i]} if i in self.rows else {})
                      for i in rows.keys() | self.rows.keys())  # fmt: skip
        expect = ""
        if self.dice.random() < 0.5:
            total, *listed = self.run(f"{statement} DRY RUN")
            assert (total[8], total[10]) == (changed, conflicts), (total, changed, conflicts)
            assert sum(row[0] == "conflict" for row in listed) == conflicts and all(json.loads(row[4] or "1") for row in listed)
            expect = f" EXPECT '{total[9]}'"
        self.run(statement + expect)
        assert self.stored() == self.modelled(rows)
        if changed:
            [(undo,)], earlier, self.rows = self.run("SELECT @@last_commit"), self.rows, rows
            self.must_refuse(statement, 1020, "already been undone") if not conflicts else self.repeat(statement)
            if self.dice.random() < 0.3:
                self.run(f"FLASHBACK TRANSACTION '{undo}'")
                self.rows = earlier
                assert self.stored() == before

    def repeat(self, statement: str) -> None:
        """Check that an undo which has met conflicts changes nothing the second time."""
        try:
            self.run(statement)
        except Refused as refusal:
            assert "already been undone" in refusal.args[1], refusal
        assert self.stored() == self.modelled(self.rows)


def undo_mistakes(run: Run, seeds: range, reshard: Callable[[], None], settle: Settle = lambda table: None) -> Counter[str]:
    """Run a case for each seed, all of them across one call of `reshard`.  Return how often each outcome has occurred."""
    counts: Counter[str] = Counter()
    cases = [Case(run, seed, settle) for seed in seeds]
    for case in cases:
        case.work()
    reshard()
    for case in cases:
        try:
            case.work()
            case.undo(counts)
        except (AssertionError, Refused) as problem:
            problem.add_note(f"seed {case.seed}:\n" + ";\n".join(case.log))
            raise
    return counts
