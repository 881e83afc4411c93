"""The table, the typed expressions and the query shapes of the differential query test.

A template names its operands by type: {i} integer, {d} decimal, {f} double, {s} text, {D} date, {T} datetime, {t} time,
{u} unsigned, {y} bytes, {j} JSON, {b} condition, and {n} any exact number.  Every query has one answer: rows are sorted, and ties do not show.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

COLUMNS = {
    "i INT": ("0", "1", "2", "3", "-7", "10", "250"),
    "k SMALLINT": ("1", "2", "3"),
    "b BIGINT": ("5", "-1", "100000", "3000000000"),
    "d DECIMAL(10,2)": ("0", "1.5", "2.5", "-2.5", "19.99", "0.05", "1000"),
    "w DECIMAL(30,6)": ("0.333333", "2", "-0.000005", "123456789012345.5"),
    "f DOUBLE": ("0", "0.5", "2.5", "-1.25", "1024", "3"),
    "s VARCHAR(20)": ("''", "'a'", "'A'", "'a '", "'ä'", "'b,a'", "'Hello World'", "'10'", "'9'"),
    "c CHAR(5)": ("'a'", "'B'", "'ab'", "''"),
    "un INT UNSIGNED": ("0", "3", "4000000000"),
    "ub BIGINT UNSIGNED": ("1", "2", "10000000000000000000"),
    "fl FLOAT": ("0.5", "0.1", "-3"),
    "yr YEAR": ("2024", "1999"),
    "bits BIT(4)": ("0", "1", "10"),
    "l VARCHAR(9) CHARSET latin1": ("'a'", "'Ä'", "'b '"),
    "bin VARBINARY(9)": ("'a'", "'A'", "'a '", "''"),
    "js JSON": ("'{\"a\": 1}'", "'[1, \"a\"]'", '\'{"a": "B", "b": null}\''),
    "ts TIMESTAMP NULL": ("'2024-02-29 00:00:00'", "'2024-01-01 12:00:00'"),
    "e ENUM('b','a','c')": ("'a'", "'b'", "'c'"),
    "day DATE": ("'2024-02-29'", "'2023-12-31'", "'2024-01-01'", "'2024-03-31'"),
    "at DATETIME": ("'2024-02-29 00:00:00'", "'2023-12-31 23:59:59'", "'2024-03-31 02:30:00'"),
    "fine DATETIME(3)": ("'2024-02-29 00:00:00.5'", "'2024-01-01 00:00:00'", "'2023-12-31 23:59:59.999'"),
    "tm TIME": ("'00:00:00'", "'10:11:12'", "'23:59:59'", "'-01:30:00'"),
}
ROWS = 14
LEAVES = {
    "i": ("i", "k", "b", "id", "0", "1", "2", "-3", "10"),
    "u": ("un", "ub", "CAST(bits AS UNSIGNED)", "(yr + 0)"),
    "y": ("bin", "bin", "_binary'a'"),
    "j": ("js", "js", "JSON_ARRAY(1)"),
    "d": ("d", "d", "w", "0.5", "2.50", "-1.125"),
    "f": ("f", "f", "(fl + 0)", "0.25e0", "-2e0"),
    "s": ("s", "s", "c", "e", "l", "'a'", "'B'", "''", "'ab '"),
    "D": ("day", "day", "DATE '2024-02-29'"),
    "T": ("at", "fine", "ts", "TIMESTAMP '2024-01-01 00:00:00'"),
    "t": ("tm", "tm", "TIME '10:00:00'"),
    "b": ("(i > 1)", "(s = 'a')", "(d IS NULL)", "(k = 2)"),
}
_OF_ANY_TYPE = """
    COALESCE({x}, {x}) | IFNULL({x}, {x}) | IF({b}, {x}, {x}) | NULLIF({x}, {x}) | CASE WHEN {b} THEN {x} END
    CASE {i} WHEN 1 THEN {x} WHEN 2 THEN {x} ELSE {x} END | GREATEST({x}, {x}) | LEAST({x}, {x})
    (SELECT MAX({x}) FROM t WHERE k = 2)
