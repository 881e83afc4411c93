"""read_only, hourly limits and the audit trail cover every way of running a statement."""

from __future__ import annotations

import pytest

from tests.unit.session.security.stories import Story, wait_for

COUNTER = """
    CREATE TABLE t (id INT PRIMARY KEY, i INT, s TEXT ENCRYPTED)
    INSERT INTO t VALUES (1, 1, 'a')
    CREATE SEQUENCE sq
    CREATE DEFINER = ann FUNCTION own() RETURNS INT BEGIN UPDATE t SET i = i + 1; RETURN 1; END
    CREATE FUNCTION of_root() RETURNS INT BEGIN UPDATE t SET i = i + 1; RETURN 1; END
"""


def test_read_only_stops_functions_sequences_and_shredding(story):
    story.tell(COUNTER)
    story.tell("""
        CREATE PROCEDURE p() DO own()
        ann: CREATE TEMPORARY TABLE x (i INT)
        SET GLOBAL read_only = 1
        ann: SELECT own() => 1290
        ann: SET @x = of_root() => 1290
        ann: INSERT INTO x VALUES (own()) => 1290
        ann: SELECT NEXTVAL(sq) => 1290
        ann: SELECT SETVAL(sq, 50) => 1290
        ann: SELECT LASTVAL(sq) => [(None,)]
        ann: CALL fauna.shred('t', 1) => 1290
        SELECT i, s, own(), NEXTVAL(sq) FROM (SELECT 1 AS i, 'a' AS s) x => [(1, 'a', 1, 1)]
        ann: CALL p()
        SELECT i, s FROM t => [(3, 'a')]
        ann: BEGIN
        ann: INSERT INTO x SELECT i FROM t
        ann: COMMIT
        ann: SELECT i FROM x => [(3,)]
    """)


@pytest.mark.parametrize("ending", ["COMMIT", "BEGIN", "SET autocommit = 1", "LOCK TABLES t READ"])
def test_read_only_stops_the_commit_of_an_earlier_write(story, ending):
    story.tell(COUNTER)
    story.tell(f"""
        ann: SET autocommit = 0
        ann: UPDATE t SET i = 2 WHERE id = 1
        SET GLOBAL read_only = 1
        ann: {ending} => 1290
        ann: COMMIT
        SELECT i FROM t => [(1,)]
    """)


def test_read_only_stops_an_xa_transaction_unless_it_is_prepared(story):
    story.tell(COUNTER)
    story.tell("""
        ann: XA START 'a'
        ann: UPDATE t SET i = 2
        ann: XA END 'a'
        ann: XA PREPARE 'a'
        bob: XA START 'b'
        SET GLOBAL read_only = 1
        ann: XA COMMIT 'a'
        SET GLOBAL read_only = 0
        bob: INSERT INTO t VALUES (2, 5, NULL)
        bob: XA END 'b'
        SET GLOBAL read_only = 1
        bob: XA COMMIT 'b' ONE PHASE => 1290
        bob: XA PREPARE 'b' => 1290
        bob: XA ROLLBACK 'b'
        SELECT i FROM t => [(2,)]
    """)


def test_wrapped_updates_are_counted(story):
    story.tell(COUNTER)
    story.tell("""
        ALTER USER ann WITH MAX_UPDATES_PER_HOUR 2
        ann: SET STATEMENT max_statement_time = 9 FOR UPDATE t SET i = i + 1
        ann: BEGIN NOT ATOMIC UPDATE t SET i = i + 1; END
        ann: SET /**/ STATEMENT max_statement_time = 9 FOR UPDATE t SET i = i + 1 => 1226
        ann: BEGIN
        ann: SET @a = 1
        ann: SET STATEMENT max_statement_time = 9 FOR SELECT i FROM t => [(3,)]
        ann: WITH w AS (SELECT i FROM t) SELECT * FROM w => [(3,)]
        ann: /* report */ SELECT i FROM t => [(3,)]
        ann: /* report */ DELETE FROM t => 1226
    """)


def test_only_set_user_names_another_admin_of_a_role(story):
    story.tell("""
        GRANT CREATE USER ON *.* TO ann
        ann: CREATE ROLE r WITH ADMIN bob => 1227
        ann: CREATE ROLE r WITH ADMIN ann
        GRANT SET USER ON *.* TO ann
        ann: CREATE ROLE r2 WITH ADMIN bob
    """)


