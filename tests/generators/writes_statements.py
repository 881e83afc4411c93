"""Random INSERT, REPLACE, UPDATE and DELETE statements, lookups and transaction control, for a generated schema."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from random import Random

from tests.generators.writes_schema import LOG, NUMBERS, WORDS, Column, Table, names

Contents = Mapping[str, Sequence[Sequence[str | None]]]
"""The rows of each table, as text."""
LOG_ROWS_MAX = 25
SHAPES_PER_SCHEMA = 80


@dataclass(frozen=True)
class Step:
    """A statement.  The shrinker may omit any of its `rows`, which follow `head`."""

    head: str
    rows: tuple[str, ...] = ()
    tail: str = ""

    @property
    def sql(self) -> str:
        return f"{self.head}{', '.join(self.rows)}{self.tail}"

    @property
    def is_write(self) -> bool:
        return self.head.startswith(("INSERT", "REPLACE", "UPDATE", "DELETE"))

    def simpler(self) -> Iterator[Step]:
        for index in range(len(self.rows) if len(self.rows) > 1 else 0):
            yield replace(self, rows=self.rows[:index] + self.rows[index + 1 :])


def _assignable(table: Table, columns: list[Column]) -> list[Column]:
    """Leave out a self reference if the text key that it refers to is assigned too."""
    both = table.key[0].text and table.key[0] in columns
    return [column for column in columns if not (both and column.name == "boss")]


def _literals(table: Table, row: Sequence[str | None], columns: list[Column]) -> list[str]:
    values = [(column, row[table.columns.index(column)]) for column in columns]
    return ["NULL" if value is None else f"'{value}'" if column.text else value for column, value in values]


class Statements:
    """A source of statements.  It looks at the current rows, so that most statements find rows and parents.

    `random` decides the form of a statement and `values` its literals.  Forms recur, as in an application, so that most
    statements run from a cached plan, which is also what keeps the generator cheap."""

    def __init__(self, random: Random, tables: list[Table]) -> None:
        self.random = self.values = random
        self.shapes = [random.getrandbits(32) for _ in range(SHAPES_PER_SCHEMA)]
        self.tables = tables
        self.contents: Contents = {}
        self.savepoints: list[str] | None = None  # None outside a transaction

    def next(self, contents: Contents) -> Step:
        before, self.contents, self.random = self.contents, contents, self.values
        random = self.values
        if before and random.random() < (0.1 if self.savepoints is None else 0.7) and (lookup := self._lookup(before)):
            return lookup
        if len(contents[LOG]) > LOG_ROWS_MAX:
            return Step(f"DELETE FROM {LOG}")
        if random.random() < (0.04 if self.savepoints is None else 0.2):
            return Step(self._control())
        self.random = random = Random(random.choice(self.shapes))
        table = random.choice(self.tables)
        if len(contents[table.name]) < 3 and self.values.random() < 0.8:
            return self._insert(table)
        kinds = [self._insert, self._insert_select, self._update, self._delete, self._update_join, self._delete_join]
        return random.choices(kinds, [38, 9, 32, 11, 6, 4])[0](table)

    def _lookup(self, before: Contents) -> Step | None:
        """Read by a key that the last statement has added or removed.  A lookup takes other paths than a scan of the table."""
        now = self.contents
        changed = [
            (table, row)
            for table in self.tables
            for row in (*before[table.name], *now[table.name])
            if (row in before[table.name]) != (row in now[table.name])
        ]
        if not changed:
            return None
        table, row = self.values.choice(changed)
        key = self.values.choice([table.key, table.key, *table.unique, *[each.columns for each in table.foreign]])
        terms = [f"{column.name} = {value}" for column, value in zip(key, _literals(table, row, key), strict=True)]
        return Step(f"SELECT * FROM {table.name} WHERE {' AND '.join(terms)}{self._chance(0.2, ' FOR UPDATE')}")

    def _control(self) -> str:
        random, savepoints = self.random, self.savepoints
        if savepoints is None:
            self.savepoints = []
            return "BEGIN"
        kind = random.choice(["COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT", "SAVEPOINT", "ROLLBACK TO", "ROLLBACK TO", "RELEASE"])
        if kind in ("COMMIT", "ROLLBACK"):
            self.savepoints = None
            return kind
        if kind == "SAVEPOINT" or not savepoints:
            savepoints.append(f"s{len(savepoints)}")
            return f"SAVEPOINT {savepoints[-1]}"
        index = random.randrange(len(savepoints))
        del savepoints[index + (kind != "RELEASE") :]
        return f"{kind} SAVEPOINT s{index}"

    # ── values and conditions ──

    def _chance(self, probability: float, text: str) -> str:
        return text if self.random.random() < probability else ""

    def _value(self, column: Column) -> str:
        if self.random.random() < (0.25 if column.nullable else 0.03 if column.name == "n" else 0):
            return "NULL"
        return self.values.choice(column.values)

    def _existing(self, table: Table, columns: list[Column]) -> list[str]:
        """Return the literals of these columns of some row; random ones if the table is empty."""
        rows = self.contents[table.name]
        if not rows:
            return [self.values.choice(column.values) for column in columns]
        return _literals(table, self.values.choice(rows), columns)

    def _row(self, table: Table) -> dict[str, str]:
        row = {column.name: self._value(column) for column in table.columns}
        for key in table.foreign:
            if self.random.random() < 0.85:
                values = self._existing(key.parent, key.referred)
                row.update(zip([column.name for column in key.columns], values, strict=True))
        return row

    def _one_row(self, table: Table) -> str:
        return " AND ".join(f"{c.name} = {value}" for c, value in zip(table.key, self._existing(table, table.key), strict=True))

    def _condition(self, table: Table, alias: str = "") -> str:
        if self.random.random() < 0.4:
            return f"({self._term(table, alias)} {self.random.choice(['AND', 'OR'])} {self._term(table, alias)})"
        return self._term(table, alias)

    def _term(self, table: Table, alias: str) -> str:
        random, prefix = self.random, f"{alias}." if alias else ""
        column = random.choice([each for each in table.columns if each.name != "boss"])
        name, (value,) = prefix + column.name, self._existing(table, [column])
        choices = [f"{name} <=> {value}", f"{name} >= {value}", f"{name} IN ({value}, {self._value(column)})"]
        other = self._unrelated(table)
        if other is not None:
            choices.append(f"{prefix}n IN (SELECT o.n FROM {other.name} o)")
            choices.append(f"NOT EXISTS (SELECT 1 FROM {other.name} o WHERE o.u = {alias or table.name}.u)")
        return random.choice(choices)

    def _unrelated(self, table: Table) -> Table | None:
        """Return a table that no cascade from `table` reaches, so that a subquery on it is the same for every row."""
        others = [other for other in self.tables if other.name not in table.family]
        return self.random.choice(others) if others else None

    def _new_n(self, table: Table, own: str) -> str:
        choices = [f"({own}.n + 1) % 12", f"{own}.u", self.values.choice(NUMBERS), "DEFAULT"]
        other = self._unrelated(table)
        if other is not None:
            choices.append(f"(SELECT COUNT(*) FROM {other.name} o WHERE o.u <= {own}.u)")
        return self.random.choice(choices)

    def _order(self, table: Table, alias: str = "") -> str:
        direction = self._chance(0.3, " DESC")
        return " ORDER BY " + ", ".join(names([column], alias) + direction for column in table.key)

    # ── statements ──

    def _verb(self, table: Table) -> tuple[str, str]:
        """Return what precedes the table's name, and what follows the rows."""
        kind = self.random.choices(["INSERT", "INSERT IGNORE", "REPLACE", "upsert"], [3, 3, 2, 4])[0]
        if kind != "upsert":
            return kind, ""
        row, own = self._row(table), table.name
        columns = table.columns if self.random.random() < 0.2 else self.random.sample(table.columns, self.random.randint(1, 2))
        sets = []
        for column in _assignable(table, columns):
            other = self._new_n(table, own) if column.name == "n" else row[column.name]
            if column.name == "n" and self.random.random() < 0.3:
                sets.append(f"n = IF(VALUES(s) = {self.values.choice(WORDS)}, 1, 2)")
                continue
            sets.append(f"{column.name} = {f'VALUES({column.name})' if self.random.random() < 0.7 else other}")
        return "INSERT" + self._chance(0.35, " IGNORE"), f" ON DUPLICATE KEY UPDATE {', '.join(sets)}"

    def _insert(self, table: Table) -> Step:
        verb, tail = self._verb(table)
        columns = [column for column in table.columns if column in table.key or self.random.random() < 0.92]
        counts = self._chance(0.08, f"(SELECT COUNT(x.n + 0) FROM {self.random.choice([table, *self.tables]).name} x)")
        rows = []
        for _ in range(self.random.choice([1, 1, 2, 3, 4])):
            row = self._row(table)
            row["n"] = counts or row["n"]
            rows.append(f"({', '.join(row[column.name] for column in columns)})")
        return Step(f"{verb} INTO {table.name} ({names(columns)}) VALUES ", tuple(rows), tail)

    def _insert_select(self, table: Table) -> Step:
        verb, tail = self._verb(table)
        source = self.random.choice([table, self._unrelated(table) or table])
        row, items = self._row(table), []
        for column in table.columns:
            fitting = [each for each in source.columns if each.text == column.text and (column.nullable or not each.nullable)]
            copied = fitting and (column in table.key or self.random.random() < 0.5)
            items.append(f"src.{self.random.choice(fitting).name}" if copied else row[column.name])
        query = f"SELECT {', '.join(items)} FROM {source.name} src WHERE {self._condition(source, 'src')}"
        if "SELECT" in query[6:]:
            query = query.partition(" WHERE ")[0]  # the subquery might read the table that is written
        return Step(f"{verb} INTO {table.name} ({names(table.columns)}) {query}{self._order(source, 'src')}{tail}")

    def _update(self, table: Table) -> Step:
        random, row = self.random, self._row(table)
        columns = random.sample(table.columns, random.choice([1, 1, 2, 3]))
        sets = []
        for column in _assignable(table, columns):
            derived = f"UPPER({column.name})" if column.text else f"{column.name} % 12 + 1"
            value = self._new_n(table, table.name) if column.name == "n" else random.choice([row[column.name], derived])
            sets.append(f"{column.name} = {value}")
        ignore = self._chance(0.3, " IGNORE")
        keyed = [column for key in (table.key, *table.unique) for column in key]
        if random.random() < 0.5:
            tail = f" WHERE {self._one_row(table)}"
        else:
            tail = self._chance(0.8, f" WHERE {self._condition(table)}")
            if any(column in keyed or column.name == "boss" for column in columns) or random.random() < 0.2:
                tail += self._order(table) + self._chance(0 if ignore and table.check else 0.3, " LIMIT 2")
        return Step(f"UPDATE{ignore} {table.name} SET ", tuple(sets), tail)

    def _delete(self, table: Table) -> Step:
        head = f"DELETE{self._chance(0.3, ' IGNORE')} FROM {table.name}"
        if self.random.random() < 0.5 or table.refers_to_itself:
            return Step(f"{head} WHERE {self._one_row(table)}")
        returning = "" if "IGNORE" in head else self._chance(0.2, " RETURNING id, n")
        tail = self._chance(0.3, self._order(table) + self._chance(0.5, " LIMIT 2"))
        return Step(f"{head} WHERE {self._condition(table)}{tail}{returning}")

    def _update_join(self, table: Table) -> Step:
        other = self.random.choice([each for each in self.tables if each is not table])
        sets = [f"a.n = {self.random.choice(['(a.n + 1) % 12', *NUMBERS[:3]])}"]
        sets += ["b.n = (b.n + 2) % 12"] if self.random.random() < 0.4 else []
        join = f"{table.name} a {self._chance(0.3, 'LEFT ')}JOIN {other.name} b ON a.u = b.u"
        return Step(f"UPDATE {join} SET ", tuple(sets))

    def _delete_join(self, table: Table) -> Step:
        other = self._unrelated(table)
        if other is None or table.refers_to_itself or other.refers_to_itself:
            return self._delete(table)
        return Step(f"DELETE {self.random.choice(['a', 'a', 'a, b'])} FROM {table.name} a JOIN {other.name} b ON a.u = b.u")