"""
_COMPARISONS = """
    ({x} = {y}) | ({x} < {y}) | ({x} >= {y}) | ({x} <> {y}) | ({x} <=> {y}) | ({x} BETWEEN {y} AND {y}) | ({x} IN ({y}, {y}))
    ({x} NOT IN ({y}, {y})) | ({x} IS NULL) | ({x} IN (SELECT {y} FROM t)) | (({x}, k) > ({y}, 1))
"""
_OF_TYPE = {
    "i": """
        ({i} + {i}) | ({i} - {i}) | ({i} * {i}) | ({n} DIV {n}) | ({i} % {i}) | (- {i}) | ABS({i}) | SIGN({n}) | SIGN({f}) | {b}
        ROUND({i}, -1) | CAST({n} AS SIGNED) | CAST({f} AS SIGNED) | CHAR_LENGTH({s}) | LENGTH({s}) | ASCII({s}) | STRCMP({s}, {s})
        LOCATE({s}, {s}) | FIELD({s}, {s}, {s}) | FIELD({n}, {n}, {n}) | YEAR({D}) | MONTH({T}) | DAYOFWEEK({D}) | WEEK({T}, 3)
        QUARTER({D}) | HOUR({T}) | MINUTE({t}) | MICROSECOND({T}) | DATEDIFF({T}, {D}) | TIMESTAMPDIFF(MONTH, {D}, {T})
        TIMESTAMPDIFF(SECOND, {T}, {T}) | TIME_TO_SEC({t}) | EXTRACT(YEAR_MONTH FROM {D}) | TO_DAYS({T}) | ({D} + 0)
        ({i} * {i}) | ({i} - {i}) | HOUR({t}) | SECOND({t}) | SECOND({T}) | BIT_LENGTH({s}) | DAYOFYEAR({D}) | DAY({T}) | WEEKDAY({T})
        YEARWEEK({D}) | EXTRACT(DAY_SECOND FROM {T}) | EXTRACT(MINUTE FROM {t}) | CAST({u} AS SIGNED) | BIT_COUNT({u}) | ORD({s})
        INSTR({s}, {s}) | FIND_IN_SET({s}, 'a,b,,10') | INTERVAL({n}, 0, 2, 10) | ISNULL({s}) | TRUNCATE({i}, -1) | FLOOR({i})
        (e + 0) DIV 1 | (tm + 0) | JSON_LENGTH({j}) | JSON_CONTAINS({j}, '1') | REGEXP_INSTR({s}, 'a') | LENGTH({y})
    """,
    "u": """
        ({u} + {u}) | ({u} * k) | ({u} DIV {u}) | ({u} % {i}) | ({i} & {u}) | ({u} >> k) | ({i} ^ {i}) | (~ {u}) | CAST({i} AS UNSIGNED)
        CRC32({s})
    """,
    "y": "CAST({s} AS BINARY) | CONCAT({y}, {s}) | UNHEX(HEX({y})) | LEFT({y}, 1) | UPPER({y}) | ({s} COLLATE utf8mb4_bin)",
    "j": """
        JSON_ARRAY({s}, {n}) | JSON_OBJECT('a', {j}, 'b', {T}) | JSON_SET({j}, '$.a', {i}) | JSON_REMOVE({j}, '$[0]')
        JSON_EXTRACT({j}, '$.a') | JSON_MERGE_PATCH({j}, {j})
    """,
    "d": """
        ({u} / {n}) | ({d} + {u}) | COALESCE({u}, {i}) | GREATEST({u}, {i}) | ROUND({d}, -1) | ({T} + 0) | CAST(CONCAT({s}) AS DECIMAL(9,2))
        ({d} + {n}) | ({n} - {d}) | ({d} * {n}) | ({n} / {n}) | ({n} / {n}) | (ABS({d}) % {n}) | (- {d}) | ABS({d}) | ROUND({d})
        ROUND({d}, 1) | TRUNCATE({d}, 3) | FLOOR({d}) | CEILING({d}) | CAST({n} AS DECIMAL(30,3)) | CAST({f} AS DECIMAL(30,1))
        COALESCE({i}, {d}) | IF({b}, {d}, {i}) | UNIX_TIMESTAMP({T})
    """,
    "f": """
        ({f} + {n}) | ({f} * {f}) | ({n} - {f}) | ({f} / 4) | (- {f}) | ROUND({f}) | ROUND({f}, 1) | FLOOR({f}) | POW({f}, 2)
        SQRT(ABS({n})) | CAST({n} AS DOUBLE) | COALESCE({f}, {n}) | (CONCAT({s}) + 1) | ({f} % 3) | TRUNCATE({f}, 1) | CEIL({f})
        ({u} * 0.5e0) | CAST(CONCAT({s}) AS DOUBLE) | ABS({f}) | GREATEST({f}, {n})
    """,
    "s": """
        CONCAT({s}, {s}) | CONCAT({s}, {n}) | CONCAT({D}, {s}) | CONCAT_WS('-', {s}, {n}, {T}) | UPPER({s}) | LOWER({s}) | TRIM({s})
        LEFT({s}, {i}) | RIGHT({s}, 2) | SUBSTRING({s}, {i}) | SUBSTRING({s}, -2, {i}) | SUBSTRING_INDEX({s}, {s}, 1) | REVERSE({s})
        REPLACE({s}, {s}, 'x') | REPLACE({s}, 'a', {s}) | LPAD({s}, 4, {s}) | INSERT({s}, {i}, 1, {s}) | ELT({i}, {s}, {s}) | HEX({s}) | FORMAT({n}, 2)
        CAST({n} AS CHAR) | CAST({t} AS CHAR) | DATE_FORMAT({T}, '%Y-%u %j %r') | DAYNAME({D}) | COALESCE({s}, {i}) | MD5({s})
        CONCAT(JSON_ARRAY({s}, {n}, {T})) | REGEXP_REPLACE({s}, '[a-l]', '_') | JSON_VALUE({j}, '$.a') | HEX({y}) | HEX({u})
        JSON_TYPE({j}) | CONCAT({f}) | CONCAT({u}) | REPEAT({s}, k) | RPAD({s}, k, '.') | TRIM(LEADING 'a' FROM {s}) | QUOTE({s})
        CONV({i}, 10, 7) | TIME_FORMAT({t}, '%H %i') | MONTHNAME({T}) | MAKE_SET({i}, {s}, {s}) | CAST({s} AS CHAR(2)) | IF({b}, {D}, {s})
    """,
    "D": """
        DATE({T}) | CAST({T} AS DATE) | LAST_DAY({T}) | ({D} + INTERVAL k MONTH) | ({D} - INTERVAL {i} % 999 DAY)
        MAKEDATE(2024, k * 30)
    """,
    "T": """
        CAST({D} AS DATETIME) | CAST({T} AS DATETIME) | CAST({T} AS DATETIME(1)) | ({T} + INTERVAL k MONTH) | ADDTIME({T}, {t})
        ({D} + INTERVAL {i} % 999 HOUR) | ({T} - INTERVAL d SECOND) | TIMESTAMP({D}, {t}) | COALESCE({D}, {T}) | GREATEST({D}, {T})
        CONVERT_TZ({T}, '+00:00', '-03:30')
    """,
    "t": "CAST({T} AS TIME) | ADDTIME({t}, {t}) | TIMEDIFF({t}, {t}) | SEC_TO_TIME({i} % 9999) | MAKETIME(k, 30, 0)",
    "b": """
        ({b} AND {b}) | ({b} OR {b}) | (NOT {b}) | ({b} XOR {b}) | ({b} IS NOT TRUE) | ({n} IS TRUE) | ({s} LIKE CONCAT({s}, '%'))
        ({s} REGEXP '^[a-c]')
    """,
}
_COMPARED = ("nn", "nn", "ss", "ss", "fn", "ff", "DD", "TT", "DT", "tt", "uu", "ui", "du", "uf", "yy", "sy")
_SHAPES = """
    SELECT id, {x} FROM t
    SELECT id, {x} FROM t
    SELECT id FROM t WHERE {b}
    SELECT id FROM t WHERE k > 1 AND NOT {b}
    SELECT MIN(id), COUNT(*) FROM t GROUP BY IF(1, {x}, NULL)
    SELECT MIN(id), COUNT(*) FROM (SELECT id, {x} AS x FROM t) q GROUP BY x
    SELECT COUNT(DISTINCT {x}), COUNT({x}) FROM t
    SELECT COUNT(*) FROM (SELECT DISTINCT {x} AS x FROM t) q
    SELECT COUNT(*) FROM (SELECT {x} AS x FROM t UNION SELECT {x} FROM t) q
    SELECT id, {x} FROM t UNION ALL SELECT -id, {x} FROM t
    SELECT id FROM t ORDER BY IF(1, {x}, NULL) DESC, id LIMIT 5
    SELECT id, DENSE_RANK() OVER (ORDER BY x), COUNT(*) OVER (PARTITION BY x), LAG(x) OVER (ORDER BY id) FROM (SELECT id, {x} AS x FROM t) q
    SELECT SUM({n}), AVG({n}), MIN({n}), MAX({n}) FROM t WHERE {b}
    SELECT id, SUM({n} + i) OVER (PARTITION BY k ORDER BY id) FROM t
    SELECT k, MIN({T}), MAX({D}), MAX({t}), GROUP_CONCAT({s} ORDER BY id) FROM t GROUP BY k
    SELECT id, x, CONCAT(x) FROM (SELECT id, {x} AS x FROM t LIMIT 99) q
    SELECT p.id, q.id FROM (SELECT id, {x} AS x FROM t) p LEFT JOIN (SELECT id, {x} AS x FROM t) q ON p.x = q.x
