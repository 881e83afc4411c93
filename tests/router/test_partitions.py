"""A planned statement that names a partition selects the rows that MariaDB stores in it."""

from __future__ import annotations

import random

import pytest

from tests.harness.statements import errno
from tests.router.shards.support import run

_TEXTS = ["''", "' '", "'a'", "'A '", "'ab'", "'ba'", "' x'", "'a\\t'", "'Zebra'", "'0123456789'"]
_LATIN = [*_TEXTS, "'ä'", "'Straße'", "'€'"]
_DATES = ["'0000-00-00'", "'2019-12-31'", "'2020-00-00'", "'2020-01-01'", "'2020-02-00'", "'2020-02-31'", "'2020-03-01'",
          "'2020-03-02'", "'2021-00-09'", "'2021-01-01'", "'9999-12-31'"]  # fmt: skip
_HUGE = ["0", "9223372036854775807", "9223372036854775808", "9223372036854775809", "18446744073709551615"]


def numbers(bits, *, signed=True):
    chance, low = random.Random(bits), -(1 << bits - 1) if signed else 0
    spaces = int.from_bytes(b" " * (bits // 8), "little")  # MariaDB strips the bytes that look like trailing spaces
    return [*map(str, [0, 97, 65, spaces, low, *[low + chance.getrandbits(bits) for _ in range(12)]])]


def ranges(expression, *bounds):
    listed = [f"PARTITION p{at} VALUES LESS THAN ({bound})" for at, bound in enumerate(bounds)]
    return f"RANGE ({expression}) ({', '.join(listed)}, PARTITION p{len(bounds)} VALUES LESS THAN MAXVALUE)"


_CASES = [
    ("TINYINT", numbers(8), "KEY (a) PARTITIONS 3"),
    ("MEDIUMINT", numbers(24), "LINEAR KEY (a) PARTITIONS 3"),
    ("INT", numbers(32), "KEY (b, a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", numbers(64, signed=False), "KEY (a) PARTITIONS 3"),
    ("DATE", _DATES, "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10)", [*_LATIN, "'😀'", "'Ж'"], "KEY (a, b) PARTITIONS 3"),
    ("CHAR(10) CHARSET utf8mb3", [*_LATIN, "'Ж'"], "KEY (a) PARTITIONS 3"),
    ("CHAR(10) COLLATE utf8mb4_bin", [*_LATIN, "'😀'"], "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10) CHARSET latin1", _LATIN, "KEY (a) PARTITIONS 3"),
    ("VARCHAR(10) COLLATE latin1_bin", _LATIN, "KEY (a) PARTITIONS 3"),
    ("CHAR(10) CHARSET ascii", _TEXTS, "KEY (a) PARTITIONS 3"),
    ("BINARY(10)", _TEXTS, "KEY (a) PARTITIONS 3"),
    ("VARBINARY(10)", [*_TEXTS, "x'ff00'"], "KEY (a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", _HUGE, "HASH (a) PARTITIONS 3"),
    ("BIGINT UNSIGNED", _HUGE, "LINEAR HASH (a) PARTITIONS 3"),
    ("DATE", _DATES, ranges("TO_DAYS(a)", "TO_DAYS('2020-01-01')", "TO_DAYS('2020-03-02')")),
    ("DATETIME", _DATES, ranges("YEAR(a)", 2020, 2021)),
    ("INT", numbers(32), ranges("b", 5).replace("(b)", "(b) SUBPARTITION BY KEY (a) SUBPARTITIONS 2", 1)),
]


@pytest.mark.parametrize(("sql_type", "values", "method"), _CASES, ids=[f"{case[0]} by {case[2][:18]}" for case in _CASES])
def test_both_paths_find_the_same_rows(client, sql_type, values, method):
    run(client, "SET sql_mode = 'STRICT_ALL_TABLES,ALLOW_INVALID_DATES'")
    run(client, f"CREATE TABLE t (a {sql_type}, b INT) PARTITION BY {method}")
    run(client, f"INSERT INTO t VALUES {', '.join(f'({value}, {at})' for at, value in enumerate([*values, 'NULL']))}")
    names = ["p0sp0", "p0sp1", "p1sp1", "p1"] if "SUBPARTITION" in method else ["p0", "p1", "p2", "p1, p2"]
    queries = [f"SELECT b FROM t PARTITION ({name}) ORDER BY b" for name in names]
    stored = [run(client, query) for query in queries]
    run(client, "SET plan_all_statements = ON")
    assert [run(client, query) for query in queries] == stored
    run(client, f"DELETE FROM t PARTITION ({names[0]})")
    assert run(client, "SELECT COUNT(*) FROM t")[0][0] == len(values) + 1 - len(stored[0])
    run(client, "SET plan_all_statements = OFF")
    assert not run(client, queries[0])


def test_a_key_whose_hash_is_unknown_is_refused(client):
    run(client, "CREATE TABLE t (a DECIMAL(5, 2)) PARTITION BY KEY (a) PARTITIONS 2")
    run(client, "INSERT INTO t VALUES (1), (2), (3), (4)")
    assert len(run(client, "SELECT * FROM t PARTITION (p0, p1)")) == 4
    assert errno(client, "SELECT *, @a FROM t PARTITION (p0)") == 1235
    copied = run(client, "CREATE TABLE archive SELECT * FROM t PARTITION (p1)", "SELECT * FROM archive ORDER BY a")
    assert copied == run(client, "SELECT * FROM t PARTITION (p1) ORDER BY a") != []
