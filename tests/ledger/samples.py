"""Every column type, with boundary values and seeded random ones, as SQL."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

MODE = "SET sql_mode = 'ALLOW_INVALID_DATES', time_zone = '+00:00'"
_SHAPES = (
    "POINT(1 2)", "LINESTRING(0 0,1 1)", "POLYGON((0 0,1 0,1 1,0 0))", "MULTIPOINT(1 1,2 2)", "MULTILINESTRING((0 0,1 1))",
    "MULTIPOLYGON(((0 0,1 0,1 1,0 0)))", "GEOMETRYCOLLECTION(POINT(1 1))",
)  # fmt: skip
_JSON = [
    "'null'", "'true'", "'[]'", "'{}'", "'-1'", "'\"é😀\"'", "JSON_ARRAY(CHAR(0, 1, 8, 9, 10, 12, 13, 31, 34, 47, 92, 127 USING utf8mb4))",
    """'{"bb": [1, -32769, 65536, 4294967296, 18446744073709551615, false, null], "a": {"": 1.5}}'""",
    "'[1.0, 0.0, -0.0, 1e14, 1e15, 1e16, 1e20, 1.5e300, 1e-4, 1e-5, 1e-7, 1e-15, 1e-16, 123456789012345678.0, 0.1234567890123456e-9]'",
    "JSON_OBJECT('long', REPEAT('x', 70000), 'n', 70000, 'list', JSON_ARRAY(REPEAT('y', 70000), -70000))",
    "JSON_ARRAY(1.50, -0.001, DATE'2020-02-29', TIME'-01:02:03.5', TIMESTAMP'2020-01-02 03:04:05.06', X'41', REPEAT(X'42', 57), REPEAT(X'42', 99))",
]  # fmt: skip


def _quoted(*texts: str) -> list[str]:
    return [f"'{text}'" for text in texts]


def types(is_mariadb: bool) -> Iterator[tuple[str, list[str]]]:
    random = Random(1)
    yield "YEAR", ["0", "1901", "2155"]
    for name, bits in {"TINYINT": 8, "SMALLINT": 16, "MEDIUMINT": 24, "INT": 32, "BIGINT": 64}.items():
        yield name, [str(each) for each in (0, -1, -(1 << bits - 1), (1 << bits - 1) - 1)]
        yield f"{name} UNSIGNED", [str(each) for each in (0, 1 << bits - 1, (1 << bits) - 1)]
    for bits in (1, 7, 8, 9, 33, 63, 64):
        yield f"BIT({bits})", ["0", "1", str((1 << bits) - 1), str(random.getrandbits(bits))]
    yield "INT(6) ZEROFILL", ["42"]
    for digits, scale in [(1, 0), (9, 9), (10, 2), (18, 9), (19, 0), (30, 30), (65, 30), *[(2 * n + 9, n) for n in range(1, 9)]]:
        texts = [str(each).zfill(digits) for each in (0, 1, 10**digits - 1, random.randrange(10**digits))]
        yield f"DECIMAL({digits},{scale})", [f"'{s}0{t[: digits - scale]}.{t[digits - scale :]}'" for t in texts for s in "+-"]
    for name in ("FLOAT", "DOUBLE", "FLOAT(9,3)", "DOUBLE(12,4)"):
        yield name, ["0", "0.1", "-1e-38", "3.4e38", "1.7e308", repr(random.random())]
    yield "DATE", _quoted("0000-00-00", "2020-00-00", "2021-02-31", "0001-01-01", "9999-12-31")
    for n in range(7):
        yield f"TIME({n})", _quoted("0:0:0", "838:59:59", "-838:59:59", "-0:0:0.000001", "-0:0:0.1", "-1:2:3.456789", "25:0:0.9")
        yield f"DATETIME({n})", _quoted("0000-00-00", "2020-05-00 1:2:3.012345", "9999-12-31 23:59:59.4", "1000-01-01")
        yield f"TIMESTAMP({n})", _quoted("0000-00-00", "1970-01-01 00:00:01", "2038-01-19 03:14:07.012345")
    for shape in _SHAPES:
        yield shape.partition("(")[0], [f"ST_GeomFromText('{shape}')"]
    yield "GEOMETRY", [f"ST_GeomFromText('{shape}')" for shape in _SHAPES]
    yield "JSON", _JSON
    strings = "CHAR(0) CHAR(5) CHAR(255) VARCHAR(63) VARCHAR(64) TINYTEXT TEXT MEDIUMTEXT LONGTEXT BINARY(5) VARBINARY(255)"
    compressed = ["VARCHAR(300) COMPRESSED", "VARBINARY(255) COMPRESSED", "TEXT COMPRESSED"] if is_mariadb else []
    for name in [*strings.split(), "VARBINARY(256)", "TINYBLOB", "BLOB", "MEDIUMBLOB", "LONGBLOB", *compressed]:
        yield name, [*_quoted("", " a  ", "a\\0", "é😀"), "REPEAT('ab', 150)"]
    for count in (2, 300):
        yield f"ENUM({','.join(_quoted(*[f'é{n}' for n in range(count)]))}) CHARSET latin1", ["0", "1", str(count)]
    for count in (3, 9, 33, 63):  # FaunaDB cannot store a 64th member
        yield f"SET({','.join(_quoted(*[f'm{n}' for n in range(count)]))})", _quoted("", "m0,m2", f"m1,m{count - 1}")
    if is_mariadb:
        yield "UUID", _quoted("0" * 32, *[f"123e4567-e89b-{version}2d3-a456-426614174000" for version in "147"])
        yield "INET4", _quoted("0.0.0.0", "192.0.2.0", "192.0.2.32")
        yield "INET6", _quoted("::", "::1", "2001:db8::", "::ffff:192.0.2.1", "::192.0.2.1", "2001:db8:0:1:1:1:1:1")


def script(is_mariadb: bool, width: int = 12) -> tuple[str, str]:
    """Return the statements that create and fill tables without keys, and statements that log every row as a before-image."""
    found, fill, change = list(types(is_mariadb)), [MODE], [MODE]
    for first in range(0, len(found), width):
        group, table = found[first : first + width], f"t{first}"
        fill.append(f"CREATE TABLE {table} (n INT, {', '.join(f'c{i} {name} NULL' for i, (name, _) in enumerate(group))})")
        for row in range(max(len(values) for _, values in group) + 1):
            fill.append(f"INSERT INTO {table} VALUES (0, {', '.join([*values[row:], 'NULL'][0] for _, values in group)})")
        change.append(f"UPDATE {table} SET n = n + 1")
    return ";".join(fill), ";".join(change)
