"""Neither a mask nor a cut JSON aggregate is stored in place of the value."""

from __future__ import annotations

import random

import pytest

from fauna.access.secrets.hashed_text import Cost
from fauna.errors import SqlError
from tests.unit.session.security.stories import Story

MASKS = """
REVOKE DECRYPT ON d.* FROM ann
CREATE TABLE p (id INT PRIMARY KEY, d TEXT ENCRYPTED, b INT ENCRYPTED, n INT)
CREATE TABLE q (n INT)
INSERT INTO p VALUES (1, 'cold', 10, 0)
ann: CREATE FUNCTION bal(i INT) RETURNS INT RETURN (SELECT b FROM p WHERE id = i)
ann: CREATE PROCEDURE pay() BEGIN DECLARE v INT; SELECT b INTO v FROM p; UPDATE p SET b = v + 1; END
ann: CREATE PROCEDURE put(v INT) UPDATE p SET b = v
ann: CREATE PROCEDURE pass() CALL put(bal(1))
ann: CREATE PROCEDURE walk() FOR r IN (SELECT id, b FROM p) DO UPDATE p SET b = r.b WHERE id = r.id; END FOR
ann: CREATE PROCEDURE give(OUT v INT) SET v = (SELECT b FROM p)
ann: CREATE PROCEDURE leak() BEGIN DECLARE v INT DEFAULT bal(1); SELECT @v := v; END
ann: CREATE PROCEDURE look() BEGIN DECLARE v TEXT; SELECT d INTO v FROM p; UPDATE p SET n = n + 1; SELECT v; END
ann: CREATE PROCEDURE tally() BEGIN DECLARE v INT; SELECT d FROM p; SELECT COUNT(d) INTO v FROM p; INSERT INTO q VALUES (v); END
ann: CALL pay() => 1143
ann: CALL pass() => 1143
ann: CALL walk() => 1143
ann: CALL give(@v) => 1143
ann: CALL leak() => 1143
ann: CALL put((SELECT b FROM p)) => 1143
ann: CALL put(bal(1)) => 1143
ann: UPDATE p SET b = bal(id) + 1 => 1143
ann: INSERT INTO q VALUES (bal(1)) => 1143
ann: CREATE TABLE c SELECT bal(1) x => 1143
ann: SELECT d INTO @v FROM p => 1143
ann: SELECT bal(1) INTO @v => 1143
ann: SET @v = (SELECT b FROM p) => 1143
ann: SET @v = bal(1) => 1143
ann: DO @v := bal(1) => 1143
ann: SELECT @v := x FROM (SELECT b x FROM p LIMIT 1) t => 1143
ann: SELECT id FROM p WHERE (@v := b) IS NULL => 1143
ann: EXECUTE IMMEDIATE 'UPDATE p SET b = ?' USING bal(1) => 1143
ann: SELECT bal(1) => 1143
ann: SELECT @row := 1, d FROM p => [(1, '<secret>')]
ann: CALL look() => 1143
ann: CALL tally() => [('<secret>',)]
ann: CREATE TRIGGER copied BEFORE INSERT ON q FOR EACH ROW SET NEW.n = (SELECT b FROM p)
ann: INSERT INTO q VALUES (0) => 1143
SELECT * FROM p => [(1, 'cold', 10, 0)]
ann: SET mask_secrets = OFF
ann: SELECT b FROM p => 1227
ann: SELECT id FROM p => [(1,)]
GRANT DECRYPT ON d.* TO ann
ann: CALL pay()
ann: UPDATE p SET b = bal(id) + 1
ann: SELECT b INTO @v FROM p
ann: SELECT @v => [(12,)]
"""
CUT = """
SET GLOBAL max_allowed_packet = 16384
ann: CREATE TABLE o (j JSON)
ann: INSERT INTO o SELECT JSON_ARRAYAGG(REPEAT('a', 1000)) FROM seq_1_to_100 => 1260
ann: INSERT IGNORE INTO o SELECT JSON_ARRAYAGG(REPEAT('a', 1000)) FROM seq_1_to_100
ann: UPDATE o SET j = (SELECT JSON_OBJECTAGG(seq, REPEAT('a', 1000)) FROM seq_1_to_100) => 1260
ann: SELECT JSON_LENGTH(j) FROM o => [(17,)]
"""


