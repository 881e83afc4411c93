"""Statements made from the entries of the pass-through allow-list, with operands of every class that an entry takes."""

from __future__ import annotations

import datetime
import itertools
import re
from collections.abc import Sequence
from decimal import Decimal
from functools import cache
from random import Random
from typing import NamedTuple

from fauna.sql.pass_through import allow_list
from fauna.sql.pass_through.allow_list import Entry

_TEXTS = (
    "", "a", "A", "a ", "ä", "b,a", "Hello World", "10", "9", " 7", "a_b", "a%", "ß", "ss", "É", "a\\b", "\t", "4A", "-1.50", "ÿ",
)  # fmt: skip
_WIDE_TEXTS = ("中", "😀", "İ", "ǆ", "Σ")
_DAYS = ("2024-02-29", "2023-12-31", "2024-01-01", "2024-03-31", "1999-01-31", "0000-00-00", "9999-12-31")
_TIMES = ("2024-02-29 00:00:00", "2023-12-31 23:59:59", "2024-03-31 02:30:00", "2024-01-01 00:00:00")
_UUIDS = ("123e4567-e89b-12d3-a456-426614174000", "00000000-0000-4000-8000-0000000000ff", "FFFFFFFF-0000-7000-8000-000000000001")
_DOCUMENTS = (
    '{"a": 1}', '[1, "a"]', '{"a": "B", "b": null}', '{"a":{"b":[1,2.50,true]},"c d":"\\u00e4\\n"}', '"x"', "7", '{"a": "12"}',
    '{"a": false}',
)  # fmt: skip
# The name, the class, the type and the values of each column.
COLUMNS: tuple[tuple[str, str, str, Sequence[object]], ...] = (
    ("i", "i", "INT", (0, 1, 2, 3, -7, 10, 250, 2147483647)),
    ("k", "i", "TINYINT", (1, 2, 3)),
    ("b", "i", "BIGINT", (5, -1, 100000, 3000000000, 9007199254740993)),
    ("un", "u", "INT UNSIGNED", (0, 3, 4000000000)),
    ("ub", "u", "BIGINT UNSIGNED", (1, 2, 10000000000000000000)),
    ("d", "d", "DECIMAL(10,2)", (0, 1.5, 2.5, -2.5, 19.99, 0.05, 1000)),
    ("w", "d", "DECIMAL(30,6)", (0.333333, 2, -0.000005, 123456789012345.5)),
    ("f", "f", "DOUBLE", (0, 0.5, 2.5, -1.25, 1024, 3, 0.1, 1e20)),
    ("fl", "F", "FLOAT", (0.5, 0.1, -3)),
    ("s", "s", "VARCHAR(20)", _TEXTS),
    ("c", "s", "CHAR(5)", ("a", "B", "ab", "")),
    ("tx", "s", "TEXT", _TEXTS),
    ("my", "c", "VARCHAR(20) COLLATE utf8mb4_0900_ai_ci", _TEXTS + _WIDE_TEXTS),
    ("gb", "o", "VARCHAR(9) CHARSET gbk", ("a", "A", "a ", "中", "")),
    ("js", "j", "JSON", _DOCUMENTS),
    ("e", "e", "ENUM('b','a','10')", ("a", "b", "10")),
    ("bin", "y", "VARBINARY(9)", ("a", "A", "a ", "")),
    ("uid", "U", "UUID", _UUIDS),
    ("bits", "b", "BIT(4)", (0, 1, 10)),
    ("zf", "b", "INT(4) ZEROFILL", (0, 1, 10)),
    ("day", "D", "DATE", _DAYS),
    ("at", "T", "DATETIME", (*_TIMES, "0000-00-00 00:00:00")),
    ("fine", "T", "DATETIME(3)", (*_TIMES, "2024-02-29 00:00:00.5", "2023-12-31 23:59:59.999")),
    ("ts", "TZ", "TIMESTAMP NULL", _TIMES),
    ("tm", "t", "TIME", ("00:00:00", "10:11:12", "23:59:59", "-01:30:00")),
    ("yr", "Y", "YEAR", (2024, 1999)),
    ("st", "x", "SET('a','b')", ("", "a", "b,a")),
    ("fx", "x", "DOUBLE(8,2)", (0.1, 2.5)),
)
ROWS = 12
_STRINGS = (
    *_TEXTS, *_WIDE_TEXTS, *_DAYS, *_TIMES, *_UUIDS, *_DOCUMENTS[:2], "1", "2", "2.5", "1.505", "abc", "10:11:12", "2024",
    "2024-02-30", "2024-02-29 00:00:00.5", "2024-02-29 00:00:00.5004", "1e3", "x" * 30, "%a%", "_",
)  # fmt: skip
CONSTANTS: dict[str, Sequence[object]] = {
    "i": (0, 1, 2, 3, -3, 10, 300, 2024, 3000000000),
    "u": (10000000000000000000,),
    "d": (Decimal("0.5"), Decimal("2.50"), Decimal("-1.125"), Decimal("1.0"), Decimal("19.99"), Decimal("1.505")),
    "f": (0.25, -2.0, 1.0, 2.5, 0.1),
    "s": _STRINGS,
    "y": (b"a", b"", b"\xff\x01", b"A"),
    "D": (datetime.date(2024, 2, 29),),
    "T": (datetime.datetime(2024, 1, 1), datetime.datetime(2024, 2, 29, 0, 0, 0, 500000)),
    "t": (datetime.time(10, 11, 12),),
    "N": (None,),
}
_COMPUTED = {
    "m": ("(d + i)", "(d * d)", "COALESCE(i, d)", "(w - 1)"), "q": ("(i / 3)", "(d / 7)"), "g": ("POINT(i, f)",),
    "j": ("JSON_EXTRACT(js, '$.a')",), "F": ("fl",),
}  # fmt: skip
_RESTRICTED = (
    0, 1, 2, 6, 12, 256, "$.a", "$[1]", "$.a.b[1]", '$."c d"', "$", "%Y-%m-%d", "%y%m %H:%i:%s", "^[a-c]", "^[A-Z]+$",
    "\\d{2}|l+o",
)  # fmt: skip
_UNITS = ("YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND")
_INFIX = frozenset("AND OR XOR + - * / & | % DIV REGEXP".split())
_SPELLINGS = {
    "NOT": "(NOT {0})", "IS_TRUE": "({0} IS TRUE)|({0} IS NOT FALSE)", "IS_NULL": "({0} IS NULL)|({0} IS NOT NULL)",
    "NEGATE": "(- {0})", "EXTRACT": "EXTRACT({0} FROM {1})", "DATE_ADD": "DATE_ADD({0}, INTERVAL {1} {2})",
    "DATE_SUB": "({0} - INTERVAL {1} {2})", "CAST_SIGNED": "CAST({0} AS SIGNED)", "CAST_UNSIGNED": "CAST({0} AS UNSIGNED)",
    "CAST_DECIMAL": "CAST({0} AS DECIMAL(30,1))|CAST({0} AS DECIMAL(5,3))", "CAST_CHAR": "CAST({0} AS CHAR)|CAST({0} AS CHAR(3))",
    "CAST_DATE": "CAST({0} AS DATE)", "COLLATE": "(CAST({0} AS CHAR CHARSET utf8mb4) COLLATE utf8mb4_bin < 'a')",
    "CHOICE": "COALESCE({0}, {1})|IFNULL({0}, {1})|IF(k > 1, {0}, {1})|CASE k WHEN 1 THEN {0} WHEN 2 THEN {1} END|NULLIF({0}, {1})",
}  # fmt: skip
_OPERAND_COUNTS = {
    "NOT": (1,),
    "IS_TRUE": (1,),
    "CHOICE": (2,),
    **dict.fromkeys((*_INFIX, "GREATEST", "LEAST", "CONCAT_WS"), (2,)),
}
_COMPARISONS = (
    "({0} = {1})", "({0} <> {1})", "({0} <=> {1})", "({0} < {1})", "({1} <= {0})", "({0} BETWEEN {1} AND {2})",
    "({0} IN ({1}, {2}))", "({0} NOT IN ({1}, {2}))", "(CASE {0} WHEN {1} THEN 1 WHEN {2} THEN 2 END)",
)  # fmt: skip
_OF_TEXTS = ("({0} LIKE {1})", "({0} LIKE {1} ESCAPE '!')", "({0} NOT LIKE {1})")
_OF_STATEMENTS = ("({0} IN (SELECT {1} FROM t))", "({0} NOT IN (SELECT {1} FROM t))", "(({0}, k) > ({1}, 1))",
                  "(({0}, k) IN (({1}, 1), ({2}, 2)))")  # fmt: skip
