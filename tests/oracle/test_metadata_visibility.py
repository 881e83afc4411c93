"""Visibility in SHOW and information_schema for each single privilege, compared with MariaDB."""

from __future__ import annotations

from contextlib import closing

import pymysql

from tests.harness import Server

PASSWORD = "Some-Pass_word1"
SCHEMA = (
    "CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT CHECK (a < 9), b INT, KEY ka (a), KEY kab (a, b))",
    "CREATE TABLE shop.u (id INT PRIMARY KEY, tid INT, FOREIGN KEY (tid) REFERENCES shop.t (id))",
    "CREATE VIEW shop.v AS SELECT a FROM shop.t", "CREATE PROCEDURE shop.p () SELECT 1",
)  # fmt: skip
GRANTS = (
    "", "SELECT ON shop.*", "SELECT (a) ON shop.t", "SELECT (id, a, b) ON shop.t", "INSERT (b) ON shop.t",
    "REFERENCES (a) ON shop.t", "UPDATE ON shop.t", "INDEX ON shop.t", "SELECT ON shop.v", "EXECUTE ON PROCEDURE shop.p",
    "EXECUTE ON shop.*", "CREATE ON shop.*", "CREATE TEMPORARY TABLES ON shop.*", "PROCESS ON *.*", "SUPER ON *.*",
    "EXECUTE ON *.*", "TRIGGER ON *.*", "SELECT ON *.*",
)  # fmt: skip
STATEMENTS = (
    "SHOW TABLES FROM shop", "SHOW FULL TABLES FROM shop", "SHOW TRIGGERS FROM shop", "SHOW TABLES FROM nothing",
    "SHOW INDEX FROM shop.t", "SHOW COLUMNS FROM shop.t", "SHOW CREATE TABLE shop.v", "SHOW CREATE VIEW shop.v",
    "SHOW CREATE DATABASE shop", "USE shop",
    "SELECT sql_mode FROM information_schema.routines WHERE routine_schema = 'shop'",
    "SELECT index_name, column_name FROM information_schema.statistics WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name, table_name FROM information_schema.table_constraints WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name, column_name FROM information_schema.key_column_usage WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SELECT constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = 'shop'",
    "SELECT table_name FROM information_schema.check_constraints WHERE constraint_schema = 'shop'",
    "SELECT table_name, column_name, privileges FROM information_schema.columns WHERE table_schema = 'shop' ORDER BY 1, 2",
    "SHOW CREATE PROCEDURE shop.p",
)  # fmt: skip


def told(server: Server, grant: str) -> list[object]:
    server.query(f"CREATE OR REPLACE USER looker IDENTIFIED BY '{PASSWORD}'")
    if grant:
        server.query(f"GRANT {grant} TO looker")
    answers: list[object] = []
    with closing(server.connect(user="looker", password=PASSWORD)) as connection, connection.cursor() as cursor:
        for statement in STATEMENTS:
            try:
                cursor.execute(statement)
                answers.append(str(cursor.fetchall()).replace("127.0.0.1", "localhost"))
            except pymysql.MySQLError as problem:
                answers.append((problem.args[0], problem.args[1].replace("127.0.0.1", "localhost")))
    return answers


def test_who_is_told_what(mariadb_server: Server, faunadb_server: Server) -> None:
    different = []
    try:
        for server in (mariadb_server, faunadb_server):
            server.query("DROP DATABASE IF EXISTS shop")
            for text in SCHEMA:
                server.query(text)
        for grant in GRANTS:
            answers = zip(STATEMENTS, told(mariadb_server, grant), told(faunadb_server, grant), strict=True)
            different += [(grant, statement, expected, found) for statement, expected, found in answers if expected != found]
    finally:
        for server in (mariadb_server, faunadb_server):
            server.query("DROP DATABASE shop")
            server.query("DROP USER looker")
    assert not different, "\n".join(map(str, different))
