"""Searches against SQLite: each change that alters a statement's result must match one of its searches.

A case is a random statement, random rows and one change.  The searches are evaluated both before the change, as for a lock that
a later write meets, and after it, as for a change that is in the way of a read.

    python -m tests.generators.searches --seed N --cases 1000000
"""

from __future__ import annotations

import argparse
import re
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import apsw

from fauna.errors import SqlError
from fauna.execute.engine import configure, equal_key
from fauna.ir import statements
from fauna.parser import parse
from fauna.parser.normalize import normalize
from fauna.plan.compiler import Compiler
from fauna.plan.parameters import ShardStatement
from fauna.session.binding import bind_context, planned
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.searches import Search, SideQuery
from fauna.shard.sqlite.compile.statements import SqliteDialect
from fauna.sql.bind.context import SlotTypes
from tests.unit.session.running import run_on

Row = dict[str, Any]

NUMBERS = ("1", "2", "3", "4")
TEXTS = ("'a'", "'A'", "'a '", "'b'", "'ab'")
UUIDS = tuple(f"'{a}23e4567-e89b-12d3-a456-42661417400{b}'" for a, b in ("12", "21", "33"))
# By column: its type, and its values.  Those with one first letter are compared with one another most often.
COLUMNS = {
    "n": ("INT", NUMBERS),
    "nk": ("INT NOT NULL", NUMBERS),
    "nu": ("BIGINT UNSIGNED", ("1", "2", "18446744073709551615")),
    "nd": ("DECIMAL(6,2)", ("1", "2", "1.5")),
    "nw": ("DECIMAL(30,2)", ("1", "2", "1.5")),
    "nf": ("DOUBLE", ("1", "2", "1.5")),
    "s": ("VARCHAR(4)", TEXTS),
    "sb": ("VARCHAR(4) COLLATE utf8mb4_bin", TEXTS),
    "sx": ("VARBINARY(4)", TEXTS),
    "se": ("ENUM('b', 'a')", ("'a'", "'b'")),
    "d": ("DATE", ("'2020-01-01'", "'2020-01-02'")),
    "dt": ("DATETIME", ("'2020-01-01 00:00:00'", "'2020-01-01 10:00:00'", "'2999-01-01'")),
    "u": ("UUID", UUIDS),
}
_DEFINED = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items()) + ", nv INT AS (n + nk) VIRTUAL"
SCHEMA = (
    f"CREATE TABLE a (id INT PRIMARY KEY, {_DEFINED}, KEY (n), KEY (s, nk), KEY (dt))",
    f"CREATE TABLE b (id INT NOT NULL, {_DEFINED}, PRIMARY KEY (nk, id), KEY (s(1)), KEY (nd), KEY (u))",
    f"CREATE TABLE c (id INT NOT NULL, {_DEFINED}, UNIQUE (id), UNIQUE (s), UNIQUE (nu, d), KEY (nv))",
    "CREATE VIEW v AS SELECT * FROM a WHERE n > 1",
    "CREATE VIEW w AS SELECT b.id, b.n, b.nk, b.nu, b.nd, b.nw, b.nf, b.nv, c.s, c.sb, c.sx, c.se, c.d, c.dt, c.u "
    "FROM b LEFT JOIN c ON c.nk = b.n",
)
TABLES = ("a", "b", "c")
NAMES = ("id", *COLUMNS, "nv")
_USUAL = ("id", "n", "n", "nk", "nk", "s", "s")
_ROWS = 6
_STATES = 4  # for each statement
_CHANGES = 10  # for each state


class _Collecting(Compiler):
    def __init__(self) -> None:
        super().__init__(SqliteDialect())
        self.made: list[tuple[statements.Statement, ShardStatement]] = []

    def statement(self, statement: statements.Statement, **options: bool) -> ShardStatement:
        self.made.append((statement, super().statement(statement, **options)))
        return self.made[-1][1]


def compiled(session: Session, text: str) -> list[tuple[statements.Statement, ShardStatement, Sequence[Any]]]:
    """Return the engine statements of a text's plan, each with its typed form and its parameters."""
    normalized = normalize(text)
    assert normalized is not None
    literals, compiler = normalized.literals, _Collecting()
    lists = frozenset(place for place, value in enumerate(literals) if type(value) is tuple)
    context = bind_context(session, SlotTypes(normalized=True, lists=lists), literals)
    planned(session, replace(context, compiler=compiler), parse(normalized.text, 0))

    def supply(name: str) -> Any:
        return "[1]" if name.startswith("#") else session.supply(name)

    return [(typed, made, made.params.build(literals, supply)) for typed, made in compiler.made]


