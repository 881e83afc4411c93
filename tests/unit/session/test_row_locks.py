"""Locks on rows that do not exist yet."""

from contextlib import closing

import pytest

from fauna.sqltypes import MustWait
from tests.unit.session.security.stories import Story

# A row that another transaction adds behind a write or a locking read waits, as for InnoDB's gap lock.
TABLES = """
CREATE TABLE parent (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_3
CREATE TABLE p LIKE parent
CREATE TABLE t (id INT PRIMARY KEY, g INT, n INT, u INT UNIQUE, FOREIGN KEY (g) REFERENCES parent (id))
CREATE TABLE child (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE)
CREATE VIEW v AS SELECT * FROM t WHERE g = 1
INSERT INTO p SELECT * FROM parent
bob: SET innodb_lock_wait_timeout = 0
"""
SEARCHES = [
    "UPDATE t SET n = 1 WHERE g = 1",
    "UPDATE IGNORE t SET n = 1 WHERE g = 1",
    "UPDATE t SET n = 1 WHERE g = 1 ORDER BY id",
    "UPDATE t SET n = 1 WHERE g = 1 LIMIT 100",
    "UPDATE t SET id = id + 100 WHERE g = 1",
    "UPDATE t SET g = 3 WHERE g = 1",
    "UPDATE t SET u = id WHERE g = 1",
    "UPDATE v SET u = id",
    "DELETE FROM t WHERE g = 1",
    "DELETE FROM t WHERE g = 1 ORDER BY id LIMIT 10",
    "SELECT id FROM t WHERE g = 1 FOR UPDATE",
    "SELECT id FROM t WHERE g = 1 ORDER BY n LIMIT 100 FOR UPDATE",
    "SELECT id FROM v LOCK IN SHARE MODE",
    "SELECT t.id FROM t JOIN p ON p.id = t.g WHERE t.g = 1 FOR UPDATE",
    "SELECT t.id FROM p JOIN t ON p.id = t.g WHERE p.id IN (1, 3) FOR UPDATE",
    "SELECT t.id FROM p LEFT JOIN t ON p.id = t.g WHERE p.id = 1 FOR UPDATE",
    "SELECT v.id FROM v JOIN p ON p.id = v.g FOR UPDATE",
    "SELECT id FROM t WHERE g = 1 AND g IN (SELECT id FROM p) FOR UPDATE",
]


@pytest.fixture(scope="module", params=[1, 4], ids=["one shard", "four shards"])
def story(tmp_path_factory, request):
    made = Story(tmp_path_factory.mktemp("phantoms") / "data", request.param)
    made.tell(TABLES)
    yield made
    made.instance.close()


@pytest.mark.parametrize("search", SEARCHES)
def test_only_a_row_that_matches_waits(story, search):
    story.tell(f"""
        ann: ROLLBACK
        DELETE FROM t
        INSERT INTO t (id, g) VALUES (1, 1)
        ann: BEGIN
        ann: {search}
        bob: INSERT INTO t (id, g) VALUES (2, 2)
        ann: DELETE FROM t WHERE g = 2
        bob: INSERT INTO t (id, g) VALUES (3, 1) => 1205
        ann: ROLLBACK
        bob: INSERT INTO t (id, g) VALUES (3, 1)
        SELECT id FROM t ORDER BY id => [(1,), (2,), (3,)]
    """)


# A write that searches all shards for a primary key locks that key only where the row is, or everywhere if it is missing.
@pytest.fixture
def sharded_story(tmp_path):
    made = Story(tmp_path / "data", 4)
    with closing(made.instance):
        made.tell("""
            CREATE TABLE t (id INT PRIMARY KEY, a INT, n INT) PARTITION BY KEY (a)
            INSERT INTO t SELECT seq, seq, 0 FROM seq_1_to_8
        """)
        yield made


@pytest.mark.parametrize(("write", "left"), [("UPDATE t SET n = n + 5", [(6,)]), ("DELETE FROM t", [])])
def test_a_waiter_does_not_deadlock_with_the_holder_of_its_row(sharded_story, write, left):
    for key in range(1, 9):
        sharded_story.tell(f"ann: BEGIN\nann: SELECT n FROM t WHERE id = {key} FOR UPDATE")
        with pytest.raises(MustWait):
            sharded_story.session("bob").execute(f"{write} WHERE id = {key}", inline=False)
        sharded_story.tell(f"""
            ann: UPDATE t SET n = n + 1 WHERE id = {key}
            ann: COMMIT
            bob: {write} WHERE id = {key}
            SELECT n FROM t WHERE id = {key} => {left}
        """)


