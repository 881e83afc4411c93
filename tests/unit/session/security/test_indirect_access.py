"""Masks and row policies also hold through views, the history, change streams, error messages and dumps."""

import pytest

from tests.unit.session.security.stories import OWNED, Story

HASHED = """
    REVOKE DECRYPT ON d.* FROM ann
    CREATE TABLE h (id INT PRIMARY KEY, pw TEXT HASHED, plain TEXT)
    INSERT INTO h VALUES (1, 'pw', NULL)
"""


def test_a_session_that_wants_no_masks_gets_none(story):
    story.tell(HASHED)
    story.tell("""
        CREATE TABLE e (id INT PRIMARY KEY, s TEXT ENCRYPTED)
        INSERT INTO e VALUES (1, 'a')
        ann: SELECT pw FROM h => [('<secret>',)]
        ann: SET mask_secrets = OFF
        ann: SELECT pw FROM h => 1227
        ann: SELECT id FROM h WHERE pw = 'pw' => [(1,)]
        ann: INSERT INTO h (id, plain) SELECT 2, pw FROM h => 1143
        ann: CALL fauna.history('h', 1) => 1227
        ann: CALL fauna.history('e', 1) => 1227
        bob: SET mask_secrets = OFF
        bob: SELECT pw FROM h
    """)


def test_a_plain_column_gets_the_hash_only_with_decrypt(story):
    story.tell(HASHED)
    story.tell("""
        CREATE TABLE p (s TEXT)
        ann: INSERT INTO p SELECT pw FROM h => 1143
        bob: INSERT INTO p SELECT pw FROM h
        SELECT LEFT(s, 9) FROM p ORDER BY 1 => [('$argon2id',)]
    """)


@pytest.mark.parametrize("secret", ["HASHED", "ENCRYPTED"])
def test_the_table_of_changes_masks_a_column_that_was_plain(story, secret):
    story.tell(f"""
        CREATE TABLE c (id INT PRIMARY KEY, p VARCHAR(200))
        INSERT INTO c VALUES (1, 'pw1')
        ALTER TABLE c MODIFY p VARCHAR(200) {secret}
        GRANT SELECT ON fauna.changes TO u
        u: SELECT JSON_VALUE(`after`, '$.p') FROM fauna.changes WHERE `table` = 'c' AND op = 'c' LIMIT 1 => [('<secret>',)]
        SELECT JSON_VALUE(`after`, '$.p') FROM fauna.changes WHERE `table` = 'c' AND op = 'c' LIMIT 1 => [('<secret>',)]
    """)


def test_the_masked_order_of_a_view_does_not_decide_a_write(story):
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE t (id INT PRIMARY KEY, n INT ENCRYPTED)
        INSERT INTO t VALUES (1, 1), (2, 3), (3, 2)
        CREATE VIEW v AS SELECT id FROM t ORDER BY n DESC
        CREATE VIEW outer_v AS SELECT id FROM v
        CREATE TABLE o (id INT)
        ann: INSERT INTO o SELECT id FROM v LIMIT 1 => 1143
        ann: INSERT INTO o SELECT id FROM outer_v LIMIT 1 => 1143
        ann: INSERT INTO o SELECT id FROM v ORDER BY id DESC LIMIT 1
        bob: INSERT INTO o SELECT id FROM v LIMIT 1
        SELECT id FROM o ORDER BY id => [(2,), (3,)]
    """)


def test_a_locking_read_of_a_view_applies_update_policies(story):
    story.tell(OWNED)
    story.tell("""
        CREATE POLICY s ON o FOR SELECT USING (TRUE)
        CREATE SQL SECURITY INVOKER VIEW v AS SELECT id, (SELECT COUNT(*) FROM o) AS total FROM o
        CREATE SQL SECURITY INVOKER VIEW outer_v AS SELECT * FROM v
        ann: SELECT id FROM v ORDER BY id => [(1,), (2,)]
        ann: SELECT * FROM v FOR UPDATE => [(1, 2)]
        ann: SELECT * FROM outer_v LOCK IN SHARE MODE => [(1, 2)]
    """)


def test_a_renamed_account_does_not_escape_a_restrictive_policy(story):
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY)
        INSERT INTO t VALUES (1), (2)
        CREATE POLICY everyone ON t USING (TRUE)
        CREATE POLICY p ON t AS RESTRICTIVE TO ann USING (id = 1)
        ALTER TABLE t ENABLE ROW LEVEL SECURITY
        UPDATE mysql.global_priv SET user = 'z' WHERE user = 'ann' => 1396
        ann: SET @t = NOW(6)
        bob: SET @t = NOW(6)
        DROP TABLE t
        bob: SELECT id FROM t FOR SYSTEM_TIME AS OF @t ORDER BY id => [(1,), (2,)]
        RENAME USER ann TO z
        ann: SELECT id FROM t FOR SYSTEM_TIME AS OF @t => [(1,)]
    """)


