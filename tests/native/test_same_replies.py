"""Replies from the fast paths in C and from the general paths are byte-identical."""

from __future__ import annotations

import contextlib
import random
import struct
from collections.abc import Callable
from typing import Final

import pytest

from fauna.session.status.session_counters import OFFLOADED
from fauna.wire import protocol
from fauna.wire.offload import BREAK_EVEN, STREAK_MIN
from tests.extent import extent
from tests.harness import Server
from tests.native.conversation import CLOSED, Both, Different
from tests.native.random_statements import (
    CLIENT_SETS,
    SETTINGS,
    Question,
    Questions,
    any_value,
    execution,
    filling,
    usual_execution,
)

DATABASE: Final = "alike"
PREPARED_MAX: Final = 30
CONVERSATIONS: Final = 100
PARTS: Final = 20
# What a transaction waits for it does not get here: both clients are asked in turns.
IMPATIENT: Final = ("SET innodb_lock_wait_timeout = 0, lock_wait_timeout = 0", f"USE {DATABASE}")
TRANSACTIONS: Final = (
    "BEGIN", "BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "START TRANSACTION READ ONLY", "START TRANSACTION WITH CONSISTENT SNAPSHOT",
    "SAVEPOINT a", "ROLLBACK TO a", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
)  # fmt: skip
DEFINITIONS: Final = (
    "ALTER TABLE t ADD COLUMN extra INT DEFAULT 7", "ALTER TABLE t DROP COLUMN extra", "CREATE INDEX more ON t (i)", "DROP INDEX more ON t",
    "ALTER TABLE k MODIFY n DECIMAL(12,4)", "ALTER TABLE s COMMENT 'x'",
)  # fmt: skip


