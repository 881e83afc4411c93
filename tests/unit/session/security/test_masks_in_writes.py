"""A mask never decides what a write does, and the past of a secret column follows today's rules."""

from __future__ import annotations

import pytest

from fauna.access.secrets.hashed_text import Cost
from tests.unit.session.security.stories import Story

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
