"""Random statements over every column type, as texts and prepared, with parameters of every type that a client may send."""

from __future__ import annotations

import random
import struct
from dataclasses import dataclass
from typing import Final

from fauna.wire import protocol
from fauna.wire.framing import lenenc

Value = int | float | str | bytes | None


@dataclass(frozen=True)
class Column:
    name: str
    type: str
    values: tuple[Value, ...]
    """A column with its stored values and the values to search for."""


TEXTS: Final = (
    "",
    "a",
    "A",
    "hello",
    "Hello ",
    "zoë",
    "ZOE",
    "größe",
    "naïve",
    "12abc",
    "%",
    "it's",
    "\\",
    "x" * 30,
    "ñandú",
    "0",
)
CYRILLIC: Final = ("", "Ёж", "ёж", "жук", "Жук", "abc", "ы" * 10)
CHINESE: Final = ("", "中文", "乗", "測試", "abc", "中")
WIDE: Final = (*TEXTS, "日本語", "😀", "e\u0301", "\t\n", "ß", "SS", "Ωμέγα", "y" * 255)
BYTES: Final = (b"", b"\0", b"ab", b"AB", b"\xff\xfe", b"a\0b", b"'\\", b"\x81\x5c")
DATES: Final = ("2024-02-29", "1999-12-31", "0000-00-00", "1000-01-01", "9999-12-31", "2024-02-29 23:59:59", "2001-02-03")
MOMENTS: Final = (
    "2024-02-29 10:11:12",
    "1999-12-31 23:59:59.999999",
    "2024-02-29",
    "2001-02-03 00:00:00",
    "2020-01-01 00:00:00.5",
)
TIMES: Final = ("00:00:00", "-00:00:01", "838:59:59", "-838:59:59", "10:11:12.345678", "01:02:03", "23:00:00.5")
SMALL: Final = (0, 1, -1, 5, 42, 127, -128)
LARGE: Final = (*SMALL, 255, 65535, 2**31 - 1, -(2**31), 2**63 - 1, -(2**63), 9_000_000_000)
POSITIVE: Final = (0, 1, 5, 42, 127, 200)
FRACTIONS: Final = ("0", "0.00", "1.5", "-0.05", "12.34", "-999999.99", "99.995", "1e3")

