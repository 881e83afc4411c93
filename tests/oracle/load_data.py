"""Differential test of LOAD DATA: seeded random files and statements give the same rows, counts and warnings as on MariaDB.

python -m tests.oracle.load_data 1000 2000      run the seeds from 1000 to 1999 and print the differences
"""

from __future__ import annotations

import random
import re
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import pymysql

from tests.harness import Server, faunadb, mariadb

DATABASE = "loaded"
# column type -> texts that it takes, and some that it does not
TYPES: dict[str, list[str]] = {
    "INT": ["0", "1", "-7", "42", "2147483648", "3.7", "x", "", "12ab", " 5", "1e3"],
    "TINYINT UNSIGNED": ["0", "255", "256", "-1", "", "7"],
    "BIGINT": ["9223372036854775807", "9223372036854775808", "-3", "5"],
    "DECIMAL(5,2)": ["1.50", "-2.345", "1000", "x", "", "0", ".5"],
    "DOUBLE": ["1.5", "1e10", "x", "-0.25", "7"],
    "VARCHAR(6)": ["", "a", "Ann", "longer text", "a  b", "NULL", "é", "été", "中文", "мир", "a,b", 'say "x"', "x\ty", "ends  "],
    "CHAR(4)": ["", "ab", "abcdef", "é", "x  ", "NULL"],
    "TEXT": ["", "one\ntwo", "back\\slash", "'quoted'", '"', '""', ",", "中文,中", "N", "\\N", "a;b|c"],
    "VARBINARY(5)": ["", "ab", "abcdefg", "é", "中"],
    "BLOB": ["", "\x01\x02", "é中", "a\\b"],
    "DATE": ["2024-02-29", "2023-02-29", "", "20240101", "x", "0000-00-00"],
    "DATETIME": ["2024-02-29 10:11:12", "2024-01-01", "", "2024-13-01 00:00:00"],
    "TIME": ["10:11:12", "-01:00:00", "900:00:00", "x"],
    "YEAR": ["1999", "70", "3000", ""],
    "ENUM('a','b','é')": ["a", "b", "é", "c", "", "1"],
    "SET('a','b','c')": ["a", "a,c", "x", "", "b,x"],
    "BIT(9)": ["\x01", "a", ""],
}
CHARSETS = {"utf8mb4": "utf-8", "latin1": "cp1252", "cp1251": "cp1251", "gbk": "gbk", "utf8mb3": "utf-8", "binary": "utf-8"}
MODES = (None, None, None, "", "NO_BACKSLASH_ESCAPES", "STRICT_ALL_TABLES")
# Of expressions and functions that warn where the other does not; LOAD DATA has no part in it.
NOT_COMPARED = {4037, 4038}


@dataclass
class Case:
    """A test case: a table, a statement and a file."""

    seed: int
    table: str = ""
    clauses: str = ""
    duplicates: str = ""
    data: bytes = b""
    mode: str | None = None
    before: list[str] = field(default_factory=list)
    columns: dict[str, str] = field(default_factory=dict)


def case(seed: int) -> Case:
    """The case of this seed, the same each time."""
    return _Maker(seed).case


