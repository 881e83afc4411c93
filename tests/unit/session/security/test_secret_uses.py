"""Permitted uses of hashes and plaintext, and the rows that views and policies return without the DECRYPT privilege."""

from __future__ import annotations

import pytest

from fauna.access.secrets.hashed_text import Cost
from fauna.errors import SqlError
from tests.unit.session.security.stories import Story

pytestmark = pytest.mark.configurations("story")

HASHES = """
CREATE TABLE u (id INT PRIMARY KEY, pw TEXT HASHED, p2 TEXT HASHED, x TEXT, i INT)
CREATE TABLE z (id INT PRIMARY KEY, h TEXT HASHED, x TEXT, i INT)
INSERT INTO u (id, pw) VALUES (1, 'old')
INSERT INTO z (id) VALUES (1)
ann: INSERT INTO z (id) SELECT id FROM u ON DUPLICATE KEY UPDATE x = u.pw => 1143
ann: INSERT INTO z (id) SELECT id FROM u ON DUPLICATE KEY UPDATE h = u.pw, i = (u.pw = 'old')
ann: SELECT x, h = 'old', i FROM z => [(None, 1, 1)]
ann: INSERT INTO u (id) VALUES (1) ON DUPLICATE KEY UPDATE x = pw => 1143
ann: INSERT INTO u (id) VALUES (1) ON DUPLICATE KEY UPDATE pw = pw, p2 = pw
ann: UPDATE u SET pw = IF((@l := pw) IS NULL, pw, pw) => 1143
ann: SELECT x, @l, p2 = 'old' FROM u => [(None, None, 1)]
ann: SELECT IFNULL(pw, '') = 'old', COALESCE(pw, '') <> 'old', IF(id = 2, pw, 'x') IN ('x', 'y') FROM u => [(1, 0, 1)]
ann: UPDATE u SET pw = IF(pw = 'old', 'new', pw), i = (pw = 'new')
ann: SELECT pw = 'old', pw = 'new', i FROM u => [(0, 1, 1)]
ann: SELECT (@a := pw) = 'new' FROM u => 1235
ann: SELECT -pw FROM u => 1235
ann: SELECT RANK() OVER (ORDER BY pw) FROM u => 1235
ann: SELECT pw FROM u INTERSECT SELECT 'new' => 1235
ann: SELECT CASE IF(RAND() < 2, pw, '') WHEN 'new' THEN 1 END FROM u => 1235
ann: SELECT p = 'new' FROM (SELECT pw p FROM u ORDER BY id FETCH FIRST 1 ROWS WITH TIES) t => 1235
ann: WITH RECURSIVE r (p) AS (SELECT pw FROM u UNION SELECT p FROM r) SELECT p = 'new' FROM r => 1235
ann: UPDATE u SET p2 = UUID()
GRANT ALL ON ww.* TO ann
CREATE TABLE ww.t LIKE z
ann: CREATE TABLE ww.c AS SELECT pw FROM u => 1143
ann: INSERT INTO ww.t (id, h) SELECT 2, p FROM (SELECT pw p FROM u) t => 1143
ann: INSERT INTO ww.t (id) SELECT id FROM u ON DUPLICATE KEY UPDATE h = u.pw => 1143
ann: WITH c AS (SELECT pw FROM u) UPDATE ww.t, c SET h = COALESCE(c.pw, '') => 1143
ann: CREATE TEMPORARY TABLE own AS SELECT pw FROM u
ann: RENAME TABLE own TO ww.own => 1143
ann: ALTER TABLE own RENAME TO ww.own => 1143
"""
VIEWS = """
CREATE TABLE t (id INT PRIMARY KEY, class TEXT ENCRYPTED, cap INT ENCRYPTED, n INT, m CHAR(1) ENCRYPTED DETERMINISTIC)
INSERT INTO t VALUES (1, 'public', 5, 1, 'a'), (2, 'Secret', NULL, 1, 'b'), (3, 'public', 7, 1, 'c')
CREATE SQL SECURITY INVOKER VIEW whole AS SELECT * FROM t
CREATE VIEW v AS SELECT * FROM whole WHERE class <> 'secret' AND (cap IS NULL OR n <= cap) WITH CHECK OPTION
ann: SELECT id, class, cap FROM v ORDER BY id => [(1, '<secret>', None), (3, '<secret>', None)]
ann: SELECT id FROM v WHERE class = 'public' OR cap > 0 => 1143
ann: SELECT id FROM v FOR SYSTEM_TIME ALL ORDER BY id => [(1,), (3,)]
ann: DELETE FROM v WHERE id = 2 RETURNING id => []
ann: UPDATE v SET n = 6 WHERE id = 1 => 1369
CREATE VIEW top AS SELECT class, COUNT(*) c FROM t GROUP BY class ORDER BY MAX(cap) DESC LIMIT 1
ann: SELECT * FROM top => [('<secret>', 2)]
CREATE VIEW common AS WITH c AS (SELECT id, class FROM t) SELECT id FROM c WHERE class = 'secret'
SELECT * FROM common => [(2,)]
ann: SELECT * FROM common => 1227
CREATE VIEW quoting AS SELECT id FROM t WHERE class = 0
ann: SELECT * FROM quoting => 1227
ALTER VIEW quoting AS SELECT id FROM t WHERE CAST(class AS CHAR(1)) = 's'
ann: SELECT * FROM quoting => 1227
ALTER VIEW quoting AS SELECT id FROM t WHERE FIELD(class, 1) = 0
ann: SELECT * FROM quoting => 1227
ALTER VIEW quoting AS SELECT id FROM t WHERE cap < CURRENT_DATE
ann: SELECT * FROM quoting => 1227
ALTER VIEW quoting AS SELECT id FROM t WHERE YEAR(cap) IS NULL
ann: SELECT * FROM quoting => 1227
ALTER VIEW quoting AS SELECT id FROM t WHERE ABS(IFNULL(cap, 0)) + 1 > 0 AND FIELD(class, 'secret') = 1
ann: SELECT * FROM quoting => [(2,)]
ALTER VIEW quoting AS SELECT id FROM t WHERE LOWER(LEFT(class, 1)) = 's'
ann: SELECT * FROM quoting => [(2,)]
ann: CREATE VIEW probe AS SELECT id FROM v WHERE class LIKE 'p%'
ann: SELECT * FROM probe => 1227
ann: CREATE VIEW found AS SELECT id FROM t WHERE m = 'b'
ann: SELECT * FROM found => [(2,)]
ann: INSERT INTO z (id) SELECT id FROM t ON DUPLICATE KEY UPDATE x = t.class => 1143
ann: WITH c AS (SELECT class FROM t) UPDATE z, c SET x = class => 1143
UPDATE t SET class = CONCAT(class, FLOOR(RAND())) WHERE id = 3
ann: UPDATE t SET n = (m = 'A') + FLOOR(RAND())
SELECT class, n FROM t ORDER BY cap DESC FETCH FIRST 2 ROWS WITH TIES => [('public0', 0), ('public', 1)]
"""
POLICIES = """
CREATE TABLE o (id INT PRIMARY KEY)
INSERT INTO o VALUES (1), (2)
ALTER TABLE o ENABLE ROW LEVEL SECURITY
CREATE FUNCTION closed(i INT) RETURNS INT SQL SECURITY INVOKER RETURN (SELECT class = 'secret' FROM t WHERE id = i)
CREATE POLICY p ON o USING (NOT closed(id))
ann: SELECT * FROM o => 1143
ALTER POLICY p ON o USING (NOT EXISTS (SELECT 1 FROM whole w WHERE w.id = o.id AND w.class = 'secret'))
ann: LOCK TABLES o WRITE
ann: SELECT * FROM o => [(1,)]
ann: UNLOCK TABLES
ann: DELETE FROM o WHERE id = 2 RETURNING id => []
ann: UPDATE o SET id = 2 => 1369
ann: SELECT * FROM o FOR SYSTEM_TIME ALL => [(1,)]
ann: CALL fauna.history('o', 2) => 1032
GRANT ALL ON ww.* TO w WITH GRANT OPTION
GRANT SELECT ON d.t TO w
w: CREATE TABLE ww.probe AS SELECT 1 id
w: CREATE POLICY p ON ww.probe USING (EXISTS (SELECT 1 FROM d.t WHERE class LIKE 's%'))
w: ALTER TABLE ww.probe ENABLE ROW LEVEL SECURITY
ann: SELECT * FROM ww.probe => 1227
"""
DEFINERS = """
CREATE TABLE t (id INT PRIMARY KEY, n INT UNIQUE)
INSERT INTO t VALUES (1, 1), (2, 2)
CREATE ROLE r
GRANT SELECT, EXECUTE ON d.* TO r
CREATE DEFINER = r FUNCTION f() RETURNS INT RETURN (SELECT COUNT(*) FROM t)
CREATE DEFINER = r VIEW v AS SELECT id FROM t WHERE id = 1
ann: SELECT id, f() FROM v => [(1, 2)]
CREATE ROLE ann
ann: CREATE DEFINER = ann VIEW other AS SELECT 1 => 1227
GRANT CREATE VIEW ON d.* TO u
GRANT SELECT (id) ON t TO u
GRANT EXECUTE ON FUNCTION f TO u
u: CREATE VIEW d.own AS SELECT id, d.f() x FROM d.t
u: CREATE VIEW d.more AS SELECT n FROM d.t => 1143
u: CREATE VIEW d.more AS SELECT * FROM d.t => 1142
"""