def test_a_missing_key_is_locked_on_every_shard(sharded_story):
    sharded_story.tell("ann: BEGIN\nann: UPDATE t SET n = 1 WHERE id = 99\nbob: SET innodb_lock_wait_timeout = 0")
    for place in range(1, 9):
        sharded_story.tell(f"bob: INSERT INTO t VALUES (99, {place}, 0) => 1205")


def test_a_waiting_search_leaves_later_rows_to_the_holder_of_an_earlier_one(sharded_story):
    search = "SELECT id FROM t ORDER BY id FOR UPDATE"
    sharded_story.tell("ann: BEGIN\nann: SELECT n FROM t WHERE id = 1 FOR UPDATE\nbob: BEGIN")
    with pytest.raises(MustWait):
        sharded_story.session("bob").execute(search, inline=False)
    for key in range(2, 9):
        sharded_story.tell(f"ann: UPDATE t SET n = 1 WHERE id = {key}")
    sharded_story.tell(f"ann: COMMIT\nbob: {search} => {[(key,) for key in range(1, 9)]}")


def test_a_large_update_waits_for_the_rows_of_its_subquery(story):
    story.tell("""
        ann: ROLLBACK
        CREATE TABLE large (id INT PRIMARY KEY, n INT) SELECT seq AS id FROM seq_1_to_2500
        ann: BEGIN
        ann: INSERT INTO p VALUES (4)
        bob: UPDATE large SET n = (SELECT MAX(id) FROM p) => 1205
        ann: ROLLBACK
    """)


def test_an_upsert_waits_for_a_deleted_row_that_it_would_update_first(story):
    story.tell("""
        ann: ROLLBACK
        DELETE FROM t
        INSERT INTO t (id, u) VALUES (1, 1), (2, 2)
        ann: BEGIN
        ann: DELETE FROM t WHERE id = 1
        bob: INSERT INTO t (id, u) VALUES (1, 2) ON DUPLICATE KEY UPDATE n = 5 => 1205
        ann: ROLLBACK
        SELECT COUNT(n) FROM t => [(0,)]
    """)


KEYED = """
    ann: ROLLBACK
    bob: ROLLBACK
    DROP TABLE IF EXISTS item, tag
    CREATE TABLE tag (id {} PRIMARY KEY, name VARCHAR(9) NOT NULL UNIQUE, n INT)
    INSERT INTO tag VALUES (1, 'a', 0), (5, 'm', 0)
"""


@pytest.mark.parametrize("key", ["INT", "VARCHAR(9)"])
@pytest.mark.parametrize(
    ("other", "conflicts"),
    [
        ("UPDATE tag SET n = 1, name = 'a' WHERE id = '1'", False),
        ("SELECT n FROM tag WHERE id = '1' FOR UPDATE", False),
        ("UPDATE tag SET name = 'z' WHERE id = '1'", True),
        ("DELETE FROM tag WHERE id = '1'", True),
        ("UPDATE tag SET n = 1 WHERE name = 'A'", True),
        ("SELECT n FROM tag WHERE name = 'A' FOR UPDATE", True),
    ],
)
def test_a_duplicate_in_a_secondary_key_locks_only_its_entry(story, key, other, conflicts):
    story.tell(f"""{KEYED.format(key)}
        ann: BEGIN
        ann: INSERT INTO tag VALUES (9, 'a', 0) => 1062
        bob: BEGIN
        bob: {other}{" => 1205" * conflicts}
        bob: ROLLBACK
        ann: ROLLBACK
        ann: BEGIN
        ann: {other}
        bob: INSERT INTO tag VALUES (9, 'a', 0) => {1205 if conflicts else 1062}
        bob: INSERT INTO tag VALUES (1, 'x', 0) => 1205
    """)


def test_a_child_that_keeps_its_parent_does_not_lock_it(story):
    story.tell(f"""{KEYED.format("INT")}
        CREATE TABLE item (id INT PRIMARY KEY, tag INT, n INT, FOREIGN KEY (tag) REFERENCES tag (id))
        INSERT INTO item VALUES (2, 1, 0)
        ann: BEGIN
        ann: UPDATE tag SET n = 1
        bob: UPDATE item SET tag = 1, n = 1 WHERE id = 2
        bob: UPDATE item SET tag = 5 WHERE id = 2 => 1205
    """)


