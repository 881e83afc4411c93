"""Row policies hold where they meet triggers, DDL and ANALYZE."""

from __future__ import annotations

from tests.unit.session.security.stories import OWNED, Story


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


def test_a_cascade_into_a_unique_key(story: Story) -> None:
    story.tell("""
        CREATE TABLE par (id INT PRIMARY KEY, o INT, UNIQUE (id, o))
        CREATE TABLE ch (id INT PRIMARY KEY, pid INT, s INT, UNIQUE (pid, s), FOREIGN KEY (pid) REFERENCES par (id) ON UPDATE CASCADE)
        INSERT INTO par VALUES (1, 1), (2, 2)
        INSERT INTO ch VALUES (1, 1, 1), (2, 2, 2)
        UPDATE par SET id = 5 WHERE id = 1
        SELECT pid FROM ch ORDER BY id => [(5,), (2,)]
    """)
