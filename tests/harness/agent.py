"""A coding agent: the client of the package `mcp`, connected to `faunadb mcp`, and the mistakes that it makes."""

from __future__ import annotations

import json
import random
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from anyio.from_thread import BlockingPortal, start_blocking_portal
from mcp import Client, StdioServerParameters

from fauna.database import Database
from tests.harness.faunadb import environment


class ToolFailed(Exception):
    """A tool's result is an error."""


class Agent:
    """`agent(tool, …)` calls a tool, and returns its document."""

    def __init__(self, portal: BlockingPortal, client: Client) -> None:
        self._portal, self._client = portal, client

    def __call__(self, tool: str, **arguments: Any) -> dict[str, Any]:
        result = self._portal.call(self._client.call_tool, tool, arguments)
        if result.is_error:
            raise ToolFailed(result.content[0].text)
        return json.loads(result.content[0].text)

    def tools(self) -> list[str]:
        return [tool.name for tool in self._portal.call(self._client.list_tools).tools]

    def apply(self, preview: dict[str, Any]) -> dict[str, Any]:
        return self("apply", preview_id=preview["preview_id"])


@contextmanager
def agent_on(connect_args: dict[str, Any], *flags: str) -> Iterator[Agent]:
    """Start `faunadb mcp` on what `database.connect(**connect_args)` reaches."""
    words = ["-m", "fauna", "mcp", *[f"--{name}={value}" for name, value in connect_args.items()], "--timeout=250", *flags]
    client = Client(StdioServerParameters(command=sys.executable, args=words, env=environment()))
    with start_blocking_portal() as portal, portal.wrap_async_context_manager(client):
        yield Agent(portal, client)


TABLES = ("customers", "orders", "notes", "log")
SHOP = (
    "CREATE TABLE customers (id INT PRIMARY KEY AUTO_INCREMENT, name VARCHAR(40), credit DECIMAL(8, 2), "
    "seen TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6))",
    "CREATE TABLE orders (code VARCHAR(36) PRIMARY KEY, customer INT, total INT, "
    "FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE ON UPDATE SET NULL)",
    "CREATE TABLE notes (customer INT, body VARCHAR(40))",
    "CREATE TABLE log (id INT PRIMARY KEY AUTO_INCREMENT, total INT, at DATETIME(6))",
    "INSERT INTO customers (id, name, credit) VALUES " + ", ".join(f"({n}, 'c{n}', {n}.5)" for n in range(1, 9)),
    "INSERT INTO orders VALUES " + ", ".join(f"('o{n}', {n % 8 + 1}, {n})" for n in range(1, 21)),
    "INSERT INTO notes VALUES (1, 'a'), (1, 'a'), (2, 'b'), (3, NULL)",
    "CREATE TRIGGER logged AFTER UPDATE ON orders FOR EACH ROW INSERT INTO log (total, at) VALUES (OLD.total, NOW(6))",
)
_MISTAKES = (
    "UPDATE customers SET credit = 0",
    "DELETE FROM customers WHERE id >= {n}",
    "UPDATE orders SET total = -{n} WHERE customer <> {n}",
    "INSERT INTO orders SELECT UUID(), id, RAND() * 1e9 FROM customers WHERE id <= {n}",
    "INSERT INTO customers (name, seen) VALUES ('x{n}', NOW(6)), (UUID(), NULL)",
    "UPDATE notes SET body = 'lost {n}'",
    "REPLACE INTO customers (id, name) VALUES ({n}, 'replaced')",
    "UPDATE customers SET id = id + 1000 WHERE id = {n}",
    "DELETE FROM notes WHERE customer = 1 OR customer = {n}",
    "INSERT INTO orders VALUES ('o{n}', 1, 0), ('new', 2, 0) ON DUPLICATE KEY UPDATE total = total + 100",
    "DELETE o FROM orders o JOIN customers c ON c.id = o.customer WHERE c.id <= {n}",
    "UPDATE orders SET code = CONCAT(code, '!') WHERE total > {n}",
)


def checksums(db: Database) -> list[tuple[Any, ...]]:
    return [tuple(row) for row in db.query(f"CHECKSUM TABLE {', '.join(TABLES)}")]


def _rows(db: Database) -> Counter:
    return Counter((table, *row) for table in TABLES for row in db.query(f"SELECT * FROM {table}"))


def make_and_undo_mistakes(agent: Agent, db: Database, count: int) -> None:
    """Check on the tables of SHOP that a preview counts the rows that its write changes, and that the undo restores them."""
    choose, sums, before = random.Random(88), checksums(db), _rows(db)
    for number in range(count):
        sql = _MISTAKES[number % len(_MISTAKES)].format(n=choose.randint(1, 8))
        preview = agent("preview_write", sql=sql)
        assert _rows(db) == before, sql
        commit, after = agent.apply(preview)["commit"], _rows(db)
        for ops, rows in ((("UPDATE", "DELETE"), before - after), (("UPDATE", "INSERT"), after - before)):
            shown = Counter(each["table"].split(".")[1] for each in preview["changes"] if each["op"] in ops)
            assert shown == Counter(row[0] for row in rows.elements()), sql
        assert checksums(db) != sums, sql
        agent.apply(agent("preview_undo", commit=commit))
        assert (checksums(db), _rows(db)) == (sums, before), sql


def interfere(agent: Agent, db: Database) -> None:
    """Check on the tables of SHOP that a commit after a preview stops the write exactly if it changes the outcome."""
    for sql, between, is_refused in (
        ("DELETE FROM customers WHERE id = 1", "INSERT INTO orders VALUES ('late', 1, 0)", True),
        ("UPDATE orders SET total = total + 1 WHERE code = 'o2'", "UPDATE orders SET total = 50 WHERE code = 'o2'", True),
        ("UPDATE notes SET body = 'z' WHERE customer = 2", "INSERT INTO notes VALUES (2, 'c')", True),
        ("INSERT INTO log (total) SELECT MAX(total) FROM orders", "UPDATE orders SET total = 60 WHERE code = 'o2'", True),
        ("UPDATE orders SET total = 0 WHERE code = 'o3'", "UPDATE orders SET customer = 1 WHERE code = 'o3'", False),
        ("INSERT INTO customers (name, seen) VALUES (UUID(), NOW(6))", "INSERT INTO customers (name) VALUES ('y')", False),
        ("DELETE FROM customers WHERE id = 1", "INSERT INTO orders VALUES ('other', 2, 0)", False),
    ):
        preview = agent("preview_write", sql=sql)
        db.execute(between)
        sums = checksums(db)
        try:
            assert agent.apply(preview)["tables"] == preview["tables"] and not is_refused, sql
        except ToolFailed as problem:
            assert is_refused and "preview it again" in str(problem), sql
        assert (checksums(db) == sums) == is_refused, sql
