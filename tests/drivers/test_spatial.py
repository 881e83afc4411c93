"""A SPATIAL key follows what prepared statements write, however they are run."""

from __future__ import annotations

import mysql.connector

from tests.harness import Server

BOX = "ST_GeomFromText('POLYGON((0 0,0 5,5 5,5 0,0 0))')"


def test_prepared_writes(server: Server) -> None:
    with server.database("places"):
        options = {"host": server.host, "port": server.port, "user": server.user, "password": server.password}
        connection = mysql.connector.connect(database="places", use_pure=True, **options)
        cursor = connection.cursor(prepared=True)
        cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, g GEOMETRY NOT NULL, n INT, SPATIAL KEY (g))")
        for autocommit in (True, False):
            connection.autocommit = autocommit
            for number in range(10):
                cursor.execute("INSERT INTO t VALUES (?, POINT(?, ?), 0)", (number, number, number))
            for number in range(4):
                cursor.execute("UPDATE t SET g = POINT(?, 50) WHERE id = ?", (number, number))
            for number in range(4):
                cursor.execute("UPDATE t SET n = ? WHERE id = ?", (7, 9 - number))
            cursor.execute("DELETE FROM t WHERE id = ?", (5,))
            for _ in range(3):
                cursor.execute(f"SELECT id FROM t WHERE MBRContains({BOX}, g) AND id >= ? ORDER BY id", (0,))
                assert cursor.fetchall() == [(4,)]
            cursor.execute("DELETE FROM t WHERE id >= ?", (0,))
        connection.rollback()
        connection.close()
        assert server.query(f"SELECT COUNT(*) FROM places.t WHERE MBRContains({BOX}, g)") == ((0,),)