class Statements:
    """A source of random statements whose results do not depend on the order of a scan."""

    def __init__(self, random: Random) -> None:
        self.random, self.count = random, 0

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def name(self) -> str:
        return self.random.choice(_USUAL if self.chance(0.7) else NAMES)

    def similar(self, name: str) -> str:
        if self.chance(0.5):
            return name
        numbers = [each for each in NAMES if each[0] in "in"]
        return self.random.choice(numbers if name in numbers else [each for each in NAMES if each[0] == name[0]])

    def value(self, name: str) -> str:
        value = self.random.choice(COLUMNS.get(self.similar(name) if self.chance(0.2) else name, ("", NUMBERS))[1])
        forms = (f"'{value}'", f"{value} + 0", f"{value} DIV 1") if value[0] != "'" else (f"{value} COLLATE utf8mb4_bin",)
        return self.random.choice((*forms, "NULL")) if self.chance(0.12) else value

    def equality(self, own: Sequence[str], others: Sequence[str]) -> str:
        name = self.name()
        operator = "=" if self.chance(0.9) else self.random.choice(("<=>", "<"))
        return f"{self.random.choice(own)}.{name} {operator} {self.random.choice(others)}.{self.similar(name)}"

    def term(self, own: Sequence[str], outer: Sequence[str], depth: int) -> str:
        pick, name = self.random.choice, self.name()
        column, kind = f"{pick(own)}.{name}", self.random.random()
        if kind < 0.3:
            return f"{column} = {self.value(name)}"
        if kind < 0.4:
            return self.equality(own, [*own, *outer])
        if kind < 0.5:
            one, other = self.term(own, outer, depth + 1), self.term(own, outer, depth + 1)
            return pick((f"({one} OR {other})", f"NOT ({one})", f"({one}) IS NOT TRUE", f"CASE WHEN {one} THEN {other} END"))
        if kind < 0.7 and depth < 2:
            inner = self.similar(name)  # which of several equal texts is the least must not matter
            output, body, _ = self.subquery(name if inner == "s" else inner, [*own, *outer], depth + 1)
            return pick((
                f"{column} IN (SELECT {output} {body})", f"{column} IN (SELECT {output} {body})",
                f"{column} NOT IN (SELECT {output} {body})", f"EXISTS (SELECT 1 {body})", f"NOT EXISTS (SELECT 1 {body})",
                f"{column} = (SELECT {output} {body} ORDER BY 1 LIMIT 1)", f"{column} > ALL (SELECT {output} {body})",
                f"{column} = (SELECT {pick(('MIN', 'MAX'))}({output}) {body})", f"EXISTS (SELECT COUNT(*) {body})",
                f"{column} IN (SELECT {output} {body} GROUP BY 1 HAVING COUNT(*) > 1)", f"(SELECT COUNT(*) {body}) = 1",
            ))  # fmt: skip
        one, other = self.value(name), self.value(name)
        return pick((
            f"{column} {pick(('<', '<=', '>', '>=', '<>', '<=>', '<=>'))} {one}", f"{column} IS {pick(('', 'NOT '))}NULL",
            f"{column} {pick(('', 'NOT '))}IN ({one}, {other})", f"{column} {pick(('', 'NOT '))}BETWEEN {one} AND {other}",
            f"COALESCE({column}, {one}) = {other}", f"{pick(own)}.s LIKE 'a%'", f"{pick(own)}.n % 2 = 1", f"{column} IS NULL",
            f"{pick(own)}.dt < NOW() - INTERVAL 1 DAY", f"LENGTH({column}) = 1", f"CRC32({column}) % 2", f"{column} IN ({one})",
            f"{column} = {pick(('UNHEX(HEX({}))', 'TRIM({})', 'LEFT({}, 1)', 'REPLACE({}, 1, 2)', 'MD5({})')).format(one)}",
            f"{pick(own)}.dt < {pick(('FROM_UNIXTIME(UNIX_TIMESTAMP() - 5)', 'TIMESTAMPADD(DAY, -1, NOW())'))}",
        ))  # fmt: skip

    def where(self, own: Sequence[str], outer: Sequence[str], depth: int) -> str:
        terms = [self.term(own, outer, depth) for _ in range(self.random.choice((0, 1, 1, 1, 2, 2)))]
        terms += [self.equality(own, outer)] if outer and self.chance(0.6) else []
        return f"WHERE {' AND '.join(terms)}" if terms else ""

    def subquery(self, name: str, outer: Sequence[str], depth: int) -> tuple[str, str, list[str]]:
        source, own = self.source(self.random.choice((1, 1, 1, 2)), depth)
        return f"{self.random.choice(own)}.{name}", f"FROM {source} {self.where(own, outer, depth)}", own

    def derived(self, depth: int) -> str:
        _, body, own = self.subquery("id", (), depth + 1)
        columns = {name: f"{self.random.choice(own)}.{name}" for name in NAMES}
        key = self.random.choice(("n", "nk"))

        def select(columns: dict[str, str]) -> str:
            return f"SELECT {', '.join(f'{value} AS {name}' for name, value in columns.items())} {body}"

        extremes = {name: value if name == key else "NULL" for name, value in columns.items()} | {"id": "COUNT(*)"}
        ids = f"ORDER BY {columns[self.name()]} {self.random.choice(('', 'DESC'))}, {', '.join(f'{each}.id' for each in own)}"
        listed = [", ".join(f"{self.value(name)} AS {name}" for name in NAMES) for _ in range(self.random.randint(1, 3))]
        return self.random.choice((
            f"SELECT {' UNION ALL SELECT '.join(listed)}", select(columns), select(columns), select(columns | {"n": f"COALESCE({columns['n']}, 1)"}),
            f"{select(columns)} {ids}, {', '.join(map(str, range(1, len(NAMES))))} LIMIT 2",
            select(columns | {"nk": f"COUNT(*) OVER (PARTITION BY {columns['n']})"}),
            f"{select(extremes)} GROUP BY {columns[key]}{self.random.choice(('', '', ' WITH ROLLUP'))}",
            select(extremes | {key: f"MAX({columns[key]})"}), f"{select(columns)} UNION ALL SELECT {', '.join(NAMES)} FROM c",
        ))  # fmt: skip

    def source(self, size: int, depth: int) -> tuple[str, list[str]]:
        if size == 1:
            self.count += 1
            alias = f"x{self.count}"
            table = f"({self.derived(depth)})" if depth < 2 and self.chance(0.15) else self.random.choice((*TABLES * 4, "v", "w"))
            return f"{table} {alias}", [alias]
        right_size = self.random.randint(1, size - 1)
        (left, lefts), (right, rights) = self.source(size - right_size, depth), self.source(right_size, depth)
        terms = [self.equality(lefts, rights)] + [self.term(lefts + rights, (), depth + 1)] * self.chance(0.35)
        kind = self.random.choice(("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN"))
        return f"{left} {kind} {f'({right})' if right_size > 1 else right} ON {' AND '.join(terms)}", lefts + rights

    def limited(self) -> str:
        table, where = self.random.choice(TABLES), self.where(["t"], (), 2 * self.chance(0.9))
        keys = [f"{self.name()} {self.random.choice(('', 'DESC'))}" for _ in range(self.random.randint(0, 2))]
        order = f"ORDER BY {', '.join([*keys, 'id', 'nk'])}"
        limit = f"LIMIT {self.random.randint(0, 3)}"
        source, own = self.source(self.random.choice((1, 1, 2)), 2)
        joins = f"{self.random.choice(('', '', 'LEFT', 'RIGHT'))} JOIN ({source}) ON {self.equality(['t'], own)}"
        sorted_by = ", ".join([f"t.{key}" for key in (*keys, "id", "nk")])
        return self.random.choice((
            f"SELECT t.{self.name()} FROM {table} t {where} {order} {limit}",
            f"SELECT t.{self.name()} FROM {table} t {where} {order} {limit} OFFSET 1 FOR UPDATE",
            f"SELECT {self.random.choice(('MIN', 'MAX'))}(t.{self.name()}) FROM {table} t {where}",
            f"SELECT COALESCE({self.random.choice(('MIN', 'MAX'))}(t.{self.random.choice(('n', 'nk', 'nd'))}), 0) + 1 FROM {table} t {where}",
            f"UPDATE {table} t SET n = nk {where} {order} {limit}",
            *[f"SELECT t.id, t.nk FROM {table} t {joins} {where} ORDER BY {sorted_by} {limit}"] * 3,
        ))  # fmt: skip

    def statement(self) -> str:
        kind, pick = self.random.random(), self.random.choice
        if kind < 0.15:
            return self.limited()
        if kind < 0.25:
            table, where = pick(TABLES), self.where(["t"], (), 0)
            value = f"(SELECT COUNT(*) {self.subquery('n', ['t'], 1)[1]})" if self.chance(0.5) else "t.nk"
            return pick((f"UPDATE {table} t SET n = {value} {where}", f"DELETE t FROM {table} t {where}"))
        source, own = self.source(pick((1, 2, 2, 3, 3, 4)), 0)
        outputs = [f"{pick(own)}.{self.name()}" for _ in range(2)]
        if self.chance(0.15):
            outputs.append(f"(SELECT COUNT(*) {self.subquery('n', own, 1)[1]})")
        if kind < 0.32:
            source, own = f"{source} JOIN k k1 ON {self.equality(own, ['k1'])} LEFT JOIN k k2 ON k2.n = k1.nk", [*own, "k1", "k2"]
            return f"WITH k AS ({self.derived(1)}) SELECT {', '.join(outputs)} FROM {source} {self.where(own, (), 0)}"
        return f"SELECT {'COUNT(*)' if self.chance(0.1) else ', '.join(outputs)} FROM {source} {self.where(own, (), 0)}"