COLUMNS: Final = (
    Column("ti", "TINYINT", SMALL),
    Column("tz", "TINYINT(3) ZEROFILL", POSITIVE),
    Column("su", "SMALLINT UNSIGNED", (*POSITIVE, 65535)),
    Column("mi", "MEDIUMINT", (*SMALL, -8388608, 8388607)),
    Column("i", "INT", (*SMALL, 2**31 - 1, -(2**31))),
    Column("iz", "INT(7) UNSIGNED ZEROFILL", (*POSITIVE, 2**32 - 1)),
    Column("bi", "BIGINT", LARGE),
    Column("bu", "BIGINT UNSIGNED", (*POSITIVE, 2**63, 2**64 - 1)),
    Column("de", "DECIMAL(8,2)", FRACTIONS),
    Column("dz", "DECIMAL(9,3) UNSIGNED ZEROFILL", ("0", "1.5", "12.345", "999999.999")),
    Column("d0", "DECIMAL(18,0)", (*SMALL, 10**18 - 1, 1 - 10**18)),
    Column("dw", "DECIMAL(40,10)", (*FRACTIONS, "123456789012345678901234567890.0123456789", "-1e25")),
    Column("fl", "FLOAT", (0, -0.0, 0.1, -2.5, 1e20, 3.4028e38, 16777217, "0.30000001")),
    Column("db", "DOUBLE", (0.0, -0.0, 0.1, -2.5, 1e300, 1e-7, 123456789.123, 1e15, 1e16)),
    Column("f2", "DOUBLE(9,2)", (0.0, 0.1, -2.5, 12345.67)),
    Column("b1", "BIT(1)", (0, 1)),
    Column("bt", "BIT(17)", (0, 1, 255, 65536, 131071)),
    Column("ye", "YEAR", (0, 1999, 2024, 2155)),
    Column("da", "DATE", DATES),
    Column("dt", "DATETIME", (*DATES, *MOMENTS)),
    Column("d6", "DATETIME(6)", (*DATES, *MOMENTS)),
    Column("ts", "TIMESTAMP(3) NULL", MOMENTS),
    Column("tm", "TIME", TIMES),
    Column("t6", "TIME(6)", TIMES),
    Column("ch", "CHAR(30)", TEXTS),
    Column("vc", "VARCHAR(300)", WIDE),
    Column("vb", "VARCHAR(300) COLLATE utf8mb4_bin", WIDE),
    Column("vn", "VARCHAR(300) COLLATE utf8mb4_nopad_bin", WIDE),
    Column("la", "VARCHAR(40) CHARACTER SET latin1", TEXTS),
    Column("cy", "VARCHAR(40) CHARACTER SET cp1251", CYRILLIC),
    Column("gb", "CHAR(10) CHARACTER SET gbk", CHINESE),
    Column("uc", "VARCHAR(40) CHARACTER SET ucs2", TEXTS),
    Column("tx", "TEXT", WIDE),
    Column("lt", "LONGTEXT", (*WIDE, "long " * 400)),
    Column("bn", "BINARY(5)", BYTES),
    Column("vy", "VARBINARY(12)", BYTES),
    Column("bl", "BLOB", (*BYTES, bytes(range(256)))),
    Column("en", "ENUM('x','yy','z é','')", ("x", "yy", "z é", "", 1, 2)),
    Column("se", "SET('p','q','r s')", ("", "p", "p,q", "p,q,r s", 5)),
    Column("js", "JSON", ("{}", '{"a": [1, "é"]}', "null", "[]")),
)
KEY: Final = Column("id", "INT", (*range(1, 41), 0, -1, 1000, 2**31))
LIMIT: Final = Column("", "", (0, 1, 2, 3, 10, 100))
ROWS: Final = 40
PLACES: Final = ("a", "b", "é", "zz")

# By the name that SET NAMES takes: Python's codec, for the bytes of a statement; ASCII where it has none.
CLIENT_SETS: Final = {
    "utf8mb4": "utf-8", "utf8mb3": "utf-8", "latin1": "cp1252", "latin2": "iso8859-2", "cp1251": "cp1251", "koi8r": "koi8-r", "gbk": "gbk",
    "greek": "iso8859-7", "ascii": "ascii", "binary": "utf-8", "cp850": "cp850", "sjis": "shift-jis", "euckr": "euc-kr", "big5": "big5",
    "hebrew": "iso8859-8", "latin5": "iso8859-9", "latin7": "iso8859-13", "cp866": "cp866", "cp852": "cp852", "cp1250": "cp1250", "cp1256": "cp1256",
    "cp1257": "cp1257", "tis620": "iso8859-11", "ujis": "euc-jp", "eucjpms": "euc-jp", "cp932": "cp932", "gb2312": "gb2312", "macroman": "mac-roman",
    "koi8u": "koi8-u", "macce": "mac-latin2", "dec8": "ascii", "hp8": "ascii", "swe7": "ascii", "armscii8": "ascii", "keybcs2": "ascii", "geostd8": "ascii",
}  # fmt: skip
SETTINGS: Final = (
    "character_set_results = NULL", "character_set_results = binary", "character_set_results = latin1", "character_set_results = ucs2", "character_set_results = utf32", "character_set_results = utf8mb4",
    "time_zone = '+05:30'", "time_zone = 'SYSTEM'", "sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'",
    "sql_mode = ''", "sql_mode = DEFAULT", "sql_select_limit = 3", "sql_select_limit = DEFAULT", "max_statement_time = 60", "max_statement_time = 0",
    "collation_connection = utf8mb4_bin", "collation_connection = DEFAULT", "autocommit = 0", "autocommit = 1", "div_precision_increment = 7",
)  # fmt: skip


@dataclass(frozen=True)
class Question:
    """`text` has a ? for a value of each of `holes`."""

    text: str
    holes: tuple[Column, ...] = ()

    def written(self, dice: random.Random) -> str:
        """Return the statement with its values as literals."""
        parts = self.text.split("?")
        literals = [literal(any_value(hole, dice)) for hole in self.holes]
        return parts[0] + "".join(value + part for value, part in zip(literals, parts[1:], strict=True))


