"""The known anomalies, as two-session scripts: the Hermitage cases (github.com/ept/hermitage) and the classic names.

level             prevents
READ COMMITTED    G0 G1a G1b G1c (dirty write, dirty read, ...), OTV
REPEATABLE READ   and PMP, P4 (lost update), G-single (read skew, fuzzy read)      = snapshot isolation
SERIALIZABLE      and G2-item, G2 (write skew, also through predicates)
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field

import pytest

from fauna.errors import SqlError
from fauna.shard.engine_errors import UniqueViolation
from fauna.shard.shard import Isolation, locked
from fauna.shard.sqlite.shard import SqliteShard
from fauna.sqltypes import MustWait
from tests.compliance.engine.actors import Actor, assert_idle, latest, refused, waits
from tests.extent import extent

RU, RC, RR, SER = Isolation.READ_UNCOMMITTED, Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ, Isolation.SERIALIZABLE
ALL = pytest.mark.parametrize("level", list(Isolation), ids=lambda level: level.name)
UNLOCKED = pytest.mark.parametrize("level", [RU, RC, RR], ids=lambda level: level.name)  # their plain reads take no locks


def pair(shard: SqliteShard, level: Isolation) -> tuple[Actor, Actor]:
    return Actor(shard, level), Actor(shard, level)


@ALL
def test_g0_dirty_write(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    t1.put(1, 11)
    ticket = waits(lambda: t2.put(1, 12)).ticket
    t1.put(2, 21)
    t1.commit()
    assert ticket.done()
    t2.put(1, 12)
    t2.put(2, 22)
    t2.commit()
    assert latest(shard) == {1: 12, 2: 22}


@UNLOCKED
def test_g1a_aborted_read(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    t1.put(1, 101)
    assert t2.get(1) == 10
    t1.rollback()
    assert t2.get(1) == 10
    t2.commit()


@UNLOCKED
def test_g1b_intermediate_read(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    t1.put(1, 101)
    assert t2.get(1) == 10
    t1.put(1, 11)
    t1.commit()
    assert t2.get(1) == (11 if level <= RC else 10)
    t2.commit()


@UNLOCKED
def test_g1c_circular_information_flow(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    t1.put(1, 11)
    t2.put(2, 22)
    assert (t1.get(2), t2.get(1)) == (20, 10)
    t1.commit()
    t2.commit()


@UNLOCKED
def test_otv_observed_transaction_vanishes(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    t3 = Actor(shard, level)
    t1.put(1, 11)
    t1.put(2, 19)
    waits(lambda: t2.put(1, 12))
    t1.commit()
    t2.put(1, 12)
    first = t3.get(1)
    t2.put(2, 18)
    second = t3.get(2)
    assert (first, second) == (11, 19)
    t2.commit()
    assert (t3.get(2), t3.get(1)) == ((18, 12) if level <= RC else (19, 11))
    t3.commit()


def test_pmp_predicate_many_preceders(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.all("c1 = 30") == []
    t2.insert(3, 30)
    t2.commit()
    assert t1.all("c1 % 3 = 0") == []  # no phantom
    t1.commit()


def test_pmp_read_committed_sees_phantoms(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RC)
    assert t1.all("c1 = 30") == []
    t2.insert(3, 30)
    t2.commit()
    assert t1.all("c1 = 30") == [(3, 30)]


def test_pmp_write_predicate(shard: SqliteShard) -> None:
    """T2 means to delete the row that is 20 in its snapshot; T1 has made it 30 meanwhile."""
    t1, t2 = pair(shard, RR)
    assert t2.all() == [(1, 10), (2, 20)]
    t1.change("c1 = c1 + 10", "1")
    t1.commit()
    assert refused(lambda: t2.delete("c1 = 20")) == 1213
    assert not t2.branch.is_open
    assert latest(shard) == {1: 20, 2: 30}


def test_pmp_write_predicate_read_committed(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RC)
    t2.all()
    t1.change("c1 = c1 + 10", "1")
    t1.commit()
    assert t2.delete("c1 = 20") == 1  # sees the latest state: row 1
    t2.commit()
    assert latest(shard) == {2: 30}


def test_p4_lost_update(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.get(1) == t2.get(1) == 10
    t1.put(1, 11)
    waits(lambda: t2.put(1, 12))
    t1.commit()
    assert refused(lambda: t2.put(1, 12)) == 1213
    assert latest(shard) == {1: 11, 2: 20}


def test_p4_read_committed_loses_updates(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RC)
    assert t1.get(1) == t2.get(1) == 10
    t1.put(1, 11)
    t1.commit()
    t2.put(1, 12)
    t2.commit()
    assert latest(shard)[1] == 12


def test_select_for_update_refreshes_a_stale_read(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.get(1) == t2.get(1) == 10
    t1.put(1, 11)
    t1.commit()
    assert t2.get_locked(1) == 11
    t2.put(1, 12)
    t2.commit()
    assert latest(shard)[1] == 12


def test_g_single_read_skew(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.get(1) == 10
    assert (t2.get(1), t2.get(2)) == (10, 20)
    t2.put(1, 12)
    t2.put(2, 18)
    t2.commit()
    assert t1.get(2) == 20
    t1.commit()


def test_fuzzy_read(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.get(1) == 10
    t2.put(1, 12)
    t2.commit()
    assert t1.get(1) == 10
    t1.commit()


def test_g_single_predicate_dependencies(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.all("c1 % 5 = 0") == [(1, 10), (2, 20)]
    t2.change("c1 = 12", "c1 = 10")
    t2.commit()
    assert t1.all("c1 % 3 = 0") == []
    t1.commit()


def test_g_single_write_predicate(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert t1.get(1) == 10
    assert len(t2.all()) == 2
    t2.put(1, 12)
    t2.put(2, 18)
    t2.commit()
    assert t1.delete("c1 = 20") == 0
    assert refused(lambda: t1.delete("c1 = 12")) == 1213


def test_g2_item_write_skew_is_possible_at_repeatable_read(shard: SqliteShard) -> None:
    """Snapshot isolation, as in every database that has it: each writes what the other has only read."""
    t1, t2 = pair(shard, RR)
    assert (t1.get(1), t1.get(2)) == (t2.get(1), t2.get(2)) == (10, 20)
    t1.put(1, 11)
    t1.commit()
    t2.put(2, 21)
    assert t2.get(1) == 10  # still the snapshot
    t2.commit()
    assert latest(shard) == {1: 11, 2: 21}


def test_g2_item_write_skew(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, SER)
    assert (t1.get(1), t1.get(2)) == (t2.get(1), t2.get(2)) == (10, 20)
    waits(lambda: t1.put(1, 11))
    assert refused(lambda: t2.put(2, 21)) == 1213
    t1.put(1, 11)
    t1.commit()
    assert latest(shard) == {1: 11, 2: 20}


def test_g2_anti_dependency_cycle(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, SER)
    assert t1.all("c1 % 3 = 0") == t2.all("c1 % 3 = 0") == []
    waits(lambda: t1.insert(3, 30))
    assert refused(lambda: t2.insert(4, 42)) == 1213
    t1.insert(3, 30)
    t1.commit()


def test_g2_two_edges(shard: SqliteShard) -> None:
    """Fekete's read-only anomaly: the reader in the middle forces an order that the writers must keep."""
    t1 = Actor(shard, SER)
    assert t1.all() == [(1, 10), (2, 20)]
    t2 = Actor(shard, SER)
    ticket = waits(lambda: t2.change("c1 = c1 + 5", "c0 = 2")).ticket
    t3 = Actor(shard, SER, read_only=True)
    assert t3.get(1) == 10
    t3.commit()
    assert not ticket.done()
    t1.commit()
    assert ticket.done()


