"""Prepared statements that relay threads run, and a client that sends them."""

from __future__ import annotations

import struct

import pytest

from fauna.session.status.session_counters import RELAYED
from fauna.wire import protocol
from fauna.wire.offload import BREAK_EVEN, STREAK_MAX, STREAK_MIN
from tests.harness.local_cluster import until
from tests.native.conversation import Client
from tests.unit.wire.raw_client import ServerError

BY_KEY = "SELECT n FROM t WHERE id = {}"
ADDS = "UPDATE t SET n = n + 1 WHERE id = {}"
TINY, LONGLONG, STRING = b"\x01\0", b"\x08\0", b"\xfe\0"


def fill(node):
    node.query("CREATE OR REPLACE DATABASE relay")
    node.query("CREATE TABLE relay.t (id INT AUTO_INCREMENT PRIMARY KEY, n BIGINT NOT NULL, wide VARCHAR(1000))")
    node.query("INSERT INTO relay.t SELECT seq, 0, REPEAT('x', 1000) FROM relay.seq_1_to_1000")


class Asker(Client):
    def __init__(self, node, capabilities=protocol.CLIENT_DEPRECATE_EOF):
        super().__init__(node, capabilities)
        self.connection_id = struct.unpack_from("<I", self.greeting, self.greeting.index(0, 1) + 1)[0]
        self.text("USE relay")

    def send(self, sql):
        self.command(protocol.COM_QUERY, sql.encode())

    def told(self):
        """The reply; ServerError for an error."""
        reply = self.reply(protocol.COM_QUERY)
        self.check(reply[4:])
        return reply

    def text(self, sql):
        self.send(sql)
        return self.told()

    def value(self, sql):
        """The last one of the only row."""
        self.send(sql)
        for _ in range(self.check(self.read())[0] + (not self._ends_with_ok)):
            self.read()
        row = self.check(self.read())
        self.read()
        while 1 + row[0] < len(row):
            row = row[1 + row[0] :]
        return row[1:].decode()

    def prepare(self, sql):
        self.command(protocol.COM_STMT_PREPARE, sql.encode())
        return self.reply(protocol.COM_STMT_PREPARE)[5:9]

    def execute(self, number, value, types=b""):
        """Execute a prepared statement with one parameter."""
        self.command(protocol.COM_STMT_EXECUTE, number + b"\0\1\0\0\0\0" + (b"\1" + types if types else b"\0") + value)
        return self.reply(protocol.COM_STMT_EXECUTE)

    def relayed(self):
        """Return the count of relayed statements.  This query ends the offload."""
        return int(self.value(f"SHOW SESSION STATUS LIKE '{RELAYED}'"))

    def offloaded(self, *rounds):
        """Repeat these statements (texts or callables) until a relay thread has served each and has the client again."""

        def ask(times):
            for _ in range(times):
                for each in rounds:
                    each() if callable(each) else self.text(each)

        for streak in (STREAK_MIN, 200, *[STREAK_MAX] * 5):
            before = self.relayed()
            ask(streak + BREAK_EVEN + 2)
            if self.relayed() - before >= BREAK_EVEN * len(rounds):
                ask(STREAK_MIN + 2)
                return self
        raise AssertionError("the socket was never offloaded")


def runs_there(group, part):
    asked = "SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE %s AND ID <> CONNECTION_ID()"
    until(lambda: group.server.query(asked, (f"%{part}%",)), f"{part} does not run")


def refusal(ask):
    with pytest.raises(ServerError) as refused:
        ask()
    return refused.value.errno