VALUES = {
    "VARCHAR(9)": "'a'", "TEXT CHARACTER SET latin1": "'a'", "INT": "1", "DECIMAL(30,2)": "1.5", "DOUBLE": "1.5", "FLOAT(6,2)": "1.5",
    "TIMESTAMP(3) NULL": "'2020-01-01'", "DATE": "'2020-01-01'", "TIME": "'1:00'", "YEAR": "2020", "ENUM('a')": "'a'", "SET('a')": "'a'",
    "BIT(3)": "1", "BLOB": "'a'", "JSON": "'[1]'", "UUID": "UUID()", "INET6": "'::1'", "POINT": "POINT(1, 1)",
}  # fmt: skip
SOURCES = [
    "t", "v", "(SELECT * FROM t) z", "(SELECT * FROM v ORDER BY id LIMIT 5) z", "t FOR SYSTEM_TIME ALL", "t FOR SYSTEM_TIME AS OF NOW(6)",
    "(SELECT * FROM t UNION ALL SELECT * FROM t WHERE id = 0) z", "(WITH w AS (SELECT * FROM t) SELECT * FROM w) z",
    "(SELECT t.* FROM o LEFT JOIN t ON t.id = o.n) z", "(SELECT DISTINCT t.* FROM t, o) z", "(SELECT * FROM t GROUP BY id) z",
    "(SELECT id, (SELECT c FROM t LIMIT 1) c FROM t) z",
]  # fmt: skip
DISPLAYS = [
    "SELECT c FROM {}", "SELECT c, id FROM {} WHERE id = 1 ORDER BY id + 1 DESC LIMIT 3", "SELECT c, ROW_NUMBER() OVER () FROM {}",
    "BEGIN NOT ATOMIC SELECT c FROM {}; END",
]  # fmt: skip
USES = [
    "SELECT id FROM {} WHERE c > ''", "SELECT HEX(c) FROM {}", "SELECT IFNULL(c, 0) FROM {}", "SELECT COUNT(DISTINCT c) FROM {}",
    "SELECT MAX(c) FROM {}", "SELECT id FROM {} ORDER BY c", "SELECT c FROM {} ORDER BY 1", "SELECT COUNT(*) FROM {} GROUP BY c",
    "SELECT DISTINCT c FROM {}", "SELECT c FROM {} UNION SELECT NULL", "SELECT n FROM o WHERE n IN (SELECT c FROM {})",
    "SELECT RANK() OVER (ORDER BY c) FROM {}", "SELECT c INTO @v FROM {}", "SET @v = (SELECT c FROM {})", "SELECT @v := c FROM {}",
    "SELECT /*!40001 SQL_NO_CACHE */ * FROM {}", "INSERT INTO o (s) SELECT c FROM {}", "UPDATE o SET s = (SELECT c FROM {})",
    "BEGIN NOT ATOMIC DECLARE k CURSOR FOR SELECT c FROM {}; OPEN k; END", "DELETE FROM o RETURNING (SELECT HEX(c) FROM {})",
]  # fmt: skip