class Oracle:
    """The session's tables in a SQLite database of their own, where rows are changed directly."""

    def __init__(self, session: Session, shard: Path) -> None:
        self.connection = apsw.Connection(":memory:")
        configure(self.connection)
        tables = [table for table in session.storage.catalog.tables() if table.name in TABLES]
        self.values: dict[str, dict[str, list[Any]]] = {}
        self.collations: dict[tuple[str, str], str] = {}
        with closing(apsw.Connection(str(shard), flags=apsw.SQLITE_OPEN_READONLY)) as stored:
            for table in tables:
                name, query = table.physical, "SELECT sql FROM sqlite_schema WHERE tbl_name = ? AND type IN ('table', 'index')"
                for (sql,) in stored.execute(query, (name,)):
                    self.connection.execute(sql)
                self.values[name] = {} if table.rowid_column else {"_rowid": list(range(1, 3 * _ROWS))}
                for column in table.columns:
                    self.collations[name, column.physical] = column.sql_type.collation
                    if not column.generated:
                        values = self._stored(session, table.name, column.name) + [None] * column.nullable
                        self.values[name][column.physical] = values

    @staticmethod
    def _stored(session: Session, table: str, name: str) -> list[Any]:
        if name == "id":
            return list(range(1, _ROWS + 3))
        plans = [compiled(session, f"UPDATE {table} SET {name} = {value}")[0] for value in COLUMNS[name][1]]
        return [params[0] for _, _, params in plans]

    def rows(self, table: str) -> list[Row]:
        names = list(self.values[table])
        return [dict(zip(names, row, strict=True)) for row in self.connection.execute(f"SELECT {', '.join(names)} FROM {table}")]

    def new_row(self, random: Random, table: str) -> Row:
        return {name: random.choice(values) for name, values in self.values[table].items()}

    def change(self, table: str, old: Row | None, new: Row | None) -> bool:
        """Replace a row.  Return False, having changed nothing, if the new one has a duplicate key."""
        try:
            with self.connection:
                if old is not None:
                    self.connection.execute(f"DELETE FROM {table} WHERE _rowid_ = ?", (next(iter(old.values())),))
                if new is not None:
                    self.connection.execute(f"INSERT INTO {table} ({', '.join(new)}) VALUES (:{', :'.join(new)})", new)
        except apsw.ConstraintError:
            return False
        return True

    def fill(self, random: Random) -> None:
        for table in self.values:
            self.connection.execute(f"DELETE FROM {table}")
            for _ in range(random.randint(1, _ROWS + 2)):
                self.change(table, None, self.new_row(random, table))

    def result(self, sql: str, params: Sequence[Any]) -> Counter[Any] | None:
        try:
            rows = self.connection.execute(sql, params).fetchall()
        except SqlError:
            return None
        if re.match(r"SELECT m(in|ax)\(\S+ COLLATE \w+_ci\)", sql):  # any of several equal texts is correct
            rows = [(text and equal_key("utf8mb4_general_ci", text),) for (text,) in rows]
        return Counter(rows)

    def run(self, query: SideQuery, params: Sequence[Any], row: Row, *more: Any) -> list[Any]:
        return list(self.connection.execute(query.sql, [*query.params(params), *[row[name] for name in query.columns], *more]))

    def key(self, table: str, names: Sequence[str], values: Sequence[Any]) -> tuple[Any, ...]:
        pairs = [(self.collations.get((table, name)), value) for name, value in zip(names, values, strict=True)]
        return tuple(equal_key(collation, value) if collation and isinstance(value, str) else value for collation, value in pairs)

    def matches(self, search: Search, params: Sequence[Any], row: Row) -> bool:
        """Test a row as the engine does, with the probe's keys and the bound of the present state."""
        table, wanted = search.table, [params[place] for place in search.places]
        own = [row[name] for name in search.columns]
        if None in wanted or self.key(table, search.columns, wanted) != self.key(table, search.columns, own):
            return False
        with suppress(SqlError):
            if search.confirm is not None and not self.run(search.confirm, params, row):
                return False
        with suppress(SqlError):
            if (probe := search.probe) is not None:
                keys = {self.key(table, probe.columns, key) for key in self.run(probe.query, params, {})}
                if self.key(table, probe.columns, [row[name] for name in probe.columns]) not in keys:
                    return False
        with suppress(SqlError):
            if search.bound is not None and (last := self.run(search.bound.last, params, {})):
                return bool(self.run(search.bound.within, params, row, *last[0]))
        return True

    def is_covered(self, made: ShardStatement, params: Sequence[Any], table: str, old: Row | None, new: Row | None) -> bool:
        usual = made.searches()
        orders = [each.searches for each in usual[0].orders()] if usual[0].orders is not None else [usual]
        return all(self._covers((*each, *usual[len(each) :]), params, table, old, new) for each in orders)

    def _covers(self, searches: Sequence[Search], params: Sequence[Any], table: str, old: Row | None, new: Row | None) -> bool:
        for search in searches:
            if search.table == table and (old is None or new is None or any(old[name] != new[name] for name in search.uses)):
                if any(self.matches(search, params, row) for row in (old, new) if row is not None):
                    return True
        return False


