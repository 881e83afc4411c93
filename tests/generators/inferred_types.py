"""Test of type inference: a computed number keeps its value wherever the engine relies on its inferred type.

python -m tests.generators.inferred_types --ports MARIADB ONE --seed 1 --expressions 5000

An expression takes operands of any type, with values at the ends of their ranges.  If its result is an exact number, each of
`USES` must give that number again, the binary protocol must carry it, and a column must store what it stores for the literal.
The oracle is the server's own plain result.  A use is reported only if MariaDB keeps the value there: it rounds a quotient, for
example, on its way through a derived table.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from decimal import Decimal, InvalidOperation
from random import Random
from typing import NamedTuple

import mysql.connector
import pymysql
from pymysql.constants import FIELD_TYPE

from tests.generators.queries_grammar import TEMPLATES
from tests.generators.writes import DATABASE, Client
from tests.harness.server import PASSWORD

COLUMNS = {
    "ti TINYINT": ("-128", "127", "2"),
    "tu TINYINT UNSIGNED": ("255", "0", "3"),
    "k SMALLINT": ("1", "2", "-32768"),
    "i INT": ("-2147483648", "2147483647", "-7"),
    "i1 INT(1)": ("-2147483648", "2147483647", "5"),
    "un INT UNSIGNED": ("4294967295", "0", "9"),
    "b BIGINT": ("-9223372036854775808", "9223372036854775807", "-1", "3000000000"),
    "b2 BIGINT(2)": ("-922337203685477580", "9223372036854775807", "4"),
    "ub BIGINT UNSIGNED": ("18446744073709551615", "9223372036854775808", "2"),
    "d DECIMAL(4,2)": ("99.99", "-99.99", "0.5"),
    "du DECIMAL(9,0) UNSIGNED": ("999999999", "0", "1"),
    "d18 DECIMAL(18,1)": ("99999999999999999.9", "-99999999999999999.5", "1.5"),
    "w DECIMAL(30,6)": ("999999999999999999999999.999999", "-0.000001", "-9223372036854775808.5"),
    "f DOUBLE": ("1e19", "-2.5", "3000000000.5", "-1e15"),
    "fl FLOAT(5,2) UNSIGNED": ("999.99", "0.5"),
    "bits BIT(4)": ("15", "0"),
    "b64 BIT(64)": ("18446744073709551615", "1"),
    "yr YEAR": ("2155", "0", "1901"),
    "s VARCHAR(24)": ("'-1'", "'18446744073709551615'", "'1e10'", "'-99.95'", "'😀'", "''"),
    "bin VARBINARY(9)": ("x'ff'", "'-5'"),
    "js JSON": ("'{\"a\": -3000000000}'", "'[1, \"a\"]'", "'{\"a\": 18446744073709551615}'"),
    "e ENUM('-5','b','300')": ("1", "3"),
    "st SET('1','b','c')": ("7", "1"),
    "day DATE": ("'9999-12-31'", "'0001-01-01'", "'2024-02-29'"),
    "at DATETIME(6)": ("'9999-12-31 23:59:59.999999'", "'1000-01-01 00:00:00'", "'2024-02-29 10:11:12.5'"),
    "ts TIMESTAMP NULL": ("'2038-01-01 00:00:00'", "'1971-01-01 00:00:00'"),
    "tm TIME": ("'838:59:59'", "'-838:59:59'", "'00:00:01'"),
    "t6 TIME(6)": ("'838:59:58.999999'", "'-00:00:00.5'"),
}
LITERALS = (
    "0",
    "1",
    "-1",
    "2",
    "-3",
    "10",
    "0.5",
    "-9.99",
    "9.5",
    "2e0",
    "'7'",
    "NULL",
    "2147483648",
    "9223372036854775808",
    "0xff",
)
LEAVES = (*[column.split()[0] for column in COLUMNS] * 2, *LITERALS)
ROWS = 40
_MORE = """
    PERIOD_ADD({x}, {x}) | PERIOD_DIFF({x}, {x}) | TO_SECONDS({x}) | UNCOMPRESSED_LENGTH({x}) | INET_ATON({x}) | ({x} << {x})
    ROUND({x}, {x}) | TRUNCATE({x}, {x}) | ROUND({x}, -2) | ROUND({x}, -19) | NVL2({x}, {x}, {x}) | TIMESTAMPDIFF(MICROSECOND, {x}, {x})
    EXTRACT(HOUR_MICROSECOND FROM {x}) | EXTRACT(DAY_MICROSECOND FROM {x}) | EXTRACT(HOUR_SECOND FROM {x}) | EXTRACT(DAY FROM {x})
    EXTRACT(DAY_HOUR FROM {x}) | EXTRACT(DAY_MINUTE FROM {x}) | EXTRACT(MINUTE_MICROSECOND FROM {x}) | EXTRACT(HOUR FROM {x})
    (SELECT SUM({x}) FROM t) | (SELECT AVG({x}) FROM t) | (SELECT MIN({x}) FROM t) | (SELECT BIT_OR({x}) FROM t) | (@v := {x})
    (SELECT x FROM (SELECT {x} AS x FROM t UNION SELECT {x} FROM t) q ORDER BY x LIMIT 1)
    (SELECT x FROM (SELECT {x} AS x FROM t UNION ALL SELECT {x} FROM t) q ORDER BY x DESC LIMIT 1)
    (SELECT LAG({x}, 1, {x}) OVER (ORDER BY id) FROM t ORDER BY id LIMIT 1)
