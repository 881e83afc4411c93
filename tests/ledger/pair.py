"""A source with its ledger, and their comparison through SELECT."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from typing import Any

import pymysql

from fauna.binlog.gtid import Position
from fauna.catalog.literals import quote_name
from tests.harness import faunadb, mariadb, other_releases
from tests.harness.server import Server

LOGGING = ("--log-bin=binlog", "--binlog-format=ROW", "--binlog-row-metadata=FULL", "--server-id=1", "--sync-binlog=0")
_USERS = "NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'fauna')"
_COLUMNS = (
    f"SELECT table_schema, table_name, column_name, data_type, extra FROM information_schema.columns WHERE table_schema {_USERS} "
    "ORDER BY ordinal_position"
)
_TABLES = (
    f"SELECT table_schema, table_name FROM information_schema.tables WHERE table_schema {_USERS} AND table_type = 'BASE TABLE'"
)
_EXACT = {"float": "CAST({} AS DOUBLE)", "enum": "{0}, {0} + 0", "bit": "HEX({} + 0)", "inet6": "HEX({})"}


def start_source(name: str = "mariadb", *options: str) -> Server:
    options = (*LOGGING, "--innodb-flush-log-at-trx-commit=2", "--log-bin-trust-function-creators", *options)
    if name == "mariadb":
        return mariadb.start(*options)
    gtids = ("--gtid-mode=ON", "--enforce-gtid-consistency=ON") if name.startswith("mysql") else ()
    return other_releases.start(name, *options, *gtids)


def uri(server: Server) -> str:
    return f"mysql://{server.user}:{server.password}@{server.host}:{server.port}"


def ask(connection: pymysql.Connection, sql: str, args: Any = None) -> tuple[tuple[Any, ...], ...]:
    with connection.cursor() as cursor:
        cursor.execute(sql, args)
        return tuple(cursor.fetchall())


def run(server: Server, script: str) -> None:
    """Run statements, which end with semicolons, on one connection to the database `d`. A body's statements end with `$`."""
    with closing(server.connect(database="d")) as connection:
        for sql in filter(str.strip, script.split(";")):
            ask(connection, sql.replace("$ ", "; "))


def reset(source: Server) -> None:
    for (name,) in source.query(f"SELECT schema_name FROM information_schema.schemata WHERE schema_name {_USERS}"):
        source.query(f"DROP DATABASE {quote_name(name)}", init_command="SET foreign_key_checks = 0")
    source.query("CREATE DATABASE d")


def purge(source: Server) -> None:
    """Remove every logged transaction from the binlogs."""
    source.query("FLUSH BINARY LOGS")
    source.query("SET @x = 1 /*M!110400 , GLOBAL slave_connections_needed_for_purge = 0 */")
    while len(files := source.query("SHOW BINARY LOGS")) > 1:
        source.query(f"PURGE BINARY LOGS TO '{files[-1][0]}'")


def position_of(source: Server) -> Position:
    return Position.parse(source.query(f"SELECT @@{'gtid_executed' if 'mysql' in source.name else 'gtid_binlog_pos'}")[0][0])


def contents(server: Server) -> dict[tuple[str, str], Counter[tuple[Any, ...]]]:
    """Return the rows of all tables as texts, without virtual columns."""
    with closing(server.connect(conv={}, init_command="SET time_zone = '+00:00', lock_wait_timeout = 5")) as connection:
        selected: dict[Any, list[str]] = {name: ["1"] for name in ask(connection, _TABLES)}
        for database, table, column, kind, extra in ask(connection, _COLUMNS):
            if (database, table) in selected and "VIRTUAL" not in extra:
                selected[database, table].append(_EXACT.get(kind, "{}").format(quote_name(column)))
        return {
            name: Counter(ask(connection, f"SELECT {', '.join(columns)} FROM {'.'.join(map(quote_name, name))}"))
            for name, columns in selected.items()
        }


class Pair:
    def __init__(self, source: Server, ledger: Server) -> None:
        self.source, self.ledger = source, ledger

    def status(self) -> dict[str, str]:
        return {name.removeprefix("Follower_"): value for name, value in self.ledger.query("SHOW STATUS LIKE 'Follower%'")}

    def wait(self, condition: Callable[[dict[str, str]], object]) -> dict[str, str]:
        deadline_s = time.monotonic() + 120
        while not condition(status := self.status()):
            assert status["state"] != "stopped" and time.monotonic() < deadline_s, f"{status}\n{self.ledger.last_words()}"
            time.sleep(0.005)
        return status

    def catch_up(self) -> dict[str, str]:
        wanted = position_of(self.source)
        return self.wait(
            lambda now: now["state"] == "following" and not now["stale"] and not Position.parse(now["position"]).lacks(wanted)
        )

    def stopped(self) -> str:
        return self.wait(lambda status: status["state"] == "stopped")["last_error"]

    def must_be_equal(self) -> None:
        self.catch_up()
        ours, theirs = contents(self.ledger), contents(self.source)
        assert ours.keys() == theirs.keys(), f"{ours.keys() ^ theirs.keys()}\n{self.ledger.last_words()}"
        differing = {name: (list(rows - theirs[name])[:3], list(theirs[name] - rows)[:3]) for name, rows in ours.items()}
        assert ours == theirs, str({name: rows for name, rows in differing.items() if any(rows)})[:3000]

    @contextmanager
    def following(self, *, may_copy: bool = False) -> Iterator[None]:
        """Check equality after the block, and that it took no copy, which would hide a fault of the decoder or the applier."""
        before = self.catch_up()["copies"]
        yield
        self.must_be_equal()
        assert may_copy or self.status()["copies"] == before, self.ledger.last_words()

    def follow(self, script: str, *, may_copy: bool = False) -> None:
        with self.following(may_copy=may_copy):
            run(self.source, script)


@contextmanager
def followed(source: Server, *options: str) -> Iterator[Pair]:
    with faunadb.follow(source, *options, ready=False) as ledger:
        yield Pair(source, ledger.wait_ready(600))


def rows(pair: Pair, sql: str) -> tuple[tuple[object, ...], ...]:
    return pair.ledger.query(sql, database="d")


@contextmanager
def lagging(pair: Pair) -> Iterator[None]:
    """Let the ledger read the block's statements only after the last of them."""
    pair.ledger.stop()
    yield
    pair.ledger.restart()
    pair.must_be_equal()