@contextmanager
def database(directory: Path, *schema: str) -> Iterator[Session]:
    instance = Instance.open(directory, Settings(data=directory, master_key="m" * 32))
    with (
        closing(instance),
        closing(Session(instance, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))) as own,
    ):
        for sql in ("CREATE DATABASE d", "USE d", *schema):
            run_on(own, sql)
        yield own


def oracle_of(session: Session, directory: Path) -> Oracle:
    return Oracle(session, next(directory.rglob("shard*.db")))


def _random_change(oracle: Oracle, random: Random, table: str) -> tuple[Row | None, Row | None]:
    rows, other, kind = oracle.rows(table), oracle.new_row(random, table), random.random()
    if kind < 0.3 or not rows:
        return None, other
    old = random.choice(rows)
    if kind < 0.5:
        return old, None
    names = random.sample(list(old)[1:], random.choice((1, 2, 5)))
    return old, old | {name: other[name] for name in names}


def _check(oracle: Oracle, random: Random, text: str, made: ShardStatement, params: Sequence[Any], counts: Counter[str]) -> None:
    oracle.fill(random)
    before = oracle.result(made.sql, params)
    for _ in range(_CHANGES):
        table = random.choice(made.tables)
        old, new = _random_change(oracle, random, table)
        was_covered = oracle.is_covered(made, params, table, old, new)
        if not oracle.change(table, old, new):
            continue
        after = oracle.result(made.sql, params)
        is_covered = was_covered and oracle.is_covered(made, params, table, old, new)
        differs = before != after and before is not None and after is not None
        assert is_covered or not differs, f"{text}\n{made.sql}\n{made.searches()}\n{table}: {old} -> {new}\n{before}\n{after}"
        counts.update(["cases", "altered" if differs else "covered" if is_covered else "apart"])
        before = after


def run(directory: Path, seed: int, cases: int) -> Counter[str]:
    """Check that many cases.  Return how many altered the result, matched without altering it, and matched no search."""
    random, counts = Random(seed), Counter[str]()
    source = Statements(random)
    with database(directory, *SCHEMA) as session:
        oracle = oracle_of(session, directory)
        while counts["cases"] < cases:
            text = source.statement()
            try:
                found = compiled(session, text)
            except SqlError:
                counts["refused"] += 1
                continue
            for typed, made, params in found:
                assert {search.table for search in made.searches()} == set(made.tables), text
                if made.tables and not isinstance(typed, statements.Update | statements.Delete):
                    counts.update([part for each in made.searches() for part in ("probe", "bound") if getattr(each, part)])
                    for _ in range(_STATES):
                        _check(oracle, random, text, made, params, counts)
    return counts


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cases", type=int, default=100_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        print(dict(run(Path(temporary) / "data", options.seed, options.cases)))