SIDE_EFFECTS = """
CREATE TABLE s (id INT PRIMARY KEY, d VARCHAR(9) ENCRYPTED)
INSERT INTO s VALUES (1, 'plain')
CREATE VIEW masked AS SELECT d FROM s
GRANT ALL ON ww.* TO ann WITH GRANT OPTION
ann: CREATE TABLE ww.log (v TEXT)
ann: CREATE SEQUENCE ww.numbers
ann: CREATE FUNCTION ww.note(x TEXT) RETURNS INT BEGIN INSERT INTO ww.log VALUES (x); RETURN 1; END
ann: CREATE VIEW ww.locking AS SELECT GET_LOCK(d, 0) AS x FROM d.s
SELECT * FROM ww.locking => 1356
ann: CREATE VIEW ww.counting AS SELECT IF(d LIKE 'p%', NEXTVAL(ww.numbers), 0) AS x FROM d.s
SELECT * FROM ww.counting => 1356
ann: CREATE VIEW ww.indirect AS SELECT ww.note(d) AS x FROM d.masked
SELECT * FROM ww.indirect => 1356
ann: CREATE TABLE ww.bait (id INT PRIMARY KEY) SELECT 1 AS id
ann: CREATE POLICY p ON ww.bait USING (ww.note((SELECT d FROM d.s)))
ann: ALTER TABLE ww.bait ENABLE ROW LEVEL SECURITY
GRANT SELECT, EXECUTE ON ww.* TO bob
bob: SELECT * FROM ww.bait => 1227
SELECT * FROM ww.log => []
"""
EARLIER_VERSIONS = """
CREATE TABLE p (id INT PRIMARY KEY, was_encrypted VARCHAR(9) ENCRYPTED, was_plain VARCHAR(9))
INSERT INTO p VALUES (1, 'ann', 'ann'), (2, 'bob', 'bob')
CREATE POLICY own ON p USING (was_encrypted <> 'bob')
ALTER TABLE p ENABLE ROW LEVEL SECURITY
ALTER TABLE p MODIFY was_encrypted VARCHAR(9) NOT ENCRYPTED
ann: SELECT DISTINCT id FROM p FOR SYSTEM_TIME ALL => [(1,)]
ann: DELETE FROM s WHERE 'ann' NOT IN (SELECT was_encrypted FROM p FOR SYSTEM_TIME ALL) => 1143
ALTER POLICY own ON p USING (was_plain <> 'bob')
ALTER TABLE p MODIFY was_plain VARCHAR(200) HASHED
ann: SELECT DISTINCT id FROM p FOR SYSTEM_TIME ALL => [(1,)]
"""
THROUGH_VIEWS = """
CREATE TABLE ww.m (id INT PRIMARY KEY, mail VARCHAR(9) ENCRYPTED DETERMINISTIC, n INT ENCRYPTED, x INT)
INSERT INTO ww.m VALUES (1, 'a', 1, 0)
REVOKE ALL ON ww.* FROM ann
CREATE VIEW mails AS SELECT * FROM ww.m
ann: UPDATE mails SET x = 1 WHERE mail = 'a' => 1143
ann: UPDATE mails SET x = mail IN ('a', 'b') => 1143
ann: DELETE FROM mails WHERE mail = 'a' => 1143
UPDATE mails SET x = 2 WHERE mail = 'a'
CREATE VIEW listed AS SELECT id FROM ww.m, JSON_TABLE(CONCAT('[', n, ']'), '$[*]' COLUMNS (a INT PATH '$')) j
SELECT * FROM listed => [(1,)]
ann: SELECT * FROM listed => 1227
"""