def any_value(column: Column, dice: random.Random) -> Value:
    if column is not LIMIT and dice.random() < 0.06:
        return None
    if column is not LIMIT and dice.random() < 0.06:
        return dice.choice(dice.choice(COLUMNS).values)  # of another type
    return dice.choice(column.values)


def literal(value: Value) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return f"X'{value.hex()}'"
    return "'" + value.replace("\\", "\\\\").replace("'", "''") + "'" if isinstance(value, str) else str(value)


def filling() -> list[str]:
    """The tables that are asked about, with the same rows each time."""
    dice = random.Random(1)
    columns = ", ".join(f"{column.name} {column.type}" for column in COLUMNS)
    statements = [
        "SET sql_mode = ''",
        f"CREATE TABLE t (id INT PRIMARY KEY, {columns}, KEY (vc), KEY (su, da), KEY (de), KEY (bu), KEY (la, i), KEY (dt))",
        "CREATE TABLE k (a INT, b VARCHAR(10), v VARCHAR(20), n DECIMAL(10,2), PRIMARY KEY (a, b))",
        "CREATE TABLE s (name VARCHAR(20) PRIMARY KEY, t INT, KEY (t))",
        "CREATE TABLE m (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(30), b BIGINT, c DECIMAL(12,2), d DATETIME, UNIQUE (b), KEY (a))",
    ]
    for number in range(1, ROWS + 1):
        values = [None if dice.random() < 0.15 else dice.choice(column.values) for column in COLUMNS]
        statements.append(f"INSERT INTO t VALUES ({number}, {', '.join(map(literal, values))})")
    statements += [f"INSERT INTO k VALUES ({a}, '{b}', '{b * a}', {a}.{a}5)" for a in range(1, 5) for b in PLACES]
    statements += [
        f"INSERT INTO s VALUES ('{name}', {number})" for number, name in enumerate(("one", "two", "three", "vier", "пять"))
    ]
    return [*statements, "SET sql_mode = DEFAULT"]


