"""The account, table and policy of the `root` and `application` fixtures."""

from __future__ import annotations

ACCOUNT = {"user": "application", "password": "pw", "database": "relay"}
TABLE = (
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT, s VARCHAR(50))",
    "INSERT INTO t (v, s) VALUES (10, 'a'), (20, 'b'), (30, 'c')",
)
POLICY = ("CREATE POLICY low ON t USING (v = 10)", "ALTER TABLE t ENABLE ROW LEVEL SECURITY")


def last_result(connection, text):
    """Run a text of several statements, and return the rows of the last."""
    with connection.cursor() as cursor:
        cursor.execute(text)
        rows = cursor.fetchall()
        while cursor.nextset():
            rows = cursor.fetchall()
    return [*rows]
