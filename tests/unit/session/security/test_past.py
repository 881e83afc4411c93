"""Access to the past follows a table's identity, and today's masks and policies apply to it."""

from __future__ import annotations

import json
from random import Random

import pytest

from tests.unit.session.security.stories import OWNED, Story

pytestmark = pytest.mark.configurations("story")


def changed_rows(story: Story, name: str, table: str) -> list[dict[str, object]]:
    events = [json.loads(event) for _, event in story.rows(name, f"CALL fauna.changes('start', 100, 0, '{table}')") if event]
    return [event["after"] for event in events if event["op"] == "c"]


def test_a_replaced_table_keeps_its_policies(story: Story) -> None:
    story.tell(OWNED)
    moment = story.rows("root", "SELECT NOW(6)")[0][0]
    story.tell(f"""
        ann: CREATE OR REPLACE TABLE o (id INT PRIMARY KEY, owner VARCHAR(40), s VARCHAR(50), n INT, KEY (n))
        ann: SELECT id FROM o FOR SYSTEM_TIME ALL => []
        SELECT id FROM o FOR SYSTEM_TIME AS OF '{moment}' ORDER BY id => [(1,), (2,)]
        USE d
        ann: SELECT id FROM o FOR SYSTEM_TIME AS OF '{moment}' ORDER BY id => [(1,)]
        bob: SELECT id FROM o FOR SYSTEM_TIME AS OF '{moment}' ORDER BY id => [(2,)]
        ann: FLASHBACK TABLE o TO TIMESTAMP '{moment}' => 1142
        ann: CALL fauna.history('o', 2) => 1032
        FLASHBACK TABLE o TO TIMESTAMP '{moment}'
    """)


def test_the_history_of_a_renamed_table_needs_no_privilege_on_its_old_name(story: Story) -> None:
    story.tell(OWNED)
    story.tell("""
        CREATE POLICY first ON o USING (id = 1)
        RENAME TABLE o TO renamed
        GRANT SELECT ON d.renamed TO u
        u: CALL fauna.history('d.renamed', 2) => 1032
    """)
    assert len(story.rows("u", "CALL fauna.history('d.renamed', 1)")) == 1


def test_a_reused_name_does_not_open_the_past(story: Story) -> None:
    story.tell("""
        CREATE DATABASE site
        CREATE DATABASE shop
        CREATE TABLE site.t (id INT PRIMARY KEY, s TEXT)
        INSERT INTO site.t VALUES (1, 'last customer')
        CREATE VIEW site.v AS SELECT * FROM site.t
        CREATE TABLE site.gone AS SELECT * FROM site.t
        CREATE TABLE shop.t AS SELECT * FROM site.t
        CREATE TABLE t AS SELECT * FROM site.t
        CREATE TABLE dropped AS SELECT * FROM site.t
        GRANT SELECT ON d.dropped TO u
        CREATE TABLE staff (id INT, pay INT, old INT)
        INSERT INTO staff VALUES (1, 1000, 7)
        CREATE VIEW sv AS SELECT * FROM staff
    """)
    then = "FOR SYSTEM_TIME AS OF '{}'".format(story.rows("root", "SELECT NOW(6)")[0][0])
    story.tell(f"""
        DROP DATABASE site
        CREATE DATABASE site
        CREATE OR REPLACE DATABASE shop
        GRANT ALL ON site.* TO u
        GRANT ALL ON shop.* TO u
        u: CALL fauna.history('site.t', 1) => 1142
        u: CREATE TABLE site.t (id INT PRIMARY KEY, s TEXT)
        CREATE VIEW site.v AS SELECT * FROM site.t
        SELECT s FROM site.t {then} => [('last customer',)]
        u: SELECT s FROM site.t {then} => 1142
        u: SELECT s FROM site.v {then} => 1142
        u: SELECT nothing FROM site.gone {then} => 1142
        u: SELECT s FROM shop.t {then} => 1142
        u: FLASHBACK TABLE site.t TO TIMESTAMP {then.split("OF ")[1]} => 1142
        u: INSERT INTO site.t VALUES (1, 'mine')
        u: SELECT s FROM site.t FOR SYSTEM_TIME ALL => [('mine',)]

        CREATE OR REPLACE TABLE t (id INT, s TEXT, more INT)
        GRANT SELECT ON d.t TO u
        u: SELECT s FROM d.t {then} => 1142
        ann: SELECT s FROM d.t {then} => [('last customer',)]
        DROP TABLE dropped
        u: SELECT s FROM d.dropped {then} => [('last customer',)]

        CREATE OR REPLACE VIEW sv AS SELECT id FROM staff
        GRANT SELECT ON d.sv TO u
        u: SELECT * FROM d.sv {then} => 1142
        ann: SELECT * FROM d.sv {then} => [(1, 1000, 7)]

        ALTER TABLE staff RENAME COLUMN pay TO salary, DROP old
        ALTER TABLE staff ADD pay INT, ADD old INT
        GRANT SELECT (id, pay, old) ON d.staff TO u
        u: SELECT id, row_start < row_end FROM d.staff {then} => [(1, 1)]
        u: SELECT pay FROM d.staff {then} => 1143
        u: SELECT old FROM d.staff {then} => 1142
    """)
    assert changed_rows(story, "u", "site.t") == [{"id": 1, "s": "mine"}]


