"""A generator of valid statements: typed expressions and queries of every form over the tables `a` and `b`.

Unlike those of `fuzz_statements`, each statement has one correct result, which MariaDB provides.
"""

from __future__ import annotations

import random
from typing import Final

COLUMNS: Final = {
    "ti": "TINYINT", "si": "SMALLINT UNSIGNED", "i": "INT", "bi": "BIGINT", "bu": "BIGINT UNSIGNED", "de": "DECIMAL(8,2)",
    "dw": "DECIMAL(30,5)", "db": "DOUBLE", "ye": "YEAR", "da": "DATE", "dt": "DATETIME", "d6": "DATETIME(6)", "ts": "TIMESTAMP NULL",
    "tm": "TIME", "t3": "TIME(3)", "ch": "CHAR(6)", "vc": "VARCHAR(20)", "vb": "VARCHAR(20) COLLATE utf8mb4_bin", "tx": "TEXT",
    "bv": "VARBINARY(9)", "en": "ENUM('x','yy','z')", "se": "SET('p','q','r')",
}  # fmt: skip
ROWS: Final = (
    "1, 300, -5, 9000000000, 18446744073709551615, 12.50, 12345678901234567890.12345, 0.5, 2024, '2024-02-29', '2024-02-29 10:11:12', "
    "'2023-12-31 23:59:59.123456', '2024-01-01 00:00:00', '10:11:12', '-01:02:03.500', 'ab', 'Hello', 'World', 'some text', 'ab', 'x', 'p,q'",
    "-7, 0, 42, -1, 0, -0.05, -1.5, -2.25, 1999, '1999-12-31', '2000-01-01 00:00:00', '2000-01-01 00:00:00.5', '2000-06-15 12:00:00', "
    "'-00:00:01', '838:59:59', 'AB', 'hello', 'world', '12', 'AB', 'yy', ''",
    "127, 65535, 0, 0, 1, 999999.99, 0, 1e10, 2024, '2024-12-01', '2024-12-01 08:00:00', '2024-12-01 08:00:00', '2024-12-01 08:00:00', "
    "'00:00:00', '00:00:00', '', '', ' ', '', '', 'z', 'p,q,r'",
    "5, 5, 5, 5, 5, 5, 5, 5, 2005, '2005-05-05', '2005-05-05 05:05:05', '2005-05-05 05:05:05', '2005-05-05 05:05:05', '05:05:05', "
    "'05:05:05', '5', '5', '5', '5 apples', '5', 'x', 'r'",
    ", ".join(["NULL"] * 22),
    "5, 6, 7, 8, 9, 10.10, 11.11, 12.5, 2013, '2014-01-15', '2016-01-17 18:19:20', '2021-10-22 23:24:25.26', '2027-01-28 05:30:31', "
    "'08:09:10', '11:12:13.14', 'zoë', 'größe', 'Größe', 'a,b,c', 'zz', 'yy', 'q'",
)
SETUP: Final = (
    f"CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, {', '.join(f'{n} {t}' for n, t in COLUMNS.items())}, KEY (vc), KEY (i, de))",
    "CREATE TABLE b LIKE a",
    *(f"INSERT INTO a ({', '.join(COLUMNS)}) VALUES ({row})" for row in ROWS),
    f"INSERT INTO b ({', '.join(COLUMNS)}) SELECT {', '.join(COLUMNS)} FROM a WHERE id <> 3 ORDER BY id DESC",
    "CREATE TABLE c (id INT AUTO_INCREMENT PRIMARY KEY, n DECIMAL(20,4), i INT, t VARCHAR(12), d DATETIME, h TIME, e ENUM('x','yy','z'), UNIQUE (i))",
)
# Columns and functions by what they give; an argument's letter: Number, Text, Date or time, Moment (of a time zone), small Int.
OF: Final = {
    "N": ("ti", "si", "i", "bi", "de", "dw", "ye", "id", "bu"),
    "T": ("ch", "vc", "vb", "tx", "en", "se"),
    "D": ("da", "dt", "d6", "ts"),
    "H": ("tm", "t3"),
}
LITERALS: Final = {
    "N": ("0", "1", "-1", "2", "10", "3.14", "-0.5", "100", "255", "12345678901", "NULL", "0.001"),
    "T": ("'a'", "''", "'Hello'", "'5'", "'a,b,c'", "'%l%'", "'12abc'", "NULL", "'é'", "' x '", "'2024-01-05'", "'-3.5'"),
    "D": ("'2024-01-31'", "DATE '2020-02-29'", "TIMESTAMP '2021-03-04 05:06:07'", "'1999-12-31 23:59:59'", "NULL"),
    "H": ("'01:02:03'", "TIME '10:20:30'", "'-00:30:00'", "'100:00:00'"),
    "I": ("0", "1", "2", "3", "5", "-1", "-2", "10"),
}
FUNCTIONS: Final = {
    "N": (
        "ABS(N)", "SIGN(N)", "FLOOR(N)", "CEILING(N)", "ROUND(N)", "ROUND(N, I)", "TRUNCATE(N, I)", "(N + N)", "(N - N)", "(N * I)", "(N / N)", "(N DIV N)",
        "(N % N)", "-N", "LENGTH(T)", "CHAR_LENGTH(T)", "LOCATE(T, T)", "LOCATE(T, T, I)", "INSTR(T, T)", "ASCII(T)", "ORD(T)", "CRC32(T)",
        "YEAR(D)", "MONTH(D)", "DAY(D)", "DAYOFWEEK(D)", "WEEKDAY(D)", "DAYOFYEAR(D)", "WEEK(D)", "WEEK(D, I)", "YEARWEEK(D)", "QUARTER(D)",
        "HOUR(H)", "MINUTE(H)", "SECOND(D)", "MICROSECOND(D)", "TIME_TO_SEC(H)", "DATEDIFF(D, D)", "TO_DAYS(D)", "TO_SECONDS(D)",
        "TIMESTAMPDIFF(DAY, D, D)", "TIMESTAMPDIFF(MONTH, D, D)", "TIMESTAMPDIFF(SECOND, D, D)", "EXTRACT(YEAR_MONTH FROM D)",
        "EXTRACT(DAY_HOUR FROM D)", "FIELD(T, T, T)", "FIND_IN_SET(T, T)", "BIT_COUNT(i)", "STRCMP(T, T)", "INTERVAL(N, 0, 5, 10)",
        "GREATEST(N, N)", "LEAST(N, N)", "COALESCE(N, N)", "IFNULL(N, N)", "NULLIF(N, N)", "IF(B, N, N)", "CASE WHEN B THEN N ELSE N END",
        "CAST(T AS SIGNED)", "CAST(N AS UNSIGNED)", "CAST(N AS DECIMAL(10,1))", "CAST(D AS SIGNED)", "(i & I)", "(bi | I)", "(si ^ I)", "(B + 0)", "MOD(N, I)",
        "PERIOD_DIFF(202401, 202312)", "INET_ATON('10.0.0.1')", "JSON_LENGTH('[1,2,3]')", "UNIX_TIMESTAMP(D)", "SQRT(ABS(N))", "POW(I, 2)",
    ),
    "T": (
        "CONCAT(T, T)", "CONCAT(T, N)", "CONCAT_WS('-', T, D, N)", "UPPER(T)", "LOWER(T)", "SUBSTRING(T, I)", "SUBSTRING(T, I, I)", "LEFT(T, I)", "RIGHT(T, I)",
        "LPAD(T, I, 'xy')", "RPAD(T, I, T)", "TRIM(T)", "LTRIM(T)", "RTRIM(T)", "TRIM(BOTH 'l' FROM T)", "REPLACE(T, T, T)", "REVERSE(T)", "REPEAT(T, I)",
        "SPACE(I)", "HEX(i)", "HEX(T)", "FORMAT(N, I)", "DATE_FORMAT(D, '%Y-%m-%d %H:%i:%s.%f')", "DATE_FORMAT(D, '%W %M %e %y %j %U %v %x %p')", "DAYNAME(D)",
        "MONTHNAME(D)", "QUOTE(T)", "SOUNDEX(T)", "SUBSTRING_INDEX(T, ',', I)", "INSERT(T, I, I, T)", "ELT(I, T, T)", "MAKE_SET(I, T, T)", "MD5(T)",
        "SHA1(T)", "SHA2(T, 256)", "TO_BASE64(T)", "BIN(i)", "OCT(bi)", "CONV(I, 10, 2)", "CHAR(65 + I)", "CAST(N AS CHAR)", "CAST(D AS CHAR)",
        "CAST(T AS CHAR(3))", "CONVERT(T USING utf8mb4)", "TIME_FORMAT(H, '%H:%i')", "COALESCE(T, T)", "IFNULL(T, T)", "NULLIF(T, T)", "IF(B, T, T)",
        "IF(B, T, N)", "CASE T WHEN T THEN T ELSE T END", "GREATEST(T, T)", "LEAST(T, T)", "REGEXP_REPLACE(T, '[a-m]', '.')", "REGEXP_SUBSTR(T, '[a-z]+')",
        "JSON_UNQUOTE(JSON_EXTRACT('{\"k\": [1, \"v\"]}', '$.k[1]'))", "JSON_OBJECT('k', T)", "JSON_ARRAY(N, T)", "JSON_QUOTE(T)", "EXPORT_SET(I, 'Y', 'N', ',', 4)",
    ),
    "D": (
        "DATE(D)", "DATE_ADD(D, INTERVAL I DAY)", "DATE_SUB(D, INTERVAL I MONTH)", "(D + INTERVAL I HOUR)", "(D - INTERVAL I YEAR)", "DATE_ADD(D, INTERVAL I MINUTE)",
        "DATE_ADD(D, INTERVAL '1:30' HOUR_MINUTE)", "LAST_DAY(D)", "MAKEDATE(2024, 60)", "FROM_DAYS(TO_DAYS(D))", "STR_TO_DATE('5,6,2020', '%d,%m,%Y')",
        "TIMESTAMP(D)", "TIMESTAMP(D, '01:00:00')", "ADDTIME(TIMESTAMP(D), '02:00:00')", "CAST(D AS DATE)", "CAST(D AS DATETIME)", "CAST(D AS DATETIME(3))", "GREATEST(D, D)",
        "COALESCE(D, D)", "IF(B, D, D)", "NULLIF(D, D)", "CONVERT_TZ(D, '+00:00', '+05:30')", "FROM_UNIXTIME(86400 * 100)", "TIMESTAMPADD(WEEK, I, D)",
    ),
    "H": ("SEC_TO_TIME(I * 1000)", "MAKETIME(I, 5, 6)", "TIME(D)", "TIMEDIFF(H, H)", "ADDTIME(H, H)", "SUBTIME(H, '00:10:00')", "CAST(H AS TIME)", "IFNULL(H, H)"),
    "B": (
        "(N = N)", "(N < N)", "(N <=> N)", "(T = T)", "(T <> T)", "(T > T)", "(T LIKE T)", "(T NOT LIKE '%e%')", "(T REGEXP '^[a-h]')", "(D < D)", "(D = D)", "(H >= H)",
        "(N BETWEEN N AND N)", "(T BETWEEN T AND T)", "(D BETWEEN D AND D)", "(N IN (N, N, N))", "(T IN (T, T))", "(N NOT IN (1, 2, 3))", "(N IS NULL)", "(T IS NOT NULL)",
        "(B AND B)", "(B OR B)", "(B XOR B)", "(NOT B)", "(B IS TRUE)", "(B IS NOT FALSE)", "(N = T)", "(D > T)", "(N > ALL (SELECT i FROM b WHERE i > 5))",
        "(N < ANY (SELECT si FROM b))", "EXISTS (SELECT 1 FROM b AS y WHERE y.i = N)", "(i IN (SELECT i FROM b WHERE i IS NOT NULL))", "(tx NOT IN (SELECT tx FROM b WHERE tx IS NOT NULL))",
        "((N, T) = (N, T))", "((i, T) IN ((1, 'a'), (5, '5')))",
    ),
}  # fmt: skip
AGGREGATES: Final = (
    "COUNT(*)", "COUNT(N)", "COUNT(DISTINCT T)", "COUNT(DISTINCT N, T)", "SUM(N)", "AVG(N)", "MIN(N)", "MAX(N)", "UPPER(MIN(T))", "MAX(D)", "SUM(DISTINCT I)", "BIT_OR(I)", "BIT_AND(I)",
    "BIT_XOR(i)", "GROUP_CONCAT(T ORDER BY id)", "GROUP_CONCAT(DISTINCT I ORDER BY 1 DESC SEPARATOR '|')", "SUM(B)", "MAX(H)", "SUM(N) + 1", "IFNULL(MIN(D), 'none')",
)  # fmt: skip
WINDOWS: Final = (
    "ROW_NUMBER() OVER (ORDER BY id)", "RANK() OVER (ORDER BY N)", "DENSE_RANK() OVER (PARTITION BY en ORDER BY id)", "SUM(i) OVER (ORDER BY id)",
    "LAG(N) OVER (ORDER BY id)", "LEAD(T, 2) OVER (ORDER BY id)", "FIRST_VALUE(T) OVER (ORDER BY id)", "COUNT(*) OVER (PARTITION BY ye)", "NTILE(3) OVER (ORDER BY id)",
    "MAX(D) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING)", "LAST_VALUE(id) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING)",
)  # fmt: skip