class Questions:
    """Makes questions; a third of them are new, the others have been asked before with other values."""

    def __init__(self, dice: random.Random) -> None:
        self._dice = dice
        self._asked: list[Question] = []

    def read(self) -> Question:
        if self._asked and self._dice.random() < 0.65:
            return self._dice.choice(self._asked)
        made = self._dice.choice(
            (
                self._rows,
                self._rows,
                self._rows,
                self._by_key,
                self._by_key,
                self._distinct,
                self._grouped,
                self._joined,
                self._odd,
            )
        )()
        self._asked = [*self._asked[-40:], made]
        return made

    def short_read(self) -> Question:
        """Mostly one that needs nothing of Python's."""
        return self._dice.choice((self._by_key, self._by_key, self._rows, self.read))()

    def _columns(self, most: int = 6) -> str:
        if self._dice.random() < 0.1:
            return "*"
        return ", ".join(each.name for each in self._dice.sample((KEY, *COLUMNS), self._dice.randint(1, most)))

    def _condition(self, table: str = "") -> tuple[str, tuple[Column, ...]]:
        dice = self._dice
        column = dice.choice((KEY, KEY, *COLUMNS))
        shape, holes = dice.choice(
            (("= ?", 1), ("= ?", 1), ("< ?", 1), (">= ?", 1), ("<> ?", 1), ("<=> ?", 1), ("BETWEEN ? AND ?", 2), ("IN (?, ?, ?)", 3), ("IS NULL", 0), ("LIKE ?", 1))
        )  # fmt: skip
        condition, values = f"{table}{column.name} {shape}", (column,) * holes
        if dice.random() < 0.25:
            more, others = self._condition(table)
            return f"{condition} {dice.choice(('AND', 'AND', 'OR'))} {more}", values + others
        return condition, values

    def _order(self) -> tuple[str, tuple[Column, ...]]:
        dice = self._dice
        order = ", ".join(
            f"{each.name}{dice.choice(('', '', ' DESC'))}" for each in dice.sample((KEY, *COLUMNS), dice.choice((0, 1, 1, 2)))
        )
        text = f" ORDER BY {order}" if order else ""
        limit, holes = dice.choice(
            (("", 0), ("", 0), (" LIMIT 5", 0), (" LIMIT ?", 1), (" LIMIT ? OFFSET ?", 2), (" LIMIT 0", 0))
        )
        return text + limit, (LIMIT,) * holes

    def _rows(self) -> Question:
        (where, values), (order, limits) = self._condition(), self._order()
        end = self._dice.choice(("", "", "", "", " FOR UPDATE", " LOCK IN SHARE MODE"))
        return Question(f"SELECT {self._columns()} FROM t WHERE {where}{order}{end}", values + limits)

    def _by_key(self) -> Question:
        return self._dice.choice(
            (
                Question(f"SELECT {self._columns()} FROM t WHERE id = ?", (KEY,)),
                Question(f"SELECT {self._columns()} FROM t WHERE id BETWEEN ? AND ?", (KEY, KEY)),
                Question("SELECT v, n FROM k WHERE a = ? AND b = ?", (KEY, COLUMNS[25])),
                Question("SELECT * FROM k WHERE a = ? ORDER BY b", (KEY,)),
                Question("SELECT t FROM s WHERE name = ?", (COLUMNS[25],)),
                Question(f"SELECT SUM({self._dice.choice(COLUMNS[:16]).name}) FROM t WHERE id BETWEEN ? AND ?", (KEY, KEY)),
                Question(
                    f"SELECT DISTINCT {self._dice.choice(COLUMNS).name} AS c FROM t WHERE id BETWEEN ? AND ? ORDER BY c",
                    (KEY, KEY),
                ),
            )
        )

    def _distinct(self) -> Question:
        (where, values), (order, limits) = self._condition(), self._order()
        return Question(f"SELECT DISTINCT {self._columns(2)} FROM t WHERE {where}{order}", values + limits)

    def _grouped(self) -> Question:
        key, other = self._dice.sample(COLUMNS, 2)
        what = self._dice.choice(("COUNT(*)", "COUNT(?)", "SUM(?)", "MIN(?)", "MAX(?)", "AVG(?)", "COUNT(DISTINCT ?)")).replace(
            "?", other.name
        )
        (where, values), order = (
            self._condition(),
            self._dice.choice(("", " ORDER BY 1", " ORDER BY 2, 1", " HAVING COUNT(*) > 1")),
        )
        return Question(f"SELECT {key.name}, {what} FROM t WHERE {where} GROUP BY {key.name}{order}", values)

    def _joined(self) -> Question:
        (where, values), join = self._condition("t."), self._dice.choice(("JOIN", "LEFT JOIN"))
        on = self._dice.choice(("k.a = t.id", "k.a = t.ti AND k.b = 'a'", "k.v = t.vc", "k.n = t.de"))
        return Question(
            f"SELECT t.id, t.{self._dice.choice(COLUMNS).name}, k.* FROM t {join} k ON {on} WHERE {where} ORDER BY t.id, k.a, k.b",
            values,
        )

    def _odd(self) -> Question:
        """Expressions, warnings, and errors in the midst of the rows."""
        column = self._dice.choice(COLUMNS)
        name = column.name
        return self._dice.choice(
            (
                Question(f"SELECT {name} + 1, {name} / 0, id FROM t WHERE id < ?", (KEY,)),
                Question(f"SELECT id, {name} + 9223372036854775807 FROM t ORDER BY id"),
                Question(f"SELECT CONCAT({name}, ?), UPPER({name}) FROM t WHERE id <= ?", (column, KEY)),
                Question(f"SELECT id, CAST({name} AS SIGNED) FROM t WHERE id > ?", (KEY,)),
                Question(f"SELECT ?, {name}, ? FROM t WHERE id = ?", (column, COLUMNS[25], KEY)),
                Question(f"SELECT id FROM t WHERE {name} = (SELECT {name} FROM t WHERE id < ?)", (KEY,)),
                Question(f"SELECT {name} FROM t WHERE id = ? UNION SELECT v FROM k WHERE a = ?", (KEY, KEY)),
                Question("SELECT ?", (column,)),
                Question("SELECT nothing FROM t WHERE id = ?", (KEY,)),
                Question(f"SELECT SQL_CALC_FOUND_ROWS {name} FROM t WHERE id < ? LIMIT 1", (KEY,)),
            )
        )

    def _many_rows(self) -> Question:
        """Two to sixty, which may break the keys of `m`."""
        dice = self._dice
        columns = dice.sample((COLUMNS[24], COLUMNS[6], COLUMNS[8], COLUMNS[19]), 4)
        names = {24: "a", 6: "b", 8: "c", 19: "d"}
        listed = ", ".join(names[COLUMNS.index(each)] for each in columns)
        rows = dice.randint(2, 60)
        values = ", ".join(["(?, ?, ?, ?)"] * rows)
        start = dice.choice(("INSERT", "INSERT", "INSERT IGNORE", "REPLACE"))
        end = " ON DUPLICATE KEY UPDATE a = VALUES(a), c = c + 1" if start == "INSERT" and dice.random() < 0.4 else ""
        return Question(f"{start} INTO m ({listed}) VALUES {values}{end}", tuple(columns) * rows)

    def write(self) -> Question:
        if self._dice.random() < 0.2:
            return self._many_rows()
        column, dice = self._dice.choice(COLUMNS), self._dice
        some = dice.sample(COLUMNS, 3)
        return dice.choice(
            (
                Question(f"UPDATE t SET {column.name} = ? WHERE id = ?", (column, KEY)),
                Question(f"INSERT INTO t (id, {', '.join(each.name for each in some)}) VALUES (?, ?, ?, ?)", (KEY, *some)),
                Question("DELETE FROM t WHERE id = ?", (KEY,)),
                Question(f"REPLACE INTO t (id, {column.name}) VALUES (?, ?)", (KEY, column)),
                Question(f"UPDATE t SET {column.name} = ? WHERE {some[0].name} = ?", (column, some[0])),
                Question("UPDATE m SET c = c + ?, a = ? WHERE id BETWEEN ? AND ?", (COLUMNS[8], COLUMNS[24], KEY, KEY)),
                Question("DELETE FROM m WHERE id BETWEEN ? AND ?", (KEY, KEY)),
                Question("INSERT INTO m (a, b, c, d) SELECT vc, i + ?, de, dt FROM t WHERE id < ?", (KEY, KEY)),
                Question(
                    "INSERT INTO k VALUES (?, ?, ?, 1) ON DUPLICATE KEY UPDATE v = VALUES(v)", (KEY, COLUMNS[25], COLUMNS[25])
                ),
            )
        )


