"""The account, role and names that count inside views, policies, routines and triggers."""

from __future__ import annotations

from tests.unit.session.security.stories import Story


def test_temporary_tables_do_not_stand_in_for_those_of_policies_and_views(story: Story) -> None:
    story.tell("""
        CREATE TABLE members (login VARCHAR(40), tenant INT)
        INSERT INTO members VALUES ('ann@%', 1), ('bob@%', 2)
        CREATE FUNCTION tenant_of(who TEXT) RETURNS INT RETURN (SELECT MAX(tenant) FROM members WHERE login = who)
        CREATE TABLE doc (tenant INT, n INT)
        INSERT INTO doc VALUES (1, 10), (2, 20)
        CREATE TABLE doc2 AS SELECT * FROM doc
        CREATE POLICY t ON doc USING (tenant IN (SELECT tenant FROM members WHERE login = CURRENT_USER()))
        CREATE POLICY t ON doc2 USING (tenant = tenant_of(CURRENT_USER()))
        ALTER TABLE doc ENABLE ROW LEVEL SECURITY
        ALTER TABLE doc2 ENABLE ROW LEVEL SECURITY
        CREATE VIEW joined AS SELECT n FROM doc JOIN members USING (tenant) WHERE login = 'ann@%'
        CREATE VIEW called AS SELECT n FROM doc WHERE tenant = tenant_of('ann@%')
        ann: CREATE TEMPORARY TABLE members (login VARCHAR(40), tenant INT)
        ann: INSERT INTO members VALUES ('ann@%', 2)
        ann: SELECT tenant_of('ann@%') => [(2,)]
        ann: SELECT n FROM doc => [(10,)]
        ann: SELECT n FROM doc2 => [(10,)]
        ann: SELECT n FROM joined => [(10,)]
        ann: SELECT n FROM called => [(10,)]
        ann: SELECT tenant_of('ann@%'), n, tenant_of('ann@%') FROM doc2 => [(2, 10, 2)]
        ann: UPDATE doc2 SET n = n + 1
        ann: INSERT INTO doc2 VALUES (2, 0) => 1369
        ann: SELECT tenant FROM members => [(2,)]
        SELECT n FROM doc2 ORDER BY n => [(11,), (20,)]
        SET @then = NOW(6)
        ann2: SET system_versioning_asof = NOW(6)
        UPDATE members SET tenant = 3 - tenant
        ann2: SELECT n FROM doc2 => [(20,)]
        ann2: SELECT tenant_of('ann@%') => [(2,)]
        ann2: SELECT login, tenant_of(login) FROM members WHERE tenant = 1 => [('ann@%', 2)]
    """)


def test_a_procedure_acts_as_its_definer(story: Story) -> None:
    story.tell("""
        CREATE TABLE doc (s TEXT)
        CREATE ROLE admins, mine
        GRANT mine TO w
        SET ROLE admins
        w: CREATE PROCEDURE ww.run(q TEXT) EXECUTE IMMEDIATE q
        CALL ww.run('CREATE PROCEDURE ww.p2() SELECT s FROM d.doc')
        w: CALL ww.p2() => 1142
        CALL ww.run('CREATE VIEW ww.v AS SELECT 1')
        SELECT definer FROM information_schema.views => [('w@%',)]
        CALL ww.run('SELECT CURRENT_USER(), CURRENT_ROLE()') => [('w@%', None)]
        CALL ww.run('SELECT DISTINCT grantee FROM information_schema.user_privileges') => [("'w'@'%'",)]
        CALL ww.run('SELECT role_name FROM information_schema.applicable_roles') => [('mine',)]
        CALL ww.run('SELECT DISTINCT user FROM information_schema.processlist') => [('w',)]
        CALL ww.run('GRANT admins TO w') => 1698
        CALL ww.run('SET ROLE admins') => 1959
        CALL ww.run('KILL 1') => 1095
        CALL ww.run('SET ROLE mine')
        SELECT CURRENT_ROLE() => [('admins',)]
        CALL ww.run('SET DEFAULT ROLE mine')
        SELECT user FROM mysql.user WHERE default_role = 'mine' => [('w',)]
        w: CALL ww.run('SET ROLE NONE')
        w: CREATE PROCEDURE ww.take() SQL SECURITY INVOKER SET ROLE mine
        w: CALL ww.take()
        w: CALL ww.run('SELECT CURRENT_ROLE()') => [('mine',)]
    """)
    before = story.rows("root", "SHOW CREATE USER root")
    story.tell("""CALL ww.run('SET PASSWORD = PASSWORD("x")')""")
    assert story.rows("root", "SHOW CREATE USER root") == before
    assert not [line for (line,) in story.rows("root", "CALL ww.run('SHOW GRANTS')") if "root" in line or "admins" in line]


