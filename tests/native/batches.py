"""Statements sent as raw packets, and the check of what each leaves behind."""

from __future__ import annotations

import struct

from fauna.wire import protocol
from fauna.wire.offload import STREAK_MAX

TABLE = "CREATE TABLE t (id INT PRIMARY KEY, n INT)"
SELECT = "SELECT n FROM t WHERE id = ?"
LONGLONG = b"\x08\0"


def send(client, text):
    client.command(protocol.COM_QUERY, text.encode())
    return client.reply(protocol.COM_QUERY)


def prepare(client, text):
    client.command(protocol.COM_STMT_PREPARE, text.encode())
    return client.reply(protocol.COM_STMT_PREPARE)[5:9]


def execute(client, number, value):
    client.command(protocol.COM_STMT_EXECUTE, number + b"\0\1\0\0\0\0\1" + LONGLONG + struct.pack("<q", value))
    return client.reply(protocol.COM_STMT_EXECUTE)


def check_batches(client, log, run):
    """Repeat a statement until a worker thread takes the socket; single reports and batches must add up."""
    for _ in range(STREAK_MAX // 100):
        for _ in range(100):
            run()
        send(client, "SET @recalled = 1")
        client.ask(protocol.COM_PING)  # a query node may run the epilogue after it has replied
        seen = log.take()
        assert sum(each.statements for each in seen) == 101
        if any(each.text == "" and each.statements > 1 for each in seen):
            return
    raise AssertionError("no worker thread took the socket")
