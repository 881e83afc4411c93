"""The statements that do not invalidate prepared statements."""

import pytest

from fauna.link.invalidation import keeps_prepared_valid


@pytest.mark.parametrize(
    "sql",
    ["SELECT 1", " (select 1) union (select 2)", "/* who */ UPDATE t SET a = 1", "-- x\n# y\ninsert into t values (1)", "COMMIT",
     "SET autocommit = 0", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "SET @a = 1", "SET STATEMENT max_statement_time = 1 FOR SELECT 1", "CALL p(?)"],
)  # fmt: skip
def test_keeps(sql: str) -> None:
    assert keeps_prepared_valid(sql)


@pytest.mark.parametrize(
    "sql",
    ["USE a", "SET NAMES latin1", "SET @a = 1, sql_mode = ''", "SET @@sql_mode = ''", "SET autocommit = 1, sql_mode = ''", "/*!40101 SET NAMES utf8 */",
     "/*M!100100 USE a */", "/*!SELECT 1*/", "DROP DATABASE a", "CREATE TABLE t (a INT)", "EXECUTE s", "SELECTED", "", "/* never ended"],
)  # fmt: skip
def test_may_change(sql: str) -> None:
    assert not keeps_prepared_valid(sql)
