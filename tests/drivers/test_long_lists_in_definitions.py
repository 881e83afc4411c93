"""IN lists in a table's definition work at and above the length from which queries pass them as one parameter."""

import pymysql
import pytest

from fauna.parser.long_lists import LISTED_MIN

VALUES = {"INT": "{}", "VARCHAR(9)": "'c{}'", "DECIMAL(9,2)": "{}.5", "DATE": "'{}-01-31'"}


@pytest.mark.parametrize(("sql_type", "count"), [*[(each, LISTED_MIN) for each in VALUES], ("INT", 1100)])
def test_checks_generated_columns_and_defaults(server, sql_type, count):
    *values, other = [VALUES[sql_type].format(1000 + number) for number in range(count + 1)]
    listed, pairs = ", ".join(values), ", ".join(f"({each}, 1)" for each in values[:LISTED_MIN])
    with server.database("lists"):
        server.query(
            f"CREATE TABLE lists.t (id INT, a {sql_type} CHECK (a IN ({listed})), b {sql_type}, "
            f"g INT AS (b NOT IN ({listed})) STORED, r INT AS ((b, id) IN ({pairs})), d INT DEFAULT (b IN ({listed})), KEY (r))"
        )
        server.query(f"INSERT INTO lists.t (id, a, b) VALUES (1, {values[-1]}, {values[7].upper()}), (2, NULL, {other})")
        server.query(f"ALTER TABLE lists.t ADD v INT AS (b IN ({listed}, NULL)), FORCE")
        assert server.query("SELECT g, r, d, v FROM lists.t ORDER BY id") == ((0, 1, 1, 1), (1, 0, 0, None))
        with pytest.raises(pymysql.OperationalError, match="4025"):
            server.query(f"UPDATE lists.t SET a = {other}")


def test_a_list_partition(server):
    listed = ", ".join(map(str, range(250)))
    with server.database("lists"):
        server.query(f"CREATE TABLE lists.t (a INT) PARTITION BY LIST (a) (PARTITION p VALUES IN ({listed}))")
        server.query("INSERT IGNORE INTO lists.t VALUES (249), (250)")
        assert server.query("SELECT a FROM lists.t PARTITION (p)") == ((249,),)
