"""Access control checks, identical on one shard, on four shards and through a query node.

A line is `account: statement`, or a statement of root.  It must succeed, unless `=>` follows it with an error number or the
rows.
`| node:` gives a query node's answer where it differs.  ann holds ALL on `dp` and `dp_own`; nob holds nothing.
"""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import mysql.connector
import pymysql
import pytest

from fauna.cli import main
from tests.exporting.samples import TABLE, VALUE
from tests.harness import Server, faunadb

SETUP = """
    CREATE DATABASE dp
    CREATE DATABASE dp_own
    CREATE DATABASE dp_far
    USE dp
    GRANT ALL ON dp.* TO dp_ann
    GRANT ALL ON dp_own.* TO dp_ann
    REVOKE DECRYPT ON dp.* FROM dp_ann
    CREATE TABLE o (id INT PRIMARY KEY, owner VARCHAR(40), s VARCHAR(50), n INT, KEY (n), FULLTEXT (s))
    INSERT INTO o VALUES (1, 'dp_ann@%', 'word', 10), (2, 'bob@%', 'BOB', 4242)
    CREATE POLICY t ON o USING (owner = CURRENT_USER())
    ALTER TABLE o ENABLE ROW LEVEL SECURITY
    CREATE TABLE mine AS SELECT 'mine' AS s
    CREATE TABLE dp_far.hid (s VARCHAR(20), code INT, KEY (code))
    INSERT INTO dp_far.hid VALUES ('HIDDEN', 1)
    CREATE SEQUENCE dp_far.sq
    CREATE FUNCTION dp_far.fn() RETURNS TEXT RETURN (SELECT s FROM dp_far.hid)
    CREATE TRIGGER dp_far.guard BEFORE INSERT ON dp_far.hid FOR EACH ROW SET NEW.s = NEW.s
    CREATE PROCEDURE echo(x TEXT) SELECT x
    ann: USE dp
"""
SCRIPTS = {
    "a policy compares -> by JSON value": """
        CREATE TABLE levels (id INT PRIMARY KEY, j JSON)
        INSERT INTO levels VALUES (1, '["secret", 7]'), (2, '["public", 7]'), (3, '["public", "7f"]')
        CREATE POLICY p ON levels USING (j->'$[0]' NOT IN ('secret', 'internal') AND (SELECT j->'$[1]' = 7))
        ALTER TABLE levels ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM levels => [(2,)]
        ALTER TABLE levels RENAME COLUMN j TO k
        ann: SELECT id FROM levels => [(2,)]
        DROP TABLE levels
    """,
    "names that would end a policy's comment in a dump": """
        CREATE USER dp_named
        CREATE POLICY named ON mine TO dp_named USING (TRUE)
        ALTER POLICY named ON mine RENAME TO `p*/` => 1235
        ALTER POLICY named ON mine USING (EXISTS (SELECT 1 FROM o AS `*/`)) => 1235
        RENAME USER dp_named TO `dp_*/` => 1235
        DROP POLICY named ON mine
        DROP USER dp_named
    """,
    "LIKE on a text that is too long for one uninterrupted call": """
        SET plan_all_statements = ON
        SELECT CONCAT(REPEAT('é', 3000000), 'b') LIKE '%e_b%', REPEAT('é', 3000000) LIKE '%e_b%' => [(1, 0)]
        SET plan_all_statements = OFF
    """,
    "LOCK TABLES finds a policy's view behind a temporary table": """
        CREATE VIEW allowed AS SELECT s FROM mine
        CREATE TABLE guarded AS SELECT 'mine' AS s UNION SELECT 'other'
        CREATE POLICY `o's` ON guarded USING (s IN (SELECT s FROM allowed) OR s = 'image/*')
        ALTER TABLE guarded ENABLE ROW LEVEL SECURITY
        ann: CREATE TEMPORARY TABLE allowed AS SELECT 'other' AS s
        ann: LOCK TABLES guarded READ
        ann: SELECT s FROM guarded => [('mine',)]
        ann: UNLOCK TABLES
        ann: DROP TEMPORARY TABLE allowed
        DROP TABLE guarded
        DROP VIEW allowed
    """,
    "long conversions and paddings": """
        ann: SET max_statement_time = 0.3, plan_all_statements = ON
        ann: SELECT LENGTH(CONVERT(REPEAT(X'FF', 15000000) USING utf8mb4)) => 1969
        CREATE TABLE converted (s LONGTEXT CHARSET utf8mb4)
        ann: INSERT IGNORE INTO converted VALUES (REPEAT(X'FF', 15000000)) => 1969
        DROP TABLE converted
        ann: SET max_statement_time = 0, plan_all_statements = OFF
        ann: SELECT LENGTH(SFORMAT('{:900000000}', 1)) => [(None,)]
    """,
    "LOCK TABLES covers the tables of functions in views and policies": """
        CREATE FUNCTION is_mine(x TEXT) RETURNS INT READS SQL DATA RETURN x IN (SELECT s FROM mine)
        CREATE TABLE guarded AS SELECT 'mine' AS s UNION SELECT 'other'
        CREATE VIEW through_function AS SELECT s FROM guarded WHERE is_mine(s)
        ann: LOCK TABLES through_function READ
        ann: SELECT s FROM through_function => [('mine',)]
        ann: UNLOCK TABLES
        CREATE POLICY p ON guarded USING (is_mine(s))
        ALTER TABLE guarded ENABLE ROW LEVEL SECURITY
        ann: LOCK TABLES guarded READ
        ann: SELECT s FROM guarded => [('mine',)]
        ann: UNLOCK TABLES
        DROP VIEW through_function
        DROP TABLE guarded
    """,
    "a column that is too short for a hash": """
        CREATE TABLE short (a TINYTEXT HASHED, b TINYTEXT HASHED, c TINYTEXT CHARSET utf32 HASHED)
        INSERT INTO short VALUES ('x', 'y', 'z')
        ALTER IGNORE TABLE short MODIFY a TINYTEXT CHARSET utf32 HASHED
        ALTER TABLE short CONVERT TO CHARACTER SET utf32
        SELECT a = 'x', b = 'y', c = 'z', c = 'x' FROM short => [(1, 1, 1, 0)]
        DROP TABLE short
    """,
    "a cascade that duplicates a key of a hidden table": """
        CREATE TABLE cascading (id INT PRIMARY KEY, k INT NOT NULL, UNIQUE (k))
        CREATE TABLE dp_far.HIDDEN (k INT PRIMARY KEY, FOREIGN KEY (k) REFERENCES dp.cascading (k) ON UPDATE CASCADE)
        INSERT INTO cascading VALUES (1, 1)
        SET STATEMENT foreign_key_checks = 0 FOR INSERT INTO dp_far.HIDDEN VALUES (1), (2)
        ann: UPDATE cascading SET k = 2 => 1062 | node: 1761
        ann: SHOW WARNINGS
        DROP TABLE dp_far.HIDDEN, cascading
    """,
    "preparing SHOW needs its privileges": """
        ann: PREPARE s FROM 'SHOW COLUMNS FROM dp_far.hid' => 1142
        ann: PREPARE s FROM 'SHOW GRANTS FOR nobody_at_all' => 1044
        ann: PREPARE s FROM 'SHOW COLUMNS FROM mine'
    """,
    "a read-only transaction locks no row": """
        SET TRANSACTION READ ONLY
        BEGIN
        SELECT s FROM mine FOR UPDATE => 1792
        ROLLBACK
    """,
    "a second ORDER BY that would crash MariaDB": """
        (SELECT id FROM o ORDER BY id LIMIT 2) ORDER BY -id * (SELECT SUM(n) FROM o) => [(2,), (1,)]
        CREATE VIEW resorted AS (SELECT n FROM o LIMIT 2) ORDER BY (SELECT -id FROM o x WHERE x.n > 99)
        SELECT COUNT(*) FROM resorted => [(2,)]
        DROP VIEW resorted
    """,
    "arguments that would overflow MariaDB's stack": """
        nob: SELECT ExtractValue('<a/>', CONCAT(REPEAT('(', 100000), '1', REPEAT(')', 100000))) => 1235
        CREATE VIEW nested AS SELECT ST_GeomFromText(CONCAT(REPEAT('GEOMETRYCOLLECTION(', 50000), s, REPEAT(')', 50000))) g FROM mine
        ann: SELECT g FROM nested => [(None,)]
        ann: SELECT ST_AsText(ST_GeomFromText('POINT(1 2)')) FROM mine => [('POINT(1 2)',)]
        DROP VIEW nested
    """,
    "searches that MariaDB would not interrupt": """
        CREATE VIEW lengthy AS SELECT REPEAT('a', 2000000) a, CONCAT('%', LPAD('b%', 1000000, 'a_')) b FROM mine
        ann: SET max_statement_time = 0.3
        ann: SELECT a LIKE b FROM lengthy => 1969
        ann: SELECT REPEAT('a', 2000000) LIKE CONCAT('%', REPEAT('a_', 500000), 'b%') => 1969
        ann: SELECT HEX(CAST('' AS BINARY(1000000))) LIKE CONCAT('%', HEX(CAST('' AS BINARY(500000))), '_b%') => 1969
        ann: SET max_statement_time = 0
        ann: SELECT LOCATE('b', LPAD('b', 3, 'a')) FROM mine => [(3,)]
        DROP VIEW lengthy
    """,
    "grants on system tables": """
        GRANT SELECT (User, Host) ON mysql.user TO dp_nob
        nob: SELECT User FROM mysql.user WHERE User = 'dp_nob' => [('dp_nob',)]
        nob: SELECT authentication_string FROM mysql.user => 1143
        nob: SELECT User FROM mysql.user WHERE authentication_string > '' => 1143
        nob: SELECT * FROM mysql.user => 1142
        GRANT SELECT ON mysql.proc TO dp_nob
        GRANT SELECT ON dp_far.hid TO dp_nob
        nob: SELECT name FROM mysql.proc WHERE db = 'dp_far' => [('fn',)]
        REVOKE ALL PRIVILEGES, GRANT OPTION FROM dp_nob
    """,
    "names that MariaDB resolves differently in a view": """
        GRANT CREATE, CREATE VIEW, SELECT, DROP ON dp_far.v TO dp_ann
        ann: USE dp_far
        ann: CREATE VIEW v AS WITH hid AS (SELECT 1 s) SELECT * FROM (WITH w AS (SELECT s FROM hid) SELECT s FROM w) d
        ann: SELECT * FROM v => [(1,)]
        GRANT SELECT (code) ON dp_far.hid TO dp_ann
        ann: CREATE OR REPLACE VIEW v AS SELECT code AS s FROM hid HAVING (SELECT s) = 'HIDDEN' => 1143
        ann: CREATE OR REPLACE VIEW v AS SELECT code AS s FROM hid GROUP BY code HAVING (SELECT s) = 'HIDDEN'
        ann: SELECT * FROM v => []
        ann: USE dp
        DROP VIEW dp_far.v
        REVOKE SELECT (code) ON dp_far.hid FROM dp_ann
        REVOKE ALL ON dp_far.v FROM dp_ann
    """,
    "creating a routine that exists": """
        GRANT CREATE ROUTINE ON dp_far.* TO dp_ann
        ann: CREATE FUNCTION IF NOT EXISTS dp_far.fn() RETURNS INT RETURN 1
        ann: SELECT dp_far.fn() => 1370
        REVOKE CREATE ROUTINE ON dp_far.* FROM dp_ann
    """,
    "plans of views": """
        CREATE VIEW shown AS SELECT code, RIGHT(s, 1) AS last FROM dp_far.hid
        ann: SELECT * FROM shown => [(1, 'N')]
        ann: EXPLAIN EXTENDED SELECT * FROM shown WHERE code = 1 => 1345
        EXPLAIN SELECT * FROM shown
        DROP VIEW shown
    """,
    "a duplicate key of hidden rows": """
        CREATE TABLE dp_far.pk (a INT, s VARCHAR(20), PRIMARY KEY (a, s))
        INSERT INTO dp_far.pk VALUES (1, 'HIDDEN'), (2, 'HIDDEN')
        CREATE POLICY w ON dp_far.pk FOR UPDATE USING (1)
        ALTER TABLE dp_far.pk ENABLE ROW LEVEL SECURITY
        GRANT SELECT, UPDATE ON dp_far.pk TO dp_ann
        ann: UPDATE dp_far.pk SET a = 5 => 1062
        CREATE TABLE dp_far.child (a INT UNIQUE, s VARCHAR(20), FOREIGN KEY (a, s) REFERENCES dp_far.pk (a, s) ON UPDATE CASCADE)
        UPDATE dp_far.pk SET s = CONCAT(s, a)
        INSERT INTO dp_far.child SELECT * FROM dp_far.pk
        ann: UPDATE dp_far.pk SET a = 5 => 1062 | node: 1761
        DROP TABLE dp_far.child
        REVOKE SELECT, UPDATE ON dp_far.pk FROM dp_ann
        DROP TABLE dp_far.pk
    """,
    "an equality on the policy's column": """
        CREATE TABLE eq (id INT PRIMARY KEY, o INT, s VARCHAR(20), k INT)
        INSERT INTO eq VALUES (1, 1, '1', 1), (2, 2, 'HIDDEN', 1), (4, 3, 'HIDDEN', 1)
        CREATE POLICY p ON eq USING (o = 1)
        ALTER TABLE eq ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM eq WHERE s = 1 AND o = 1 => [(1,)]
        ann: SHOW WARNINGS => []
        ann: SELECT id FROM eq WHERE id = 2 AND s = 1 AND o IN (1) => []
        ann: SHOW WARNINGS => []
        ann: SELECT b.id FROM (SELECT 1 k) a LEFT JOIN eq b ON b.k = a.k JOIN (SELECT 1 k) c ON c.k = b.k WHERE b.s > 0 => [(1,)]
        ann: SHOW WARNINGS => []
        ann: UPDATE eq SET k = 2 WHERE s = 1 AND o = 1
        ann: DELETE FROM eq WHERE s = 7 AND o = 1
        DROP TABLE eq
    """,
    "virtual columns of hidden rows": """
        CREATE TABLE vm (o INT PRIMARY KEY)
        INSERT INTO vm VALUES (1)
        CREATE TABLE vh (id INT PRIMARY KEY, o INT, k INT, s VARCHAR(40), d DATE AS (DATE(s)) VIRTUAL, KEY (k)) COMMENT 'inherited'
        INSERT IGNORE INTO vh (id, o, k, s) VALUES (1, 1, 1, '2020-01-01'), (2, 2, 2, 'HIDDEN')
        CREATE POLICY p ON vh USING (o = 1)
        ALTER TABLE vh ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM vh WHERE k = 1 OR (id = 2 AND d > '2000-01-01') => [(1,)]
        ann: SHOW WARNINGS => []
        ALTER POLICY p ON vh USING (EXISTS (SELECT 1 FROM vm WHERE vm.o = vh.o))
        ann: SELECT x.id, y.d IS NULL FROM vh x JOIN vh y ON x.s = y.s => [(1, 0)]
        ann: SHOW WARNINGS
        DROP TABLE vh, vm
    """,
    "a password that would take too long to hash": f"""
        ALTER USER dp_nob IDENTIFIED WITH caching_sha2_password BY '{"a" * 100_000}' => 1819
    """,
    "the type of a column without a privilege": """
        GRANT SELECT (code) ON dp_far.hid TO dp_ann
        ann: BEGIN NOT ATOMIC DECLARE v TYPE OF dp_far.hid.code; END
        ann: BEGIN NOT ATOMIC DECLARE v TYPE OF dp_far.hid.s; END => 1143
        ann: BEGIN NOT ATOMIC DECLARE v ROW TYPE OF dp_far.hid; END => 1143
        REVOKE SELECT (code) ON dp_far.hid FROM dp_ann
    """,
    "ALL and ANY over a policy with a subquery": """
        CREATE TABLE q (id INT PRIMARY KEY, s VARCHAR(40))
        INSERT INTO q VALUES (1, '1'), (2, 'HIDDEN')
        CREATE TABLE acl AS SELECT 1 AS id
        CREATE POLICY p ON q USING (NOT EXISTS (SELECT 1 FROM acl WHERE acl.id = q.id - 1))
        ALTER TABLE q ENABLE ROW LEVEL SECURITY
        ann: SELECT 5 > ALL (SELECT s + 0 FROM q), 5 < ANY (SELECT s FROM q) => [(1, 0)]
        ann: SHOW WARNINGS => []
        ann: SELECT id FROM acl WHERE id >= ALL (SELECT s + 0 FROM q WHERE q.id >= acl.id) => [(1,)]
        ann: SHOW WARNINGS => []
        DROP TABLE q, acl
    """,
    "a virtual column of hidden rows": """
        CREATE TABLE q (id INT PRIMARY KEY, s VARCHAR(40), n INT AS (s + 0) VIRTUAL) COMMENT 'inherited'
        INSERT IGNORE INTO q (id, s) VALUES (1, '1'), (2, 'HIDDEN')
        CREATE TABLE acl AS SELECT 1 AS id
        CREATE POLICY p ON q USING (NOT EXISTS (SELECT 1 FROM acl WHERE acl.id = q.id - 1))
        ALTER TABLE q ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM q WHERE n = 1 => [(1,)]
        ann: SHOW WARNINGS => []
        ann: SELECT id FROM (SELECT * FROM q) d WHERE n = 1 => [(1,)]
        ann: SHOW WARNINGS => []
        ann: UPDATE q SET s = '1' WHERE n = 0
        DROP TABLE q, acl
    """,
    "a duplicate that a cascade causes": """
        CREATE TABLE dp_far.parent (id INT PRIMARY KEY, s VARCHAR(20))
        INSERT INTO dp_far.parent VALUES (1, 'HIDDEN')
        CREATE TABLE child (p INT, s VARCHAR(20), FOREIGN KEY (p) REFERENCES dp_far.parent (id) ON UPDATE CASCADE, UNIQUE (p, s))
        SET STATEMENT foreign_key_checks = 0 FOR INSERT INTO child VALUES (1, ''), (5, '')
        GRANT UPDATE (id) ON dp_far.parent TO dp_ann
        ann: UPDATE dp_far.parent SET id = 5 => 1062 | node: 1761
        REVOKE UPDATE (id) ON dp_far.parent FROM dp_ann
        DROP TABLE child, dp_far.parent
    """,
    "a role that a policy names": """
        CREATE ROLE dp_limited
        CREATE POLICY limited ON o AS RESTRICTIVE TO dp_limited USING (n < 0)
        CREATE OR REPLACE ROLE dp_limited => 1396
        DELETE FROM mysql.global_priv WHERE user = 'dp_limited' => 1396
        DROP POLICY limited ON o
        DROP ROLE dp_limited
    """,
    "a join that hides the updated row": """
        CREATE TABLE moved AS SELECT 1 AS id, 1 AS o
        CREATE POLICY s ON moved FOR SELECT USING (o = 1)
        CREATE POLICY u ON moved FOR UPDATE USING (TRUE)
        ALTER TABLE moved ENABLE ROW LEVEL SECURITY
        ann: UPDATE moved JOIN mine ON moved.id = 1 SET o = 2 => 1369
        DROP TABLE moved
    """,
    "a column's name in another case": """
        CREATE TABLE dp_far.c AS SELECT 1 AS id, 2 AS x
        GRANT SELECT (x) ON dp_far.c TO dp_ann
        ALTER TABLE dp_far.c RENAME COLUMN x TO X
        ann: SELECT x FROM dp_far.c => [(2,)]
        GRANT SELECT (x) ON dp_far.c TO dp_ann
        REVOKE SELECT (x) ON dp_far.c FROM dp_ann
        ann: SELECT x FROM dp_far.c => 1142
        DROP TABLE dp_far.c
    """,
    "maintenance of partitions": """
        CREATE TABLE dp_far.pt (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (5))
        GRANT SELECT, INSERT ON dp_far.pt TO dp_ann
        ann: ALTER TABLE dp_far.pt ANALYZE PARTITION p0
        ann: ALTER TABLE dp_far.pt TRUNCATE PARTITION p0 => 1142
        GRANT DROP ON dp_far.pt TO dp_ann
        ann: ALTER TABLE dp_far.pt TRUNCATE PARTITION p0
        ann: ALTER TABLE dp_far.pt DROP PARTITION p0 => 1142
        REVOKE SELECT, INSERT, DROP ON dp_far.pt FROM dp_ann
        DROP TABLE dp_far.pt
    """,
    "table locks through views": """
        CREATE SQL SECURITY INVOKER VIEW as_reader AS SELECT code FROM dp_far.hid
        CREATE VIEW as_root AS SELECT code FROM dp_far.hid
        GRANT SELECT ON dp_far.hid TO dp_ann
        ann: CREATE VIEW as_ann AS SELECT code FROM dp_far.hid
        ann: LOCK TABLES as_reader WRITE => 1356
        ann: LOCK TABLES as_ann WRITE => 1356
        ann: LOCK TABLES as_root WRITE
        ann: UNLOCK TABLES
        REVOKE SELECT ON dp_far.hid FROM dp_ann
        DROP VIEW as_reader, as_root, as_ann
    """,
    "a hashed column for old rows": """
        CREATE TABLE old AS SELECT 1 AS id
        ALTER TABLE old ADD pw VARCHAR(200) HASHED NOT NULL => [] | node: 1235
        SELECT COUNT(*) FROM old WHERE pw = '' => [(0,)] | node: 1054
        DROP TABLE old
    """,
    "hashes through views": """
        CREATE TABLE dp_own.logins (id INT PRIMARY KEY, pw VARCHAR(200) HASHED)
        CREATE TABLE logins LIKE dp_own.logins
        INSERT INTO dp_own.logins VALUES (1, 'a')
        INSERT INTO logins VALUES (2, 'b')
        CREATE VIEW readable AS SELECT * FROM dp_own.logins
        CREATE VIEW dp_own.masked AS SELECT * FROM dp.logins
        ann: CREATE TABLE dp_own.seen (id INT, pw VARCHAR(200))
        ann: INSERT INTO dp_own.seen SELECT * FROM (SELECT * FROM readable) AS d
        ann: INSERT INTO dp_own.seen SELECT * FROM dp_own.masked => 1143
        ann: INSERT INTO dp_own.seen SELECT * FROM (SELECT * FROM readable UNION ALL SELECT * FROM logins) AS d => 1143
        SELECT DISTINCT id, LEFT(pw, 7) FROM dp_own.seen ORDER BY id => [(1, '$argon2')]
        CREATE DEFINER = dp_ann VIEW of_ann AS SELECT * FROM logins
        SELECT id FROM of_ann WHERE dp_far.fn() > '' => [(2,)]
        DROP VIEW readable, dp_own.masked, of_ann
        DROP TABLE logins, dp_own.logins, dp_own.seen
    """,
    "upserts under a policy with a subquery": """
        CREATE TABLE members (id INT PRIMARY KEY)
        CREATE TABLE counts (id INT PRIMARY KEY, member INT, n INT)
        INSERT INTO members VALUES (1), (2), (3), (4)
        INSERT INTO counts VALUES (11, 1, 0), (12, 2, 0), (13, 3, 0), (19, 9, 0)
        CREATE POLICY p ON counts USING (member IN (SELECT id FROM members))
        ALTER TABLE counts ENABLE ROW LEVEL SECURITY
        ann: INSERT INTO counts VALUES (11, 1, 0), (12, 1, 0), (13, 1, 0), (14, 4, 0) ON DUPLICATE KEY UPDATE n = n + 1
        ann: INSERT INTO counts VALUES (11, 1, 0), (19, 1, 0) ON DUPLICATE KEY UPDATE n = n + 1 => 1369
        ann: INSERT INTO counts VALUES (11, 1, 0) ON DUPLICATE KEY UPDATE member = 9 => 1369
        SELECT * FROM counts ORDER BY id => [(11, 1, 1), (12, 2, 1), (13, 3, 1), (14, 4, 0), (19, 9, 0)]
        DROP TABLE counts, members
    """,
    "a dumped DECRYPT grant": """
        CREATE TABLE pins (id INT PRIMARY KEY, pin VARCHAR(200) HASHED)
        INSERT INTO pins VALUES (1, 'a')
        ann: /*!999999 GRANT DECRYPT ON `dp`.`pins` TO `dp_ann`@`%` */ => 1142
        /*!999999 GRANT DECRYPT (`pin`) ON `dp`.`pins` TO `dp_ann`@`%` */
        ann: CREATE TEMPORARY TABLE seen (pin TEXT)
        ann: INSERT INTO seen SELECT pin FROM pins
        ann: SELECT LEFT(pin, 7) FROM seen => [('$argon2',)]
        ann: DROP TABLE seen
        REVOKE DECRYPT (pin) ON pins FROM dp_ann
        DROP TABLE pins
    """,
    "a quoted name in a change stream": """
        ann: CALL fauna.changes('now', 1, 0, '`dp`.`mine`') | node: 1235
        ann: CALL fauna.changes('now', 1, 0, '`dp_far`.hid') => 1142
    """,
    "date modes in a policy": """
        CREATE TABLE dated (id INT PRIMARY KEY, s VARCHAR(10))
        INSERT INTO dated VALUES (1, '2020-02-28'), (2, '2020-02-30')
        CREATE POLICY p ON dated USING (CAST(s AS DATE) IS NOT NULL)
        ALTER TABLE dated ENABLE ROW LEVEL SECURITY
        ann: SET STATEMENT sql_mode = 'ALLOW_INVALID_DATES' FOR SELECT id FROM dated => [(1,)]
        DROP TABLE dated
    """,
    "names in a policy": """
        CREATE TABLE docs (id INT PRIMARY KEY, n INT)
        INSERT INTO docs VALUES (1, 10), (2, 20)
        CREATE POLICY p ON docs USING (EXISTS (SELECT 1 FROM o m WHERE m.n = docs.n))
        ALTER TABLE docs ENABLE ROW LEVEL SECURITY
        RENAME TABLE docs TO m, m TO docs => 1828
        ann: SELECT id FROM docs => [(1,)]
        DROP TABLE docs
    """,
    "the mask of a hash": """
        CREATE TABLE pws (id INT PRIMARY KEY, pw TEXT HASHED)
        INSERT INTO pws VALUES (1, 'pw')
        ann: SET STATEMENT mask_secrets = OFF FOR SELECT pw FROM pws => 1227
        DROP TABLE pws
    """,
    "the hidden row key": """
        ann: SELECT (SELECT fauna_row FROM mine) FROM (SELECT 42 AS fauna_row) x => [(42,)]
    """,
    "the reader's mode in a view": r"""
        CREATE VIEW open_rows AS SELECT s FROM (SELECT 'pub' AS s UNION SELECT 'hr_pay') x WHERE s NOT LIKE 'hr\_%'
        ann: SET STATEMENT sql_mode = 'NO_BACKSLASH_ESCAPES' FOR SELECT s, @unset FROM open_rows => [('pub', None)]
        DROP VIEW open_rows
    """,
    "comments": """
        ann: BEGIN
        ann: UPDATE o SET n = 2 # note
        ann: UPDATE o SET n = 0--/**/1 WHERE id = 9
        ann: SELECT n FROM o => [(2,)]
        ann: DELETE FROM o -- tidy up
        ann: SELECT ROW_COUNT() => [(1,)]
        ann: ROLLBACK
        ann: SELECT s FROM mine /*!101116 UNION SELECT s FROM dp_far.hid */ => [('mine',)]
        ann: SET sql_mode = (SELECT 'NO_BACKSLASH_ESCAPES')
        ann: SELECT 'a\\' UNION SELECT s FROM dp_far.hid -- ' => 1142
        ann: SET sql_mode = DEFAULT
    """,
    "alter view keeps what it omits": """
        CREATE SQL SECURITY INVOKER VIEW invoked AS SELECT id FROM o
        CREATE DEFINER = dp_ann VIEW hers AS SELECT id FROM o
        CREATE VIEW roots AS SELECT s FROM mine
        ALTER VIEW invoked AS SELECT id, n FROM o
        ALTER VIEW hers AS SELECT id, n FROM o
        ann: SELECT * FROM invoked => [(1, 10)]
        ann: SELECT * FROM hers => [(1, 10)]
        ann: ALTER VIEW roots AS SELECT s FROM dp_far.hid => 1227
        ann: CREATE VIEW own AS SELECT s FROM mine
        ann: ALTER VIEW own AS SELECT s, 1 AS one FROM mine
        ALTER SQL SECURITY DEFINER VIEW invoked AS SELECT id FROM o
        ann: SELECT COUNT(*) FROM invoked => [(2,)]
    """,
    "roles of public": """
        CREATE ROLE dp_everybody
        CREATE POLICY none ON o AS RESTRICTIVE TO dp_everybody USING (id > 1)
        ann: SELECT id FROM o => [(1,)]
        GRANT dp_everybody TO PUBLIC
        ann: SELECT id FROM o => []
        DROP POLICY none ON o
        DROP ROLE dp_everybody
    """,
    "names that MariaDB takes for others": """
        ann: CREATE VIEW `#mysql50#z` AS SELECT * FROM mine => [] | node: 1103
        ann: CREATE TABLE unmoved (a INT)
        ann: RENAME TABLE unmoved TO `#mysql50#y` => [] | node: 1103
        CREATE DATABASE `#mysql50#dp_x` => [] | node: 1102
        DROP DATABASE IF EXISTS `#mysql50#dp_x`
    """,
    "a view stays in its database": """
        CREATE VIEW dp_own.v AS SELECT 1 AS a
        ann: RENAME TABLE dp_own.v TO dp.v => 1450
        ann: RENAME TABLE dp_own.v TO dp_own.w
    """,
    "a role that is not active": """
        CREATE ROLE dp_reader
        GRANT dp_reader TO dp_ann
        CREATE TABLE hashes (id INT PRIMARY KEY, h VARCHAR(200) HASHED)
        CREATE TABLE copied LIKE hashes
        GRANT DECRYPT ON dp.copied TO dp_reader
        ann: INSERT INTO copied SELECT * FROM hashes => 1143
        ann: DROP TABLE copied
        ann: RENAME TABLE hashes TO copied => 1143
        ann: ALTER TABLE hashes RENAME TO copied => 1143
        DROP ROLE dp_reader
    """,
    "a revoked role": """
        CREATE ROLE dp_former
        GRANT dp_former TO dp_ann
        ann: SET ROLE dp_former
        ann: SELECT CURRENT_ROLE() => [('dp_former',)]
        REVOKE dp_former FROM dp_ann
        ann: SELECT CURRENT_ROLE() => [(None,)]
        ann: CREATE DEFINER = CURRENT_ROLE VIEW dp_own.as_role AS SELECT 1 => 1446
        ann: CREATE DEFINER = dp_former VIEW dp_own.as_role AS SELECT 1 => 1227
        DROP ROLE dp_former
    """,
    "warnings of a policy": """
        CREATE TABLE coded (id INT PRIMARY KEY, g VARCHAR(20), n INT)
        INSERT INTO coded VALUES (1, '1', 0), (2, 'HIDDEN', 0), (3, '1', 0)
        CREATE POLICY p ON coded USING (g = 1 AND INET_ATON(g) IS NOT NULL)
        ALTER TABLE coded ENABLE ROW LEVEL SECURITY
        ann: SELECT id FROM coded ORDER BY id => [(1,), (3,)]
        ann: SHOW WARNINGS => []
        ann: UPDATE coded SET n = 1
        ann: SHOW WARNINGS => []
        ann: UPDATE coded SET n = CONCAT(n, 'x') + 0 => 1292
        ann: SELECT SUM(CONCAT(id, 'x')) FROM coded => [(4.0,)]
        ann: SELECT @@warning_count => [(2,)]
        ann: UPDATE coded SET g = 1 + CONCAT(n, 'x') * 0 => 1292
        ann: UPDATE coded SET g = 1 + CONCAT(n, 'x') * RAND() * 0 => 1292
        ann: UPDATE coded SET g = '2' => 1369
    """,
    "settings of the reader": """
        CREATE TABLE days (id INT PRIMARY KEY, d DATE)
        INSERT INTO days VALUES (1, '2024-01-02'), (2, '2024-01-03'), (3, '2024-01-07'), (4, '2024-01-04')
        CREATE FUNCTION day_of(d DATE) RETURNS TEXT RETURN DAYNAME(d)
        CREATE POLICY p ON days USING (DAYNAME(d) <> 'Tuesday' AND day_of(d) <> 'Wednesday' AND WEEK(d) = 0)
        ALTER TABLE days ENABLE ROW LEVEL SECURITY
        ann: SET lc_time_names = 'de_DE', default_week_format = 3
        ann: SELECT id, DAYNAME(d) FROM days => [(4, 'Donnerstag')]
        ALTER POLICY p ON days USING (NOT FIND_IN_SET(id, (SELECT GROUP_CONCAT(n) FROM (SELECT 1 n UNION SELECT 2 UNION SELECT 3) x)))
        ann: SELECT id FROM days => [(4,)]
        ann: SET group_concat_max_len = 4
        ann: SELECT id FROM days => 1356
        ALTER POLICY p ON days USING (id NOT IN (WITH RECURSIVE c (i) AS (SELECT 1 UNION SELECT i + 1 FROM c WHERE i < 3) SELECT i FROM c))
        ann: SELECT id FROM days => [(4,)]
        ann: SET max_recursive_iterations = 1
        ann: SELECT id FROM days => 1356
        ann: SET lc_time_names = DEFAULT, default_week_format = DEFAULT
        ann: SET group_concat_max_len = DEFAULT, max_recursive_iterations = DEFAULT
    """,
    "dot before a table": """
        ann: SELECT id FROM .o => [(1,)]
        ann: INSERT INTO .o VALUES (3, 'bob@%', '', 0) => 1369
    """,
    "no privileges": """
        nob: EXECUTE IMMEDIATE (SELECT s FROM dp_far.hid) => 1142
        nob: PREPARE st FROM (SELECT s FROM dp_far.hid) => 1142
        nob: EXECUTE IMMEDIATE dp_far.fn() => 1370
        nob: SET @a = dp_far.fn() => 1370
        nob: DROP TRIGGER dp_far.guard => 1142
        nob: DROP TRIGGER dp_far.nothing => 1142
        nob: SELECT * FROM t => 1046
        nob: SELECT dp_far.nothing() => 1370
        ann: CALL echo((SELECT s FROM dp_far.hid)) => 1142
        ann: CALL echo(dp_far.fn()) => 1370
        ann: CALL echo(NEXTVAL(dp_far.sq)) => 1142
        ann: ALTER TABLE mine ADD n INT DEFAULT NEXTVAL(dp_far.sq) => 1142
        ann: BEGIN NOT ATOMIC DECLARE x TYPE OF dp_far.hid.s; END => 1142
        ann: CREATE FUNCTION dp_own.f() RETURNS TEXT RETURN (SELECT s FROM dp_far.hid)
        SELECT dp_own.f() => 1142
    """,
    "ALTER TABLE": """
        CREATE TABLE ids (id INT PRIMARY KEY)
        ALTER TABLE ids ENABLE ROW LEVEL SECURITY
        ann: CREATE TABLE dp_own.px (id INT PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (10))
        ann: ALTER TABLE dp_own.px EXCHANGE PARTITION p0 WITH TABLE ids => 1142
        ann: ALTER TABLE dp_own.px CONVERT TABLE ids TO PARTITION p1 VALUES LESS THAN (20) => 1142
        ann: ALTER TABLE o DROP s => 1142
        ann: ALTER TABLE o ADD CHECK (n < 100) => 1142
        ann: CREATE UNIQUE INDEX u ON o (s) => 1142
    """,
    "partitions, blocks and searches": """
        CREATE TABLE a (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2
        INSERT INTO a VALUES (1), (2)
        CREATE POLICY t ON a USING (id = 1)
        ALTER TABLE a ENABLE ROW LEVEL SECURITY
        ann: SELECT * FROM a => [(1,)]
        BEGIN NOT ATOMIC SELECT COUNT(*) FROM mine; END => [(1,)]
        ann: SELECT id FROM o WHERE MATCH (s) AGAINST ('word BOB') => [(1,)]
        ann: ANALYZE SELECT * FROM o WHERE n = 4242 => 1142
    """,
    "column grants and CHECKSUM TABLE": """
        CREATE TABLE none_seen AS SELECT 1 AS id
        ALTER TABLE none_seen ENABLE ROW LEVEL SECURITY
        ann: CHECKSUM TABLE none_seen => [('dp.none_seen', 0)]
        ann: CHECKSUM TABLE mine
        nob: CHECKSUM TABLE dp_far.hid => 1142
        GRANT SELECT (s), INSERT (s) ON dp_far.hid TO dp_ann
        ann: CHECKSUM TABLE dp_far.hid => 1143
        ann: SELECT EXISTS (SELECT * FROM dp_far.hid) => [(1,)]
        ann: INSERT INTO dp_far.hid (s) VALUES (code) => 1143
        ann: CREATE TABLE dp_own.child (a INT, FOREIGN KEY (a) REFERENCES dp_far.hid (code)) => 1143
        GRANT SELECT (code) ON dp_far.hid TO dp_ann
        ann: CHECKSUM TABLE dp_far.hid
        REVOKE SELECT (s, code), INSERT (s) ON dp_far.hid FROM dp_ann
    """,
    "names that MariaDB could read otherwise": """
        CREATE TABLE dp_far.`größe` AS SELECT 'HIDDEN' AS s
        CREATE TABLE dp_far.part AS SELECT 1 AS id, 'HIDDEN' AS s
        CREATE TABLE dp_far.sizes AS SELECT 1 AS id, 'HIDDEN' AS `maß`
        GRANT SELECT (id) ON dp_far.part TO dp_ann
        GRANT SELECT (id) ON dp_far.sizes TO dp_ann
        ann: USE dp_far
        ann: WITH `gröẞe` AS (SELECT 1 AS s) SELECT * FROM `größe` => [(1,)]
        ann: SELECT (SELECT `maß` FROM (SELECT 1 AS `maẞ`) AS d) FROM sizes => [(1,)]
        ann: SELECT (SELECT s FROM (SELECT 's') AS d) FROM part => [('s',)]
        ann: SELECT (SELECT s FROM (SELECT 'x') AS d) FROM part => 1143
        ann: SELECT (SELECT s FROM (SELECT 1 AS 's') AS d) FROM part => [(1,)]
        ann: SELECT (SELECT s FROM (SELECT 1 AS 'x') AS d) FROM part => 1143
        ann: SELECT id FROM part NATURAL JOIN (SELECT 'HIDDEN' AS 'x') AS d => [(1,)]
        ann: SELECT id FROM part NATURAL JOIN (SELECT 'HIDDEN' AS 's') AS d => 1143
        ann: USE dp
        REVOKE SELECT (id) ON dp_far.part FROM dp_ann
        REVOKE SELECT (id) ON dp_far.sizes FROM dp_ann
    """,
    "routines and views of other accounts": """
        ann: CREATE PROCEDURE dp_own.run(q TEXT) EXECUTE IMMEDIATE q
        CALL dp_own.run('SELECT s FROM dp_far.hid') => 1142
        ann: CREATE FUNCTION dp_own.g() RETURNS TEXT SQL SECURITY INVOKER RETURN (SELECT s FROM dp_far.hid)
        ann: CREATE VIEW dp_own.v AS SELECT dp_own.g() AS s
        SELECT * FROM dp_own.v => 1356
    """,
    "triggers": """
        CREATE TRIGGER k BEFORE INSERT ON o FOR EACH ROW SET NEW.id = NEW.id + 1
        ann: REPLACE INTO o VALUES (1, 'dp_ann@%', 'over', 0) => 1369
        DROP TRIGGER k
    """,
    "secrets and the past": """
        CREATE TABLE usr (id INT PRIMARY KEY, pw VARCHAR(200) HASHED)
        ann: ALTER TABLE usr ADD x TEXT DEFAULT (pw) => 1235
        ann: CALL fauna.shred('dp.o', 2) => 1142
        ann: SELECT id FROM o FOR SYSTEM_TIME AS OF NOW(6) => [(1,)] | node: 1235
        ann: FLASHBACK TABLE o TO TIMESTAMP NOW(6) => 1142 | node: 1235
        ann: CALL fauna.history('dp.o', 2) => 1032 | node: 1235
    """,
    "limits": """
        ann: SELECT CONCAT(REPEAT('a', 36), s, '!') REGEXP '^([a-z0-9]+[._-]?)+@[a-z]+[.][a-z]+$' FROM mine => [(0,)]
        ann: SELECT CONCAT(REPEAT('a', 40), USER(), '!') REGEXP '^([a-z0-9]+[._-]?)+@[a-z]+[.][a-z]+$' => [(0,)]
        ann: SELECT JSON_SEARCH(JSON_ARRAY(REPEAT('a', 200)), 'one', '%a%a%a%a%a%a%a%a%a%a%b') FROM mine => [(None,)]
        ann: SELECT LENGTH(GROUP_CONCAT(REPEAT(o.s, 300000))) FROM o, mine => [(1048576,)]
        ann: SELECT JSON_CONTAINS(a, a) FROM (SELECT CONCAT('[', REPEAT('1,', 2000), '2]') AS a FROM mine) AS d => [(1,)]
        ann: SET max_allowed_packet = 1 << 30 => 1227
        ann: SET max_allowed_packet = 1024 => 1227
        ann: SET STATEMENT max_allowed_packet = 1024 FOR SELECT * FROM o => 1227
        BEGIN
        INSERT INTO mine VALUES ('open')
        ann: SET max_statement_time = 0.3
        ann: LOCK TABLES mine WRITE => 1969
        ann: SET max_statement_time = 0
        ROLLBACK
        SELECT GET_LOCK('held', 0) => [(1,)]
        ann: SET STATEMENT max_statement_time = 0.05 FOR SELECT GET_LOCK('held', 3000) => [(None,)]
        SELECT RELEASE_LOCK('held') => [(1,)]
        ann: CREATE TABLE p (a INT) PARTITION BY HASH (a) PARTITIONS 100000000 => 1499
        ann: SET STATEMENT max_statement_time = 0.01 FOR SELECT COUNT(*) FROM mine WHERE SLEEP(9) + SLEEP(9) = 0 => 1969
    """,
    "large values": """
        ann: SELECT LENGTH(CONCAT(REPEAT('x', 40000000), REPEAT('y', 40000000))) FROM mine => [(None,)]
        ann: SELECT LENGTH(CAST(s AS BINARY(4000000000))) <= @@max_allowed_packet IS NOT FALSE FROM mine => [(1,)]
    """,
}
_LINE = re.compile(r"(?:(ann|nob): )?(.*?)(?: => (.*?))?(?: \| node: (.*))?")


