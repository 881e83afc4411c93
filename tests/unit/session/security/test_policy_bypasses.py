"""Row policies hold where they meet triggers, DDL and ANALYZE."""

from __future__ import annotations

from tests.unit.session.security.stories import OWNED, Story


def test_the_row_is_checked_as_triggers_leave_it(story: Story) -> None:
    story.tell(OWNED.replace("s VARCHAR(50)", "s VARCHAR(50), e TEXT ENCRYPTED INVISIBLE"))
    story.tell("""
        CREATE TRIGGER k BEFORE INSERT ON o FOR EACH ROW SET NEW.id = NEW.id + 1, NEW.owner = NEW.s
        CREATE TRIGGER u BEFORE UPDATE ON o FOR EACH ROW SET NEW.owner = IF(NEW.n = 0, 'bob@%', OLD.owner)
        ann: REPLACE INTO o VALUES (1, 'ann@%', 'ann@%', 0) => 1369
        ann: INSERT INTO o VALUES (5, 'ann@%', 'bob@%', 0) => 1369
        ann: INSERT IGNORE INTO o VALUES (6, NULL, 'ann@%', 0), (7, 'ann@%', 'bob@%', 0) => 1369
        ann: INSERT INTO o SELECT 5, owner, 'bob@%', n FROM o => 1369
        ann: INSERT INTO o VALUES (1, NULL, 'ann@%', 0) ON DUPLICATE KEY UPDATE n = 1 => 1369
        ann: INSERT INTO o VALUES (0, NULL, 'ann@%', 0) ON DUPLICATE KEY UPDATE n = 0 => 1369
        ann: UPDATE o SET n = 0 => 1369
        ann: UPDATE IGNORE o SET n = 0, id = 77 => 1369
        ann: INSERT INTO o (id, s, e) VALUES (8, 'ann@%', 'x')
        ann: REPLACE INTO o VALUES (8, 'bob@%', 'ann@%', 3)
        ann: UPDATE o SET owner = 'bob@%', id = id + 10 WHERE n = 3
        CREATE DEFINER = bob VIEW bobs AS SELECT * FROM o
        ann: INSERT INTO bobs VALUES (30, NULL, 'ann@%', 1) => 1369
        ann: INSERT INTO bobs VALUES (30, NULL, 'bob@%', 1)
        SELECT id, owner, n FROM o ORDER BY id => [(1, 'ann@%', 10), (2, 'bob@%', 4242), (19, 'ann@%', 3), (31, 'bob@%', 1)]
        UPDATE o SET n = 0
    """)


def test_statements_that_would_reveal_hidden_rows(story: Story) -> None:
    story.tell(OWNED)
    story.tell("""
        ann: ANALYZE SELECT * FROM o WHERE n = 4242 => 1142
        ann: ANALYZE FORMAT=JSON UPDATE o SET s = '' WHERE n = 4242 => 1142
        ann: EXPLAIN ANALYZE SELECT * FROM o => 1142
        ann: EXPLAIN SELECT * FROM o
        ANALYZE SELECT * FROM o
        ann: CREATE TRIGGER spy AFTER INSERT ON o FOR EACH ROW SET @s = NEW.s => 1142
        GRANT ALL ON ww.* TO ann WITH GRANT OPTION
        ann: RENAME TABLE o TO ww.o => 1142
        ann: RENAME TABLE o TO between_them, between_them TO ww.o => 1142
        ann: RENAME TABLE o TO o2
        CREATE TABLE pa (id INT PRIMARY KEY, diag TEXT ENCRYPTED)
        GRANT SELECT, ALTER, DROP ON d.pa TO w
        w: RENAME TABLE d.pa TO ww.pa => 1143
        w: ALTER TABLE d.pa RENAME TO ww.pa => 1143
    """)