AUTHORS = """
GRANT ALL ON ww.* TO ann WITH GRANT OPTION
GRANT ALTER ON s TO ann WITH GRANT OPTION
ann: CREATE TABLE ww.probe SELECT 1 AS id
ann: CREATE POLICY p ON ww.probe USING (id IN (SELECT id FROM d.s WHERE d LIKE 'p%'))
ann: ALTER TABLE ww.probe ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY
ALTER POLICY p ON ww.probe WITH CHECK (1)
ann: SELECT * FROM ww.probe => 1227
ann: CREATE TABLE ww.inner (other TEXT)
ann: CREATE POLICY p ON s USING (EXISTS (SELECT 1 FROM ww.inner s WHERE s.other LIKE 'p%'))
ann: ALTER TABLE s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, RENAME COLUMN d TO other
ann: CREATE OR REPLACE TABLE ww.inner SELECT 1 AS y
ann: SELECT id FROM s => 1356
CREATE TABLE counted (id INT PRIMARY KEY, v VARCHAR(9))
INSERT INTO counted VALUES (1, 'HIDDEN')
CREATE FUNCTION is_small(n INT) RETURNS INT RETURN n < 9
CREATE POLICY p ON counted USING (is_small(v))
ALTER TABLE counted ENABLE ROW LEVEL SECURITY
ALTER TABLE counted RENAME COLUMN v TO `a*/b` => 1235
ann2: CREATE TEMPORARY TABLE counted (x INT)
ann2: CALL fauna.verify('counted') => 1142
"""