def test_a_stream_passes_a_dropped_table_whose_policy_is_invalid(story):
    story.tell("""
        CREATE TABLE m (team INT)
        CREATE TABLE s (team INT) ENABLE ROW LEVEL SECURITY POLICY p USING (team IN (SELECT team FROM m))
        INSERT INTO s VALUES (41)
        DROP TABLE s, m
        CREATE TABLE s (team INT)
        INSERT INTO s VALUES (42)
    """)
    events = str(story.rows("ann", "CALL fauna.changes('start', 1000, 0, 'd.s')"))
    assert '"team":42' in events and '"team":41' not in events


def test_errors_quote_only_what_the_account_may_read(story):
    story.tell("""
        REVOKE DECRYPT ON d.* FROM ann
        CREATE TABLE t (id INT PRIMARY KEY, k INT, s CHAR(9), UNIQUE (k, s)) ENABLE ROW LEVEL SECURITY POLICY p USING (TRUE)
        CREATE TABLE e (id INT PRIMARY KEY, k INT, s CHAR(9) ENCRYPTED DETERMINISTIC, UNIQUE (k, s))
        INSERT INTO t VALUES (1, 1, 'x'), (2, 2, 'x')
        INSERT INTO e SELECT * FROM t
        GRANT SELECT (id, k), UPDATE (k) ON t TO u
    """)
    assert "'<hidden>'" in story.answer("u", "UPDATE d.t SET k = 1").message
    assert "'1-x'" in story.answer("ann", "UPDATE t SET k = 1").message
    assert "'1-<secret>'" in story.answer("ann", "INSERT INTO e VALUES (2, 2, 'y') ON DUPLICATE KEY UPDATE k = 1").message
    story.tell("CREATE TABLE r (id INT PRIMARY KEY, s TEXT ENCRYPTED)")
    assert "row 1.6:" in story.answer("root", "CALL fauna.shred('r', 1.6)").message


@pytest.mark.parametrize("mode", ["ANSI", "NO_TABLE_OPTIONS,NO_KEY_OPTIONS,NO_FIELD_OPTIONS"])
def test_a_definition_without_table_options_keeps_the_policies(story, mode):
    story.tell(OWNED)
    story.tell(f"SET sql_mode = '{mode}'")
    ((_, text),) = story.rows("root", "SHOW CREATE TABLE o")
    story.tell("DROP TABLE o")
    story.rows("root", text)
    story.tell("""
        INSERT INTO o (id, owner) VALUES (1, 'ann@%'), (2, 'bob@%')
        ann: SELECT id FROM o => [(1,)]
    """)


def test_encrypting_a_column_warns_of_a_default_that_copies_it(story):
    story.tell("""
        CREATE TABLE t (p VARCHAR(20), x TEXT DEFAULT (p))
        ALTER TABLE t MODIFY p VARCHAR(20) ENCRYPTED
    """)
    assert any("'x'" in message and "t.p" in message for _, _, message in story.rows("root", "SHOW WARNINGS"))


@pytest.mark.parametrize(("before", "after"), [("", "DETERMINISTIC"), ("DETERMINISTIC", "")])
def test_the_kind_of_encryption_changes_in_a_table_without_a_key(story, before, after):
    story.tell(f"""
        CREATE TABLE t (a VARCHAR(10) ENCRYPTED {before})
        INSERT INTO t VALUES ('z')
        ALTER TABLE t MODIFY a VARCHAR(10) ENCRYPTED {after}
        INSERT INTO t VALUES ('z')
        SELECT COUNT(*) FROM t WHERE a = 'z' => [(2,)]
    """)


def test_an_update_needs_select_on_a_view_that_it_only_reads(story: Story) -> None:
    story.tell("""
        CREATE TABLE x (id INT PRIMARY KEY, a INT)
        CREATE TABLE y (b INT)
        CREATE VIEW g AS SELECT b, COUNT(*) c FROM y GROUP BY b
        CREATE VIEW plain AS SELECT b FROM y
        GRANT SELECT, UPDATE ON d.x TO w
        GRANT UPDATE ON d.g TO w
        GRANT UPDATE ON d.plain TO w
        w: UPDATE d.x, d.g SET x.a = 1 => 1142
        w: UPDATE d.x, d.plain SET x.a = 1 => 1142
        w: UPDATE d.x, d.plain SET plain.b = 1
    """)


