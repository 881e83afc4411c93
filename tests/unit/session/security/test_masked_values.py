"""Neither a mask nor a cut JSON aggregate is stored in place of the value."""

from __future__ import annotations

import pytest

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
ann: SELECT bal(1) => [(None,)]
ann: SELECT @row := 1, d FROM p => [(1, '<secret>')]
ann: CALL look() => [('<secret>',)]
ann: CALL tally() => [('<secret>',)]
ann: CREATE TRIGGER copied BEFORE INSERT ON q FOR EACH ROW SET NEW.n = (SELECT b FROM p)
ann: INSERT INTO q VALUES (0) => 1143
SELECT * FROM p => [(1, 'cold', 10, 1)]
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