"""  # noqa: E501
_PLAIN = "SELECT id, {x} FROM t"
_OPERAND = re.compile(r"\{(\w)\}")


def _templates(text: str) -> list[str]:
    return [each.strip() for line in text.strip().splitlines() for each in line.split(" | ")]


def _typed(templates: str, x: str, y: str = "") -> list[str]:
    return _templates(templates.replace("{x}", f"{{{x}}}").replace("{y}", f"{{{y}}}"))


TEMPLATES = {kind: _templates(text) + _typed(_OF_ANY_TYPE, kind) for kind, text in _OF_TYPE.items()}
TEMPLATES["b"] = TEMPLATES["b"] * 4 + [each for x, y in _COMPARED for each in _typed(_COMPARISONS, x, y)]
SHAPES = [each for kind in "iiddfssDTtuyj" for each in _typed(_SHAPES, kind)]


class Node(NamedTuple):
    """An expression of type `kind`, or a query."""

    kind: str
    template: str
    operands: tuple[Node, ...] = ()

    def __str__(self) -> str:
        texts = iter(self.operands)
        return _OPERAND.sub(lambda _: str(next(texts)), self.template)


def table_script(dice: Random) -> list[str]:
    rows = [
        ", ".join([str(number), *["NULL" if dice.random() < 0.12 else dice.choice(values) for values in COLUMNS.values()]])
        for number in range(1, ROWS + 1)
    ]
    keys = [f"KEY ({column.split()[0]})" for column in dice.sample(list(COLUMNS), 4)]
    return [
        f"CREATE TABLE t (id INT PRIMARY KEY, {', '.join([*COLUMNS, *keys])}) DEFAULT CHARSET utf8mb4",
        f"INSERT INTO t VALUES ({'), ('.join(rows)})",
    ]


def query(dice: Random) -> Node:
    return _filled(dice, "query", dice.choice(SHAPES), dice.choice((1, 2, 2, 3)))


def _filled(dice: Random, kind: str, template: str, depth: int) -> Node:
    return Node(kind, template, tuple([_expression(dice, each, depth) for each in _OPERAND.findall(template)]))


def _expression(dice: Random, kind: str, depth: int) -> Node:
    kind = dice.choice("id") if kind == "n" else kind
    if depth <= 0 or dice.random() < 0.15:
        return Node(kind, dice.choice(LEAVES[kind]))
    return _filled(dice, kind, dice.choice(TEMPLATES[kind]), depth - 1)


def simpler(node: Node) -> Iterator[Node]:
    """Yield smaller variants of an expression or query."""
    if node.kind == "query":
        parts = node.operands[0].operands if node.template == _PLAIN else node.operands
        yield from [Node("query", _PLAIN, (each,)) for each in parts]
    elif node.operands:
        yield from [each for each in node.operands if each.kind == node.kind]
        yield from [Node(node.kind, leaf) for leaf in dict.fromkeys(LEAVES[node.kind][:3])]
    for place, operand in enumerate(node.operands):
        for each in simpler(operand):
            yield node._replace(operands=(*node.operands[:place], each, *node.operands[place + 1 :]))