@pytest.mark.configurations("story")
@pytest.mark.parametrize("kind", [*VALUES, "HASHED"])
def test_a_mask_is_displayed_and_never_used(story: Story, kind: str) -> None:
    story.tell(f"""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE t (id INT PRIMARY KEY, c {f"{kind} ENCRYPTED" if kind in VALUES else "TEXT HASHED"})
        CREATE TABLE o (n INT, s LONGBLOB)
        CREATE VIEW v AS SELECT * FROM t
        INSERT INTO t VALUES (1, {VALUES.get(kind, "'a'")})
        INSERT INTO o VALUES (1, NULL)
        ann: SET time_zone = '+02:00'
        ann: CHECKSUM TABLE t => 1143
    """)
    ((mask,),) = story.rows("ann", "SELECT c FROM t")
    assert mask in (None, "<secret>")
    for source in SOURCES:
        is_converted = ("UNION" in source or "LIMIT 1" in source) and kind.startswith(("ENUM", "SET"))  # to text
        for text in () if is_converted else DISPLAYS:
            rows = story.answer("ann", text.format(source))
            assert isinstance(rows, list) and [row[0] for row in rows] == [mask], (text.format(source), rows)
        for text in random.Random(kind + source).sample(USES, 6):
            refusal = story.answer("ann", text.format(source))
            assert isinstance(refusal, SqlError) and refusal.errno in (1143, 1227, 1235, 4078, 4079), text.format(source)
            assert refusal.errno != 1143 or "DECRYPT" in refusal.message and "column 'c'" in refusal.message


def test_what_a_mask_does_not_decide_needs_no_decrypt(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE t (id INT PRIMARY KEY, pw TEXT HASHED, m VARCHAR(9) ENCRYPTED DETERMINISTIC, n INT ENCRYPTED)
        INSERT INTO t VALUES (1, 'pw', 'a', 5), (2, NULL, 'b', 6)
        CREATE VIEW v AS SELECT id, n + 1 AS more FROM t WHERE n > 5
        ann: SELECT * FROM t WHERE m = 'a' AND pw = 'pw' FOR UPDATE => [(1, '<secret>', '<secret>', None)]
        ann: SELECT DISTINCT * FROM t WHERE pw IS NULL AND m IN ('b', 'c') => [(2, None, '<secret>', None)]
        ann: SELECT m, COUNT(pw) FROM t GROUP BY id, m, n ORDER BY id => [('<secret>', 1), ('<secret>', 0)]
        ann: SELECT id FROM v => [(2,)]
        ann: SELECT more FROM v => 1143
        ann: INSERT INTO t VALUES (3, 'x', 'c', 7) RETURNING id, pw, n => [(3, '<secret>', None)]
        ann: DELETE FROM t WHERE id = 3 RETURNING n + 1 => 1143
        UPDATE t SET pw = 'new', m = pw => 1235
    """)


def test_a_missing_password_matches_none(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, pw TEXT NOT NULL HASHED)
        INSERT IGNORE INTO t (id) VALUES (1)
        INSERT IGNORE INTO t VALUES (2, NULL), (3, 'x'), (4, 'x')
        UPDATE IGNORE t SET pw = NULL WHERE id = 3
        UPDATE IGNORE t SET pw = DEFAULT WHERE id = 4
        ALTER TABLE t ADD pin VARCHAR(128) NOT NULL HASHED
        SELECT SUM(pw = '' OR pin = '' OR pw = 'x'), SUM(pw <> '') FROM t => [(0, 4)]
    """)


def test_a_function_passes_on_that_its_result_is_encrypted(story: Story) -> None:
    story.tell("""
        CREATE TABLE e (id INT PRIMARY KEY, s TEXT ENCRYPTED)
        INSERT INTO e VALUES (1, 'a')
        CREATE VIEW v AS SELECT s AS renamed FROM e
        CREATE FUNCTION f() RETURNS TEXT RETURN (SELECT renamed FROM v)
        CREATE FUNCTION g() RETURNS INT RETURN (SELECT COUNT(*) FROM e)
        CREATE TABLE c SELECT f() AS s, g() AS n
        REVOKE DECRYPT ON d.* FROM ann
        ann: SELECT * FROM c => [('<secret>', 1)]
    """)