def test_a_view_is_read_as_its_definer(story: Story) -> None:
    story.tell("""
        CREATE TABLE hid (s VARCHAR(20), e VARCHAR(20) ENCRYPTED)
        INSERT INTO hid VALUES ('HIDDEN', 'SECRET')
        w: CREATE TABLE ww.box (s VARCHAR(20))
        w: CREATE FUNCTION ww.g() RETURNS INT SQL SECURITY INVOKER BEGIN INSERT ww.box SELECT s FROM d.hid; RETURN 1; END
        w: CREATE VIEW ww.v AS SELECT ww.g()
        SELECT * FROM ww.v => 1356
        w: CREATE VIEW ww.who AS SELECT CURRENT_USER(), CURRENT_ROLE(), USER()
        w: CREATE SQL SECURITY INVOKER VIEW ww.reader AS SELECT CURRENT_USER() AS who
        w: CREATE VIEW ww.outside AS SELECT who FROM ww.reader
        CREATE ROLE admins
        SET ROLE admins
        SELECT * FROM ww.who => [('w@%', None, 'root@localhost')]
        CREATE VIEW own AS SELECT CURRENT_ROLE()
        SELECT *, CURRENT_ROLE() FROM own => [(None, 'admins')]
        DROP VIEW own
        SELECT *, CURRENT_USER() FROM ww.reader, ww.outside => [('root@%', 'w@%', 'root@%')]
        w: CREATE VIEW ww.names AS SELECT table_name FROM information_schema.tables WHERE table_schema = 'd'
        SELECT * FROM ww.names => []
        CREATE VIEW ww.roots AS SELECT table_name FROM information_schema.tables WHERE table_schema = 'd'
        w: SELECT * FROM ww.roots => [('hid',)]
        GRANT SELECT ON d.hid TO w
        w: CREATE FUNCTION ww.keep(x TEXT) RETURNS INT BEGIN INSERT ww.box VALUES (x); RETURN 1; END
        w: CREATE VIEW ww.kept AS SELECT ww.keep(e) FROM d.hid
        SELECT * FROM ww.kept => 1356
        w: SELECT * FROM ww.kept => 1143
        w: SELECT * FROM ww.box => []
    """)


def test_what_an_account_may_name(story: Story) -> None:
    story.tell("""
        CREATE TABLE hid (s VARCHAR(20), code INT, KEY (code), KEY (s))
        INSERT INTO hid VALUES ('x', 1)
        w: BEGIN NOT ATOMIC DECLARE x TYPE OF d.hid.s; END => 1142
        w: BEGIN NOT ATOMIC DECLARE x ROW TYPE OF d.nothing; END => 1142
        w: SELECT d.nofunction() => 1370
        w: SELECT ww.nofunction() => 1305
        u: SELECT * FROM t => 1046
        GRANT SELECT (s), INSERT (s) ON d.hid TO w
        w: CREATE TABLE ww.child (a INT, FOREIGN KEY (a) REFERENCES d.hid (code)) => 1143
        w: INSERT INTO d.hid (s) VALUES (code) => 1143
        w: SELECT EXISTS (SELECT * FROM d.hid) => [(1,)]
        w: SELECT EXISTS (SELECT * FROM d.hid WHERE code = 1) => 1143
        w: CHECKSUM TABLE d.hid => 1143
        CREATE ROLE r1, r2
        GRANT r1 TO r2
        GRANT r2 TO u
        u: SET ROLE r1 => 1959
        u: SET ROLE r2
        RENAME USER w TO x
        w: SELECT s FROM d.hid => [('x',)]
        DROP USER x
        CREATE USER x
        GRANT SELECT ON d.hid TO x
        w: SELECT s FROM d.hid => 1142
        x: SELECT s FROM d.hid => [('x',)]
    """)


def test_a_temporary_table_gives_no_privilege_on_the_object_that_it_hides(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        CREATE VIEW v AS SELECT * FROM t
        CREATE SEQUENCE sq
        CREATE TRIGGER tr BEFORE INSERT ON t FOR EACH ROW SET @a = 1
        GRANT CREATE TEMPORARY TABLES ON d.* TO w
        w: USE d
        w: CREATE TABLE ww.x (a INT)
        w: CREATE TEMPORARY TABLE t (id INT PRIMARY KEY)
        w: CREATE TEMPORARY TABLE v (id INT)
        w: CREATE TEMPORARY TABLE sq (id INT)
        w: CREATE TEMPORARY TABLE n (id INT)
        w: DROP TRIGGER tr => 1142
        w: DROP VIEW v => 1142
        w: CREATE VIEW n AS SELECT 1 => 1142
        w: ALTER SEQUENCE sq RESTART 900 => 1142
        w: CREATE OR REPLACE SEQUENCE sq START 77 => 1142
        w: DROP SEQUENCE sq => 1142
        w: ALTER TABLE ww.x ADD b INT DEFAULT NEXTVAL(d.sq) => 1142
        w: RENAME TABLE ww.x TO d.n => 1142
        w: ALTER TABLE ww.x RENAME TO d.n => 1142
        w: RENAME TABLE t TO t2, t TO ww.taken => 1142
        w: CREATE TABLE ww.c (id INT, FOREIGN KEY (id) REFERENCES d.t (id)) => 1142
        w: FLASHBACK TABLE t TO TIMESTAMP NOW() => 1142
        w: RENAME TABLE n TO m, m TO k
        w: ALTER TABLE k ADD b INT
        w: TRUNCATE t
        w: DROP TABLE t, v, sq, k
        SHOW TABLES => [('sq',), ('t',), ('v',)]
    """)


def test_the_current_role_as_a_definer(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT)
        CREATE ROLE ra, rb
        GRANT ra, rb TO ann
        ann: CREATE DEFINER = CURRENT_ROLE VIEW v AS SELECT * FROM t => 1446
        ann: SET ROLE ra
        ann: CREATE DEFINER = rb VIEW v AS SELECT * FROM t => 1227
        ann: CREATE DEFINER = CURRENT_ROLE VIEW v AS SELECT * FROM t
        ann: SELECT * FROM v => 1356
        GRANT SELECT ON t TO ra
        ann: SELECT * FROM v => []
    """)