def test_masks_follow_a_renamed_table(story: Story) -> None:
    story.tell("""
        CREATE TABLE acc (id INT PRIMARY KEY, pw VARCHAR(200), card VARCHAR(20))
        INSERT INTO acc VALUES (1, 'plain', '4111')
        GRANT SELECT ON d.acc TO u
    """)
    then = "FOR SYSTEM_TIME AS OF '{}'".format(story.rows("root", "SELECT NOW(6)")[0][0])
    story.tell("""
        TRUNCATE acc
        ALTER TABLE acc MODIFY pw VARCHAR(200) HASHED, MODIFY card VARCHAR(20) ENCRYPTED
        u: SELECT * FROM d.acc FOR SYSTEM_TIME ALL => [(1, '<secret>', '<secret>')]
    """)
    assert changed_rows(story, "u", "d.acc") == [{"id": 1, "pw": "<secret>", "card": "<secret>"}]
    story.tell(f"""
        RENAME TABLE acc TO acc2
        u: SELECT * FROM d.acc {then} => 1142
        u: CALL fauna.history('d.acc', 1) => 1142
        GRANT SELECT ON d.acc2 TO u
        u: SELECT * FROM d.acc {then} => [(1, '<secret>', '<secret>')]
        SELECT acc.card FROM d.acc {then} => [('4111',)]
    """)
    assert story.rows("u", "CALL fauna.history('d.acc', 1)")[-1][-2:] == ("<secret>", "<secret>")


def test_shredding(story: Story) -> None:
    story.tell(OWNED.replace("s VARCHAR(50)", "s VARCHAR(50) ENCRYPTED"))
    story.tell("""
        ann: CALL fauna.shred('d.o', 2) => 1142
        bob: SELECT s FROM o => [('BOB',)]
        CREATE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED)
        INSERT INTO t VALUES (1, 'first'), (2, 'kept')
        SET @then = NOW(6)
        TRUNCATE t
        INSERT INTO t VALUES (1, 'second')
        CALL fauna.shred('t', 1)
        SELECT s FROM t FOR SYSTEM_TIME ALL ORDER BY id => [(None,), (None,), ('kept',)]
        FLASHBACK TABLE t TO TIMESTAMP @then
        SELECT s FROM t ORDER BY id => [(None,), ('kept',)]
    """)


# The column as it was, its values in an allowed and a hidden row, the column today, and the policy.
LATER_DEFINITIONS = [
    ("VARCHAR(9)", "'public'", "'Secret'", None, "c <> 'secret'"),
    ("VARCHAR(9)", "'ANN '", "'bob'", None, "c IN (SELECT 'ann') AND c BETWEEN 'a' AND 'b' AND CASE c WHEN 'ann' THEN 1 END"),
    ("VARCHAR(9)", "'ann'", "'ANN'", "VARCHAR(9) COLLATE utf8mb4_bin", "c = 'ann'"),
    ("VARCHAR(9) COLLATE utf8mb4_bin", "'x'", "'ANN'", "VARCHAR(9)", "c NOT IN ('ann', 'bob')"),
    ("INT", "0", "1", "BIT(1)", "COALESCE(c, 0) = 0"),
    ("VARCHAR(9)", "'a'", "'b'", "ENUM('b', 'a')", "c IS NULL OR c = 'a'"),
    ("VARCHAR(9)", "'01'", "'2'", "INT", "c = '1'"),
    ("VARCHAR(9)", "'ann'", "'ANN'", "VARCHAR(9) COLLATE utf8mb4_bin ENCRYPTED", "c = 'ann'"),
    ("JSON", "'{}'", "'{\"hold\": 1}'", "JSON", "v IS NULL"),
    ("DATETIME", "'2020-01-01'", "'2030-01-01'", "TIMESTAMP NULL", "c < '2025-01-01'"),
]