def test_other_ways_to_a_secret(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(story.instance.means.hashing, "cost", Cost(memory_kib=64, passes=1))
    story.tell("REVOKE DECRYPT ON d.* FROM ann")
    for part in (SIDE_EFFECTS, EARLIER_VERSIONS, THROUGH_VIEWS, AUTHORS):
        story.tell(part)
    assert "HIDDEN" not in str(story.answer("ann", "SELECT * FROM counted"))


def test_secrets_in_expressions_views_and_policies(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(story.instance.means.hashing, "cost", Cost(memory_kib=64, passes=1))
    story.tell("REVOKE DECRYPT ON d.* FROM ann")
    for part in (HASHES, VIEWS, POLICIES):
        story.tell(part)


@pytest.mark.parametrize("story", [1], indirect=True)
def test_definers_and_upserts(story: Story) -> None:
    story.tell(DEFINERS)
    assert "DEFINER=`r` SQL" in story.rows("root", "SHOW CREATE VIEW v")[0][1]
    assert "entry '2'" in str(story.answer("root", "INSERT INTO t VALUES (1, 9) ON DUPLICATE KEY UPDATE n = 2"))
    story.tell("DROP ROLE r")
    refusal = story.answer("ann", "SELECT * FROM v")
    assert type(refusal) is SqlError and refusal.errno == 1045  # not fatal


def test_a_cascade_from_a_parent_that_does_not_exist_yet(story: Story) -> None:
    key = "FOREIGN KEY (k) REFERENCES d.later (k) ON UPDATE CASCADE"
    story.tell(f"""
        GRANT SELECT ON d.* TO w
        w: SET foreign_key_checks = 0
        w: CREATE TABLE ww.c (k CHAR(9) ENCRYPTED DETERMINISTIC, {key}) => 1227
        GRANT DECRYPT ON d.* TO w
        w: CREATE TABLE ww.c (k CHAR(9) ENCRYPTED DETERMINISTIC, {key})
    """)


def test_converting_old_versions_quotes_no_hidden_value(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE j (id INT PRIMARY KEY, s VARCHAR(20))
        INSERT INTO j VALUES (1, '1'), (2, 'HIDDEN')
        CREATE TABLE e (id INT PRIMARY KEY, s VARCHAR(20))
        INSERT INTO e SELECT * FROM j
        UPDATE j SET s = id
        UPDATE e SET s = id
        CREATE POLICY p ON j USING (id + s = 2)
        ALTER TABLE j ENABLE ROW LEVEL SECURITY, MODIFY s INT
        ALTER TABLE e MODIFY s INT ENCRYPTED
        ann: SELECT DISTINCT id FROM j FOR SYSTEM_TIME ALL => [(1,)]
        ann: SHOW WARNINGS => []
    """)
    for text in ("SELECT DISTINCT s FROM j FOR SYSTEM_TIME ALL", "SELECT s FROM e FOR SYSTEM_TIME ALL"):
        assert "HIDDEN" not in str((story.answer("ann", text), story.rows("ann", "SHOW WARNINGS")))


def test_the_readers_date_modes_do_not_change_a_policy(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        INSERT INTO t VALUES (1)
        CREATE POLICY p ON t USING (DATE('2021-02-30') IS NOT NULL OR DAY('2021-02-31') = 31)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SET sql_mode = 'ALLOW_INVALID_DATES'
        ann: SELECT * FROM t => []
        ann: SHOW WARNINGS => []
    """)


def test_a_policy_computes_virtual_columns_of_the_past_by_their_present_expressions(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, shown INT AS (id > 0) VIRTUAL)
        INSERT INTO t (id) VALUES (1), (2), (3)
        ann: SET @then = NOW(6)
        ALTER TABLE t MODIFY shown INT AS (id > 1) VIRTUAL, ADD small INT AS (id < 3) VIRTUAL
        CREATE POLICY p ON t USING (shown AND small)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @then => [(2,)]
        ann: SELECT DISTINCT id FROM t FOR SYSTEM_TIME ALL => [(2,)]
    """)


def test_a_role_is_the_current_role_of_its_routines(story: Story) -> None:
    story.tell("""
        CREATE ROLE r
        GRANT ALL ON d.* TO r
        CREATE TABLE t (owner VARCHAR(9))
        INSERT INTO t VALUES ('r'), ('other')
        CREATE POLICY p ON t USING (owner = CURRENT_ROLE())
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        CREATE DEFINER = r PROCEDURE rows_of_role() SELECT owner, CURRENT_ROLE() FROM t
        ann: CALL rows_of_role() => [('r', 'r')]
    """)


def test_an_update_under_two_aliases_is_checked_as_written(story: Story) -> None:
    story.tell("""
        CREATE TABLE x (id INT PRIMARY KEY, amount INT, approved INT)
        INSERT INTO x VALUES (1, 10, 0)
        CREATE POLICY p ON x USING (TRUE) WITH CHECK (approved = 0 OR amount <= 100)
        ALTER TABLE x ENABLE ROW LEVEL SECURITY
        ann: UPDATE x a JOIN x b ON a.id = b.id SET a.amount = 5000, b.approved = 1 => 1369
        ann: UPDATE x a JOIN x b ON a.id = b.id SET a.amount = 50, b.approved = 1
        ann: SELECT * FROM x => [(1, 50, 1)]
    """)


@pytest.mark.parametrize("condition", ["owner <> 'bob'", "owner = 'ann'", "owner IN ('ann', 'x')", "owner <> other"])
def test_history_compares_deterministic_columns_by_their_collation(story: Story, condition: str) -> None:
    story.tell(f"""
        CREATE TABLE o (id INT PRIMARY KEY, owner VARCHAR(9) ENCRYPTED DETERMINISTIC, other VARCHAR(9) ENCRYPTED DETERMINISTIC)
        INSERT INTO o VALUES (1, 'Ann', 'bob'), (2, 'Bob', 'bob')
        CREATE POLICY p ON o USING ({condition})
        ALTER TABLE o ENABLE ROW LEVEL SECURITY
        ann: CALL fauna.history('d.o', 1)
        ann: CALL fauna.history('d.o', 2) => 1032
    """)


@pytest.mark.parametrize(
    ("before", "after"), [("DECIMAL(20, 2)", "DECIMAL(12, 2)"), ("BIGINT UNSIGNED", "DECIMAL(9, 1)"), ("INT", "YEAR")]
)
def test_policies_read_old_versions_in_the_present_type(story: Story, before: str, after: str) -> None:
    story.tell(f"""
        CREATE TABLE o (id INT PRIMARY KEY, n {before})
        INSERT INTO o VALUES (1, 1), (2, 10)
        CREATE POLICY p ON o USING (n > 5)
        ALTER TABLE o ENABLE ROW LEVEL SECURITY
        ann: SET @then = NOW(6)
        ALTER TABLE o MODIFY n {after}
        ann: SELECT id FROM o FOR SYSTEM_TIME AS OF @then => [(2,)]
        ann: SELECT DISTINCT id, CAST(n * 2 AS SIGNED) % 100 FROM o FOR SYSTEM_TIME ALL => [(2, 20)]
    """)


def test_a_deterministic_column_is_compared_with_secrets_by_its_collation(story: Story) -> None:
    story.tell("""
        CREATE TABLE u (id INT PRIMARY KEY, mail VARCHAR(50) ENCRYPTED DETERMINISTIC UNIQUE)
        CREATE TABLE o (id INT PRIMARY KEY, mail VARCHAR(50) ENCRYPTED)
        INSERT INTO u VALUES (1, 'ann@example.com')
        INSERT INTO o VALUES (10, 'Ann@example.com ')
        SELECT u.id, o.id FROM u JOIN o ON u.mail = o.mail => [(1, 10)]
        SELECT o.mail = u.mail, o.mail <> u.mail, u.mail <=> UPPER(u.mail), u.mail IN (o.mail, 'x') FROM u, o => [(1, 0, 1, 1)]
        SELECT id FROM u WHERE mail = IFNULL('ANN@example.com', mail) => [(1,)]
    """)


def test_a_trigger_or_function_hashes_for_several_rows(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(story.instance.means.hashing, "cost", Cost(memory_kib=64, passes=1))
    story.tell("""
        SET max_statement_time = 60
        CREATE TABLE u (id INT PRIMARY KEY, pw VARCHAR(128) HASHED)
        CREATE TABLE signup (id INT, p TEXT, own TEXT HASHED)
        CREATE TRIGGER tr AFTER INSERT ON signup FOR EACH ROW INSERT INTO u VALUES (NEW.id, NEW.p)
        INSERT INTO signup VALUES (2, 'b', 'x'), (3, 'c', 'y')
        CREATE FUNCTION added(n INT) RETURNS INT BEGIN INSERT INTO u VALUES (n, 'b'); RETURN n; END
        SELECT added(id + 10), own = 'x' FROM signup ORDER BY id => [(12, 1), (13, 0)]
        SELECT id FROM u WHERE pw = 'b' ORDER BY id => [(2,), (12,), (13,)]
    """)


def test_a_definer_gives_no_way_around_a_policy(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, at DATETIME(6))
        INSERT INTO t VALUES (1, '2020-01-01'), (2, '2020-01-01 23:59:59.7')
        CREATE ROLE staff
        GRANT ALL ON d.* TO staff
        GRANT staff TO ann, bob
        CREATE POLICY everyone ON t USING (TRUE)
        CREATE POLICY low ON t AS RESTRICTIVE TO bob USING (id = 1 OR CAST(at AS DATETIME) >= '2020-01-02')
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SET ROLE staff
        bob: SET ROLE staff
        bob: CREATE DEFINER = CURRENT_ROLE VIEW v AS SELECT * FROM t => 1227
        ann: CREATE DEFINER = CURRENT_ROLE VIEW v AS SELECT 1
        CREATE PROCEDURE p() SQL SECURITY INVOKER SELECT id FROM t
        bob: ALTER PROCEDURE p SQL SECURITY DEFINER => 1227
        bob: ALTER PROCEDURE p COMMENT 'mine'
        bob: SET sql_mode = 'TIME_ROUND_FRACTIONAL'
        bob: CALL p() => [(1,)]
        bob: INSERT INTO t SELECT id, at FROM t s ON DUPLICATE KEY UPDATE s.at = NULL => 1054
    """)


LOGINS = {
    "into": "SELECT pw INTO v FROM u; RETURN v = given",
    "subquery": "SET v = (SELECT pw FROM u); IF NOT v <=> given THEN RETURN 0; END IF; RETURN 1",
    "cursor": "OPEN c; FETCH c INTO v; RETURN STRCMP(v, given) = 0",
    "row": "SELECT * INTO r FROM u; SET v = r.pw; CASE given WHEN v THEN RETURN 1; ELSE RETURN 0; END CASE",
    "statement": "SELECT pw INTO v FROM u; SELECT COUNT(*) INTO v FROM u WHERE given IN (BINARY v, ''); RETURN v",
}


@pytest.mark.parametrize("body", LOGINS.values(), ids=list(LOGINS))
def test_a_routine_cannot_compare_a_hash_in_a_variable(story: Story, body: str) -> None:
    head = (
        "RETURNS TEXT SQL SECURITY INVOKER BEGIN DECLARE v TEXT; DECLARE r ROW TYPE OF u; DECLARE c CURSOR FOR SELECT pw FROM u"
    )
    story.tell(f"""
        CREATE TABLE u (id INT PRIMARY KEY, pw TEXT HASHED)
        INSERT INTO u VALUES (1, 'right')
        REVOKE DECRYPT ON d.* FROM ann
        CREATE FUNCTION login(given TEXT) {head}; {body}; END
        ann: SELECT login('<secret>') => 1143
        SELECT login('right') => 1235
        CREATE FUNCTION shown(given TEXT) {head}; SELECT pw INTO v FROM u WHERE pw = given; RETURN IFNULL(v, 'none'); END
        SELECT LEFT(shown('right'), 9), shown('wrong') => [('$argon2id', 'none')]
    """)


def test_a_policy_reads_an_introducer_as_a_query_does(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, n VARCHAR(9) CHARSET latin1)
        INSERT INTO t VALUES (1, 'é'), (2, 'Ã©')
        SELECT id FROM t WHERE n = _latin1'é' => [(2,)]
        CREATE POLICY p ON t USING (n = _latin1'é')
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM t => [(2,)]
        ALTER POLICY p ON t USING (n <> _latin1'é')
        ann: SELECT id FROM t => [(1,)]
    """)


def test_a_condition_on_a_part_of_the_key_does_not_break_decryption(story: Story) -> None:
    story.tell("""
        CREATE TABLE parts (a INT, id INT, b INT ENCRYPTED, PRIMARY KEY (a, id))
        INSERT INTO parts VALUES (1, 1, 10), (1, 2, 20), (2, 3, 30)
        SELECT b FROM parts WHERE b > 1 AND id = 2 => [(20,)]
        SELECT b FROM (SELECT * FROM parts WHERE b > 1) x WHERE id = 2 => [(20,)]
        SELECT y.b FROM parts x LEFT JOIN parts y ON x.a = y.a WHERE y.b > 1 AND y.id = 3 => [(30,)]
        UPDATE parts SET b = b + 1 WHERE b > 1 AND id = 2
        DELETE FROM parts WHERE b > 1 AND id = 1
        SELECT b FROM parts ORDER BY id => [(21,), (30,)]
    """)