class _Maker:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.case = Case(seed)
        self._table()
        self._layout()
        self.case.clauses = self._clauses()
        self.case.data = self._file()
        self.case.mode = self.random.choice(MODES)
        self.case.duplicates = self.random.choice(("", "", "IGNORE", "REPLACE"))

    def _chance(self, percent: int) -> bool:
        return self.random.randrange(100) < percent

    def _table(self) -> None:
        parts = []
        for i in range(self.random.randint(1, 5)):
            kind = self.random.choice(list(TYPES))
            name = "abcde"[i]
            self.case.columns[name] = kind
            charset = f" CHARACTER SET {self.random.choice(('latin1', 'cp1251'))}" if "CHAR(" in kind and self._chance(15) else ""
            parts.append(f"{name} {kind}{charset}{self.random.choice(('', '', ' NOT NULL'))}")
        first = self.case.columns["a"]
        if first == "INT" and self._chance(60):
            parts[0] = self.random.choice(("a INT PRIMARY KEY", "a INT AUTO_INCREMENT PRIMARY KEY"))
            if self._chance(50):
                self.case.before.append("INSERT IGNORE INTO t (a) VALUES (1), (42)")
        if len(parts) > 1 and self._chance(15):
            parts.append("g INT AS (1 + 1)")
            self.case.columns["g"] = "INT"
        if first == "INT" and "AUTO" not in parts[0] and self._chance(10):
            parts.append("CHECK (a <> 0)")
        self.case.table = ", ".join(parts)

    def _layout(self) -> None:
        self.charset = self.random.choice(list(CHARSETS))
        self.field_end = self.random.choice((",", ",", "\t", ";", "||", "|", ", ", ""))
        self.line_end = self.random.choice(("\n", "\n", "\r\n", "|\n", "END", ","))
        self.quote = self.random.choice(("", '"', '"', "'"))
        self.escape = self.random.choice(("\\", "\\", "", '"', "!"))
        self.line_start = self.random.choice(("", "", "", "", ">>"))
        self.skipped = self.random.choice((0, 0, 0, 1, 3))
        if not self.field_end and self._chance(70):
            self.field_end = ","  # rows of a fixed size are rare

    def _clauses(self) -> str:
        def literal(text: str) -> str:
            return f"X'{text.encode().hex()}'" if text else "''"

        clauses = [f"CHARACTER SET {self.charset}"] if self._chance(80) else []
        optionally = "OPTIONALLY " if self._chance(50) else ""
        clauses.append(
            f"FIELDS TERMINATED BY {literal(self.field_end)} {optionally}ENCLOSED BY {literal(self.quote)} ESCAPED BY {literal(self.escape)}"
        )
        clauses.append(f"LINES STARTING BY {literal(self.line_start)} TERMINATED BY {literal(self.line_end)}")
        if self.skipped:
            clauses.append(f"IGNORE {self.skipped} LINES")
        if self.field_end and self._chance(30):
            clauses.append(self._column_list())
        return " ".join(clauses)

    def _column_list(self) -> str:
        columns, assignments = [], []
        for name in self.random.sample(list(self.case.columns), len(self.case.columns)):
            if self._chance(20):
                columns.append("@skipped")
            elif self._chance(20) and name != "g":
                columns.append(f"@{name}")
                assignments.append(f"{name} = @{name}")
            else:
                columns.append(name)
        return f"({', '.join(columns)})" + (f" SET {', '.join(assignments)}" if assignments else "")

    def _file(self) -> bytes:
        codec = CHARSETS[self.charset if self._chance(85) else self.random.choice(list(CHARSETS))]
        lines = []
        for _ in range(self.random.randint(0, 8)):
            fields = [self._field(kind) for kind in self.case.columns.values()]
            if self._chance(10):
                del fields[self.random.randrange(len(fields)) :]
            if self._chance(10):
                fields.append(self.random.choice(("", "more", '"x"')))
            lines.append(self.line_start * self._chance(95) + self.field_end.join(fields))
        text = self.line_end.join(lines) + self.line_end * self._chance(80)
        return text.encode(codec, "replace")

    def _field(self, kind: str) -> str:
        if self._chance(8):
            return self.random.choice((f"{self.escape}N", "NULL", f"{self.quote}{self.escape}N{self.quote}"))
        text = self.random.choice(TYPES[kind])
        careful = self._chance(85)
        quoted = bool(self.quote) and (
            self._chance(50) or careful and any(s in text for s in (self.field_end, self.line_end) if s)
        )
        if careful and self.escape:
            for special in (self.escape, *(() if quoted else (self.field_end[:1], self.line_end[:1]))):
                text = text.replace(special, self.escape + special) if special else text
        if quoted:
            if careful and self.quote != self.escape:
                text = text.replace(self.quote, 2 * self.quote)
            return self.quote + text + self.quote
        return text


def outcome(server: Server, made: Case) -> dict[str, object]:
    """Run the case on `server` and return the outcome."""
    with server.connect(local_infile=True) as connection, connection.cursor() as cursor:
        cursor.execute(f"CREATE DATABASE IF NOT EXISTS {DATABASE}")
        cursor.execute(f"USE {DATABASE}")
        cursor.execute("DROP TABLE IF EXISTS t")
        cursor.execute(f"CREATE TABLE t ({made.table})")
        for statement in made.before:
            cursor.execute(statement)
        if made.mode is not None:
            cursor.execute("SET sql_mode = %s", (made.mode,))
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_bytes(made.data)
            try:
                cursor.execute(f"LOAD DATA LOCAL INFILE '{file.name}' {made.duplicates} INTO TABLE t {made.clauses}")
                said = re.search(r"Records: \d+  Deleted: \d+  Skipped: \d+", (cursor._result.message or b"").decode("latin-1"))
                done: object = (cursor.rowcount, said[0] if said else "")
            except pymysql.MySQLError as problem:
                done = problem.args
        cursor.execute("SHOW WARNINGS")
        # After an error MariaDB may go on for the rest of the row; which of its warnings come then is no promise.
        warnings = (
            [row for row in cursor.fetchall() if row[1] not in NOT_COMPARED]
            if isinstance(done[0], int) and done[0] < 1000
            else []
        )
        shown = ", ".join(
            f"HEX({name})" if kind in ("BIT(9)", "BLOB", "VARBINARY(5)") else name for name, kind in made.columns.items()
        )
        cursor.execute(f"SELECT {shown} FROM t")
        return {"done": done, "rows": sorted(map(repr, cursor.fetchall())), "warnings": warnings}


def differences(one: Server, other: Server, seed: int) -> str:
    """Return the differences between the two servers for this seed, or ''."""
    made = case(seed)
    here, there = outcome(one, made), outcome(other, made)
    if here == there:
        return ""
    lines = [
        f"seed {seed}: {made.mode=} CREATE TABLE t ({made.table}) {made.before}",
        f"  {made.duplicates} {made.clauses}",
        f"  {made.data!r}",
    ]
    for part in here:
        if here[part] != there[part]:
            lines += [f"  {one.name}: {here[part]}", f"  {other.name}: {there[part]}"]
    return "\n".join(lines)


def main(first: int, last: int) -> int:
    count = 0
    with mariadb.start() as one, faunadb.start() as other:
        for seed in range(first, last):
            if found := differences(one, other, seed):
                count += 1
                print(found, flush=True)
    print(f"{count} of {last - first} differ")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), int(sys.argv[2])))