AGGREGATES = frozenset({"COUNT", "SUM", "AVG", "MIN", "MAX"})
VARYING = frozenset({"NOW", "UTC_TIMESTAMP", "CURDATE", "UTC_DATE", "UNIX_TIMESTAMP", "RAND", "UUID", "SLEEP"})
"""The entries of statements whose value differs between two runs on one engine."""
# Ties and the representative of a group do not show in these.
_SHAPES = (
    "SELECT id FROM t ORDER BY {0} DESC, id LIMIT 5",
    "SELECT MIN(id), COUNT(*) FROM (SELECT id, {0} AS x FROM t) q GROUP BY x",
    "SELECT COUNT(DISTINCT {0}), COUNT({0}) FROM t",
    "SELECT COUNT(*) FROM (SELECT DISTINCT {0} AS x FROM t) q",
    "SELECT COUNT(*) FROM (SELECT {0} AS x FROM t UNION SELECT {0} FROM t) q",
    "SELECT id, {0} FROM t UNION ALL SELECT -id, {0} FROM t",
    "WITH q AS (SELECT id, {0} AS x FROM t LIMIT 99) SELECT * FROM q",
    "SELECT id, (SELECT {0} FROM t WHERE id = o.k) FROM t o",
    "SELECT p.id, q.id FROM (SELECT id, {0} AS x FROM t) p LEFT JOIN (SELECT id, {0} AS x FROM t) q ON p.x = q.x",
)
_SEARCHES = (
    "SELECT id FROM t WHERE {0}", "SELECT id FROM t WHERE {0}", "SELECT id FROM t WHERE k > 1 AND NOT {0}", "SELECT id, {0} FROM t",
    "SELECT id FROM t o WHERE EXISTS (SELECT 1 FROM t WHERE id = o.k AND {0})", "DELETE FROM t WHERE {0}",
)  # fmt: skip
_MARKER = re.compile("\x00(\\d+)\x00")
_LETTERS = "iudmqfFscjeyUbDTZtYgxoN"


