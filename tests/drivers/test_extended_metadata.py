"""MariaDB's extended metadata, which gives the exact type of a string column, and how clients use it."""

from __future__ import annotations

import pytest

from fauna.wire.framing import Reader
from fauna.wire.protocol import MARIADB_CLIENT_EXTENDED_METADATA
from tests.drivers import node_driver
from tests.harness import Server
from tests.unit.wire.raw_client import RawClient

JSON = b"\x01\x04json"
TABLE = "CREATE TABLE t (j JSON, c LONGTEXT CHECK (JSON_VALID(c)), v VARCHAR(9), u UUID, i INET6, p POINT, g GEOMETRY, n INT)"


def extended(client: RawClient, sql: str) -> list[bytes]:
    """The extended metadata of each column."""
    found = []
    count = client.ask(3, sql.encode())[0]
    for _ in range(count):
        reader = Reader(client.read())
        for _ in range(6):  # catalog, schema, table, its own name, the column's, its own
            reader.lenenc()
        found.append(reader.lenenc())
        assert reader.integer(1) == 12
    assert client.read()[0] == 0xFE
    client.until_eof()
    return found


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT * FROM t", [JSON, JSON, b"", b"\0\4uuid", b"\0\5inet6", b"\0\5point", b"", b""]),
        ("SELECT j, c, p FROM (SELECT * FROM t) AS q", [JSON, JSON, b"\0\5point"]),
        ("SELECT * FROM w", [JSON, b"\0\5point", JSON]),
        ("SELECT j FROM t UNION SELECT c FROM t", [JSON]),
        ("SELECT j FROM t UNION ALL SELECT v FROM t", [b""]),
        ("WITH a AS (SELECT j FROM t) SELECT j FROM a", [JSON]),
        ("SELECT (SELECT j FROM t), COALESCE(j, c), IF(n, j, v), MAX(j), CONCAT(j), 'a' FROM t", [JSON, JSON, b"", JSON, b"", b""]),
        ("SELECT JSON_OBJECT('a', 1), JSON_EXTRACT(j, '$.a'), JSON_VALUE(j, '$.a'), JSON_UNQUOTE(j), JSON_ARRAYAGG(n) FROM t",
         [JSON, JSON, b"", b"", JSON]),
        ("SELECT UUID(), POINT(1, 2), ST_AsText(p) FROM t", [b"\0\4uuid", b"\0\5point", b""]),
    ],
)  # fmt: skip
def test_what_strings_are(database: Server, query: str, expected: list[bytes]) -> None:
    with RawClient(database.port, database.user, database.password, MARIADB_CLIENT_EXTENDED_METADATA) as client:
        client.ask(2, b"drivers")
        client.query(TABLE)
        client.query("CREATE VIEW w AS SELECT j, p, JSON_ARRAY(1) AS a FROM t")
        assert extended(client, query) == expected


def test_objects_in_node(database: Server) -> None:
    """mysql2 makes objects of JSON and of points; mariadb too."""
    found = node_driver.run("objects.js", database, "drivers")
    row = {"j": {"a": [1, "é"]}, "p": {"x": 1, "y": 2}, "v": "[1]", "o": {"b": 2}}
    assert found["query"] == found["execute"] == [row]
    assert found["mariadb"] == [row | {"p": {"type": "Point", "coordinates": [1, 2]}}]