def test_a_null_mask_is_not_written_back(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE c (id INT PRIMARY KEY, name TEXT, pay DECIMAL(9,2) ENCRYPTED, note TEXT ENCRYPTED)
        INSERT INTO c VALUES (1, 'x', 50, 'n'), (2, 'y', 60, 'n'), (3, 'z', 70, 'n')
        ann: UPDATE c SET name = 'w', pay = NULL WHERE id = 1 => 1366
        ann: UPDATE IGNORE c SET pay = IF(id = 3, NULL, 1) => 1366
        ann: INSERT INTO c VALUES (1, 'w', NULL, 'n') ON DUPLICATE KEY UPDATE pay = VALUES(pay) => 1366
        ann: INSERT INTO c VALUES (4, 'w', NULL, 'n') ON DUPLICATE KEY UPDATE pay = VALUES(pay)
        ann: REPLACE INTO c VALUES (2, 'y', 1, 'n'), (1, 'w', NULL, 'n') => 1366
        ann: REPLACE INTO c SELECT 1, 'w', NULL, 'n' => 1366
        ann: UPDATE c SET pay = 51, note = NULL WHERE id = 1
        ann: UPDATE c SET pay = DEFAULT WHERE id = 2
        UPDATE c SET pay = NULL WHERE id = 3
        SELECT name, CAST(pay AS SIGNED) FROM c ORDER BY id => [('x', 51), ('y', None), ('z', None), ('w', None)]
    """)


def test_a_migration_neither_decrypts_by_omission_nor_breaks_a_trigger(story: Story) -> None:
    story.tell("""
        CREATE TABLE c (id INT PRIMARY KEY, pin VARCHAR(4) ENCRYPTED, name TEXT)
        CREATE TRIGGER named BEFORE UPDATE ON c FOR EACH ROW SET NEW.Name = 'x'
        ALTER TABLE c MODIFY pin VARCHAR(8) => 1235
        ALTER TABLE c MODIFY pin VARCHAR(4) NOT NULL => 1235
        ALTER TABLE c CHANGE pin code VARCHAR(4) => 1235
        ALTER TABLE c MODIFY name TEXT ENCRYPTED => 1235
        ALTER TABLE c MODIFY pin VARCHAR(8) ENCRYPTED
        ALTER TABLE c MODIFY pin VARCHAR(8) => 1235
        ALTER TABLE c MODIFY pin VARCHAR(9) NOT ENCRYPTED
    """)


def test_a_check_quotes_no_hidden_value(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE c (id INT PRIMARY KEY, n INT, pin TEXT ENCRYPTED, CHECK (n = 0 OR CAST(pin AS SIGNED) > 0))
        CREATE TABLE h (id INT PRIMARY KEY, n INT, pin TEXT, CHECK (n = 0 OR CAST(pin AS SIGNED) > 0))
        INSERT INTO c VALUES (1, 0, '4711-x')
        INSERT INTO h VALUES (1, 0, '4711-x')
        CREATE POLICY p ON h FOR UPDATE USING (TRUE)
        ALTER TABLE h ENABLE ROW LEVEL SECURITY
    """)
    upsert = "INSERT INTO c (id) VALUES (1) ON DUPLICATE KEY UPDATE n = 1"
    for text in ("UPDATE c SET n = 1", "UPDATE h SET n = 1", upsert, "UPDATE IGNORE c SET n = 1", "ALTER TABLE c FORCE"):
        assert "4711" not in str((story.answer("ann", text), story.rows("ann", "SHOW WARNINGS"))), text


def test_a_duplicate_in_a_trigger_quotes_only_what_the_caller_may_read(story: Story) -> None:
    story.tell("""
        CREATE DATABASE vault
        CREATE TABLE vault.seen (pin VARCHAR(9) PRIMARY KEY)
        CREATE TABLE ids (id INT PRIMARY KEY)
        CREATE TABLE c (id INT PRIMARY KEY, n INT)
        INSERT INTO c VALUES (7, 0)
        CREATE TRIGGER kept AFTER UPDATE ON c FOR EACH ROW INSERT INTO vault.seen VALUES ('4711')
        CREATE TRIGGER gone AFTER DELETE ON c FOR EACH ROW INSERT INTO ids VALUES (OLD.id), (OLD.id)
        ann: UPDATE c SET n = 1
    """)
    for text, value in (("UPDATE c SET n = 2", "<hidden>"), ("DELETE FROM c", "7")):
        story.answer("ann", text)
        assert story.rows("ann", "SHOW WARNINGS") == [("Error", 1062, f"Duplicate entry '{value}' for key 'PRIMARY'")]