@ALL
def test_no_abort_for_different_rows_and_tables(shard: SqliteShard, level: Isolation) -> None:
    t1, t2 = pair(shard, level)
    assert (t1.get(1), t2.get(2)) == (10, 20)
    t1.put(1, 11)
    t1.commit()
    t2.put(2, 21)
    t2.insert(1, 1, "t2")
    t2.commit()
    t3, t4 = pair(shard, level)
    assert t3.all(table="t2") == [(1, 1)]
    assert len(t4.all()) == 2
    t4.put(1, 12)
    t4.commit()
    t3.insert(2, 2, "t2")
    t3.commit()
    assert latest(shard) == {1: 12, 2: 21}
    assert latest(shard, "t2") == {1: 1, 2: 2}


def test_whole_table_read_and_different_rows_written_is_fine_at_repeatable_read(shard: SqliteShard) -> None:
    t1, t2 = pair(shard, RR)
    assert len(t1.all()) == len(t2.all()) == 2
    t1.put(1, 11)
    t1.commit()
    t2.put(2, 21)
    t2.commit()
    assert latest(shard) == {1: 11, 2: 21}


class TestOldSnapshot:
    """T1 has read what T2 changed; its writes go to the latest state, its reads stay at its snapshot."""

    def start(self, shard: SqliteShard) -> Actor:
        t1, t2 = pair(shard, RR)
        assert t1.all() == [(1, 10), (2, 20)]
        assert t1.all(table="t2") == []
        t2.put(1, 99)
        t2.insert(5, 50)
        t2.commit()
        return t1

    def test_own_writes_over_the_snapshot(self, shard: SqliteShard) -> None:
        t1 = self.start(shard)
        t1.put(2, 21)
        assert t1.all() == [(1, 10), (2, 21)]
        t1.insert(7, 70)
        assert t1.all() == [(1, 10), (2, 21), (7, 70)]
        t1.commit()
        assert latest(shard) == {1: 99, 2: 21, 5: 50, 7: 70}

    def test_table_not_written_comes_from_the_snapshot(self, shard: SqliteShard) -> None:
        t1 = self.start(shard)
        t1.insert(1, 1, "t2")
        assert t1.all() == [(1, 10), (2, 20)]
        assert t1.all(table="t2") == [(1, 1)]
        t1.commit()

    def test_row_deleted_by_others_is_still_there(self, shard: SqliteShard) -> None:
        t1, t2 = pair(shard, RR)
        t1.all()
        t2.delete("c0 = 1")
        t2.commit()
        t1.put(2, 21)
        assert t1.all() == [(1, 10), (2, 21)]
        t1.commit()
        assert latest(shard) == {2: 21}

    def test_savepoints(self, shard: SqliteShard) -> None:
        t1 = self.start(shard)
        t1.branch.savepoint("a")
        t1.put(2, 21)
        assert t1.all() == [(1, 10), (2, 21)]
        t1.branch.rollback_to("a")
        assert t1.all() == [(1, 10), (2, 20)]
        t1.commit()
        assert latest(shard) == {1: 99, 2: 20, 5: 50}

    def test_inserting_what_others_inserted(self, shard: SqliteShard) -> None:
        from fauna.shard.engine_errors import UniqueViolation

        t1 = self.start(shard)
        with pytest.raises(UniqueViolation):
            t1.insert(5, 51)
        assert t1.branch.is_open
        t1.put(2, 22)
        t1.commit()

    def test_writing_a_new_row_of_others(self, shard: SqliteShard) -> None:
        t1 = self.start(shard)
        assert t1.change("c1 = 0", "c1 = 50") == 1
        assert t1.all() == [(1, 10), (2, 20), (5, 0)]

    def test_locking_read_of_changed_row(self, shard: SqliteShard) -> None:
        t1 = self.start(shard)
        assert t1.get_locked(2) == 20
        assert t1.get_locked(1) == 99


