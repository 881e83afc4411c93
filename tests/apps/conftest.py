from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.harness import Server

DATABASE = "shop"
ACCOUNTS = ("ann", "anna", "bob")


@pytest.fixture
def shop(server: Server) -> Iterator[Server]:
    """The server, with a database `shop` that has a table, and without the accounts that a test makes."""
    with server.database(DATABASE), server.connect(database=DATABASE) as connection, connection.cursor() as cursor:
        cursor.execute(
            "CREATE TABLE products (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) NOT NULL, price DECIMAL(8,2), KEY (name)) "
            "COMMENT 'what we sell'"
        )
        cursor.execute("INSERT INTO products (name, price) VALUES ('lamp', 49.9), ('café', NULL)")
        drop_accounts(server)
        yield server
        drop_accounts(server)


def drop_accounts(server: Server) -> None:
    server.query(f"DROP USER IF EXISTS {', '.join(ACCOUNTS)}")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if "tests/apps" in str(item.path):
            item.add_marker(pytest.mark.drivers)