# --- parameters of prepared statements ---

_WHOLE: Final[tuple[tuple[int, int, str], ...]] = (
    (protocol.MYSQL_TYPE_TINY, 0, "<b"), (protocol.MYSQL_TYPE_TINY, 0x8000, "<B"), (protocol.MYSQL_TYPE_SHORT, 0, "<h"),
    (protocol.MYSQL_TYPE_SHORT, 0x8000, "<H"), (protocol.MYSQL_TYPE_YEAR, 0, "<h"), (protocol.MYSQL_TYPE_LONG, 0, "<i"),
    (protocol.MYSQL_TYPE_LONG, 0x8000, "<I"), (protocol.MYSQL_TYPE_INT24, 0, "<i"), (protocol.MYSQL_TYPE_LONGLONG, 0, "<q"),
    (protocol.MYSQL_TYPE_LONGLONG, 0x8000, "<Q"), (protocol.MYSQL_TYPE_DOUBLE, 0, "<d"), (protocol.MYSQL_TYPE_FLOAT, 0, "<f"),
)  # fmt: skip
_STRINGS: Final = (
    protocol.MYSQL_TYPE_VARCHAR, protocol.MYSQL_TYPE_VAR_STRING, protocol.MYSQL_TYPE_STRING, protocol.MYSQL_TYPE_BLOB, protocol.MYSQL_TYPE_LONG_BLOB,
    protocol.MYSQL_TYPE_TINY_BLOB, protocol.MYSQL_TYPE_MEDIUM_BLOB, protocol.MYSQL_TYPE_ENUM, protocol.MYSQL_TYPE_SET, protocol.MYSQL_TYPE_JSON,
    protocol.MYSQL_TYPE_BIT, protocol.MYSQL_TYPE_DECIMAL, protocol.MYSQL_TYPE_NEWDECIMAL,
)  # fmt: skip
_MOMENTS: Final = (protocol.MYSQL_TYPE_DATE, protocol.MYSQL_TYPE_DATETIME, protocol.MYSQL_TYPE_TIMESTAMP)