def test_consistent_snapshot_is_taken_at_once(shard: SqliteShard) -> None:
    t1 = Actor(shard, RR)
    t1.branch.open_snapshot()
    t2 = Actor(shard, RR)
    t2.put(1, 11)
    t2.commit()
    assert t1.get(1) == 10
    t1.commit()


def test_reads_after_own_write_see_it(shard: SqliteShard) -> None:
    for level in Isolation:
        t1 = Actor(shard, level)
        t1.get(1)
        t1.put(1, 77)
        assert t1.get(1) == 77
        t1.rollback()
    assert latest(shard)[1] == 10


def test_a_read_that_failed_between_two_rows_keeps_nobody_at_its_moment(shard: SqliteShard) -> None:
    """Bytes that are no characters, where text is wanted, leave the statement as it stands."""
    broken = "SELECT CASE c0 WHEN 2 THEN CAST(x'ff' AS TEXT) ELSE c1 END FROM t1 ORDER BY c0"
    for number in range(100, 103):
        for inline in (True, False):
            with pytest.raises(UnicodeDecodeError):
                shard.autocommit_query(broken, (), inline=inline)
        branch = locked(shard)
        branch.writer(0).write("UPDATE t1 SET c1 = ? WHERE c0 = 1", (number,))
        branch.commit().wait()
        for inline in (True, False):
            assert list(shard.autocommit_query("SELECT c1 FROM t1 WHERE c0 = 1", (), inline=inline)) == [(number,)]


# Random interleavings of a few transactions, checked against what the level promises.
# SERIALIZABLE      the transactions, replayed one after the other in commit order, read what they read here
# REPEATABLE READ   there is one state between begin and commit from which every plain read (with the transaction's own writes
#                   over it) comes, and its commit changes the rows that it wrote and no others
State = dict[int, int]
ROWS = 5
OPERATIONS = [
    *["get", "all", "put"] * 3,
    "insert",
    "delete",
    "locked",
    "savepoint",
    "rollback_to",
    *["commit"] * 2,
    "rollback",
]