class Deployment:
    def __init__(self, server: Server, stack: ExitStack, *, is_node: bool) -> None:
        self.server = server
        self._is_node = is_node
        self._links = {None: stack.enter_context(server.connect())}
        for name in ("ann", "nob"):
            server.query(f"CREATE USER dp_{name} IDENTIFIED VIA mysql_native_password USING PASSWORD('pw')")
            self._links[name] = stack.enter_context(server.connect(user=f"dp_{name}", password="pw"))

    def answer(self, account: str | None, text: str) -> object:
        try:
            with self._links[account].cursor() as cursor:
                cursor.execute(text)
                rows = list(cursor.fetchall())
                assert text != "SHOW WARNINGS" or "HIDDEN" not in str(rows)
                return rows
        except pymysql.MySQLError as problem:
            assert "HIDDEN" not in str(problem) and "BOB" not in str(problem)
            return problem.args[0]

    def tell(self, script: str) -> None:
        wrong = []
        for line in filter(None, map(str.strip, script.splitlines())):
            match = _LINE.fullmatch(line)
            assert match is not None
            found, expected = self.answer(match[1], match[2]), self._is_node and match[4] or match[3]
            if isinstance(found, int) if expected is None else found != ast.literal_eval(expected):
                wrong.append(f"{line}: {found}")
        assert not wrong, "\n".join(wrong)