def test_masks_are_not_stored_through_variables(story: Story) -> None:
    story.tell(MASKS)


@pytest.mark.parametrize("story", [1], indirect=True)
def test_strict_write_refuses_a_cut_json_aggregate(story: Story) -> None:
    story.tell(CUT)


def test_the_affected_rows_do_not_confirm_a_guess(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE e (id INT PRIMARY KEY, s VARCHAR(9) ENCRYPTED)
        INSERT INTO e VALUES (1, 'apple')
        ann: UPDATE e SET s = 'apple'
        ann: SELECT ROW_COUNT() => [(1,)]
        ann: INSERT INTO e VALUES (1, 'apple') ON DUPLICATE KEY UPDATE s = VALUES(s)
        ann: SELECT ROW_COUNT() => [(2,)]
        ann: REPLACE INTO e VALUES (1, 'apple')
        ann: SELECT ROW_COUNT() => [(2,)]
        UPDATE e SET s = 'apple'
        SELECT ROW_COUNT(), s FROM e => [(0, 'apple')]
    """)


def test_a_message_does_not_quote_what_a_view_or_a_cascade_reads(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE e (id INT PRIMARY KEY, n BIGINT ENCRYPTED)
        INSERT INTO e VALUES (1, 4276545777)
        CREATE VIEW v AS SELECT id FROM e WHERE ADDDATE(n, 1) IS NULL
        ann: SELECT * FROM v => [(1,)]
        ann: SHOW WARNINGS => [('Warning', 1292, "Incorrect datetime value: '<hidden>'")]
        CREATE TABLE c (p INT, s TEXT, d DATE AS (IF(p > 50, DATE(s), NULL)) STORED, FOREIGN KEY (p) REFERENCES e (id))
        ALTER TABLE c ENABLE ROW LEVEL SECURITY
        ann: UPDATE e SET id = 'word' + 0 => 1292
        ann: SHOW WARNINGS => [('Error', 1292, "Truncated incorrect DOUBLE value: '<hidden>'")]
    """)


def test_a_message_does_not_quote_a_virtual_column_of_a_hidden_row(story: Story) -> None:
    story.tell("""
        CREATE TABLE m (o INT PRIMARY KEY)
        CREATE TABLE v (id INT PRIMARY KEY, o INT, s VARCHAR(9), n INT AS (s) VIRTUAL)
        INSERT INTO m VALUES (1)
        INSERT IGNORE INTO v (id, o, s) VALUES (1, 1, 'word')
        CREATE POLICY p ON v USING (o IN (SELECT o FROM m))
        ALTER TABLE v ENABLE ROW LEVEL SECURITY
        ann: SELECT s + 0 FROM v => [(0.0,)]
        ann: SHOW WARNINGS => [('Warning', 1292, "Truncated incorrect DOUBLE value: '<hidden>'")]
    """)


