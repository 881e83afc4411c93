"""Differential test of type conversions: every column type to every other, in each way that assigns a value.

Each conversion of one value must be refused by both servers, or store the same value.  `is_left_out` lists the exceptions.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import NamedTuple

from tests.generators.writes import Client

TEXTS = ("'1'", "'0'", "'12.5'", "''", "'a'", "'b,a'", "'2024-02-03 04:05:06.7'", "'10:11:12'", "' 7 '")
VALUES = {
    "TINYINT": ("0", "1", "-3"),
    "INT": ("2", "1999", "20240203", "101112"),
    "INT(5) ZEROFILL": ("42",),
    "BIGINT UNSIGNED": ("1", "18446744073709551615"),
    "DECIMAL(12,2)": ("1.5", "-2.49", "0"),
    "DECIMAL(40,10)": ("1.25",),
    "DOUBLE": ("1.5", "2.5", "1e20", "0.1"),
    "FLOAT": ("0.1", "16777216"),
    "BIT(8)": ("1", "49"),
    "YEAR": ("0", "2024"),
    "DATE": ("'2024-02-03'",),
    "DATETIME": ("'2024-02-03 04:05:06'",),
    "DATETIME(3)": ("'2024-02-03 23:59:59.789'",),
    "TIMESTAMP(1) NULL": ("'2024-02-03 04:05:06.7'",),
    "TIME(2)": ("'10:11:12.75'", "'-00:00:01'"),
    "CHAR(30)": TEXTS[:4],
    "VARCHAR(40)": (*TEXTS, "'123e4567-e89b-12d3-a456-426614174000'", "'::1'"),
    "VARCHAR(9) CHARSET latin1": ("'é'", "'1'"),
    "TEXT": ("'1'", "'é'"),
    "BINARY(4)": ("'1'", "'1234'"),
    "VARBINARY(40)": ("'1'", "'a'", "'é'"),
    "ENUM('b','a','1')": ("'a'", "'1'"),
    "SET('b','a','1')": ("'a,b'", "''"),
    "UUID": ("'123e4567-e89b-12d3-a456-426614174000'",),
    "INET6": ("'::1'",),
}
"""Column types, each with the values that are converted from it."""
WAYS = ("ALTER", "INSERT", "UPDATE", "TRIGGER", "GENERATED", "DEFAULT", "ADDED")
UNDEFINED = "the definition is refused"  # MariaDB refuses a stored generated column whose conversion depends on sql_mode


class Conversion(NamedTuple):
    source: str
    value: str
    target: str
    way: str
    strict: bool

    def script(self) -> list[str]:
        """Return the statements; the last but one converts, and the last reads the result."""
        target = self.target.removesuffix(" NULL") + " NOT NULL" if self.value == "NULL" else self.target
        inserting = f"INSERT INTO t (id, a) VALUES (2, {self.value})"
        other, *converting = {
            "ALTER": ("", f"ALTER TABLE t CHANGE a b {target}"),
            "INSERT": (f", b {target}", "INSERT INTO t (id, b) SELECT 2, a FROM t"),
            "UPDATE": (f", b {target}", "UPDATE t SET b = a"),
            "TRIGGER": (f", b {target}", "CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET NEW.b = NEW.a", inserting),
            "GENERATED": (f", b {target.removesuffix(' NULL')} AS (a) STORED", inserting),
            "DEFAULT": (f", b {target} DEFAULT (a)", inserting),
            "ADDED": ("", f"ALTER TABLE t ADD b {target} DEFAULT (a)"),
        }[self.way]
        return [
            "SET sql_mode = '', timestamp = 1700000000",
            f"CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, a {self.source}{other})",
            f"INSERT INTO t (id, a) VALUES (1, {self.value})",
            f"SET sql_mode = '{'STRICT_TRANS_TABLES' if self.strict else ''}'",
            *converting,
            "SELECT HEX(CONCAT(b)) FROM t ORDER BY id DESC LIMIT 1",
        ]


def conversions() -> Iterator[Conversion]:
    for source, target, way, strict in itertools.product(VALUES, VALUES, WAYS, (True, False)):
        for value in ("NULL",) if source == target else VALUES[source]:
            conversion = Conversion(source, value, target, way, strict)
            if not is_left_out(conversion):
                yield conversion


def is_left_out(conversion: Conversion) -> bool:
    """Tell whether the value means nothing in the target type, and the servers are known to make something else of it."""
    source, value, target, way, strict = conversion
    if value == "NULL" and way == "GENERATED":  # it cannot be NOT NULL
        return True
    is_string = source.startswith(("CHAR", "VARCHAR", "TEXT", "BINARY", "VARBINARY", "UUID", "INET6"))
    if target in ("UUID", "INET6"):
        return not strict and not is_string  # with a warning: NULL here, zero in MariaDB
    if target.startswith(("DATE", "TIMESTAMP")):
        return way == "ALTER" and (value == "0.1" or (source, value) == ("YEAR", "0"))  # the zero date
    if source in ("UUID", "INET6") and ("INT" in target or target == "BIT(8)"):
        return not strict  # with a warning: the leading digits here, the largest number in MariaDB
    return way == "ALTER" and not strict and value == "1e20"  # MariaDB clamps to a signed integer first


def result(client: Client, conversion: Conversion) -> str:
    *prepared, converting, reading = conversion.script()
    for sql in prepared:
        if client.outcome(sql).startswith("error") and sql.startswith("CREATE"):
            return UNDEFINED
    outcome = client.outcome(converting)
    return client.outcome(reading) if outcome.endswith("affected") else outcome if outcome == "error 1105" else "refused"


def differences(ports: Sequence[int], chosen: Sequence[Conversion]) -> Iterator[tuple[Conversion, str, str]]:
    with closing(Client(ports[0], is_mariadb=True)) as oracle, closing(Client(ports[1], is_mariadb=False)) as ours:
        oracle.reset()
        ours.reset()
        for conversion in chosen:
            expected, found = result(oracle, conversion), result(ours, conversion)
            if expected not in (found, UNDEFINED):
                yield conversion, expected, found
