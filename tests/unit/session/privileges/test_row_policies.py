"""Row policies: what a row's owner, a role's member and other accounts can see and write, on every path."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("as_")

As = Callable[[str], Session]
SETUP = """
CREATE DATABASE d
CREATE TABLE d.notes (id INT PRIMARY KEY, owner VARCHAR(40) {0} DETERMINISTIC {1}, team INT {0} {1}, v INT, u INT UNIQUE)
INSERT INTO d.notes VALUES (1, 'ann', 1, 10, 1), (2, 'ann', 1, 20, 2), (3, 'bob', 1, 30, 3), (4, 'cat', 2, 40, 4)
CREATE TABLE d.teams (id INT PRIMARY KEY, name VARCHAR(10))
INSERT INTO d.teams VALUES (1, 'one'), (2, 'two')
CREATE TABLE d.free (id INT PRIMARY KEY, owner VARCHAR(40), team INT, v INT, u INT)
CREATE ROLE leads
GRANT leads TO bob
CREATE POLICY own ON d.notes USING (owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1))
CREATE POLICY lead ON d.notes FOR SELECT TO leads USING (team = 1)
ALTER TABLE d.notes ENABLE ROW LEVEL SECURITY
CREATE VIEW d.by_definer AS SELECT * FROM d.notes
CREATE SQL SECURITY INVOKER VIEW d.by_invoker AS SELECT * FROM d.notes
"""


# ENCRYPTED: owner and team.
@pytest.fixture(
    params=[(1, "/*", "*/"), (4, "/*", "*/"), (1, "ENCRYPTED", ""), (4, "ENCRYPTED", "")],
    ids=["one shard", "4 shards", "ENCRYPTED", "ENCRYPTED, 4 shards"],
)
def as_(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[As]:
    """A session of root, ann (owner of two rows), bob (of one, and may lead), cat (of one), or eve (of none)."""
    shards, *secret = request.param
    node = Instance.open(
        tmp_path / "data",
        Settings(data=tmp_path / "data", shards=shards, master_key="m" * 32, argon2_memory=8192, argon2_passes=1),
    )
    node.accounts.set_password("root", "%", "secret")
    numbers = iter(range(1, 1000))

    def open_(user: str) -> Session:
        account = None if user == "root" else Name(user, "%")
        session = Session(node, ClientInfo(next(numbers), user, "localhost", None, account=account))
        if "d" in session.catalog.databases:
            session.use("d")
        return session

    root = open_("root")
    for user in ("ann", "bob", "cat", "eve"):
        run_on(root, f"CREATE USER {user}")
        run_on(root, f"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DECRYPT ON d.* TO {user}")
    for text in SETUP.format(*secret).strip().splitlines():
        run_on(root, text)
    root.use("d")
    yield open_
    node.close()


def ids(session: Session, text: str) -> list[Any]:
    return sorted([row[0] for row in rows(session, text)], key=str)


READS = [
    "SELECT id FROM notes",
    "SELECT id FROM notes WHERE id > 0 ORDER BY v DESC",
    "SELECT n.id FROM notes n JOIN teams t ON t.id = n.team",
    "SELECT n.id FROM teams t LEFT JOIN notes n ON t.id = n.team WHERE n.id IS NOT NULL",
    "SELECT n.id FROM notes n RIGHT JOIN teams t ON t.id = n.team WHERE n.id IS NOT NULL",
    "SELECT a.id FROM notes a JOIN notes b USING (id)",
    "SELECT id FROM (SELECT * FROM notes) x",
    "WITH x AS (SELECT * FROM notes) SELECT id FROM x",
    "SELECT id FROM by_invoker",
    "SELECT id FROM notes FOR SYSTEM_TIME AS OF NOW(6)",
    "SELECT DISTINCT id FROM notes FOR SYSTEM_TIME ALL",
    "SELECT id FROM notes UNION SELECT id FROM notes",
]
SEEN = {"root": [1, 2, 3, 4], "ann": [1, 2], "bob": [3], "cat": [4], "eve": []}


@pytest.mark.parametrize("user", SEEN)
def test_reading(as_: As, user: str) -> None:
    session, seen = as_(user), SEEN[user]
    for text in READS:
        assert ids(session, text) == seen, text
    assert rows(session, "SELECT COUNT(*) FROM notes") == [(len(seen),)]
    assert rows(session, "SELECT COUNT(*) FROM teams WHERE EXISTS (SELECT 1 FROM notes WHERE team = teams.id)") == [
        (len({{1: 1, 2: 1, 3: 1, 4: 2}[each] for each in seen}),)
    ]
    for number in range(1, 5):
        assert ids(session, f"SELECT id FROM notes WHERE id = {number}") == [number] * (number in seen)
    assert ids(session, "SELECT id FROM by_definer") == [1, 2, 3, 4]  # whose definer is root


def test_a_role_counts_while_it_is_taken(as_: As) -> None:
    bob = as_("bob")
    assert ids(bob, "SELECT id FROM notes") == [3]
    run_on(bob, "SET ROLE leads")
    assert ids(bob, "SELECT id FROM notes") == [1, 2, 3]
    run_on(bob, "SET ROLE NONE")
    assert ids(bob, "SELECT id FROM notes") == [3]


WRITES = [
    # statement, then the ids with their v that are there afterwards, or the error, for ann
    ("UPDATE notes SET v = 0", {1: 0, 2: 0, 3: 30, 4: 40}),
    ("UPDATE notes SET v = 0 WHERE id = 3", {1: 10, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET v = v + 1 ORDER BY id LIMIT 1", {1: 11, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET owner = 'bob' WHERE id = 1", 1369),
    ("UPDATE notes SET owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1), v = 5 WHERE id = 1", {1: 5, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET owner = COALESCE(@nobody, 'ann'), v = 5 WHERE id = 1", {1: 5, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET owner = (SELECT MIN('ann') FROM teams), v = 5 WHERE id = 1", {1: 5, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET owner = (SELECT MIN('bob') FROM teams), v = 5 WHERE id = 1", 1369),
    ("UPDATE notes SET owner = IF(RAND() < 2, 'ann', 'bob'), v = 5 WHERE id = 1", {1: 5, 2: 20, 3: 30, 4: 40}),
    ("UPDATE notes SET owner = IF(RAND() < 2, 'bob', 'ann') WHERE id = 1", 1369),
    ("UPDATE notes SET owner = 'ann', owner = 'bob' WHERE id = 1", 1369),
    ("UPDATE notes SET owner = 'bob', v = 5, owner = 'ann' WHERE id = 1", {1: 5, 2: 20, 3: 30, 4: 40}),
    ("UPDATE by_invoker SET v = 1, v = 2, owner = 'bob'", 1369),
    ("INSERT INTO notes VALUES (1, 'ann', 1, 1, 1) ON DUPLICATE KEY UPDATE owner = owner, owner = 'bob'", 1369),
    ("INSERT INTO notes VALUES (3, 'ann', 1, 1, 3) ON DUPLICATE KEY UPDATE v = 1, v = 2", 1369),
    ("INSERT INTO notes VALUES (3, 'ann', 1, 1, 3) ON DUPLICATE KEY UPDATE v = v, owner = 'ann', v = 2", 1369),
    ("UPDATE notes n JOIN teams t ON t.id = n.team SET n.v = 0", {1: 0, 2: 0, 3: 30, 4: 40}),
    ("DELETE FROM notes", {3: 30, 4: 40}),
    ("DELETE FROM notes WHERE id IN (1, 3)", {2: 20, 3: 30, 4: 40}),
    ("DELETE n FROM notes n JOIN teams t ON t.id = n.team", {3: 30, 4: 40}),
    ("INSERT INTO notes VALUES (5, 'ann', 1, 50, 5)", {1: 10, 2: 20, 3: 30, 4: 40, 5: 50}),
    ("INSERT INTO notes VALUES (5, 'bob', 1, 50, 5)", 1369),
    ("INSERT INTO notes VALUES (5, 'ann', 1, 50, 5), (6, 'bob', 1, 50, 6)", 1369),
    ("INSERT INTO notes SELECT id + 10, owner, team, v, u + 10 FROM notes", {1: 10, 2: 20, 3: 30, 4: 40, 11: 10, 12: 20}),
    ("INSERT INTO notes SELECT id + 10, 'cat', team, v, u + 10 FROM notes", 1369),
    ("INSERT INTO notes VALUES (3, 'ann', 1, 0, 9)", 1062),
    ("INSERT IGNORE INTO notes VALUES (3, 'ann', 1, 0, 9)", {1: 10, 2: 20, 3: 30, 4: 40}),
    ("INSERT INTO notes VALUES (1, 'ann', 1, 0, 9) ON DUPLICATE KEY UPDATE v = 7", {1: 7, 2: 20, 3: 30, 4: 40}),
    ("INSERT INTO notes VALUES (3, 'ann', 1, 0, 9) ON DUPLICATE KEY UPDATE v = 7", 1369),
    ("INSERT INTO notes VALUES (1, 'ann', 1, 0, 9) ON DUPLICATE KEY UPDATE owner = 'bob'", 1369),
    ("REPLACE INTO notes VALUES (1, 'ann', 1, 7, 9)", {1: 7, 2: 20, 3: 30, 4: 40}),
    ("REPLACE INTO notes VALUES (3, 'ann', 1, 7, 9)", 1369),
    ("REPLACE INTO notes VALUES (9, 'ann', 1, 7, 3)", 1369),
    ("REPLACE INTO notes VALUES (1, 'bob', 1, 7, 9)", 1369),
]


@pytest.mark.parametrize("explicit", [False, True], ids=["alone", "in a transaction"])
def test_writing(as_: As, explicit: bool) -> None:
    root, ann = as_("root"), as_("ann")
    run_on(root, "CREATE TABLE as_it_was AS SELECT * FROM notes")
    for text, expected in WRITES:
        if explicit:
            run_on(ann, "START TRANSACTION")
        refused = 0
        try:
            run_on(ann, text)
        except SqlError as problem:
            refused = problem.errno
            assert "bob" not in problem.message and "30" not in problem.message, text
        if explicit:
            run_on(ann, "COMMIT")
        there = dict(rows(root, "SELECT id, v FROM notes"))
        if isinstance(expected, int):
            assert (refused, there) == (expected, {1: 10, 2: 20, 3: 30, 4: 40}), text
        else:
            assert (refused, there) == (0, expected), text
        run_on(root, "DELETE FROM notes")
        run_on(root, "INSERT INTO notes SELECT * FROM as_it_was")


@pytest.mark.parametrize(
    "text",
    [
        "CREATE POLICY mine ON notes USING (TRUE)",
        "ALTER POLICY own ON notes USING (TRUE)",
        "DROP POLICY own ON notes",
        "ALTER TABLE notes DISABLE ROW LEVEL SECURITY",
    ],
)
def test_who_is_held_by_policies_cannot_change_them(as_: As, text: str) -> None:
    run_on(as_("root"), "GRANT ALL ON d.* TO ann")
    with pytest.raises(SqlError, match="GRANT OPTION command denied"):
        run_on(as_("ann"), text)
    assert ids(as_("ann"), "SELECT id FROM notes") == [1, 2]


def test_who_may_grant_on_the_table_is_its_owner(as_: As) -> None:
    root, ann = as_("root"), as_("ann")
    run_on(root, "GRANT ALL ON d.notes TO ann WITH GRANT OPTION")
    assert ids(ann, "SELECT id FROM notes") == [1, 2, 3, 4]
    run_on(root, "ALTER TABLE notes FORCE ROW LEVEL SECURITY")
    assert ids(ann, "SELECT id FROM notes") == [1, 2]
    run_on(ann, "ALTER TABLE notes NO FORCE ROW LEVEL SECURITY")
    assert ids(ann, "SELECT id FROM notes") == [1, 2, 3, 4]


def test_kept_plans_follow_a_change_of_policies(as_: As) -> None:
    root, ann, eve = as_("root"), as_("ann"), as_("eve")
    prepared = ann.prepare("SELECT id FROM notes")

    def seen() -> list[Any]:
        result: Any = ann.execute_prepared(prepared.statement_id, (), inline=False)
        return sorted([row[0] for row in result.rows])

    assert (seen(), ids(eve, "SELECT id FROM notes")) == ([1, 2], [])
    run_on(root, "ALTER POLICY own ON notes USING (id > 2)")
    assert (seen(), ids(eve, "SELECT id FROM notes")) == ([3, 4], [3, 4])
    run_on(root, "DROP POLICY own ON notes")
    assert seen() == []
    run_on(root, "ALTER TABLE notes DISABLE ROW LEVEL SECURITY")
    assert seen() == [1, 2, 3, 4]


def events(session: Session) -> list[tuple[str, Any, Any]]:
    """Op, and the ids before and after, of the changes of notes since the start."""
    found = [json.loads(row[1]) for row in rows(session, "CALL fauna.changes('start', 1000, 0, 'd.notes')") if row[1]]
    ids = [(each["op"], each["before"] or {}, each["after"] or {}) for each in found if each["op"] not in ("ddl", "t")]
    return [(op, before.get("id"), after.get("id")) for op, before, after in ids]


def test_change_streams_and_histories(as_: As) -> None:
    root, ann, eve = as_("root"), as_("ann"), as_("eve")
    run_on(root, "UPDATE notes SET v = 31 WHERE id = 3")
    run_on(root, "UPDATE notes SET owner = 'ann' WHERE id = 3")
    run_on(root, "UPDATE notes SET owner = 'bob' WHERE id = 1")
    run_on(root, "DELETE FROM notes WHERE id IN (2, 4)")
    assert events(ann) == [("c", None, 2), ("c", None, 3), ("d", 1, None), ("d", 2, None)]  # row 1 is bob's now
    assert events(eve) == []
    run_on(root, "GRANT SELECT ON fauna.* TO ann")
    assert len(events(root)) == 9
    with pytest.raises(SqlError, match="subject to row policies on table `d`.`notes`"):
        rows(ann, "SELECT * FROM fauna.changes")
    assert [row[0] for row in rows(ann, "CALL fauna.history('notes', 3)")] == ["UPDATE"]
    assert [row[0] for row in rows(ann, "CALL fauna.history('notes', 2)")] == ["DELETE", "INSERT"]
    with pytest.raises(SqlError, match="has no history of a row"):
        rows(ann, "CALL fauna.history('notes', 4)")


@pytest.mark.parametrize("text", ["FLASHBACK TABLE notes TO TIMESTAMP NOW(6)", "CALL fauna.verify('notes')"])
def test_what_works_on_all_rows(as_: As, text: str) -> None:
    run_on(as_("root"), "GRANT DELETE HISTORY ON d.* TO ann")
    with pytest.raises(SqlError, match="subject to row policies on table `d`.`notes`"):
        run_on(as_("ann"), text)
    run_on(as_("root"), text)


SPEAKING = [
    # What says something of a row besides yes or no: an error, a warning, a variable.
    "SELECT id FROM loud WHERE n + 1 > 0",
    "SELECT id FROM loud WHERE n + 1 > 0 AND n > 0",
    "SELECT id FROM loud WHERE secret + 0 = 0",
    "SELECT id FROM (SELECT * FROM loud) x WHERE n + 1 > 0",
    "SELECT id FROM own_loud WHERE n + 1 > 0",
    "WITH x AS (SELECT * FROM loud) SELECT id FROM x WHERE n + 1 > 0",
    "SELECT x.id FROM loud x JOIN teams t ON x.n + 1 > t.id - 2 GROUP BY x.id",
    "SELECT x.id FROM teams t LEFT JOIN loud x ON x.n + 1 > 0 GROUP BY x.id",
    "SELECT x.id FROM teams t LEFT JOIN loud x ON x.id > 0 WHERE x.n + 1 > 0 GROUP BY x.id",
    "SELECT id FROM loud WHERE EXISTS (SELECT 1 FROM teams WHERE loud.n + 1 > 0)",
    "SELECT id, n FROM loud HAVING n + 1 > 0",
    "SELECT id FROM loud WHERE (@told := CONCAT(IFNULL(@told, ''), secret)) IS NOT NULL",
]
LOUD = """
CREATE TABLE loud (id INT PRIMARY KEY, owner VARCHAR(10), secret VARCHAR(20), n BIGINT, KEY (n), KEY (secret))
INSERT INTO loud VALUES (1, 'ann', 'mine', 1), (2, 'bob', 'planted', 9223372036854775807)
CREATE TABLE friends (who VARCHAR(10), o VARCHAR(10))
INSERT INTO friends VALUES ('ann', 'ann')
CREATE POLICY p ON loud USING ({})
ALTER TABLE loud ENABLE ROW LEVEL SECURITY
CREATE SQL SECURITY INVOKER VIEW own_loud AS SELECT * FROM loud
"""


@pytest.mark.parametrize(
    "policy", ["owner = 'ann'", "EXISTS (SELECT 1 FROM friends f WHERE f.o = owner AND f.who = 'ann')"], ids=["plain", "subquery"]
)
def test_nothing_is_said_of_hidden_rows(as_: As, policy: str) -> None:
    root, ann = as_("root"), as_("ann")
    for text in LOUD.format(policy).strip().splitlines():
        run_on(root, text)
    for text in SPEAKING:
        assert ids(ann, text) == [1], text
        assert "planted" not in str(ann.diagnostics.context.warnings), text
    assert rows(ann, "SELECT @told") == [("mine",)]
    run_on(root, "GRANT ALL ON d.* TO ann")
    for text in (
        "ALTER TABLE loud MODIFY secret INT",
        "ALTER TABLE loud ADD UNIQUE (id, n)",
        "CREATE UNIQUE INDEX i ON loud (n)",
    ):
        with pytest.raises(SqlError, match="GRANT OPTION command denied"):
            run_on(ann, text)
    assert rows(ann, "SELECT table_rows FROM information_schema.tables WHERE table_name = 'loud'") == [(0,)]


def test_the_past_of_a_dropped_table_keeps_its_last_policies(as_: As) -> None:
    root, ann = as_("root"), as_("ann")
    run_on(root, "CREATE TABLE gone (id INT PRIMARY KEY, owner VARCHAR(10))")
    run_on(root, "INSERT INTO gone VALUES (1, 'ann'), (2, 'bob')")
    ((before,),) = rows(root, "SELECT NOW(6)")
    then = f"SELECT id FROM gone FOR SYSTEM_TIME AS OF TIMESTAMP '{before}'"
    run_on(root, "CREATE POLICY own ON gone USING (owner = 'ann')")
    run_on(root, "ALTER TABLE gone ENABLE ROW LEVEL SECURITY")
    assert (ids(root, then), ids(ann, then)) == ([1, 2], [1])
    run_on(root, "DROP TABLE gone")
    assert (ids(root, then), ids(ann, then)) == ([1, 2], [1])
    with pytest.raises(SqlError, match="has no history of a row"):
        rows(ann, "CALL fauna.history('gone', 2)")
    assert [row[0] for row in rows(ann, "CALL fauna.history('gone', 1)")] == ["DELETE", "INSERT"]
    run_on(root, "CREATE TABLE gone (id INT PRIMARY KEY)")
    assert (ids(root, then), ids(ann, then)) == ([1, 2], [1])
    run_on(ann, f"SET system_versioning_asof = '{before}'")
    assert ids(ann, "SELECT id FROM gone") == [1]


def test_a_dropped_table_with_policies_keeps_the_whole_chain_closed(as_: As) -> None:
    root, ann = as_("root"), as_("ann")
    run_on(root, "GRANT SELECT ON *.* TO ann")
    run_on(root, "ALTER TABLE notes DISABLE ROW LEVEL SECURITY")
    changes = "SELECT COUNT(*) FROM fauna.changes"
    assert rows(ann, changes)
    for text in ("ALTER TABLE notes ENABLE ROW LEVEL SECURITY", "DROP TABLE notes"):
        run_on(root, text)
    for text in (changes, "CALL fauna.proof(1)"):
        with pytest.raises(SqlError, match="1142.*row policies on table `d`.`notes`"):
            rows(ann, text)
    assert rows(root, changes)


SECRETS = """
CREATE TABLE own (id INT PRIMARY KEY, owner VARCHAR(9) ENCRYPTED DETERMINISTIC, n INT ENCRYPTED, pin TEXT HASHED, KEY (owner))
INSERT INTO own VALUES (1, 'ann', 5, 'a'), (2, 'ann', 1, 'b'), (3, 'bob', 9, NULL)
ALTER TABLE own ENABLE ROW LEVEL SECURITY
"""


def test_policies_know_what_secret_columns_hold(as_: As) -> None:
    """The policy uses the real values, even for an account that sees a mask."""
    root, ann = as_("root"), as_("ann")
    for text in SECRETS.strip().splitlines():
        run_on(root, text)
    run_on(root, "REVOKE DECRYPT ON d.* FROM ann")
    run_on(ann, "SET @pin = 'a'")
    for policy, seen in (
        ("owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1)", [1, 2]), ("n > 4", [1, 3]), ("n > 4 AND owner LIKE 'a%'", [1]),
        ("pin IS NOT NULL", [1, 2]), ("pin = @pin", [1]),
    ):  # fmt: skip
        run_on(root, f"CREATE OR REPLACE POLICY p ON own USING ({policy})")
        for text in (
            "SELECT id FROM own",
            "SELECT id FROM own FOR SYSTEM_TIME ALL",
            "SELECT a.id FROM own a JOIN own b USING (id)",
        ):
            assert ids(ann, text) == seen, (policy, text)
        assert rows(ann, f"SELECT owner, n FROM own WHERE id = {seen[0]}") == [("<secret>", None)]
        for number in (1, 2, 3):
            if number in seen:
                assert len(rows(ann, f"CALL fauna.history('own', {number})")) == 1
            else:
                with pytest.raises(SqlError, match="has no history of a row"):
                    rows(ann, f"CALL fauna.history('own', {number})")
    run_on(ann, "INSERT INTO own VALUES (4, 'ann', 1, 'a')")
    with pytest.raises(SqlError, match="1369"):
        run_on(ann, "INSERT INTO own VALUES (5, 'ann', 1, 'b')")
    for value in ("'a'", "IF(id = 1, pin, 'a')"):
        run_on(ann, f"UPDATE own SET pin = {value}")
    for value in ("'b'", "NULL", "''", "IF(id = 1, pin, 'b')"):
        with pytest.raises(SqlError, match="1369"):
            run_on(ann, f"UPDATE own SET pin = {value}")
    assert ids(ann, "SELECT id FROM own WHERE pin = 'a'") == [1, 4]
    run_on(root, "CREATE OR REPLACE POLICY p ON own USING (pin <> 'x' OR pin = '')")
    run_on(ann, "UPDATE own SET pin = '' WHERE id = 1")
    with pytest.raises(SqlError, match="1369"):
        run_on(ann, "UPDATE own SET pin = 'x'")
    with pytest.raises(SqlError, match="1235.*HASHED column in LIKE"):
        run_on(root, "CREATE POLICY q ON own USING (pin LIKE 'a%')")


@pytest.mark.parametrize(
    "source", ["notes n,", "by_invoker n,", "teams t LEFT JOIN notes n ON t.id = n.team,", "notes n, teams t JOIN"]
)
def test_a_lateral_source_is_not_computed_for_hidden_rows(as_: As, source: str) -> None:
    """Only the rows of others are bad documents, and a warning would quote their values."""
    document = "IF(n.v > 20, CONCAT('secret', n.v), '[1]')"
    text = f"SELECT DISTINCT n.id FROM {source} JSON_TABLE({document}, '$[*]' COLUMNS (x INT PATH '$')) j WHERE n.v > 0"
    assert ids(as_("ann"), text) == [1, 2]
    text = f"SELECT DISTINCT n.id FROM {source} LATERAL (SELECT CAST(IF(n.v > 20, 'secret', '1') AS SIGNED) x) j WHERE n.v > 0"
    ann = as_("ann")
    assert ids(ann, text) == [1, 2]
    assert rows(ann, "SHOW WARNINGS") == []


def test_policies_hold_in_lateral_sources_and_in_stages(as_: As) -> None:
    ann = as_("ann")
    assert ids(ann, "SELECT l.id FROM teams t, LATERAL (SELECT id FROM notes WHERE team = t.id) l") == [1, 2]
    assert ids(ann, "SELECT (SELECT MAX(n.id)) FROM notes n") == [2]
    assert ids(ann, "SELECT ROWNUM() FROM notes HAVING ROWNUM() > 1") == [2]


def test_a_temporary_table_does_not_change_a_policy(as_: As) -> None:
    root, eve = as_("root"), as_("eve")
    run_on(root, "GRANT CREATE TEMPORARY TABLES ON d.* TO eve")
    run_on(root, "CREATE POLICY listed ON notes FOR SELECT USING (id IN (SELECT id FROM free))")
    run_on(root, "INSERT INTO free (id) VALUES (4)")
    eve.use("d")
    run_on(eve, "CREATE TEMPORARY TABLE free (id INT)")
    run_on(eve, "INSERT INTO free VALUES (1), (2)")
    assert ids(eve, "SELECT id FROM notes") == [4]


def test_a_condition_sees_the_variable_of_the_previous_allowed_row(as_: As) -> None:
    ann = as_("ann")
    run_on(ann, "SET @s = 0")
    assert list(run_on(ann, "SELECT id, @s := @s + v FROM notes WHERE @s < 5 ORDER BY id DESC").rows) == [(2, 20)]
    run_on(ann, "SET @s = 0")
    run_on(ann, "UPDATE notes SET v = (@s := @s + 50) WHERE @s + v < 60")
    assert list(run_on(as_("root"), "SELECT v FROM notes ORDER BY id").rows) == [(50,), (20,), (30,), (40,)]
    for depends_on_plan in (
        "SELECT @s := @s + v FROM notes WHERE @s < 5 ORDER BY u",
        "SELECT @s := @s + v FROM notes JOIN teams ON teams.id = notes.id WHERE @s < 5 ORDER BY v",
        "SELECT @s := @s + v FROM (SELECT v FROM notes WHERE @s < 5) x",
        "SELECT @s := @s + 1 FROM notes WHERE @s < 5 GROUP BY v",
        "UPDATE notes SET u = (@s := @s + 1) WHERE u > 0 AND @s + v < 60",
        "UPDATE notes SET v = (@s := @s + 1) WHERE @s < 2 OR v < 0",
        "UPDATE notes SET v = @s WHERE (@s := @s + 1) < 3",
    ):
        with pytest.raises(SqlError, match="depends on the query plan") as refusal:
            run_on(ann, depends_on_plan)
        assert refusal.value.errno == 1235