def test_a_refused_write_of_a_grant_table_names_the_account(story):
    story.tell("GRANT INSERT ON mysql.* TO ann")
    refusal = story.answer("ann", "INSERT INTO mysql.db (host, db, user) VALUES ('%', 'd', 'u')")
    assert refusal.message == "Access denied for user 'ann'@'%' to database 'mysql'"


@pytest.mark.parametrize(
    ("event", "statements"),
    [
        ("QUERY_DCL", ["UPDATE mysql.db SET Drop_priv = 'N' WHERE user = 'bob'", "DELETE FROM mysql.user WHERE user = 'u'"]),
        ("QUERY_DML", ["SET @a = (SELECT x FROM t)", "SELECT f()", "SELECT g()", "CREATE TEMPORARY TABLE c SELECT * FROM t",
                       "CREATE TABLE c2 SELECT * FROM t", "CALL fauna.history('d.t', 1)"]),
    ],
)  # fmt: skip
def test_indirect_reads_and_account_changes_are_audited(story, event, statements):
    story.tell(f"""
        CREATE TABLE t (x INT PRIMARY KEY)
        INSERT INTO t VALUES (1)
        CREATE FUNCTION f() RETURNS INT RETURN (SELECT x FROM t)
        CREATE FUNCTION g() RETURNS INT BEGIN DECLARE v INT; SELECT x INTO v FROM t; RETURN v; END
        SET GLOBAL server_audit_events = '{event}', GLOBAL server_audit_incl_tables = 'd.t', GLOBAL server_audit_logging = ON
        SET @b = 1
    """)
    story.tell("\n".join(statements))
    query = f"SELECT statement FROM fauna.audit WHERE event = '{event}' AND statement NOT LIKE 'SET GLOBAL%'"
    wait_for(lambda: len(story.rows("root", query)) >= len(statements))
    assert sorted(story.rows("root", query)) == sorted([(each,) for each in statements])


def test_read_only_refuses_exclusive_locks(story):
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        ann: CREATE TEMPORARY TABLE own (id INT)
        SET GLOBAL read_only = ON
        ann: SELECT * FROM t FOR UPDATE  => 1290
        ann: SELECT * FROM t WHERE id = 1 FOR UPDATE  => 1290
        ann: LOCK TABLES t WRITE  => 1290
        ann: SELECT * FROM t LOCK IN SHARE MODE  => []
        ann: SELECT * FROM own FOR UPDATE  => []
        SELECT * FROM t FOR UPDATE  => []
        ann: LOCK TABLES t READ, own WRITE
    """)


# GRANT cannot widen what its account holds.
def test_an_owner_of_databases(story: Story) -> None:
    story.tell(r"""
        CREATE ROLE readers
        GRANT ALL ON `shop\_%`.* TO u WITH GRANT OPTION
        u: GRANT SELECT ON `shop\_a`.* TO ann REQUIRE SUBJECT '/CN=nobody' => 1044
        u: GRANT SELECT ON `shop\_a`.* TO u WITH MAX_USER_CONNECTIONS 0 MAX_STATEMENT_TIME 0 => 1044
        GRANT SELECT ON `shop\_a`.* TO readers REQUIRE SSL => 1133
        u: GRANT ALL ON `shop_%`.* TO u => 1044
        u: GRANT ALL ON `shop\_a%`.* TO ann
        REVOKE DECRYPT ON `shop\_%`.* FROM u
        u: GRANT ALL ON `shop\_b`.* TO w
        w: CREATE DATABASE shop_b
        w: CREATE TABLE shop_b.t AS SELECT 1 AS id
        w: ALTER TABLE shop_b.t ADD s TEXT ENCRYPTED DEFAULT 'x'
        w: SELECT s FROM shop_b.t => [('<secret>',)]
    """)


def test_a_row_of_defaults_needs_insert_on_any_one_column(story: Story) -> None:
    story.tell("""
        CREATE DATABASE other
        CREATE TABLE other.t (a INT DEFAULT 1, b INT DEFAULT 2)
        ann: INSERT INTO other.t VALUES () => 1142
        GRANT INSERT (a) ON other.t TO ann
        ann: INSERT INTO other.t VALUES ()
        ann: INSERT INTO other.t VALUES (3, 4) => 1142
        SELECT * FROM other.t => [(1, 2)]
    """)