def assert_only_first_row(story: Story, table: str, moment: str) -> None:
    story.tell(f"""
        ann: SELECT id FROM {table} FOR SYSTEM_TIME AS OF '{moment}' => [(1,)]
        ann: SELECT DISTINCT id FROM {table} FOR SYSTEM_TIME ALL => [(1,)]
        ann: CALL fauna.history('{table}', 1)
        ann: CALL fauna.history('{table}', 2) => 1032
    """)
    assert [row["id"] for row in changed_rows(story, "ann", f"d.{table}")] == [1]


def test_a_policy_reads_old_rows_by_todays_definition(story: Story) -> None:
    for number, (before, allowed, hidden, after, condition) in enumerate(LATER_DEFINITIONS):
        table = f"t{number}"
        virtual = ", v VARCHAR(9) AS (JSON_VALUE(c, '$.hold'))" if before == "JSON" else ""
        story.tell(f"""
            CREATE TABLE {table} (id INT PRIMARY KEY, c {before}{virtual})
            INSERT INTO {table} (id, c) VALUES (1, {allowed}), (2, {hidden})
        """)
        moment = story.rows("root", "SELECT NOW(6)")[0][0]
        story.tell(f"""
            ALTER TABLE {table} MODIFY c {after or before}
            CREATE POLICY p ON {table} USING ({condition})
            ALTER TABLE {table} ENABLE ROW LEVEL SECURITY
        """)
        assert_only_first_row(story, table, moment)


def test_a_policy_finds_null_in_a_younger_column(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        INSERT INTO t VALUES (1), (2)
        DELETE FROM t WHERE id = 2
        ALTER TABLE t ADD owner VARCHAR(9) NOT NULL DEFAULT 'ann'
        CREATE POLICY p ON t USING (owner = 'ann')
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SELECT DISTINCT id, owner FROM t FOR SYSTEM_TIME ALL => [(1, 'ann')]
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF NOW(6) => [(1,)]
    """)


def test_a_dropped_column_is_masked(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, pw VARCHAR(128), card VARCHAR(9), note VARCHAR(9))
        INSERT INTO t VALUES (1, 'hunter2', '4242', 'plain')
        GRANT SELECT ON d.* TO u
    """)
    moment = story.rows("root", "SELECT NOW(6)")[0][0]
    story.tell(f"""
        ALTER TABLE t MODIFY pw VARCHAR(128) HASHED, MODIFY card VARCHAR(9) ENCRYPTED
        ALTER TABLE t DROP pw, DROP note
        ALTER TABLE t DROP card, FORCE
        u: SELECT * FROM d.t FOR SYSTEM_TIME AS OF '{moment}' => [(1, '<secret>', '<secret>', '<secret>')]
        SELECT * FROM t FOR SYSTEM_TIME AS OF '{moment}' => [(1, '<secret>', '<secret>', 'plain')]
    """)
    told = repr((changed_rows(story, "u", "d.t"), story.rows("u", "CALL fauna.history('d.t', 1)")))
    assert "plain" not in told and "hunter2" not in told and "'4242'" not in told


def test_an_idle_xa_transaction_does_not_tell_that_a_hidden_row_exists(story: Story) -> None:
    story.tell(OWNED)
    story.tell("""
        ann: XA START 'x'
        ann: XA END 'x'
        ann: CALL fauna.history('d.o', 2) => 1399
        ann: CALL fauna.history('d.o', 3) => 1399
    """)