class Statement(NamedTuple):
    """A statement, whose constants can be written as literals or sent as parameters.

    choices  for each constant, the values that it is drawn from
    column   the column that a write assigns
    """

    template: str
    constants: tuple[object, ...]
    choices: tuple[Sequence[object], ...]
    column: str = "id"

    @property
    def is_write(self) -> bool:
        return not self.template.startswith(("SELECT", "WITH"))

    def redrawn(self, dice: Random) -> Statement:
        return self._replace(constants=tuple(map(dice.choice, self.choices)))

    @property
    def text(self) -> str:
        return _MARKER.sub(lambda found: literal(self.constants[int(found[1])]), self.template)

    @property
    def prepared(self) -> tuple[str, list[object]]:
        return _MARKER.sub("?", self.template), [self.constants[int(each)] for each in _MARKER.findall(self.template)]


def literal(value: object) -> str:
    match value:
        case None:
            return "NULL"
        case str():
            return "'" + value.replace("\\", "\\\\") + "'"
        case bytes():
            return f"x'{value.hex()}'"
        case float():
            return f"{value:e}"
        case datetime.date() | datetime.time():
            return f"{ {datetime.date: 'DATE', datetime.time: 'TIME'}.get(type(value), 'TIMESTAMP') } '{value}'"
    return str(value)


def definition(collation: str) -> str:
    """Return the columns and options of a table, with `{}` for further columns."""
    return f"(id INT PRIMARY KEY, {', '.join([f'{name} {kind}' for name, _, kind, _ in COLUMNS])} {{}}) COLLATE {collation}"


def create_table(dice: Random, collation: str) -> str:
    keys = [f", KEY ({name})" for name, _, kind, _ in dice.sample(COLUMNS, 12) if kind not in ("TEXT", "JSON")]
    return f"CREATE TABLE t {definition(collation).format(''.join(keys))}"


def insert_rows(dice: Random, collation: str) -> str:
    def value(values: Sequence[object]) -> object:
        if values is _TEXTS and collation.startswith(("utf8mb4", "ascii")):
            values = (*values, *_WIDE_TEXTS) if collation.startswith("utf8") else [each for each in _TEXTS if each.isascii()]
        return None if dice.random() < 0.1 else dice.choice(values)

    rows = [", ".join([str(number), *[literal(value(each[3])) for each in COLUMNS]]) for number in range(1, ROWS + 1)]
    return f"INSERT INTO t VALUES ({'), ('.join(rows)})"


@cache
def _signatures(name: str, entry: Entry) -> list[str]:
    counts, letters = _OPERAND_COUNTS.get(name, (1, 2, 3)), _LETTERS + "K" * ("K" in entry.pattern)
    return [text for count in counts for each in itertools.product(letters, repeat=count) if entry.takes(text := "".join(each))]