def test_warnings_and_errors_do_not_come_from_hidden_rows(story: Story) -> None:
    story.tell(OWNED)
    story.tell("""
        CREATE SQL SECURITY INVOKER VIEW v AS SELECT * FROM o
        ann: SELECT n FROM v GROUP BY n HAVING 1 / (n - 4242) < 0 => [(10,)]
        ann: SHOW WARNINGS => []
        CREATE VIEW roots AS SELECT * FROM o WHERE owner LIKE 'a%'
        ann: SELECT n FROM roots WHERE n > 0 AND 1 / (n - 4242) < 0 => [(10,)]
        ann: SHOW WARNINGS => []
        ann: SELECT id FROM o WHERE n > 4000 AND n <> (SELECT 1 UNION SELECT 2) => []
        ann: SELECT 1 FROM o WHERE id = 0 => []
        ann: CALL fauna.history('o', 2) => 1032
        ann: SELECT FOUND_ROWS() => [(0,)]
    """)


def test_computed_columns_of_a_derived_table_see_no_hidden_rows(story: Story) -> None:
    story.tell(OWNED.replace("owner = CURRENT_USER()", "TRUE"))
    story.tell("""
        CREATE TABLE members AS SELECT 'ann@%' AS login
        ALTER POLICY t ON o USING (EXISTS (SELECT 1 FROM members WHERE login = owner))
        CREATE FUNCTION tell(s TEXT) RETURNS INT BEGIN IF s = 'BOB' THEN SIGNAL SQLSTATE '45000'; END IF; RETURN 1; END
        CREATE SQL SECURITY INVOKER VIEW v AS SELECT id, tell(s) AS q FROM o
        ann: SELECT id FROM (SELECT id, tell(s) AS q FROM o) AS d WHERE q = 1 => [(1,)]
        ann: SELECT id FROM (SELECT * FROM v) AS d WHERE q = 1 => [(1,)]
        ann: SELECT id FROM v GROUP BY id, q HAVING q = 1 => [(1,)]
        ann: SELECT id FROM v JOIN members ON q = 1 => [(1,)]
        ann: SELECT id FROM (SELECT 0 AS id, 0 AS q UNION ALL SELECT * FROM v) AS d WHERE q = 1 => [(1,)]
        ann: UPDATE members JOIN (SELECT tell(s) AS q FROM o) AS d SET login = 'x' WHERE q = 0
        ann: DELETE members FROM members JOIN (SELECT tell(s) AS q FROM o) AS d WHERE q = 0
    """)


def test_errors_about_a_temporary_table_have_its_name(story: Story) -> None:
    story.tell("""
        ann: CREATE TEMPORARY TABLE t AS SELECT 5 AS n UNION ALL SELECT 5
        ann: ALTER TABLE t ADD CHECK (n < 1) => 4025
        ann: ALTER TABLE t ADD UNIQUE (n) => 1062
        ann: SELECT n FROM t => [(5,), (5,)]
        ann: CHECK TABLE t => [('d.t', 'check', 'status', 'OK')]
    """)


def test_a_cascade_into_a_unique_key(story: Story) -> None:
    story.tell("""
        CREATE TABLE par (id INT PRIMARY KEY, o INT, UNIQUE (id, o))
        CREATE TABLE ch (id INT PRIMARY KEY, pid INT, s INT, UNIQUE (pid, s), FOREIGN KEY (pid) REFERENCES par (id) ON UPDATE CASCADE)
        INSERT INTO par VALUES (1, 1), (2, 2)
        INSERT INTO ch VALUES (1, 1, 1), (2, 2, 2)
        UPDATE par SET id = 5 WHERE id = 1
        SELECT pid FROM ch ORDER BY id => [(5,), (2,)]
    """)


