"""A user's database may differ from a system database only in letter case.  Its objects are then not the system's."""

import pytest


@pytest.mark.parametrize(("database", "table"), [("MySQL", "user"), ("Fauna", "changes"), ("Performance_Schema", "threads")])
def test_a_users_table_is_not_hidden(story, database, table):
    name = f"{database}.{table}"
    story.tell(f"""
        CREATE DATABASE {database}
        SELECT * FROM {name} => 1146
        CREATE TABLE {name} (user VARCHAR(9))
        INSERT INTO {name} VALUES ('w'), ('x')
        GRANT SELECT (user) ON {name} TO w
        GRANT SELECT (host) ON {name} TO w => 1054
        LOCK TABLES {name} WRITE
        DELETE FROM {name} WHERE user = 'w'
        UNLOCK TABLES
        w: SELECT user FROM {name} => [('x',)]
        SHOW TABLES FROM {database} => [('{table}',)]
        SELECT column_name FROM information_schema.columns WHERE table_schema = '{database}' => [('user',)]
        CREATE PROCEDURE {database}.verify() SELECT 7
        CALL {database}.verify() => [(7,)]
    """)
    assert [row[0] for row in story.rows("root", f"DESCRIBE {name}")] == ["user"]