class Valid:
    """Makes a query, with a total order wherever it has a LIMIT."""

    def __init__(self, dice: random.Random) -> None:
        self.dice = dice

    def expression(self, kind: str, depth: int = 2, table: str = "") -> str:
        d = self.dice
        if kind in "I" or kind != "B" and (depth <= 0 or d.random() < 0.3):
            columns = OF.get(kind, ())
            if columns and d.random() < 0.75:
                return table + d.choice(columns)
            return d.choice(LITERALS[kind])
        if kind == "B" and depth <= 0:
            return f"({self.expression('N', 0, table)} > {self.expression('N', 0, table)})"
        return self.fill(d.choice(FUNCTIONS[kind]), depth - 1, table)

    def fill(self, template: str, depth: int, table: str = "") -> str:
        """`template` with an expression for each letter that stands alone."""
        parts = []
        quoted = False
        for at, char in enumerate(template):
            quoted ^= char == "'"
            around = template[at - 1 : at] + template[at + 1 : at + 2]
            alone = char in "NTDHIB" and not quoted and not any(c.isalnum() or c in "_'" for c in around)
            parts.append(self.expression(char, depth, table) if alone else char)
        return "".join(parts)

    def any(self, depth: int = 0, table: str = "") -> str:
        return self.expression(self.dice.choice("NNTTDHB"), depth or self.dice.randint(1, 4), table)

    def statement(self) -> str:
        d = self.dice
        shapes = (
            self.plain,
            self.plain,
            self.grouped,
            self.joined,
            self.derived,
            self.united,
            self.windowed,
            self.with_,
            self.scalar,
            self.limited,
        )
        return d.choice(shapes)()

    def change(self) -> str:
        """A change of `c`; strict as it is, it may well be refused."""
        d = self.dice
        ignore = d.choice(("", "", " IGNORE"))
        kinds = {"n": "N", "i": "N", "t": "T", "d": "D", "h": "H", "e": "T"}
        columns = d.sample(list(kinds), d.randint(1, 4))
        values = [self.expression(kinds[column], 2) for column in columns]
        roll = d.random()
        if roll < 0.4:
            end = d.choice(("", "", " ON DUPLICATE KEY UPDATE n = VALUES(n)", " ON DUPLICATE KEY UPDATE c.n = 1, c.t = 'again'"))
            return f"INSERT{ignore} INTO c ({', '.join(columns)}) SELECT {', '.join(values)} FROM a WHERE id = {d.randint(1, 6)}{end}"
        if roll < 0.5:
            return f"REPLACE INTO c (i, t) SELECT i, {self.expression('T', 1)} FROM b WHERE id = {d.randint(1, 5)}"
        if roll < 0.6:
            return f"DELETE FROM c WHERE {d.choice(('i > 5', 'n IS NULL', 'id % 3 = 0', 'e = 2'))} ORDER BY id LIMIT 2"
        if roll < 0.8:
            sets = ", ".join(f"c.{column} = {value}" for column, value in zip(columns, values, strict=True) if column != "i")
            return f"UPDATE{ignore} c JOIN a ON c.id = a.id SET {sets or 'c.t = NULL'}" if "id" not in columns else "DO 1"
        sets = d.choice(
            (
                "n = n * 2 + 1",
                "t = CONCAT(t, id)",
                "d = d + INTERVAL 1 DAY",
                "h = SEC_TO_TIME(id)",
                "e = 'z', t = e",
                "i = i + 100",
            )
        )
        return f"UPDATE{ignore} c SET {sets}{d.choice(('', ' WHERE id > 2', ' WHERE t IS NOT NULL'))}"

    def where(self, table: str = "") -> str:
        return f" WHERE {self.expression('B', 2, table)}" if self.dice.random() < 0.5 else ""

    def plain(self) -> str:
        distinct = self.dice.choice(("", "", "DISTINCT "))
        return f"SELECT {distinct}{', '.join(self.any() for _ in range(self.dice.randint(1, 3)))} FROM a{self.where()}"

    def limited(self) -> str:
        d = self.dice
        order = f"{self.any(1)}{d.choice(('', ' DESC'))}, id"
        return f"SELECT id, {self.any()} FROM a{self.where()} ORDER BY {order} LIMIT {d.randint(0, 4)}" + d.choice(
            ("", " OFFSET 1")
        )

    def grouped(self) -> str:
        d = self.dice
        aggregates = ", ".join(self.fill(d.choice(AGGREGATES), 1) for _ in range(d.randint(1, 3)))
        if d.random() < 0.3:
            return f"SELECT {aggregates} FROM a{self.where()}"
        key = self.any(1)
        having = (
            f" HAVING {self.fill(d.choice(('COUNT(*) > 1', 'MAX(N) > 5', 'SUM(N) IS NOT NULL')), 0)}" if d.random() < 0.4 else ""
        )
        return f"SELECT {key} AS g, {aggregates} FROM a{self.where()} GROUP BY g{having}"

    def joined(self) -> str:
        d = self.dice
        on = d.choice(
            (
                "x.i = y.i",
                "x.vc = y.vc",
                "x.ti = y.si",
                "x.da = y.da",
                "x.id = y.id AND x.i > 0",
                "x.de > y.de",
                "x.en = y.en",
                "x.vb = y.ch",
            )
        )
        join = d.choice(("JOIN", "LEFT JOIN", "RIGHT JOIN"))
        return f"SELECT {self.any(1, 'x.')}, {self.any(1, 'y.')} FROM a AS x {join} b AS y ON {on}{self.where('x.')}"

    def derived(self) -> str:
        inner = f"SELECT id, {self.expression('N')} AS n, {self.expression('T')} AS t, {self.expression('D')} AS d FROM b{self.where()}"
        d = self.dice
        outer = d.choice(("n, t", "n + 1, UPPER(t)", "COUNT(*), UPPER(MAX(t)), MIN(d)", "t, d", "DISTINCT n", "d, n"))
        where = d.choice(("", " WHERE n > 1", " WHERE t LIKE '%e%'", " WHERE d > '2001-01-01'", " WHERE n IS NULL OR t = 'x'"))
        return f"SELECT {outer} FROM ({inner}) AS q{where}"

    def united(self) -> str:
        d = self.dice
        word = d.choice(("UNION", "UNION ALL", "EXCEPT", "INTERSECT"))
        kinds = [d.choice("NTD") for _ in range(d.randint(1, 2))]
        sides = [f"SELECT {', '.join(self.expression(k, 1) for k in kinds)} FROM {t}{self.where()}" for t in "ab"]
        return f"{sides[0]} {word} {sides[1]}"

    def windowed(self) -> str:
        d = self.dice
        return f"SELECT id, {', '.join(self.fill(d.choice(WINDOWS), 0) for _ in range(d.randint(1, 2)))} FROM a{self.where()}"

    def with_(self) -> str:
        return f"WITH c AS (SELECT id, {self.any()} AS v FROM b{self.where()}) SELECT a.id, c.v FROM a JOIN c USING (id)"

    def scalar(self) -> str:
        d = self.dice
        inner = self.fill(d.choice(("MAX(N)", "COUNT(*)", "UPPER(MIN(T))", "SUM(i)", "MAX(D)")), 1, "y.")
        return f"SELECT id, (SELECT {inner} FROM b AS y WHERE y.{d.choice(('i', 'ti', 'vc', 'en'))} = a.{d.choice(('i', 'ti', 'vc', 'en'))}) FROM a"