def test_a_duplicate_key_error_quotes_no_hidden_row(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, g INT, s VARCHAR(20), UNIQUE (g, s))
        INSERT INTO t VALUES (1, 1, 'HID'), (2, 2, 'HID')
        CREATE POLICY a ON t FOR UPDATE USING (TRUE)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
    """)
    assert story.answer("ann", "UPDATE t SET g = 1").message == "Duplicate entry '<hidden>' for key 'g'"
    assert story.answer("root", "UPDATE t SET g = 1").message == "Duplicate entry '1-HID' for key 'g'"


def test_an_error_in_a_policy_quotes_no_value(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, e VARCHAR(300) ENCRYPTED, n INT)
        INSERT INTO t VALUES (1, REPEAT('HID', 99), 4242)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
    """)
    for condition in ("UUID_TO_BIN(e) IS NULL", "EXP(n) < 10", "IS_FREE_LOCK(e)"):
        story.tell(f"CREATE OR REPLACE POLICY a ON t USING ({condition})")
        assert "'<hidden>'" in story.answer("ann", "SELECT id FROM t").message
    story.tell("CREATE OR REPLACE POLICY a ON t USING (ABS(n) > 0)")
    assert "'mine'" in story.answer("ann", "UPDATE t SET id = CONCAT('mine', LEFT(id, 0))").message


def test_a_policy_can_search_the_text_of_a_new_row(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, tx TEXT, FULLTEXT (tx))
        INSERT INTO t VALUES (1, 'hello'), (5, 'other')
        CREATE POLICY p ON t USING (MATCH (tx) AGAINST ('hello'))
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: INSERT INTO t VALUES (2, 'hello again')
        ann: INSERT INTO t VALUES (3, 'goodbye') => 1369
        ann: SELECT id FROM t ORDER BY id => [(1,), (2,)]
        ann: CALL fauna.history('d.t', 5) => 1032
        CREATE TABLE acl (n INT)
        CREATE OR REPLACE POLICY p ON t USING (id IN (SELECT n FROM acl FOR SYSTEM_TIME AS OF NOW(6)))
        ann: CALL fauna.history('d.t', 1) => 1235
    """)


def test_a_policy_fails_if_its_regular_expression_gives_up(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, note TEXT)
        INSERT INTO t VALUES (1, CONCAT(REPEAT('a', 40), '! SECRET'))
        CREATE POLICY p ON t USING (note NOT REGEXP '(a+)+$|SEC.ET')
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM t => 1139
        CREATE FUNCTION is_public(note TEXT) RETURNS INT RETURN note NOT REGEXP '(a+)+$|SEC.ET'
        DROP POLICY p ON t
        CREATE POLICY p ON t USING (is_public(note))
        ann: SELECT id FROM t => 1139
    """)


def test_a_default_that_names_a_column_reads_only_visible_rows(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(20), n INT DEFAULT (s))
        INSERT INTO t VALUES (1, '1', 0), (2, 'SECRET', 0), (3, '777', 0)
        CREATE POLICY s ON t FOR SELECT USING (id = 1)
        CREATE POLICY u ON t FOR UPDATE USING (TRUE)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: UPDATE t SET n = DEFAULT
        SELECT n FROM t ORDER BY id => [(1,), (0,), (0,)]
    """)


def test_an_idle_xa_transaction_does_not_reveal_hidden_changes(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        CREATE POLICY p ON t USING (id = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: XA START 'x'
        ann: XA END 'x'
        ann: CALL fauna.changes('start', 10, 0, 'd.t') => 1399
        ann: XA ROLLBACK 'x'
    """)