class Grammar:
    """The maker of statements for one table.  `learn` makes an expression available as an operand of later ones."""

    def __init__(self, dice: Random) -> None:
        self._dice = dice
        self._choices: list[Sequence[object]] = []
        self._known = {letter: [name for name, of, _, _ in COLUMNS if letter in of] for letter in _LETTERS}
        self._learnt = {letter: list(_COMPUTED.get(letter, ())) for letter in _LETTERS}

    def learn(self, letter: str, expression: str) -> None:
        if len(expression) < 120:
            self._learnt[letter].append(expression)

    def _statement(self, template: str, column: str = "id") -> Statement:
        choices, self._choices = tuple(self._choices), []
        return Statement(template, (), choices, column).redrawn(self._dice)

    def _constant(self, values: Sequence[object]) -> str:
        self._choices.append(values)
        return f"\x00{len(self._choices) - 1}\x00"

    def _operand(self, letter: str, constants: float = 0.25) -> str:
        dice, known, learnt = self._dice, self._known[letter], self._learnt[letter]
        if letter in CONSTANTS and (dice.random() < constants or not known):
            return self._constant(CONSTANTS[letter])
        return dice.choice(learnt if learnt and (not known or dice.random() < 0.35) else known)

    def call(self, name: str, entry: Entry) -> str:
        dice, texts, operands = self._dice, dict(entry.texts), []
        for place, letter in enumerate(dice.choice(_signatures(name, entry))):
            if letter == "K":
                operands.append(dice.choice([each for each in _UNITS if re.fullmatch(texts[place], each)]))
            elif place in texts:
                allowed = [each for each in _RESTRICTED if isinstance(each, int) == (letter == "i")]
                operands.append(literal(dice.choice([each for each in allowed if re.fullmatch(texts[place], str(each))])))
            else:
                operands.append(self._operand(letter))
        if name in _INFIX:
            return f"({f' {name} '.join(operands)})"
        return (
            dice.choice(_SPELLINGS[name].split("|")).format(*operands) if name in _SPELLINGS else f"{name}({', '.join(operands)})"
        )

    def comparison(self, values: str, constants: str, *, in_statement: bool = True) -> str:
        dice = self._dice
        forms = _COMPARISONS + _OF_STATEMENTS * in_statement + _OF_TEXTS * 2 * (values[0] in "sc")
        others = [
            self._constant(self._near(values, dice.choice(constants.replace("c", "s"))))
            if constants and dice.random() < 0.7 else self._operand(dice.choice(values), 0)
            for _ in range(2)
        ]  # fmt: skip
        return dice.choice(forms).format(self._operand(dice.choice(values), 0), *others)

    def _near(self, values: str, letter: str) -> Sequence[object]:
        """Return constants of a class; texts are mostly values that the compared columns have."""
        near = [str(value) for _, of, _, held in COLUMNS if of[0] in values for value in held]
        return near if letter == "s" and self._dice.random() < 0.8 else CONSTANTS[letter]

    def of_entry(self, name: str, entry: Entry) -> Statement:
        """Return a query that shows the entry's value for each row or group."""
        call = self.call(name, entry)
        if name not in AGGREGATES:
            return self._statement(f"SELECT id, {call} FROM t")
        call = self._dice.choice([call, call, call.replace("(", "(DISTINCT ", 1)])
        if name in ("MIN", "MAX") and re.search(r"\b(s|c|tx|my)\b|\x00", call):  # one of several equal texts
            call = f"{call} >= 'a', {call} = 'ss'"
        return self._statement(self._dice.choice([f"SELECT {call} FROM t", f"SELECT k, {call} FROM t GROUP BY k"]))

    def search(self, values: str) -> Statement:
        condition = self.comparison(values, allow_list.COMPARED[values])
        return self._statement(self._dice.choice(_SEARCHES).format(condition))

    def shape(self, letter: str) -> Statement:
        value = self._operand(letter, 0) if letter != "N" else "COALESCE(NULL)"
        return self._statement(self._dice.choice(_SHAPES).format(value))

    def store(self, source: str, target: str, *, is_constant: bool) -> Statement:
        dice = self._dice
        column = dice.choice(self._known[target])
        if is_constant:
            value = self._constant(self._near(target, source))
            forms = ["INSERT INTO t (id, {0}) VALUES (50, {1})", "REPLACE t (id, {0}) VALUES (1, {1})"]
            forms += ["INSERT INTO t (id, {0}) VALUES (1, {1}), (50, {1}) ON DUPLICATE KEY UPDATE {0} = VALUES({0})"]
        else:
            value, forms = self._operand(source, 0), ["INSERT INTO t (id, {0}) SELECT id + 50, {1} FROM t WHERE id = 2"]
        form = dice.choice([*forms, "UPDATE t SET {0} = {1} WHERE id = 3", "UPDATE IGNORE t SET {0} = {1} WHERE id < 3"])
        return self._statement(form.format(column, value), column)

    def generated(self, name: str, entry: Entry | None, values: str = "") -> Statement:
        """Return an expression for a generated column: a call of an entry, or else a comparison."""
        if entry is not None:
            return self._statement(self.call(name, entry))
        return self._statement(self.comparison(values, allow_list.COMPARED_IN_DEFINITIONS[values], in_statement=False))