@pytest.fixture(scope="module", params=[pytest.param("one shard", marks=pytest.mark.long), "four shards", "query node"])
def deployment(request: pytest.FixtureRequest) -> Iterator[Deployment]:
    with ExitStack() as stack:
        if request.param == "query node":
            cluster = request.getfixturevalue("_cluster")
            cluster.forget_other_nodes()
            server = cluster.node
        else:
            server = stack.enter_context(faunadb.start("--shards", "4" if request.param == "four shards" else "1"))
        found = Deployment(server, stack, is_node=request.param == "query node")
        found.tell(SETUP)
        yield found
        found.tell("DROP DATABASE dp \n DROP DATABASE dp_own \n DROP DATABASE dp_far \n DROP USER dp_ann, dp_nob")


@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.long] * (name == "large values")) for name in SCRIPTS])
def test_script(deployment: Deployment, name: str) -> None:
    deployment.tell(SCRIPTS[name])
    deployment.tell("SELECT * FROM o WHERE id > 1 => [(2, 'bob@%', 'BOB', 4242)] \n SELECT s FROM dp_far.hid => [('HIDDEN',)]")


def test_a_syntax_error_does_not_depend_on_hidden_names(deployment: Deployment) -> None:
    deployment.tell("CREATE TABLE dp_far.vault (pin TEXT HASHED)")
    with deployment.server.connect(user="dp_nob", password="pw") as connection:
        for name in ("vault", "pin", "absent"):
            with pytest.raises(pymysql.MySQLError, match=f"{name} '<secret>'"):
                connection.cursor().execute(f"SELECT ) {name} 'hunter2'")
    deployment.tell("DROP TABLE dp_far.vault")