def test_the_masks_of_a_temporary_table_are_not_stored(story: Story) -> None:
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE e (id INT PRIMARY KEY, n INT ENCRYPTED)
        INSERT INTO e VALUES (1, 42)
        GRANT DECRYPT ON e TO ann
        ann: CREATE TEMPORARY TABLE z SELECT * FROM e
        ann: UPDATE e JOIN z USING (id) SET e.n = z.n => 1143
        ann: DELETE FROM z WHERE n IS NULL => 1143
        ann: SET @x = (SELECT n FROM z) => 1143
        GRANT DECRYPT ON d.* TO ann
        ann: UPDATE e JOIN z USING (id) SET e.n = z.n + 1
        SELECT n FROM e => [(43,)]
    """)


# A mask never decides what a write does, and the past of a secret column follows today's rules.
CONDITIONS = """
REVOKE DECRYPT ON d.* FROM ann
CREATE TABLE k (id INT PRIMARY KEY, m VARCHAR(9) ENCRYPTED DETERMINISTIC, n INT ENCRYPTED, c TEXT)
CREATE TABLE f (m VARCHAR(9) ENCRYPTED DETERMINISTIC)
CREATE TABLE p (id INT)
INSERT INTO k VALUES (1, 'ann', 10, ''), (2, 'bob', 200, ''), (3, NULL, NULL, '')
INSERT INTO f VALUES ('ann')
ann: DELETE FROM k WHERE m IN (SELECT m FROM f) => 1143
ann: DELETE FROM k WHERE n IS NULL => 1143
ann: DELETE FROM k ORDER BY n LIMIT 1 => 1143
ann: DELETE k FROM k JOIN (SELECT * FROM f) z ON z.m = k.m => 1143
ann: DELETE FROM k WHERE NOT EXISTS (SELECT 1 FROM k o WHERE o.n > 5) => 1143
ann: UPDATE k SET c = 'x' WHERE m NOT LIKE 'a%' => 1143
ann: UPDATE k SET c = 'x' ORDER BY n LIMIT 1 => 1143
ann: UPDATE k SET c = IF(n > 150, 'big', 'small') => 1143
ann: UPDATE k SET n = (n > 150) => 1143
ann: INSERT INTO k (id) VALUES (2) ON DUPLICATE KEY UPDATE c = n > 150 => 1143
ann: INSERT INTO p SELECT COUNT(n) FROM k => 1143
ann: INSERT INTO p SELECT COUNT(*) FROM k GROUP BY m => 1143
ann: INSERT INTO p SELECT id FROM k FOR SYSTEM_TIME ALL WHERE m <> 'ann' => 1143
ann: CREATE TABLE q AS SELECT id FROM k WHERE n IS NULL => 1143
ann: UPDATE k SET c = (SELECT GROUP_CONCAT(id ORDER BY n) FROM k) => 1143
ann: INSERT INTO p SELECT id FROM k, JSON_TABLE(CONCAT('[', n, ']'), '$[*]' COLUMNS (a INT PATH '$')) j => 1143
ann: SET @c = (SELECT COUNT(*) FROM k WHERE n > 5) => 1143
ann: SELECT id INTO @c FROM k ORDER BY n DESC LIMIT 1 => 1143
CREATE FUNCTION g(i INT) RETURNS INT SQL SECURITY INVOKER RETURN (SELECT COUNT(*) FROM k WHERE id = i AND n > 0)
CREATE PROCEDURE q() SQL SECURITY INVOKER FOR r IN (SELECT id FROM k WHERE n IS NULL) DO DELETE FROM k WHERE id = r.id; END FOR
ann: DELETE FROM f WHERE g(1) = 0 => 1143
ann: CALL q() => 1143
ann: UPDATE k SET c = 'key' WHERE m IN ('ann', 'cy')
ann: UPDATE k SET c = 'null' WHERE m IS NULL
ann: INSERT INTO p SELECT id FROM k JOIN f USING (m) WHERE EXISTS (SELECT * FROM f WHERE f.m = k.m)
SELECT id, n, c FROM k ORDER BY id => [(1, 10, 'key'), (2, 200, ''), (3, None, 'null')]
SELECT * FROM p => [(1,)]
CREATE VIEW big AS SELECT id, c FROM k WHERE n > 150
ann: UPDATE big SET c = 'big'
bob: DELETE FROM k WHERE m IN (SELECT m FROM f) OR n IS NULL
SELECT id, c FROM k => [(2, 'big')]
INSERT INTO k (id, n) VALUES (4, 7)
CREATE VIEW different AS SELECT DISTINCT n FROM k
CREATE VIEW united AS SELECT n FROM k UNION SELECT n FROM k
bob: SELECT (SELECT COUNT(*) FROM different), (SELECT COUNT(*) FROM united) => [(2, 2)]
ann: SELECT COUNT(*) FROM different => 1227
ann: SELECT COUNT(*) FROM united => 1227
"""
PAST = """
REVOKE DECRYPT ON d.* FROM ann
CREATE TABLE e (id INT PRIMARY KEY, n INT, pw VARCHAR(128))
CREATE TABLE p (n INT)
INSERT INTO e VALUES (1, 5, 'pw1'), (2, 6, 'pw2')
SET @t = NOW(6)
ann: SET @t = NOW(6)
ALTER TABLE e MODIFY n INT ENCRYPTED, MODIFY pw VARCHAR(128) HASHED
ann: UPDATE e JOIN e FOR SYSTEM_TIME AS OF @t w USING (id) SET e.n = w.n => 1143
ann: INSERT INTO p SELECT n FROM e FOR SYSTEM_TIME AS OF @t => 1143
ann: SELECT n INTO @x FROM e FOR SYSTEM_TIME AS OF @t WHERE id = 1 => 1143
DELETE FROM e WHERE id = 1
INSERT INTO e SELECT * FROM e FOR SYSTEM_TIME AS OF @t WHERE id = 1
UPDATE e JOIN e FOR SYSTEM_TIME AS OF @t w USING (id) SET e.pw = w.pw WHERE id = 2
SELECT n, pw = CONCAT('pw', id) FROM e ORDER BY id => [(5, 1), (6, 1)]
CREATE TABLE copy AS SELECT id, pw FROM e FOR SYSTEM_TIME AS OF @t
SELECT pw = CONCAT('pw', id) FROM copy => [(1,), (1,)]
"""
JOINS = """
CREATE TABLE t (id INT PRIMARY KEY, sec INT)
INSERT INTO t VALUES (1, 111)
GRANT SELECT (id) ON t TO u
u: SELECT z.sec FROM d.t JOIN (SELECT 111 sec) z USING (sec) => 1143
u: SELECT z.sec FROM (SELECT 111 sec) z NATURAL JOIN d.t => 1143
u: SELECT z.id FROM d.t JOIN (SELECT 1 id) z USING (id) => [(1,)]
"""


def test_a_write_whose_conditions_read_masks_is_refused(story: Story) -> None:
    story.tell(CONDITIONS)


def test_values_from_before_a_column_became_secret(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(story.instance.means.hashing, "cost", Cost(memory_kib=64, passes=1))
    story.tell(PAST)


def test_the_columns_of_using_need_select(story: Story) -> None:
    story.tell(JOINS)


def test_masks_decide_no_order_that_chooses_rows(story: Story) -> None:
    story.tell("""
        CREATE TABLE e (id INT PRIMARY KEY, n INT ENCRYPTED)
        CREATE TABLE x (id INT PRIMARY KEY, s TEXT)
        INSERT INTO e VALUES (1, 10), (2, 30)
        INSERT INTO x (id) VALUES (1), (2), (3)
        CREATE VIEW sorted AS SELECT id FROM e ORDER BY n DESC
        CREATE VIEW top AS SELECT id FROM sorted LIMIT 1
        GRANT SELECT, UPDATE, DELETE ON d.* TO u
        u: USE d
        u: DELETE FROM x WHERE id = (SELECT id FROM (SELECT id, n FROM e UNION ALL SELECT 3, 0 ORDER BY n LIMIT 1) z) => 1143
        u: DELETE FROM x WHERE id = (WITH c AS (SELECT id FROM e ORDER BY n DESC) SELECT id FROM c LIMIT 1) => 1143
        u: UPDATE x SET s = (SELECT GROUP_CONCAT(id) FROM sorted) => 1143
        u: UPDATE x SET s = (SELECT COUNT(*) FROM sorted)
        u: SELECT id FROM top => [(2,)]
        u: DO LAST_INSERT_ID((SELECT MAX(n) FROM e)) => 1143
        CREATE POLICY p ON x USING (id = (SELECT id FROM sorted LIMIT 1))
        ALTER TABLE x ENABLE ROW LEVEL SECURITY
        u: SELECT id FROM x => [(2,)]
    """)