class Client:
    """Asks both servers at random, and keeps what it has prepared.  `spoiled` is the share of packets with some bytes changed.

    alone: its transaction may be one at SERIALIZABLE, which keeps all others from committing until it ends"""

    def __init__(self, servers: tuple[Server, Server], questions: Questions, dice: random.Random, spoiled: float) -> None:
        capabilities = protocol.CLIENT_MULTI_STATEMENTS | protocol.CLIENT_MULTI_RESULTS | protocol.CLIENT_PS_MULTI_RESULTS
        for further in (protocol.CLIENT_DEPRECATE_EOF, protocol.MARIADB_CLIENT_EXTENDED_METADATA, protocol.CLIENT_FOUND_ROWS):
            capabilities |= further * dice.randint(0, 1)
        self._servers, self._capabilities, self._spoiled = servers, capabilities, spoiled
        self._both, self._questions, self._dice = Both(servers, capabilities), questions, dice
        self.alone = False
        self._begin()

    def _begin(self) -> None:
        self._codec = "utf-8"
        self._prepared: dict[int, Question] = {}
        for statement in IMPATIENT:
            self._both.query(statement)

    def step(self) -> None:
        dice, roll = self._dice, self._dice.random()
        if roll < 0.5:
            self._execute()
        elif roll < 0.82:
            self._ask(self._questions.read().written(dice))
        elif roll < 0.89:
            self._ask(self._questions.write().written(dice))
        elif roll < 0.94:
            self._of_transactions(dice.choice(TRANSACTIONS))
        elif roll < 0.96:
            self._ask(
                dice.choice(
                    ("SHOW WARNINGS", "SELECT FOUND_ROWS(), ROW_COUNT(), @@warning_count", "SELECT 1; SELECT id FROM t; SELECT 2")
                )
            )
        elif roll < 0.985:
            self._set()
        elif roll < 0.995:
            self._ask(dice.choice(DEFINITIONS))
        else:
            self._send(protocol.COM_RESET_CONNECTION)
            self._begin()

    def _ask(self, text: str) -> bytes:
        return self._send(protocol.COM_QUERY, self._spoil(text.encode(self._codec, "replace")))

    def _send(self, code: int, body: bytes = b"") -> bytes:
        """The reply; after CLOSED there is a new connection."""
        reply = self._both.ask(code, body)
        if reply == CLOSED:
            self._both.close()
            self._both = Both(self._servers, self._capabilities)
            self._begin()
        return reply

    def _spoil(self, body: bytes, kept: int = 0) -> bytes:
        """Perhaps.  The first `kept` bytes stay."""
        dice = self._dice
        if dice.random() >= self._spoiled:
            return body
        changed = bytearray(body)
        for _ in range(dice.randint(1, 3)):
            changed[dice.randrange(kept, len(changed))] = dice.choice((0, 0x27, 0x5C, 0xFB, 0xFF, dice.randrange(256)))
        return bytes(changed[: dice.randrange(kept, len(changed))] if dice.random() < 0.2 else changed)

    def _of_transactions(self, statement: str) -> None:
        self._ask(statement)
        self.alone = statement.endswith("SERIALIZABLE") or self.alone and statement not in ("COMMIT", "ROLLBACK")

    def _set(self) -> None:
        name = self._dice.choice(list(CLIENT_SETS))
        if self._dice.random() < 0.5:
            if self._ask(f"SET NAMES {name}")[4] == 0:
                self._codec = CLIENT_SETS[name]
        else:
            self._ask(f"SET {self._dice.choice(SETTINGS)}")

    def _execute(self) -> None:
        dice = self._dice
        if not self._prepared or dice.random() < 0.25:
            question = self._questions.read() if dice.random() < 0.85 else self._questions.write()
            reply = self._send(protocol.COM_STMT_PREPARE, question.text.encode(self._codec, "replace"))
            if reply[4]:
                return
            self._prepared[int.from_bytes(reply[5:9], "little")] = question
        number = dice.choice(list(self._prepared))
        question = self._prepared[number]
        values = [any_value(hole, dice) for hole in question.holes]
        cursor = dice.random() < 0.05
        body = self._spoil(execution(number, values, self._codec, cursor, dice), kept=4)  # which statement it is
        reply = self._send(protocol.COM_STMT_EXECUTE, body)
        if cursor and reply[4] not in (0x00, 0xFF):
            for _ in range(2):
                self._send(protocol.COM_STMT_FETCH, struct.pack("<II", number, 3))
        if len(self._prepared) > PREPARED_MAX:
            oldest = next(iter(self._prepared))
            del self._prepared[oldest]
            self._send(protocol.COM_STMT_CLOSE, struct.pack("<I", oldest))

    def repeat(self) -> None:
        """Repeat a SELECT until a worker thread takes over, then run it with other values."""
        dice, question = self._dice, self._questions.short_read()
        if dice.random() < 0.4:
            self._set()
        reply = self._send(protocol.COM_STMT_PREPARE, question.text.encode(self._codec, "replace"))
        if reply[4]:
            return
        number = int.from_bytes(reply[5:9], "little")
        values = [any_value(hole, dice) for hole in question.holes]
        for turn in range(3 * STREAK_MIN):
            is_offloaded = turn > STREAK_MIN + 1
            if is_offloaded:
                values = [any_value(hole, dice) for hole in question.holes]
            body = usual_execution(number, values, question.holes, self._codec)
            self._send(protocol.COM_STMT_EXECUTE, self._spoil(body, kept=4) if is_offloaded else body)
        self._ask(dice.choice(("SHOW WARNINGS", "SELECT FOUND_ROWS(), ROW_COUNT(), @@warning_count")))

    def repeat_text(self) -> None:
        """Repeat a SELECT as `repeat` does, over the text protocol."""
        dice, question = self._dice, self._questions.short_read()
        if dice.random() < 0.4:
            self._set()
        first, end = question.written(dice), dice.choice(("", "", ";", " \n"))
        for _ in range(STREAK_MIN + 2):
            self._send(protocol.COM_QUERY, (first + end).encode(self._codec, "replace"))
        for _ in range(2 * STREAK_MIN):
            self._ask(question.written(dice) + end)
        self._ask(dice.choice(("SHOW WARNINGS", "SELECT FOUND_ROWS(), ROW_COUNT(), @@warning_count")))

    def close(self) -> None:
        self._both.close()


def fill(servers: tuple[Server, Server]) -> None:
    first = Both(servers, 0)
    for statement in (f"CREATE OR REPLACE DATABASE {DATABASE}", f"USE {DATABASE}", *filling()):
        reply = first.query(statement)
        assert reply[4] == 0, (statement, reply)
    first.close()


def converse(servers: tuple[Server, Server], seed: int, statements: int, spoiled: float = 0.0) -> None:
    """Two clients of the same tables, in turns."""
    dice = random.Random(seed)
    fill(servers)
    questions = Questions(dice)
    with contextlib.ExitStack() as open_:
        clients = [Client(servers, questions, dice, spoiled) for _ in range(2)]
        for client in clients:
            open_.callback(client.close)
        for number in range(statements):
            try:
                (next((client for client in clients if client.alone), None) or dice.choice(clients)).step()
            except Different as difference:
                raise Different(f"conversation {seed}, step {number}: {difference}") from None
    last = Both(servers, 0)
    for table, key in (("t", "id"), ("k", "a, b"), ("s", "name"), ("m", "id")):
        last.query(f"SELECT * FROM {DATABASE}.{table} ORDER BY {key}")
    last.close()