def test_a_caller_cannot_make_other_code_read_the_past(story: Story) -> None:
    story.tell("""
        CREATE TABLE members (name VARCHAR(20))
        CREATE TABLE counted (n INT)
        INSERT INTO members VALUES ('former'), ('current')
        CREATE PROCEDURE listed() SELECT COUNT(*) FROM members
        CREATE FUNCTION total() RETURNS INT RETURN (SELECT COUNT(*) FROM members)
        CREATE TRIGGER counts BEFORE INSERT ON counted FOR EACH ROW BEGIN DECLARE n INT; SELECT COUNT(*) INTO n FROM members; SET NEW.n = n; END
    """)  # noqa: E501
    moment = story.rows("root", "SELECT NOW(6)")[0][0]
    story.tell(f"""
        DELETE FROM members WHERE name = 'former'
        ann: SET system_versioning_asof = '{moment}'
        ann: CALL listed() => [(1,)]
        ann: SELECT total(), total(), COUNT(*) FROM members => [(1, 1, 2)]
        ann: INSERT INTO counted VALUES (0)
        ann: SELECT COUNT(*) FROM members => [(2,)]
        SET system_versioning_asof = '{moment}'
        CALL listed() => [(2,)]
        INSERT INTO counted VALUES (0)
        SET system_versioning_asof = DEFAULT
        SELECT n FROM counted => [(1,), (1,)]
    """)


def test_a_range_does_not_combine_a_former_membership_with_later_rows(story: Story) -> None:
    story.tell("""
        CREATE DATABASE far
        CREATE TABLE far.members (name VARCHAR(20))
        CREATE TABLE far.notes (s TEXT)
        INSERT INTO far.members VALUES ('ann')
        CREATE VIEW notes AS SELECT s FROM far.notes WHERE EXISTS (SELECT 1 FROM far.members WHERE name = 'ann')
        CREATE VIEW again AS SELECT s FROM notes
        CREATE VIEW members AS SELECT name FROM far.members
        DELETE FROM far.members
        INSERT INTO far.notes VALUES ('later')
        ann: SELECT * FROM notes FOR SYSTEM_TIME AS OF NOW(6) => []
        ann: SELECT * FROM notes FOR SYSTEM_TIME ALL => 1356
        ann: SELECT * FROM again FOR SYSTEM_TIME ALL => 1356
        ann: SELECT * FROM members FOR SYSTEM_TIME ALL => [('ann',)]
        SELECT * FROM again FOR SYSTEM_TIME ALL => [('later',)]
    """)


def test_a_policy_reads_a_virtual_column_that_was_added_later(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(20))
        INSERT INTO t VALUES (1, 'ann'), (2, 'bob')
        ALTER TABLE t ADD owner VARCHAR(20) AS (UPPER(name)) VIRTUAL
        CREATE POLICY p ON t USING (owner IS NULL OR owner = 'ANN')
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: CALL fauna.history('t', 1)
        ann: CALL fauna.history('t', 2) => 1032
        BEGIN NOT ATOMIC CALL fauna.history('t', 1); END => 1235
    """)


def test_decrypt_on_a_reused_name_does_not_cover_the_past(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, e VARCHAR(20) ENCRYPTED, h VARCHAR(200) HASHED)
        INSERT INTO t VALUES (1, 'old', 'pw')
        CREATE TABLE r LIKE t
        INSERT INTO r SELECT * FROM t
        CREATE TABLE n AS SELECT * FROM t
    """)
    then = "FOR SYSTEM_TIME AS OF '{}'".format(story.rows("root", "SELECT NOW(6)")[0][0])
    story.tell(f"""
        ALTER TABLE t DROP e, DROP h
        ALTER TABLE t ADD e VARCHAR(20) ENCRYPTED, ADD h VARCHAR(200) HASHED
        CREATE OR REPLACE TABLE r LIKE t
        GRANT SELECT ON d.* TO u
        GRANT DECRYPT (e, h) ON d.t TO u
        GRANT DECRYPT ON d.r TO u
        ALTER TABLE n RENAME COLUMN h TO kept
        ALTER TABLE n ADD h VARCHAR(200) HASHED
        GRANT DECRYPT (h) ON d.n TO u
        u: SELECT h FROM d.n {then} => [('<secret>',)]
        u: SELECT e, h FROM d.t {then} => [('<secret>', '<secret>')]
        u: SELECT e, h FROM d.r {then} => [('<secret>', '<secret>')]
        GRANT DECRYPT ON d.t TO u
        GRANT DECRYPT ON d.* TO u
        u: SELECT e FROM d.r {then} => [('old',)]
        u: SELECT e FROM d.t {then} => [('<secret>',)]
        GRANT DECRYPT ON *.* TO u
        u: SELECT e FROM d.t {then} => [('old',)]
    """)