"""
_OPERAND = re.compile(r"\{\w\}")
FUNCTIONS = [
    *dict.fromkeys(_OPERAND.sub("{x}", each) for kind in "iiudd" for each in TEMPLATES[kind] if "{" in each),
    *[each.strip() for line in _MORE.strip().splitlines() for each in line.split(" | ")],
]
OPERATORS = [
    each for each in FUNCTIONS if re.match(r"\(\{x\} \S+ \{x\}\)|\(- |COALESCE|IF|CASE|GREATEST|LEAST|ABS|ROUND|FLOOR|CEIL", each)
]
USES = (
    "SELECT x FROM (SELECT {0} AS x {1} LIMIT 9) q",
    "SELECT x FROM (SELECT {0} AS x {1} UNION ALL SELECT 1.5 FROM t WHERE id < 0) q",
    "SELECT x FROM (SELECT {0} AS x {1} UNION SELECT -1 FROM t WHERE id < 0) q",
    "SELECT MAX({0}) {1}",
    "SELECT SUM({0}) {1}",
    "SELECT FIRST_VALUE({0}) OVER () {1}",
    "SELECT COALESCE({0}, 0.5) {1}",
    "SELECT IF(id, {0}, -1) {1}",
    "SELECT IF(id, {0}, un) {1}",
    "SELECT ({0}) + 0 {1}",
    "SELECT ({0}) * 1.000000000000 {1}",
    "SELECT ({0}) + 0.000000000 {1}",
    "SELECT - - ({0}) {1}",
    "SELECT CAST({0} AS DECIMAL(65,30)) {1}",
    "SELECT CONCAT({0}) {1}",
    "SELECT IF(({0}) = {2}, {2}, NULL) {1}",
    "SELECT {2} {1} AND ({0}) IN ({2}, 77)",
    "SELECT {2} {1} AND ({0}) BETWEEN {2} AND {2} AND SIGN({0}) = SIGN({2})",
)
TARGETS = (
    "SMALLINT", "SMALLINT UNSIGNED", "INT", "INT UNSIGNED", "BIGINT", "BIGINT UNSIGNED", "DECIMAL(4,2)", "DECIMAL(5,2)", "DECIMAL(9,0)",
    "DECIMAL(10,0) UNSIGNED", "DECIMAL(18,1)", "DECIMAL(18,4)", "DECIMAL(30,6)", "DECIMAL(31,6) UNSIGNED",
)  # fmt: skip
_EXACT = {FIELD_TYPE.TINY, FIELD_TYPE.SHORT, FIELD_TYPE.INT24, FIELD_TYPE.LONG, FIELD_TYPE.LONGLONG, FIELD_TYPE.NEWDECIMAL}


class Difference(NamedTuple):
    seed: int
    sql: str
    expected: object
    found: object

    def __str__(self) -> str:
        return f"seed {self.seed}: {self.sql}\n  expected: {self.expected}\n  found:    {self.found}"


class Server:
    """A connection in each protocol.  A method returns None if the statement fails, since an error is no wrong value."""

    def __init__(self, port: int) -> None:
        self.text = Client(port, is_mariadb=False)
        self.text.reset()
        self.binary = mysql.connector.connect(
            host="127.0.0.1",
            port=port,
            user="root",
            password=PASSWORD,
            database=DATABASE,
            autocommit=True,
            ssl_disabled=True,
            use_pure=True,
        )

    def close(self) -> None:
        self.text.close()
        self.binary.close()

    def row(self, *script: str, only_exact: bool = False) -> tuple[str | None, ...] | None:
        try:
            with self.text.connection.cursor() as cursor:
                for sql in script:
                    cursor.execute(sql)
                return None if only_exact and cursor.description[0][1] not in _EXACT else cursor.fetchone() or (None,)
        except pymysql.MySQLError:
            return None

    def prepared(self, sql: str) -> tuple[object, ...] | None:
        try:
            with closing(self.binary.cursor(prepared=True)) as cursor:
                cursor.execute(sql)
                return cursor.fetchall()[0]
        except mysql.connector.Error:
            return None

    def stored(self, value: str, source: str) -> tuple[str | None, ...] | None:
        return self.row(
            "DELETE FROM r", f"INSERT IGNORE INTO r SELECT {', '.join([value] * len(TARGETS))} {source}", "SELECT * FROM r"
        )


def schema(dice: Random) -> list[str]:
    rows = [", ".join([str(number), *map(dice.choice, COLUMNS.values())]) for number in range(1, ROWS + 1)]
    return [
        f"CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, {', '.join(COLUMNS)}) DEFAULT CHARSET utf8mb4",
        f"INSERT INTO t VALUES ({'), ('.join(rows)})",
        f"CREATE OR REPLACE TABLE r ({', '.join(f'c{place} {target}' for place, target in enumerate(TARGETS))})",
    ]


def expression(dice: Random, depth: int) -> str:
    def operand(_: re.Match[str]) -> str:
        return expression(dice, depth - 1) if depth > 1 and dice.random() < 0.5 else dice.choice(LEAVES)

    return _OPERAND.sub(operand, dice.choice(dice.choice((FUNCTIONS, OPERATORS))))


def _keeps(row: tuple[object, ...] | None, value: str) -> bool:
    try:
        return row is not None and Decimal(row[0].decode() if isinstance(row[0], bytes) else str(row[0])) == Decimal(value)
    except InvalidOperation, UnicodeDecodeError:
        return False


def lost_values(peer: Server, server: Server, text: str, source: str) -> Iterator[tuple[str, object, object]]:
    """Yield the statement, the expected and the found result of each use that changes the value of an expression."""
    plain = f"SELECT {text} {source}"
    result = server.row(plain, only_exact=True)
    if result is None or (value := result[0]) is None:
        return
    if (found := server.prepared(plain)) and not _keeps(found, value) and _keeps(peer.prepared(plain), value):
        yield f"(prepared) {plain}", value, found
    for sql in [use.format(text, source, value) for use in USES]:
        if (found := server.row(sql)) and not _keeps(found, value) and _keeps(peer.row(sql), value):
            yield sql, value, found
    expected, found = server.stored(value, source), server.stored(text, source)
    if found and found != expected and peer.stored(text, source) == expected:
        yield f"(stored) {plain}", expected, found


def differences(ports: Sequence[int], first_seed: int, expressions: int) -> Iterator[Difference]:
    """ports: MariaDB's, then FaunaDB's.  Each seed gives one expression, and all seeds have the same rows."""
    with ExitStack() as stack:
        peer, server = [stack.enter_context(closing(Server(port))) for port in ports]
        for each in (peer, server):
            assert each.row(*schema(Random(0))) is not None
        for seed in range(first_seed, first_seed + expressions):
            dice = Random(seed)
            text, source = expression(dice, dice.choice((1, 1, 2))), f"FROM t WHERE id = {dice.randint(1, ROWS)}"
            if (lost := next(lost_values(peer, server, text, source), None)) is not None:
                yield Difference(seed, *lost)


def main() -> int:
    parser = argparse.ArgumentParser(description="Check that computed numbers keep their values in every use.")
    parser.add_argument("--ports", type=int, nargs=2, required=True, help="of running test servers, MariaDB's first")
    parser.add_argument("--seed", type=int, default=1, help="the first seed; each serves for one expression")
    parser.add_argument("--expressions", type=int, default=5000)
    options = parser.parse_args()
    count = 0
    for difference in differences(options.ports, options.seed, options.expressions):
        print(difference, flush=True)
        count += 1
    print(f"{options.expressions} expressions, {count} differences")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