def test_a_conversation(servers: tuple[Server, Server]) -> None:
    converse(servers, 20261224, 400)


def test_spoiled_packets(servers: tuple[Server, Server]) -> None:
    converse(servers, 20261224, 200, 0.4)


@pytest.mark.parametrize("clients", [extent(20, 120), pytest.param(3000, marks=pytest.mark.long)])
@pytest.mark.parametrize("repeat", [Client.repeat, Client.repeat_text], ids=["prepared", "texts"])
@pytest.mark.configurations("repeat")
def test_selects_in_a_row(servers: tuple[Server, Server], clients: int, repeat: Callable[[Client], None]) -> None:
    fill(servers)
    ((_, before),) = servers[0].query(f"SHOW GLOBAL STATUS LIKE '{OFFLOADED}'")
    for seed in range(clients):
        dice = random.Random(seed)
        with contextlib.closing(Client(servers, Questions(dice), dice, dice.choice((0.0, 0.0, 0.3)))) as client:
            repeat(client)
    ((_, after),) = servers[0].query(f"SHOW GLOBAL STATUS LIKE '{OFFLOADED}'")
    assert int(after) - int(before) > clients


NUMBERS: Final = (
    "7", "007", "0", "2147483647", "2147483648", "99999999999", "1e1", "1.", "1.5", "0x1", "0b1", "1a", "-1", "1 OR 1", "1 -- ", "'1'", "",
)  # fmt: skip
STRINGS: Final = (
    "'two'", "'TWO '", "''", "'пять'", "'😀'", "'o''ne'", "'on\\e'", "'one' 'x'", "'one' OR 'a'='a'", "'one", "'/*! 1 */'", "'a;b'",
    "'-- #'", '"one"', "'\x01'", "'\udcff'", "N'one'", "1",
)  # fmt: skip


@pytest.mark.parametrize(
    ("text", "usual", "others"),
    [
        ("SELECT id, i FROM t WHERE id = {}", "1", NUMBERS),
        ("SELECT id FROM t WHERE id >= {} ORDER BY id LIMIT 2", "1", NUMBERS),
        ("SELECT id FROM t WHERE id >= 1 ORDER BY id LIMIT {}", "1", NUMBERS),
        ("SELECT id, i FROM t WHERE id < 4 ORDER BY {}", "1", ("2", "3")),
        ("SELECT {}, id FROM t WHERE id = 1", "1", NUMBERS),
        ("SELECT t FROM `s` /* 1 */ WHERE name = {} AND t < 100;", "'one'", STRINGS),
        ("SELECT {}, t FROM s WHERE t = 1", "'one'", STRINGS),
        ("SELECT id FROM t WHERE la = {}", "'a'", STRINGS),
    ],
)
@pytest.mark.parametrize("names", [pytest.param("utf8mb4", marks=pytest.mark.long), "gbk"])
def test_a_text_that_is_nearly_the_same(
    servers: tuple[Server, Server], names: str, text: str, usual: str, others: tuple[str, ...]
) -> None:
    """Every variant is sent while the socket is offloaded, if it ever is."""
    fill(servers)
    with contextlib.closing(Both(servers, protocol.CLIENT_MULTI_STATEMENTS | protocol.CLIENT_MULTI_RESULTS)) as both:
        both.query(f"USE {DATABASE}; SET NAMES {names}")
        for other in others:
            for _ in range(STREAK_MIN + BREAK_EVEN + 1):
                both.query(text.format(usual))
            both.ask(protocol.COM_QUERY, text.format(other).encode("utf-8", "surrogateescape"))


@pytest.mark.parametrize("first", [b"\x00\x01\xfe\x00\x02\xff\xfe", b"\x01\x01\xfe\x00"], ids=["bytes", "NULL"])
@pytest.mark.parametrize("condition", ["b >= ?", "b = ?", "t >= ?", "n < ?"])
def test_a_text_after_what_is_none(servers: tuple[Server, Server], first: bytes, condition: str) -> None:
    """The packet names the same type each time; the plan of the first run is not that of the others."""
    both = Both(servers, 0)
    for statement in (
        "CREATE OR REPLACE DATABASE texts",
        "USE texts",
        "CREATE TABLE t (id INT PRIMARY KEY, b VARBINARY(5), t VARCHAR(5), n INT)",
        "INSERT INTO t VALUES (1, '1', '1', 1), (2, '5', '5', 5), (3, '9', '9', 9)",
    ):
        both.query(statement)
    number = both.ask(protocol.COM_STMT_PREPARE, f"SELECT id FROM t WHERE {condition}".encode())[5:9]
    text = b"\x00\x01\xfe\x00\x015"
    for arguments in (first, text, text, first, text):
        reply = both.ask(protocol.COM_STMT_EXECUTE, number + b"\x00\x01\x00\x00\x00" + arguments)
        assert reply[4] != 0xFF or arguments is first
    both.close()