def test_a_trigger_needs_select_on_a_column_that_it_also_assigns(story: Story) -> None:
    story.tell("""
        CREATE TABLE a (id INT PRIMARY KEY, s VARCHAR(20))
        INSERT INTO a VALUES (1, 'HID')
        CREATE PROCEDURE logged(IN x TEXT) SET @l = x
        CREATE PROCEDURE filled(INOUT x TEXT) SET x = 'filled'
        GRANT EXECUTE ON d.* TO w, u
        GRANT TRIGGER, UPDATE ON d.a TO w
        GRANT TRIGGER, SELECT ON d.a TO u
    """)
    for definer, body, outcome in [
        ("w", "SET @leak = OLD.s, NEW.s = NEW.s", " => 1143"),
        ("w", "BEGIN SET @leak = NEW.s; IF 0 THEN SET NEW.s = ''; END IF; END", " => 1143"),
        ("w", "CALL logged(NEW.s)", " => 1143"),
        ("w", "CALL filled(NEW.s)", " => 1143"),
        ("w", "BEGIN SET NEW.s = 'a'; SET NEW.s = 'b'; END", ""),
        ("u", "CALL logged(NEW.s)", ""),
        ("u", "CALL filled(NEW.s)", " => 1143"),
    ]:
        story.tell(f"CREATE OR REPLACE DEFINER = {definer} TRIGGER g BEFORE UPDATE ON a FOR EACH ROW {body}")
        story.tell(f"UPDATE a SET id = 1{outcome}")


def test_an_unused_window_is_authorized(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, s TEXT)
        GRANT SELECT (id) ON d.t TO u
        u: SELECT id FROM d.t WINDOW w AS (ORDER BY id) => []
        u: SELECT id FROM d.t WINDOW w AS (ORDER BY s) => 1143
        u: SELECT id FROM d.t WINDOW w AS (ORDER BY (SELECT s FROM d.t)) => 1235
        u: SELECT RANK() OVER x FROM d.t WINDOW w AS (PARTITION BY (SELECT 1)), x AS (w ORDER BY id) => []
    """)


def test_the_default_of_a_column_needs_a_privilege_on_it(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT DEFAULT 4242)
        GRANT SELECT (id, a), INSERT (id, a), UPDATE (id, a) ON d.t TO u
        u: INSERT INTO d.t (id, a) VALUES (1, DEFAULT(b)) => 1143
        u: INSERT INTO d.t (id, a) VALUES (1, 1) ON DUPLICATE KEY UPDATE a = DEFAULT(b) => 1143
        u: INSERT INTO d.t (id, a) VALUES (1, DEFAULT(a)) ON DUPLICATE KEY UPDATE a = DEFAULT(a)
    """)


def test_procedures_take_names_as_byte_strings(story: Story) -> None:
    story.tell("""
        CREATE TABLE t (id INT PRIMARY KEY, e TEXT ENCRYPTED)
        INSERT INTO t VALUES (1, 'a')
        CALL fauna.history(_binary 'd.t', 1)
        CALL fauna.changes(_binary 'start', 10, 0, _binary 'd.t')
        CALL fauna.shred(_binary 'd.t', 1)
        CALL fauna.history(_binary 'd.missing', 1) => 1146
    """)


def test_check_table_quotes_no_hidden_row(story: Story) -> None:
    story.tell("""
        CREATE TABLE c (id INT PRIMARY KEY, s VARCHAR(20), k INT AS (s) VIRTUAL)
        INSERT IGNORE INTO c (id, s) VALUES (1, '1'), (2, 'HIDDEN')
        GRANT SELECT (id) ON d.c TO u
        u: CHECK TABLE d.c => [('d.c', 'check', 'status', 'OK')]
        u: SHOW WARNINGS => []
    """)


def test_a_new_password_is_an_event(story):
    story.tell("""
        CREATE TABLE c (id INT PRIMARY KEY, p VARCHAR(200) HASHED)
        INSERT INTO c VALUES (1, 'pw1')
        UPDATE c SET p = 'pw2'
        UPDATE c SET p = p
        SELECT JSON_VALUE(`after`, '$.p') FROM fauna.changes WHERE `table` = 'c' AND op = 'u' => [('<secret>',)]
    """)