def _number(value: int | float, dice: random.Random) -> tuple[int, bytes] | None:
    kind, flag, code = dice.choice(_WHOLE)
    try:
        return kind | flag, struct.pack(code, value)
    except struct.error, OverflowError:
        return None


def _moment(dice: random.Random) -> tuple[int, bytes]:
    size = dice.choice((0, 4, 7, 11))
    data = struct.pack("<HBBBBBI", dice.choice((0, 1999, 2024)), dice.randint(0, 12), dice.randint(0, 28), 10, 11, 12, 500_000)
    return dice.choice(_MOMENTS), bytes((size,)) + data[:size]


def _time(dice: random.Random) -> tuple[int, bytes]:
    size = dice.choice((0, 8, 12))
    return protocol.MYSQL_TYPE_TIME, bytes((size,)) + struct.pack(
        "<BIBBBI", dice.randint(0, 1), dice.choice((0, 1, 34)), 10, 11, 12, 500_000
    )[:size]


def parameter(value: Value, codec: str, dice: random.Random) -> tuple[int, bytes]:
    """A type and the bytes that follow, as a client may send `value`; dates may be others."""
    if isinstance(value, str) and value[4:5] == "-" and dice.random() < 0.7:
        return _moment(dice)
    if isinstance(value, str) and value[-3:-2] == ":" and dice.random() < 0.7:
        return _time(dice)
    if isinstance(value, (int, float)) and dice.random() < 0.85:
        return _number(value, dice) or (protocol.MYSQL_TYPE_DOUBLE, struct.pack("<d", value))
    data = value if isinstance(value, bytes) else str(value).encode(codec, "replace")
    return dice.choice(_STRINGS), lenenc(data)


def execution(number: int, values: list[Value], codec: str, cursor: bool, dice: random.Random) -> bytes:
    """The body of COM_STMT_EXECUTE."""
    nulls = bytearray((len(values) + 7) // 8)
    types, data = b"", b""
    for place, value in enumerate(values):
        kind, sent = (protocol.MYSQL_TYPE_NULL, b"") if value is None else parameter(value, codec, dice)
        if value is None:
            nulls[place // 8] |= 1 << place % 8
        types, data = types + struct.pack("<H", kind), data + sent
    return struct.pack("<IBI", number, cursor, 1) + (bytes(nulls) + b"\1" + types + data if values else b"")


def usual_execution(number: int, values: list[Value], holes: tuple[Column, ...], codec: str) -> bytes:
    """Build the execution as most drivers send it: a parameter keeps its type between executions if its value fits."""
    nulls = sum(1 << place for place, value in enumerate(values) if value is None).to_bytes((len(values) + 7) // 8, "little")
    types, data = b"", b""
    for value, hole in zip(values, holes, strict=True):
        kind = hole.values[0] if value is None else value
        if isinstance(kind, int) and kind < 2**63:
            wire_type, sent = protocol.MYSQL_TYPE_LONGLONG, struct.pack("<q", kind)
        elif isinstance(kind, float):
            wire_type, sent = protocol.MYSQL_TYPE_DOUBLE, struct.pack("<d", kind)
        else:
            text = kind if isinstance(kind, bytes) else str(kind).encode(codec, "replace")
            wire_type, sent = protocol.MYSQL_TYPE_VAR_STRING, lenenc(text)
        types, data = types + struct.pack("<H", wire_type), data + (sent if value is not None else b"")
    return struct.pack("<IBI", number, 0, 1) + (nulls + b"\1" + types + data if values else b"")
