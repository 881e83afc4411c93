"""DEFAULT(column) in an upsert never takes the target's default for a source's."""

from contextlib import closing

from tests.unit.session.security.stories import Story


def test_the_default_of_a_source_needs_a_derived_table(tmp_path):
    story = Story(tmp_path / "data", 1)
    with closing(story.instance):
        story.tell("""
            CREATE TABLE t (id INT PRIMARY KEY, b INT DEFAULT 1) SELECT 1 AS id, 0 AS b
            CREATE TABLE o (id INT, b INT DEFAULT 100) SELECT 1 AS id, 0 AS b
            INSERT INTO t (id) SELECT id FROM o ON DUPLICATE KEY UPDATE b = DEFAULT(o.b) => 1235
            INSERT INTO t (id) SELECT id FROM (SELECT id, DEFAULT(b) AS d FROM o) s ON DUPLICATE KEY UPDATE b = DEFAULT(t.b) + d
            SELECT b FROM t => [(101,)]
        """)
