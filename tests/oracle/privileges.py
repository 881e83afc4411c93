"""The statements that each privilege is tried on, and the helpers that run them."""

from __future__ import annotations

import re
from contextlib import closing

import pymysql

from tests.harness import Server
from tests.harness.statements import run

PASSWORD = "Some-Pass_word1"
SCHEMA = (
    "CREATE DATABASE shop", "CREATE DATABASE other", "CREATE OR REPLACE USER other_one IDENTIFIED BY 'Some-Pass_word2'",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, price INT, name VARCHAR(10))",
    "CREATE TABLE shop.part (id INT PRIMARY KEY, item INT)",
    "CREATE TABLE other.item (id INT PRIMARY KEY)",
    "INSERT INTO shop.item VALUES (1, 10, 'a'), (2, 20, 'b')", "INSERT INTO shop.part VALUES (1, 1)",
    "CREATE VIEW shop.seen AS SELECT id, price FROM shop.item",
    "CREATE SQL SECURITY INVOKER VIEW shop.own AS SELECT id, price FROM shop.item",
    "CREATE PROCEDURE shop.one () SELECT 1",
    "CREATE PROCEDURE shop.theirs () SQL SECURITY INVOKER SELECT id FROM shop.part",
    "CREATE PROCEDURE shop.ours () SELECT id FROM shop.part",
    "CREATE SEQUENCE shop.numbers",
)  # fmt: skip
# Each with what undoes it.
STATEMENTS = {
    "SELECT * FROM shop.item": "",
    "SELECT id FROM shop.item": "",
    "SELECT price FROM shop.item WHERE id = 1": "",
    "SELECT COUNT(*) FROM shop.item": "",
    "SELECT id FROM shop.item WHERE id IN (SELECT item FROM shop.part)": "",
    "WITH c AS (SELECT id FROM shop.part) SELECT * FROM c": "",
    "SELECT i.id FROM shop.item i JOIN shop.part USING (id)": "",
    "SELECT id FROM shop.item FOR UPDATE": "",
    "SELECT * FROM shop.nothing": "",
    "SELECT nothing FROM shop.item": "",
    "SELECT * FROM shop.seen": "",
    "SELECT id FROM shop.own": "",
    "INSERT INTO shop.item VALUES (3, 3, 'c')": "DELETE FROM shop.item WHERE id > 2",
    "INSERT INTO shop.item (id, price) VALUES (3, 3)": "DELETE FROM shop.item WHERE id > 2",
    "INSERT INTO shop.item (id) SELECT id + 9 FROM shop.part": "DELETE FROM shop.item WHERE id > 2",
    "INSERT INTO shop.item (id) VALUES (1) ON DUPLICATE KEY UPDATE price = 10": "",
    "REPLACE INTO shop.part VALUES (1, 1)": "",
    "UPDATE shop.item SET price = 10": "UPDATE shop.item SET price = id * 10",
    "UPDATE shop.item SET price = 10 WHERE id = 1": "",
    "UPDATE shop.item SET name = 'a' WHERE id = 1": "",
    "UPDATE shop.item i JOIN shop.part p USING (id) SET i.price = 10": "",
    "DELETE FROM shop.item": "INSERT INTO shop.item VALUES (1, 10, 'a'), (2, 20, 'b')",
    "DELETE FROM shop.item WHERE id = 9": "",
    "DELETE shop.item FROM shop.item JOIN shop.part ON item.id = part.id + 90": "",
    "SELECT NEXT VALUE FOR shop.numbers": "",
    "SELECT PREVIOUS VALUE FOR shop.numbers": "",
    "CREATE TABLE shop.made (id INT)": "DROP TABLE shop.made",
    "CREATE TABLE shop.made LIKE shop.item": "DROP TABLE shop.made",
    "CREATE TABLE shop.made AS SELECT id FROM shop.item": "DROP TABLE shop.made",
    "CREATE TABLE shop.made (id INT, FOREIGN KEY (id) REFERENCES shop.part (id))": "DROP TABLE shop.made",
    "CREATE OR REPLACE TABLE shop.made (id INT)": "DROP TABLE shop.made",
    "CREATE TABLE IF NOT EXISTS shop.item (id INT)": "",
    "CREATE TEMPORARY TABLE shop.mine AS SELECT 1 AS id": "",
    "INSERT INTO shop.mine VALUES (2)": "",
    "ALTER TABLE shop.item ADD COLUMN more INT": "ALTER TABLE shop.item DROP COLUMN more",
    "ALTER TABLE shop.item RENAME TO shop.items": "RENAME TABLE shop.items TO shop.item",
    "CREATE INDEX i ON shop.part (item)": "DROP INDEX i ON shop.part",
    "DROP INDEX IF EXISTS nothing ON shop.part": "",
    "TRUNCATE TABLE shop.part": "INSERT INTO shop.part VALUES (1, 1)",
    "DROP TABLE shop.nothing": "",
    "RENAME TABLE shop.item TO other.items": "RENAME TABLE other.items TO shop.item",
    "CREATE VIEW shop.made AS SELECT id FROM shop.part": "DROP VIEW shop.made",
    "CREATE OR REPLACE VIEW shop.made AS SELECT 1 AS id": "DROP VIEW shop.made",
    "CREATE DEFINER = root@localhost VIEW shop.made AS SELECT 1 AS id": "DROP VIEW shop.made",
    "DROP VIEW shop.nothing": "",
    "CREATE DATABASE made": "DROP DATABASE made",
    "ALTER DATABASE shop CHARACTER SET utf8mb4": "",
    "DROP DATABASE nothing": "",
    "CREATE SEQUENCE shop.more": "DROP SEQUENCE shop.more",
    "DROP SEQUENCE shop.nothing": "",
    "CREATE PROCEDURE shop.two () SELECT 2": "DROP PROCEDURE shop.two",
    "DROP PROCEDURE shop.nothing": "",
    "CALL shop.one()": "",
    "CALL shop.theirs()": "",
    "CALL shop.ours()": "",
    "CALL shop.nothing()": "",
    "LOCK TABLES shop.item READ": "",
    "UNLOCK TABLES": "",
    "USE shop": "",
    "USE nothing": "",
    "EXPLAIN SELECT id FROM shop.item": "",
    "EXPLAIN SELECT id FROM shop.seen": "",
    "EXPLAIN DELETE FROM shop.item": "",
    "DESCRIBE shop.item": "",
    "SHOW COLUMNS FROM shop.seen": "",
    "SHOW INDEX FROM shop.item": "",
    "SHOW CREATE TABLE shop.item": "",
    "SHOW CREATE VIEW shop.seen": "",
    "SHOW CREATE DATABASE shop": "",
    "SHOW CREATE PROCEDURE shop.one": "",
    "SHOW TABLES FROM shop": "",
    "SHOW TABLE STATUS FROM shop": "",
    "SHOW TRIGGERS FROM shop": "",
    "SHOW GRANTS": "",
    "SHOW GRANTS FOR other_one": "",
    "SHOW PROCESSLIST": "",
    "SHOW MASTER STATUS": "",
    "CHECK TABLE shop.item": "",
    "ANALYZE TABLE shop.item": "",
    "FLUSH TABLES": "",
    "KILL 999999": "",
    "SET GLOBAL max_connections = @@max_connections": "",
    "SET GLOBAL sql_mode = @@sql_mode": "",
    "SET SESSION sql_mode = @@sql_mode": "",
    "CREATE USER new_one IDENTIFIED BY 'Some-Pass_word2'": "DROP USER new_one",
    "DROP USER nobody": "",
    "CREATE ROLE new_role": "DROP ROLE new_role",
    "SET PASSWORD FOR other_one = PASSWORD('Some-Pass_word3')": "",
    "GRANT SELECT ON shop.item TO other_one": "REVOKE SELECT ON shop.item FROM other_one",
    "PREPARE p FROM 'SELECT price FROM shop.item'": "",
    "EXECUTE IMMEDIATE 'DELETE FROM shop.part WHERE id = 9'": "",
}
ON_DATABASE = (
    "SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "REFERENCES", "INDEX", "ALTER", "CREATE TEMPORARY TABLES", "LOCK TABLES",
    "EXECUTE", "CREATE VIEW", "SHOW VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "TRIGGER", "DELETE HISTORY",
)  # fmt: skip
ON_SERVER = (
    "SELECT",
    "SUPER",
    "PROCESS",
    "SHOW DATABASES",
    "FILE",
    "RELOAD",
    "CREATE USER",
    "CONNECTION ADMIN",
    "SET USER",
    "BINLOG MONITOR",
    "CREATE",
    "DROP",
)
GRANTED = (
    (),
    *[(f"{privilege} ON shop.*",) for privilege in ON_DATABASE],
    *[(f"{privilege} ON *.*",) for privilege in ON_SERVER],
    *[(f"{privilege} ON shop.item",) for privilege in ("SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "ALTER", "DROP", "INDEX")],
    *[(f"{privilege} (id) ON shop.item",) for privilege in ("SELECT", "INSERT", "UPDATE", "REFERENCES")],
    ("SELECT ON shop.seen", "SELECT ON shop.own", "SELECT (price) ON shop.item"),
    ("SELECT, INSERT, UPDATE, DELETE ON shop.*",),
    ("SELECT, CREATE, INSERT, ALTER, DROP ON shop.*",),
    ("CREATE VIEW, SHOW VIEW, SELECT ON shop.*",),
    ("CREATE VIEW, INSERT ON shop.*",),
    ("EXECUTE ON PROCEDURE shop.one", "ALTER ROUTINE ON PROCEDURE shop.theirs"),
    ("ALL ON shop.*",),
    ("ALL ON shop.*", "ALL ON other.*"),
    ("ALL ON *.*",),
)  # fmt: skip
# A password that costs little to prove, for there are many connections.
CREATE_SOMEBODY = f"CREATE USER somebody IDENTIFIED VIA mysql_native_password USING PASSWORD('{PASSWORD}')"
Answers = dict[tuple[str, str], tuple[int, str]]


def answers(server: Server) -> Answers:
    """Return the error number and message for each grant and statement."""
    found: Answers = {}
    with closing(server.connect(autocommit=True)) as root:
        run(root, "DROP DATABASE IF EXISTS shop", "DROP DATABASE IF EXISTS other", *SCHEMA)
        for grants in GRANTED:
            run(root, "DROP USER IF EXISTS somebody", CREATE_SOMEBODY)
            run(root, *[f"GRANT {grant} TO somebody" for grant in grants])
            with closing(connected(server)) as somebody:
                for statement, undo in STATEMENTS.items():
                    found["; ".join(grants), statement] = answer = outcome(somebody, statement)
                    if answer == (0, "") and undo:
                        run(root, undo)
        run(root, "DROP USER somebody, other_one", "DROP DATABASE shop", "DROP DATABASE other")
    return found


def connected(server: Server) -> pymysql.Connection:  # type: ignore[type-arg]
    return server.connect(user="somebody", password=PASSWORD)


def outcome(connection: pymysql.Connection, statement: str) -> tuple[int, str]:  # type: ignore[type-arg]
    try:
        with connection.cursor() as cursor:
            cursor.execute(statement)
            while cursor.nextset():
                pass
    except pymysql.MySQLError as problem:
        return problem.args[0], re.sub(r"'(\w*)'@'[^']*'", r"\1", problem.args[1])
    return 0, ""


# Who may read some columns of a table is not told here which others there are; MariaDB tells since a late release of 10.11.
HIDDEN, TOLD = 1143, 1054