def test_a_child_locks_only_the_entry_of_a_secondary_key(story):
    story.tell(f"""{KEYED.format("INT")}
        CREATE TABLE item (id INT PRIMARY KEY, tag VARCHAR(9), FOREIGN KEY (tag) REFERENCES tag (name))
        ann: BEGIN
        ann: INSERT INTO item VALUES (2, 'a')
        bob: UPDATE tag SET n = 1 WHERE id = 1
        bob: SELECT n FROM tag WHERE name = 'a' FOR UPDATE => 1205
        bob: DELETE FROM tag WHERE id = 1 => 1205
    """)


def test_those_who_lock_in_order_do_not_deadlock(sharded_story):
    search = "SELECT id FROM u WHERE id IN (1, 5) ORDER BY id FOR UPDATE"
    sharded_story.tell("""
        CREATE TABLE u (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_8
        ann: BEGIN
        ann: SELECT id FROM u WHERE id = 5 FOR UPDATE
        bob: BEGIN
    """)
    with pytest.raises(MustWait):
        sharded_story.session("bob").execute(search, inline=False)
    sharded_story.tell("ann: COMMIT\nann: BEGIN\nann: SELECT id FROM u WHERE id = 1 FOR UPDATE")
    with pytest.raises(MustWait):  # it has row 5 now
        sharded_story.session("bob").execute(search, inline=False)
    sharded_story.tell(f"ann: {search} => [(1,), (5,)]\nann: COMMIT\nbob: {search} => [(1,), (5,)]")


@pytest.fixture(scope="module")
def stocked(story):
    story.tell("""
        ann: ROLLBACK
        CREATE TABLE stock (id INT PRIMARY KEY, g INT, n INT, KEY (g)) SELECT seq AS id, seq % 4 AS g FROM seq_1_to_200
        CREATE TABLE staged (id INT PRIMARY KEY) SELECT seq AS id FROM seq_199_to_200
        ann: CREATE TEMPORARY TABLE own (id INT PRIMARY KEY) SELECT seq AS id FROM seq_199_to_200
    """)
    return story


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE stock JOIN staged USING (id) SET n = 1",
        "UPDATE stock JOIN (SELECT id, COUNT(*) AS k FROM staged GROUP BY id) x USING (id) SET n = k",
        "UPDATE stock JOIN (SELECT id FROM stock ORDER BY id DESC LIMIT 2) x USING (id) SET n = 1",
        "DELETE stock FROM stock JOIN own USING (id)",
        "DELETE FROM stock WHERE id IN (SELECT id FROM own)",
        "SELECT n FROM stock JOIN staged USING (id) FOR UPDATE",
        "SELECT MAX(id) FROM stock FOR UPDATE",
        "SELECT COALESCE(MAX(id), 0) + 1 FROM stock WHERE g = 0 FOR UPDATE",
    ],
)
def test_a_statement_locks_only_the_keys_that_it_looks_up(stocked, statement):
    stocked.tell(f"""
        ann: ROLLBACK
        bob: BEGIN
        bob: UPDATE stock SET n = 5 WHERE id = 40
        ann: SET innodb_lock_wait_timeout = 0
        ann: BEGIN
        ann: {statement}
        bob: UPDATE stock SET n = 5 WHERE id = 44
        bob: SELECT n FROM stock WHERE id = 200 FOR UPDATE => 1205
        bob: ROLLBACK
    """)


def test_a_queue_with_a_join_starts_at_its_jobs(sharded_story):
    sharded_story.tell("""
        CREATE TABLE owner (id INT PRIMARY KEY, name TEXT) SINGLE
        CREATE TABLE job (id INT PRIMARY KEY, owner INT, state INT, KEY (state), KEY (owner)) SINGLE
        INSERT INTO owner SELECT seq, '' FROM seq_1_to_500
        INSERT INTO job SELECT seq, seq % 500 + 1, 0 FROM seq_1_to_2000
        ANALYZE TABLE owner, job
    """)
    claim = "SELECT * FROM job JOIN owner o ON o.id = job.owner WHERE state = 0 ORDER BY job.id LIMIT 1 FOR UPDATE SKIP LOCKED"
    assert not any("filesort" in str(row[-1]) for row in sharded_story.rows("root", f"EXPLAIN {claim}"))