@pytest.mark.parametrize(
    "attempt",
    [
        "BEGIN \n UPDATE t SET id = 2 \n ROLLBACK \n INSERT INTO t VALUES (2, 20, 'bob')",
        "INSERT INTO t VALUES (2, 20, 'bob') \n UPDATE t SET id = 2 WHERE id = 1 => 1062",
        "INSERT INTO t VALUES (2, 20, 'bob') \n UPDATE IGNORE t SET id = 2 WHERE id = 1",
        "SET @t = NOW(6) \n UPDATE t SET id = 2 \n FLASHBACK TABLE t TO TIMESTAMP @t \n INSERT INTO t VALUES (2, 20, 'bob')",
        "UPDATE t SET id = 2 \n UPDATE t SET id = 1 \n INSERT INTO t VALUES (2, 20, 'bob')",
    ],
)
@pytest.mark.parametrize(("shredded", "left"), [(1, [(None,), ("bob",)]), (2, [("ann",), (None,)])])
def test_an_undone_change_of_a_key_does_not_link_two_rows(story: Story, attempt: str, shredded: int, left: list[object]) -> None:
    story.tell(f"""
        CREATE TABLE t (id INT PRIMARY KEY, u INT NOT NULL, s TEXT ENCRYPTED)
        INSERT INTO t VALUES (1, 10, 'ann')
        {attempt}
        CALL fauna.shred('t', {shredded})
        SELECT s FROM t ORDER BY id => {left}
    """)


def test_shredding_reaches_before_an_alter_of_the_primary_key(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, u INT NOT NULL, s TEXT ENCRYPTED)
        INSERT INTO t VALUES (1, 10, 'ann'), (2, 20, 'bob')
        SET @then = NOW(6)
        ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (u)
        CALL fauna.shred('t', 10)
        SELECT s FROM t FOR SYSTEM_TIME AS OF @then ORDER BY id => [(None,), ('bob',)]
    """)


def test_a_rows_history_lists_changes_of_masked_values(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED)
        INSERT INTO t VALUES (1, 'first')
        UPDATE t SET s = 'second'
        GRANT SELECT ON d.t TO u
    """)
    assert len(story.rows("u", "CALL fauna.history('d.t', 1)")) == len(story.rows("root", "CALL fauna.history('d.t', 1)")) == 2


def test_a_proof_of_a_secret_needs_decrypt(story: Story) -> None:
    story.tell("""
        GRANT SELECT ON *.* TO u
        CREATE TABLE t (id INT PRIMARY KEY, mail VARCHAR(20), pw VARCHAR(200))
        INSERT INTO t VALUES (1, 'was plain', NULL)
        ALTER TABLE t MODIFY mail VARCHAR(20) ENCRYPTED
        INSERT INTO t VALUES (2, 'sealed', NULL)
        ALTER TABLE t MODIFY pw VARCHAR(200) HASHED
        INSERT INTO t VALUES (3, NULL, 'hashed')
        CREATE TABLE sealed (id INT PRIMARY KEY, mail VARCHAR(20) ENCRYPTED)
        INSERT INTO sealed VALUES (4, 'sealed')
    """)
    inserts = story.rows("root", "SELECT position, `table` FROM fauna.changes WHERE `database` = 'd' AND op = 'c'")
    assert len(inserts) == 4
    for name, refusals in (("u", [1143, None, 1143, None]), ("root", [1143, None, None, None])):
        answers = [story.answer(name, f"CALL fauna.change_proof('{position}')") for position, _ in inserts]
        assert [getattr(each, "errno", None) for each in answers] == refusals