@dataclass
class Step:
    """An operation of a transaction: a read with its result, or a write with its effect."""

    kind: str
    row: int = 0
    value: int = 0
    answer: object = None


@dataclass
class Run:
    actor: Actor
    level: Isolation
    began: int
    steps: list[Step] = field(default_factory=list)
    marks: dict[str, int] = field(default_factory=dict)


def replay(run: Run, state: State) -> State | None:
    """The state after `run` on top of `state`; None when it would have read something else."""
    state = dict(state)
    saved: State | None = None
    for step in run.steps:
        match step.kind:
            case "get" | "locked":
                if state.get(step.row) != step.answer:
                    return None
            case "all":
                if sorted(state.items()) != step.answer:
                    return None
            case "put":
                if (step.row in state) != bool(step.answer):
                    return None
                if step.answer:
                    state[step.row] = step.value
            case "insert":
                state[step.row] = step.value
            case "delete":
                if (state.pop(step.row, None) is not None) != bool(step.answer):
                    return None
            case "savepoint":
                saved = dict(state)
            case "rollback_to":
                assert saved is not None
                state = dict(saved)
    return state


def act(run: Run, chance: random.Random) -> str:
    """Take one random step and return "open", "committed" or "gone"."""
    actor, operation, row = run.actor, chance.choice(OPERATIONS), chance.randrange(ROWS)
    value = chance.randrange(1000)
    step = Step(operation, row, value)
    match operation:
        case "get":
            step.answer = actor.get(row)
        case "all":
            step.answer = actor.all()
        case "locked":
            step.answer = actor.get_locked(row)
        case "put":
            step.answer = actor.put(row, value)
        case "delete":
            step.answer = actor.remove(row)
        case "insert":
            try:
                actor.insert(row, value)
            except UniqueViolation:
                return "open"
        case "savepoint":
            actor.branch.savepoint("s")
            run.marks["s"] = 1
        case "rollback_to":
            if not run.marks:
                return "open"
            actor.branch.rollback_to("s")
        case "commit":
            actor.commit()
            return "committed"
        case _:
            actor.rollback()
            return "gone"
    run.steps.append(step)
    return "open"


def wrote(run: Run) -> set[int]:
    return {step.row for step in run.steps if step.kind in ("put", "insert", "delete") and step.answer != 0}


def agrees_as_snapshot(run: Run, states: list[State], committed: State) -> bool:
    def with_own(base: State, own: dict[int, int | None]) -> State:
        return {row: value for row, value in (base | own).items() if value is not None}

    own: dict[int, int | None] = {}
    saved, bases = dict(own), states[run.began :]
    for step in run.steps:
        if step.kind == "get":
            bases = [base for base in bases if with_own(base, own).get(step.row) == step.answer]
        elif step.kind == "all":
            bases = [base for base in bases if sorted(with_own(base, own).items()) == step.answer]
        elif step.kind == "savepoint":
            saved = dict(own)
        elif step.kind == "rollback_to":
            own = dict(saved)
        elif step.kind != "locked" and step.answer != 0:
            own[step.row] = None if step.kind == "delete" else step.value
    return bool(bases) and with_own(states[-1], own) == committed


@pytest.mark.parametrize("level", [Isolation.REPEATABLE_READ, Isolation.SERIALIZABLE], ids=lambda level: level.name)
@pytest.mark.parametrize("seed", range(extent(5, 12)))
def test_schedules(shard: SqliteShard, level: Isolation, seed: int) -> None:
    chance = random.Random(seed)
    states: list[State] = [latest(shard)]
    runs: list[Run] = []
    committed = aborted = 0
    for _ in range(1000):
        if len(runs) < 3:
            level_now = chance.choice([level, Isolation.SERIALIZABLE])
            runs.append(Run(Actor(shard, level_now), level_now, len(states) - 1))
        run = chance.choice(runs)
        try:
            outcome = act(run, chance)
        except MustWait:
            run.actor.branch.stop_waiting()
            continue
        except SqlError as failed:
            assert failed.errno == 1213
            assert not run.actor.branch.is_open
            aborted += 1
            outcome = "gone"
        if outcome == "open":
            continue
        runs.remove(run)
        if outcome == "committed":
            after = latest(shard)
            if run.level is Isolation.SERIALIZABLE:
                assert replay(run, states[-1]) == after
            else:
                assert agrees_as_snapshot(run, states, after), run.steps
            if wrote(run):
                states.append(after)
            committed += 1
    for run in runs:
        run.actor.rollback()
    assert committed > 20
    assert_idle(shard)
