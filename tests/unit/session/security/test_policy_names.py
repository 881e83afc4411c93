"""DDL on other tables does not change what a policy means, and its check sees the row as it is stored."""

import pytest

pytestmark = pytest.mark.configurations("story")

TABLES = """
    CREATE TABLE mem (u VARCHAR(9), k INT)
    INSERT INTO mem VALUES ('ann', 1), ('bob', 2)
    CREATE VIEW mv AS SELECT * FROM mem
    CREATE TABLE d (id INT AUTO_INCREMENT PRIMARY KEY, k INT, grp INT, at TIMESTAMP NULL ON UPDATE CURRENT_TIMESTAMP)
    INSERT INTO d VALUES (1, 1, 1, '2020-01-01'), (2, 2, 2, '2020-01-01')
    ALTER TABLE d ENABLE ROW LEVEL SECURITY
    GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON * TO ann
"""


@pytest.mark.parametrize(
    "condition",
    [
        "EXISTS (SELECT 1 FROM mem WHERE k = grp AND u = 'ann')",
        "EXISTS (SELECT 1 FROM mem JOIN (SELECT 'ann' AS me) x ON u = me AND k = grp)",
        "grp IN (WITH c AS (SELECT k AS n FROM mem WHERE u = 'ann' AND k = grp) SELECT n FROM c UNION SELECT 0)",
        "EXISTS (SELECT COUNT(*) n FROM mem WHERE u = 'ann' AND k IN (SELECT grp FROM mv) GROUP BY u HAVING n > 0)",
    ],
)
def test_a_new_column_does_not_capture_a_name(story, condition):
    story.tell(TABLES)
    story.tell(f"""
        CREATE POLICY p ON d USING ({condition})
        ann: SELECT id FROM d => [(1,)]
        ALTER TABLE mem ADD grp INT DEFAULT 1
        ann: SELECT id FROM d => [(1,)]
    """)


def test_a_lost_column_closes_the_table(story):
    story.tell(TABLES)
    story.tell("""
        CREATE POLICY p ON d USING (k IN (SELECT k FROM mem WHERE u = 'ann'))
        ALTER TABLE mem RENAME COLUMN k TO tenant
        ann: SELECT id FROM d => 1356
        ALTER TABLE mem RENAME COLUMN tenant TO k
        ALTER TABLE d RENAME COLUMN k TO tenant
        ann: SELECT id FROM d => [(1,)]
        GRANT ALTER, DROP ON d TO ann
        ann: RENAME TABLE d TO ww.d => 1142
    """)


def test_bare_names_from_a_dump_are_qualified_before_an_alter(story):
    story.tell(TABLES)
    story.tell("""
        CREATE TABLE e (k INT) ENABLE ROW LEVEL SECURITY POLICY p USING (k IN (SELECT k FROM mem WHERE u = 'ann'))
        INSERT INTO e VALUES (1), (2)
        ann: SELECT k FROM e => [(1,)]
        ALTER TABLE mem DROP k
        ann: SELECT k FROM e => 1356
    """)


def test_the_check_sees_the_stored_row(story):
    story.tell(TABLES)
    story.tell("""
        CREATE POLICY p ON d USING (k = 1 AND (at IS NULL OR at < '2021-01-01'))
        CREATE FUNCTION set_k(n INT) RETURNS INT RETURN (@k := n) * 0
        ann: SET @k = 1
        ann: UPDATE d SET grp = set_k(2), k = @k, at = NULL => 1369
        ann: UPDATE d SET grp = 1
        ann: UPDATE d SET grp = 5 => 1369
        ann: REPLACE INTO d (k, grp) VALUES (1, 3)
        SELECT id, k, grp FROM d ORDER BY id => [(1, 1, 1), (2, 2, 2), (3, 1, 3)]
    """)


@pytest.mark.parametrize(
    ("condition", "change", "outcome"),
    [
        ("EXISTS (SELECT 1 FROM mem m WHERE m.k = d.k AND u = 'ann')", "RENAME TABLE d TO m, m TO d", 1828),
        ("EXISTS (SELECT 1 FROM mem m WHERE m.k = d.k AND u = 'ann')", "ALTER TABLE d RENAME TO m", 1828),
        ("EXISTS (SELECT 1 FROM mem m WHERE m.k = d.k AND u = 'ann')", "RENAME TABLE d TO x, x TO d", []),
        ("EXISTS (SELECT 1 FROM mem m WHERE m.k = grp AND u = 'ann')", "RENAME TABLE d TO m, m TO d", []),
        ("EXISTS (SELECT 1 FROM JSON_TABLE('[1]', '$[*]' COLUMNS (k INT PATH '$')) j WHERE j.k = d.k)", "RENAME TABLE d TO j", 1828),
        ("EXISTS (SELECT 1 FROM mem d WHERE k = grp AND u = 'ann')", "ALTER TABLE mem ADD grp INT DEFAULT 1", 1828),
        ("k IN (SELECT k FROM mem d WHERE u = 'ann')", "ALTER TABLE mem DROP k", 1828),
        ("k IN (SELECT k FROM ww.d)", "ALTER TABLE d RENAME COLUMN k TO other", []),
        ("k IN (SELECT k FROM ww.d)", "ALTER TABLE ww.d CHANGE k other INT, CHANGE other k INT", 1828),
        ("k IN (SELECT k FROM mv WHERE u = 'ann')", "ALTER TABLE mem CHANGE k old INT, ADD k INT DEFAULT 2", 1828),
        ("k IN (SELECT k FROM mem WHERE u = 'ann')", "ALTER TABLE d CHANGE k old INT, ADD k INT DEFAULT 1", []),
    ],
)  # fmt: skip
def test_ddl_keeps_the_meaning_or_is_refused(story, condition, change, outcome):
    story.tell(TABLES)
    story.tell(f"""
        CREATE TABLE ww.d AS SELECT 1 AS k, 2 AS other
        GRANT SELECT ON ww.d TO ann
        CREATE POLICY p ON d USING ({condition})
        {change} => {outcome}
        ann: SELECT id FROM d => [(1,)]
    """)


def test_a_rename_leaves_a_table_of_the_same_name_alone(story):
    story.tell(TABLES)
    story.tell("""
        CREATE TABLE ww.d AS SELECT 1 AS k
        GRANT SELECT ON ww.d TO ann
        CREATE POLICY p ON d USING (k IN (SELECT k FROM ww.d))
        RENAME TABLE d TO d2
        ann: SELECT id FROM d2 => [(1,)]
    """)


def test_the_table_cannot_take_over_a_name_that_has_lost_its_column(story):
    story.tell(TABLES)
    story.tell("""
        CREATE POLICY p ON d USING (EXISTS (SELECT 1 FROM mem m WHERE m.k = d.k AND u = 'ann'))
        ALTER TABLE mem RENAME COLUMN k TO old
        RENAME TABLE d TO m, m TO d => 1828
    """)
