"""The migration finds the settings that a stored program can no longer make."""

from fauna.parser import parse
from fauna.router.metadata.mariadb_only import refused_settings


def test_only_unsupported_constants_are_listed():
    body = "DECLARE n INT; SET n = 1, sql_mode = '', sql_auto_is_null = 1; SET STATEMENT sql_mode = 'ORACLE' FOR DO 1;"
    assert sorted(refused_settings(parse(f"CREATE PROCEDURE p() BEGIN {body} END"))) == ["sql_auto_is_null", "sql_mode"]