@pytest.mark.parametrize("level", ["READ-COMMITTED", "REPEATABLE-READ"])
@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE stock SET n = 2 WHERE id = 8 AND n = 1",
        "UPDATE stock SET n = 2 WHERE id = 8 AND n = 1 LIMIT 1",
        "DELETE FROM stock WHERE id IN (7, 8) AND n = 1",
        "SELECT id FROM stock WHERE g = 0 AND n = 1 FOR UPDATE",
    ],
)
def test_a_statement_waits_for_the_holder_of_a_row_that_it_would_reject(stocked, level, statement):
    stocked.tell(f"""
        ann: ROLLBACK
        ann: BEGIN
        ann: SELECT n FROM stock WHERE id = 9 FOR UPDATE
        bob: SET @@tx_isolation = '{level}'
        bob: {statement}
        ann: SELECT n FROM stock WHERE id = 8 FOR UPDATE
        bob: SET @@tx_isolation = '{level}'
        bob: {statement} => 1205
    """)


@pytest.mark.parametrize("condition", ["n = 7", "g = 1 AND n = 7", "n > 6 AND n < 9 LIMIT 1"])
def test_two_checks_for_a_missing_row_take_turns_if_they_reject_a_row(stocked, condition):
    stocked.tell(f"""
        ann: ROLLBACK
        ann: BEGIN
        ann: SELECT id FROM stock WHERE {condition} FOR UPDATE => []
        bob: BEGIN
        bob: SELECT id FROM stock WHERE {condition} FOR UPDATE => 1205
        bob: ROLLBACK
    """)


@pytest.mark.parametrize(("before", "is_free"), [("DO 1", True), ("UPDATE stock SET n = 1 WHERE id = 2", False)])
def test_only_a_rollback_to_the_start_frees_locks(stocked, before, is_free):
    stocked.tell(f"""
        ann: ROLLBACK
        ann: BEGIN
        ann: {before}
        ann: SAVEPOINT s
        ann: UPDATE stock SET n = 1 WHERE g = 1
        ann: ROLLBACK TO s
        bob: UPDATE stock SET n = NULL WHERE id = 1{"" if is_free else " => 1205"}
        ann: ROLLBACK
    """)


@pytest.mark.parametrize(
    "claim",
    [
        "SELECT stock.id FROM stock JOIN staged USING (id) ORDER BY 1 LIMIT 1 FOR UPDATE OF stock SKIP LOCKED",
        "SELECT id FROM stock WHERE id IN (SELECT id FROM staged) ORDER BY 1 LIMIT 1 FOR UPDATE SKIP LOCKED",
    ],
)
def test_skip_locked_reads_the_committed_rows_of_a_table_that_it_does_not_lock(stocked, claim):
    stocked.tell(f"""
        ann: ROLLBACK
        ann: BEGIN
        ann: {claim} => [(199,)]
        ann: INSERT INTO staged VALUES (1)
        ann: DELETE FROM staged WHERE id = 200
        bob: BEGIN
        bob: UPDATE stock SET n = 1 WHERE id = 2
        bob: {claim} => [(200,)]
        ann: SELECT n FROM stock WHERE id = 200 FOR UPDATE NOWAIT => 1205
        bob: ROLLBACK
        ann: ROLLBACK
    """)


def test_a_waiting_update_frees_the_rows_of_earlier_shards(sharded_story):
    sharded_story.tell("ann: SET innodb_lock_wait_timeout = 0")
    for first in range(1, 8):
        update = f"UPDATE t SET n = n + 1 WHERE id >= {first}"
        sharded_story.tell(f"ann: BEGIN\nann: SELECT n FROM t WHERE id = {first} FOR UPDATE\nbob: BEGIN")
        with pytest.raises(MustWait):
            sharded_story.session("bob").execute(update, inline=False)
        sharded_story.tell(f"ann: SELECT n FROM t WHERE id > {first} FOR UPDATE\nann: COMMIT\nbob: {update}\nbob: COMMIT")


def test_a_finished_statement_keeps_the_row_that_it_has_waited_for(stocked):
    first, second = (f"SELECT id FROM stock WHERE id = {key} FOR UPDATE" for key in (1, 2))
    stocked.tell(f"ann: ROLLBACK\nann: SET innodb_lock_wait_timeout = 50\nann: BEGIN\nBEGIN\n{first}")
    with pytest.raises(MustWait):
        stocked.session("ann").execute(first, inline=False)
    stocked.tell(f"COMMIT\nann: {first}\nBEGIN\n{second}")
    with pytest.raises(MustWait):
        stocked.session("ann").execute(second, inline=False)
    stocked.tell(f"{first} => 1213\nann: {second} => [(2,)]\nann: ROLLBACK")