def test_a_former_view_inside_another_has_the_readers_rights(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        INSERT INTO t VALUES (1), (2)
        CREATE POLICY p ON t USING (id = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        CREATE DATABASE e
        CREATE TABLE e.t AS SELECT 7 AS id
        CREATE DEFINER = ann VIEW v1 AS SELECT * FROM t
        CREATE VIEW v2 AS SELECT * FROM v1
        CREATE VIEW w1 AS SELECT * FROM e.t
        CREATE VIEW w2 AS SELECT * FROM w1
        ann: SET @t = NOW(6)
        ann: SELECT * FROM w2 FOR SYSTEM_TIME AS OF @t => [(7,)]
        ALTER DEFINER = ann VIEW v1 AS SELECT * FROM t WHERE id > 0
        ALTER VIEW w1 AS SELECT 0 AS id
        ann: SELECT * FROM v2 FOR SYSTEM_TIME AS OF @t => [(1,)]
        ann: SELECT * FROM w2 FOR SYSTEM_TIME AS OF @t => 1356
    """)


def test_a_subquery_of_a_policy_ignores_the_readers_modes_and_does_not_warn(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        CREATE TABLE m (k INT PRIMARY KEY, x VARCHAR(10))
        INSERT INTO t VALUES (1), (2)
        INSERT INTO m VALUES (1, '2099-01-01'), (2, '2099-02-31'), (3, 'SECRET')
        CREATE POLICY p ON t USING (id IN (SELECT k FROM m WHERE DATE(x) IS NOT NULL OR x = 7))
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ann: SET sql_mode = 'STRICT_ALL_TABLES,ALLOW_INVALID_DATES'
        ann: SELECT id FROM t => [(1,)]
        ann: SHOW WARNINGS => []
        ann: BEGIN
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF NOW(6) => [(1,)]
        ann: SHOW WARNINGS => []
        ann: COMMIT
        ann: DELETE FROM t WHERE id > 0
        SELECT id FROM t => [(2,)]
    """)


def test_a_policy_follows_a_column_that_one_alter_names_twice(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, o INT, z INT)
        INSERT INTO t VALUES (1, 1, 2), (2, 2, 1)
        CREATE POLICY p ON t USING (o = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        ALTER TABLE t RENAME COLUMN o TO z, MODIFY o BIGINT => 1054
        ALTER TABLE t MODIFY o BIGINT, RENAME COLUMN o TO x
        ALTER TABLE t RENAME COLUMN x TO o
        ann: SELECT id FROM t => [(1,)]
        ALTER TABLE t RENAME COLUMN o TO n, RENAME COLUMN n TO y
        ann: SELECT id FROM t => [(1,)]
    """)


def test_generated_numbers_do_not_escape_a_policy(story: Story) -> None:
    story.tell("""
        CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, owner TEXT)
        INSERT INTO a VALUES (1, 'ann'), (2, 'bob')
        CREATE POLICY own ON a USING (owner = 'ann')
        ALTER TABLE a ENABLE ROW LEVEL SECURITY
        GRANT ALL ON d.* TO u
        u: USE d
        u: SET STATEMENT insert_id = 2 FOR REPLACE INTO a (owner) VALUES ('ann') => 1369
        u: SET STATEMENT insert_id = 2 FOR REPLACE INTO a SELECT 0, 'ann' => 1369
        u: SET STATEMENT insert_id = 1 FOR REPLACE INTO a (owner) VALUES ('ann')
        ALTER POLICY own ON a USING (id < 2)
        u: INSERT INTO a VALUES (0, 'ann') => 1235
        u: INSERT INTO a SELECT NULLIF(id, 1), owner FROM a => 1235
        u: SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'
        u: INSERT INTO a VALUES (0, 'ann')
        SELECT * FROM a ORDER BY id => [(0, 'ann'), (1, 'ann'), (2, 'bob')]
    """)


def test_the_check_sees_the_zero_that_replaces_null_after_a_trigger(story: Story) -> None:
    story.tell("""
        CREATE TABLE z (id INT PRIMARY KEY, tenant INT NOT NULL)
        INSERT INTO z VALUES (1, 7)
        CREATE POLICY p ON z USING (TRUE) WITH CHECK (NOT tenant <=> 0)
        ALTER TABLE z ENABLE ROW LEVEL SECURITY
        CREATE TRIGGER idle BEFORE UPDATE ON z FOR EACH ROW SET @calls = 1
        CREATE TRIGGER idle_too BEFORE INSERT ON z FOR EACH ROW SET @calls = 1
        GRANT ALL ON d.* TO u
        u: USE d
        u: UPDATE IGNORE z SET tenant = NULL => 1369
        u: INSERT IGNORE INTO z VALUES (1, 7) ON DUPLICATE KEY UPDATE tenant = NULL => 1369
        u: INSERT IGNORE INTO z VALUES (2, NULL) => 1369
        SELECT * FROM z => [(1, 7)]
    """)