def test_a_prepared_statement_can_be_reset_after_a_refusal(deployment: Deployment) -> None:
    server = deployment.server
    options = {"host": server.host, "port": server.port, "user": "dp_nob", "password": "pw", "autocommit": True}
    query = "SELECT s FROM dp.mine WHERE s = ?"
    with mysql.connector.connect(**options, use_pure=True) as connection, connection.cursor(prepared=True) as cursor:
        for _ in range(2):
            deployment.tell("GRANT SELECT ON mine TO dp_nob")
            cursor.execute(query, ("mine",))  # the driver resets the statement before each execution
            assert cursor.fetchall() == [("mine",)]
            deployment.tell("REVOKE SELECT ON mine FROM dp_nob")
            with pytest.raises(mysql.connector.Error, match="1142"):
                cursor.execute(query, ("mine",))


def test_the_time_limit_covers_the_parsing_of_a_long_write(deployment: Deployment) -> None:
    terms = ", ".join([f"CONCAT('{number}')" for number in range(60_000)])
    with deployment.server.connect(database="dp") as connection, connection.cursor() as cursor:
        cursor.execute("SET max_statement_time = 0.2")
        with pytest.raises(pymysql.MySQLError, match="1969"):
            cursor.execute(f"DELETE FROM mine WHERE s NOT IN ({terms})")
        assert cursor.execute("SELECT s FROM mine") == 1


def test_an_export_takes_names_for_text(deployment: Deployment, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    server = deployment.server
    deployment.tell(f"""
        CREATE DATABASE dp_text
        CREATE FUNCTION dp_text.ran() RETURNS INT BEGIN SIGNAL SQLSTATE '45000'; RETURN 1; END
        CREATE TABLE dp_text.`{TABLE}` (`=1+1` INT PRIMARY KEY, `a;=1+1` TEXT)
        INSERT INTO dp_text.`{TABLE}` VALUES (1, _utf8mb4 X'{VALUE.encode().hex()}')
    """)
    export = ["export", "--uri", f"mysql://root:{server.password}@{server.host}:{server.port}/dp_text"]
    umask = os.umask(0o022)
    try:
        assert main([*export, "-o", f"{tmp_path}/all.sql"]) == main([*export, TABLE]) == 0
    finally:
        os.umask(umask)
        deployment.tell("DROP DATABASE dp_text")
    assert capfd.readouterr().out.splitlines()[1].startswith('\'=1+1,"a;=1+1"')
    assert (tmp_path / "all.sql").stat().st_mode & 0o077 == 0
    assert f"INSERT INTO `{TABLE}`" in (tmp_path / "all.sql").read_text()