def test_no_reader_of_history_returns_a_protected_value(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, pw VARCHAR(128), loud VARCHAR(128) AS (UPPER(pw)) STORED, ssn VARCHAR(9), n INT)
        INSERT INTO t (id, pw, ssn, n) VALUES (1, 'hunter', 'gone', 0)
        SET @t = NOW(6)
        ann: SET @t = NOW(6)
        ALTER TABLE t DROP loud, DROP ssn
        ALTER TABLE t MODIFY pw VARCHAR(128) HASHED
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t WHERE ssn = 'gone' => 1227
        SELECT id FROM t FOR SYSTEM_TIME AS OF @t WHERE ssn = 'gone' => [(1,)]
        CREATE TABLE recovered SELECT id, ssn FROM t FOR SYSTEM_TIME AS OF @t
        ann: SELECT * FROM recovered => [(1, 'gone')]
        INSERT INTO recovered SELECT id, pw FROM t FOR SYSTEM_TIME AS OF @t => 1235
        SELECT LOWER(loud) FROM t FOR SYSTEM_TIME AS OF @t => 1235
    """)
    queries = [f"SELECT * FROM t FOR SYSTEM_TIME {when}" for when in ("AS OF @t", "ALL", "BETWEEN @t AND @t")]
    queries += ["SET STATEMENT system_versioning_asof = @t FOR SELECT * FROM t", "CALL fauna.history('t', 1)"]
    for name in ("ann", "root"):
        read, streamed = repr([story.rows(name, text) for text in queries]), repr(changed_rows(story, name, "d.t"))
        assert "hunter" not in (read + streamed).lower() and "gone" not in streamed and ("gone" in read) == (name == "root")


KEYS = ["PRIMARY KEY (id)", "PRIMARY KEY (body)", "PRIMARY KEY (tenant, id)", "KEY (id)"]


@pytest.mark.parametrize("key", KEYS)
def test_the_versions_of_a_row_that_is_hidden_now_are_hidden(story: Story, key: str) -> None:
    """Each row gets a random life.  Tenant 1 must see all versions of a row that was always its own, and none of one it has lost."""
    random, rows = Random(key), range(1, 13)
    story.tell(f"""
        CREATE TABLE t (id INT NOT NULL, body VARCHAR(9) NOT NULL, n INT, tenant INT NOT NULL DEFAULT 1, {key})
        INSERT INTO t (id, body, n) SELECT seq, CONCAT('row', seq, '.'), 0 FROM seq_1_to_13
        DELETE FROM t WHERE id = 13
        UPDATE t SET tenant = 2 WHERE id = 12
        CREATE POLICY own ON t USING (tenant = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SET @t = NOW(6)
    """)
    lost, deleted = {12, 13}, set[int]()
    for step in range(24):
        row, action = random.choice(rows), random.choice(["n = n + 1", "n = n + 1", "tenant = 2", "delete"])
        if step % 8 == 7:
            story.tell(f"ALTER TABLE t {random.choice(['FORCE', f'ADD c{step} INT'])}")
        story.tell(f"DELETE FROM t WHERE id = {row}" if action == "delete" else f"UPDATE t SET {action} WHERE id = {row}")
        lost |= {row} - deleted if action == "tenant = 2" else set()
        deleted |= {row} if action == "delete" else set()
    own = sorted({*rows} - lost)
    for when in ("ALL", "AS OF @t"):
        assert story.rows("ann", f"SELECT DISTINCT id FROM t FOR SYSTEM_TIME {when} ORDER BY 1") == [(row,) for row in own]
    events = [json.loads(text) for _, text in story.rows("ann", "CALL fauna.changes('start', 1000, 0, 'd.t')")]
    assert sorted({each["after"]["id"] for each in events if each.get("after")}) == own
    assert "row12." not in str(events) and "row13." not in str(events)


@pytest.mark.parametrize("key", KEYS)
def test_a_row_that_returns_brings_back_its_allowed_versions(story: Story, key: str) -> None:
    story.tell(f"""
        CREATE TABLE t (id INT NOT NULL, body VARCHAR(9) NOT NULL, tenant INT NOT NULL DEFAULT 1, {key})
        CREATE POLICY own ON t USING (tenant = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        INSERT INTO t (id, body) VALUES (1, 'a'), (2, 'b'), (3, 'c')
        ann: SET @t = NOW(6)
        UPDATE t SET tenant = 2
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t => []
        UPDATE t SET tenant = 1
        UPDATE t SET tenant = 2 WHERE id = 3
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t ORDER BY id => [(1,), (2,)]
        ann: SELECT DISTINCT tenant FROM t FOR SYSTEM_TIME ALL => [(1,)]
        UPDATE t SET tenant = 2 WHERE id = 1
    """)
    story.tell(f"""
        FLASHBACK TRANSACTION '{story.rows("root", "SELECT @@last_commit")[0][0]}'
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t ORDER BY id => [(1,), (2,)]
    """)


def test_a_policy_on_history_reads_the_latest_rows(story: Story) -> None:
    story.tell("""
        CREATE TABLE member (team INT PRIMARY KEY)
        INSERT INTO member VALUES (1)
        CREATE FUNCTION is_member(t INT) RETURNS INT RETURN EXISTS (SELECT 1 FROM member WHERE team = t)
        CREATE TABLE a (id INT PRIMARY KEY, team INT)
        CREATE TABLE b LIKE a
        INSERT INTO a VALUES (1, 1)
        INSERT INTO b VALUES (1, 1)
        CREATE POLICY p ON a USING (team IN (SELECT team FROM member))
        CREATE POLICY p ON b USING (is_member(team))
        ALTER TABLE a ENABLE ROW LEVEL SECURITY
        ALTER TABLE b ENABLE ROW LEVEL SECURITY
        ann: BEGIN
        ann: SELECT COUNT(*) FROM member, a FOR SYSTEM_TIME ALL, b FOR SYSTEM_TIME ALL => [(1,)]
        DELETE FROM member
    """)
    for table in "ab":
        story.tell(f"""
            ann: SELECT id FROM {table} FOR SYSTEM_TIME ALL => []
            ann: SELECT id FROM member, {table} FOR SYSTEM_TIME AS OF NOW(6) => []
            ann: CALL fauna.history('{table}', 1) => 1032
        """)


@pytest.mark.parametrize("change", ["UPDATE t SET n = n - 1", "DELETE FROM t", "INSERT INTO t VALUES (9, 9)"])
@pytest.mark.parametrize("key", ["PRIMARY KEY (id)", "PRIMARY KEY (id, n)", "KEY (id)"])
def test_a_transaction_is_not_undone_twice(story: Story, key: str, change: str) -> None:
    def undo_of_last() -> str:
        return f"FLASHBACK TRANSACTION '{story.rows('root', 'SELECT @@last_commit')[0][0]}'"

    story.tell(f"CREATE TABLE t (id INT, n INT, {key})\nINSERT INTO t SELECT seq, 5 FROM seq_1_to_4\n{change}")
    story.tell(undo := undo_of_last())
    story.tell(f"{undo_of_last()}\n{undo}\n{change}")
    story.instance.past.undone.clear()  # as after a restart
    story.tell(f"{undo} => 1020\n{undo_of_last()}\nSELECT SUM(n) = 20 FROM t => [(1,)]")


def test_a_range_follows_a_rebuild_that_renames(story: Story) -> None:
    story.tell("""
        CREATE TABLE a (id INT PRIMARY KEY, n INT)
        INSERT INTO a VALUES (1, 1)
        UPDATE a SET n = 2
        ALTER TABLE a MODIFY n VARCHAR(5), RENAME TO b
        SELECT DISTINCT n FROM b FOR SYSTEM_TIME ALL ORDER BY 1 => [('1',), ('2',)]
    """)
    assert len(story.rows("root", "CALL fauna.history('b', 1)")) >= 2


def test_an_empty_member_is_no_other_key_in_a_stream(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (e ENUM('', 'a'), s SET('', 'a'), PRIMARY KEY (e, s))
        INSERT IGNORE INTO t VALUES (1, 0), ('invalid', 0), (1, 1)
    """)
    events = [json.loads(text) for _, text in story.rows("root", "CALL fauna.changes('start', 100, 0, 'd.t')")]
    assert len({str(each["key"]) for each in events if each["op"] == "c"}) == 3


def test_a_former_shard_key_is_not_grouped_by(story: Story) -> None:
    story.tell("""
        CREATE TABLE g (id INT, v INT PRIMARY KEY)
        INSERT INTO g VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5)
        GRANT SELECT ON d.* TO u
        u: USE d
        u: SET @t = NOW(6)
        ALTER TABLE g MODIFY v INT ENCRYPTED DETERMINISTIC
        u: SELECT v, COUNT(*) FROM g FOR SYSTEM_TIME AS OF @t GROUP BY v => 1143
    """)


def test_keys_and_virtual_columns_do_not_bypass_later_masks(story: Story) -> None:
    story.tell("""
        CREATE TABLE k (id INT PRIMARY KEY, pw VARCHAR(200), pin INT, loud VARCHAR(200) AS (UPPER(pw)), FULLTEXT words (pw))
        INSERT INTO k (id, pw, pin) VALUES (777, 'hunter2', 1234)
        GRANT SELECT ON d.* TO u
        u: USE d
        u: SET @t = NOW(6)
        ALTER TABLE k DROP INDEX words, DROP loud
        ALTER TABLE k MODIFY id INT ENCRYPTED DETERMINISTIC, MODIFY pw VARCHAR(200) HASHED, MODIFY pin VARCHAR(200) HASHED
        u: SELECT id, pw, pin FROM k FOR SYSTEM_TIME AS OF @t, (SELECT 1) z => [(None, '<secret>', None)]
        u: SELECT loud FROM k FOR SYSTEM_TIME AS OF @t => [('<secret>',)]
        u: SELECT 1 FROM k FOR SYSTEM_TIME AS OF @t WHERE pin = 1234 => 1235
        u: SELECT 1 FROM k FOR SYSTEM_TIME AS OF @t WHERE MATCH (pw) AGAINST ('hun*' IN BOOLEAN MODE) => 1191
    """)


@pytest.mark.parametrize(
    ("reuse", "too_low", "enough"),
    [
        ("DROP TABLE o\nCREATE TABLE o (x INT)", "d.o", "d.*"),
        ("DROP TABLE o\nCREATE VIEW o AS SELECT 1", "d.o", "d.*"),
        ("CREATE OR REPLACE DATABASE d", "d.*", "*.*"),
    ],
)
def test_the_owner_of_a_reused_name_is_subject_to_earlier_policies(story: Story, reuse: str, too_low: str, enough: str) -> None:
    story.tell(f"""
        {OWNED}
        GRANT SELECT ON *.* TO u
        u: SET @t = NOW(6)
        {reuse}
        GRANT ALTER ON {too_low} TO u WITH GRANT OPTION
        u: SELECT COUNT(*) FROM d.o FOR SYSTEM_TIME AS OF @t => [(0,)]
        u: SELECT COUNT(*) FROM fauna.changes => 1142
        GRANT ALTER ON {enough} TO u WITH GRANT OPTION
        u: SELECT COUNT(*) FROM d.o FOR SYSTEM_TIME AS OF @t => [(2,)]
    """)


def test_a_role_as_definer_does_not_escape_a_dropped_tables_policy(story: Story) -> None:
    story.tell(f"""
        {OWNED}
        CREATE ROLE staff
        GRANT staff TO ann
        CREATE POLICY narrow ON o AS RESTRICTIVE TO ann USING (id = 1)
        DROP TABLE o
        ann: SET ROLE staff
        ann: CREATE DEFINER = staff PROCEDURE p() SELECT 1 => 1227
    """)


def test_a_view_does_not_open_the_past_of_a_table_that_was_swapped_out(story):
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        INSERT INTO t VALUES (1), (2)
        CREATE VIEW v AS SELECT * FROM t
        u: SET @then = NOW(6)
        CREATE TABLE kept SELECT * FROM t WHERE id = 1
        RENAME TABLE t TO former, kept TO t
        GRANT SELECT ON v TO u
        u: SELECT * FROM d.v FOR SYSTEM_TIME AS OF @then  => 1142
        GRANT SELECT ON former TO u
        u: SELECT COUNT(*) FROM d.v FOR SYSTEM_TIME AS OF @then  => [(2,)]
        REVOKE SELECT ON former FROM u
        DROP TABLE former
        u: SELECT * FROM d.v FOR SYSTEM_TIME AS OF @then  => 1142
    """)