@pytest.mark.parametrize(
    "value",
    ["CONCAT(t, ?)", "CONCAT(CONCAT(?, t), 'x')", "CONCAT(IFNULL(?, t), t)", "CONCAT_WS('', t, ?)", "REPLACE(t, 'a', ?)"],
)
def test_a_text_with_bytes_that_are_none(servers: tuple[Server, Server], value: str) -> None:
    with contextlib.closing(Both(servers, 0)) as both:
        for statement in ("CREATE OR REPLACE DATABASE texts", "USE texts", "CREATE TABLE t (t VARCHAR(5)) SELECT 'éa' AS t"):
            both.query(statement)
        number = both.ask(protocol.COM_STMT_PREPARE, f"SELECT {value} FROM t".encode())[5:9]
        for given in (b"\xff", b"b"):
            reply = both.ask(protocol.COM_STMT_EXECUTE, number + b"\x00\x01\x00\x00\x00\x00\x01\xfc\x00\x01" + given)
            assert reply[4] == 1 and "é".encode() in reply and given in reply[-16:]


def test_many_rows_for_a_table_whose_name_is_no_text(servers: tuple[Server, Server]) -> None:
    with contextlib.closing(Both(servers, 0)) as both:
        both.query("CREATE OR REPLACE DATABASE texts")
        reply = both.ask(protocol.COM_QUERY, b"REPLACE INTO texts.\xff VALUES " + b", ".join([b"(5, 'a')"] * 200))
        assert reply[4] == 0xFF


def test_a_sum_that_overflows_in_a_long_query(servers: tuple[Server, Server]) -> None:
    for server in servers:
        with server.database("sums"):
            server.query("CREATE TABLE n AS SELECT 1700000000000000 AS b FROM seq_1_to_60000", database="sums")
            assert server.query("SELECT SUM(b), AVG(b) FROM sums.n") == ((102 * 10**18, 17 * 10**14),)
            server.query("ALTER TABLE sums.n ADD id INT AUTO_INCREMENT PRIMARY KEY, ADD p DECIMAL(18,8) DEFAULT 0.5")
            server.query("UPDATE sums.n SET p = 65000 WHERE id = 60000")
            for padding in (0, 300):  # with 300, the result is too long to be buffered
                rows = server.query(f"SELECT p * p, SUM(b) OVER (ORDER BY id), SPACE({padding}) FROM sums.n ORDER BY id")
                assert (len(rows), *rows[-1][:2]) == (60000, 65000**2, 102 * 10**18)


def test_the_same_rows_are_looked_at(servers: tuple[Server, Server]) -> None:
    """Every row raises a warning, and the first rows are found in the order of two keys."""
    fill(servers)
    with contextlib.closing(Both(servers, 0)) as both:
        both.query(f"USE {DATABASE}")
        joined = "SELECT t.id, k.b FROM t LEFT JOIN k ON k.a = t.id"
        reply = both.query(f"{joined} WHERE CONCAT(t.id, 'x') ORDER BY t.id, k.a, k.b LIMIT 3")
        assert 0 < int.from_bytes(reply[-4:-2], "little") < 10


@pytest.mark.long
@pytest.mark.parametrize("part", range(PARTS))
def test_many_conversations(servers: tuple[Server, Server], part: int) -> None:
    """130,000 statements in all, others each time: a difference names its conversation, which `converse` holds again."""
    start = random.randrange(1 << 30)
    for seed in range(start, start + CONVERSATIONS // PARTS):
        converse(servers, seed, 1000)
        converse(servers, seed, 300, 0.4)


def test_what_was_written_is_as_it_was_sealed(servers: tuple[Server, Server]) -> None:
    for server in servers:
        server.query(f"SELECT 1 FROM {DATABASE}.t FOR SYSTEM_TIME AS OF NOW(6)")  # from then on there are row versions
        found = [row for row in server.query("CALL fauna.verify(NULL)") if row[0] != "ok"]
        assert not found, found
