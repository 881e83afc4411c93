"""Random schemas for the write generator: tables with keys, foreign keys, triggers and placements."""

from __future__ import annotations

from dataclasses import dataclass, field
from random import Random

ACTIONS = ("CASCADE", "CASCADE", "SET NULL", "RESTRICT", "NO ACTION")
NUMBERS = tuple(str(number) for number in range(1, 13))
WORDS = ("'anna'", "'Anna'", "'ANNA'", "'bob'", "'Bob'", "'cy'", "'dee'", "'Dée'", "'eve'", "'flo'", "'gus'", "'hal'")
LOG = "log"


@dataclass
class Column:
    name: str
    text: bool = False
    nullable: bool = True
    default: str = ""

    @property
    def values(self) -> tuple[str, ...]:
        return WORDS if self.text else NUMBERS

    def definition(self) -> str:
        kind = "VARCHAR(8) COLLATE utf8mb4_general_ci" if self.text else "INT"
        return f"{self.name} {kind}{'' if self.nullable else ' NOT NULL'}{f' DEFAULT {self.default}' if self.default else ''}"


@dataclass
class ForeignKey:
    columns: list[Column]
    parent: Table
    referred: list[Column]
    on_delete: str
    on_update: str

    def definition(self) -> str:
        return (
            f"FOREIGN KEY ({names(self.columns)}) REFERENCES {self.parent.name} ({names(self.referred)}) "
            f"ON DELETE {self.on_delete} ON UPDATE {self.on_update}"
        )


@dataclass(eq=False)
class Table:
    """`key` identifies a row: the primary key, or a unique key of NOT NULL columns.  Column `n` is in no unique key.

    `family` has the names of the tables that foreign keys connect with this one; they share the set."""

    name: str
    columns: list[Column]
    key: list[Column]
    primary: bool
    unique: list[list[Column]] = field(default_factory=list)
    indexed: list[list[Column]] = field(default_factory=list)
    foreign: list[ForeignKey] = field(default_factory=list)
    check: str = ""
    placement: str = ""
    triggers: list[str] = field(default_factory=list)
    family: set[str] = field(default_factory=set)

    @property
    def refers_to_itself(self) -> bool:
        return any(key.parent is self for key in self.foreign)

    def definition(self) -> str:
        items = [column.definition() for column in self.columns]
        items.append(f"{'PRIMARY KEY' if self.primary else 'UNIQUE'} ({names(self.key)})")
        items += [f"UNIQUE ({names(key)})" for key in self.unique]
        items += [f"KEY ({names(key)})" for key in self.indexed]
        items += [key.definition() for key in self.foreign]
        items += [f"CHECK ({self.check})"] if self.check else []
        return f"CREATE TABLE {self.name} ({', '.join(items)}){placed(self.placement)}"


def names(columns: list[Column], table: str = "") -> str:
    return ", ".join(f"{table}.{column.name}" if table else column.name for column in columns)


def placed(placement: str) -> str:
    """Return the placement clause between the markers that `for_mariadb` looks for."""
    return f" /* placed */ {placement}" if placement else ""


def for_mariadb(sql: str) -> str:
    """Return the statement without its placement clause."""
    return sql.partition(" /* placed */")[0]


def random_schema(random: Random) -> tuple[list[Table], list[str]]:
    """Return three to five tables, and the statements that create them, their triggers and the table that those write."""
    tables: list[Table] = []
    common = random.choice([None, None, None, "SINGLE"])
    for number in range(random.randint(3, 5)):
        table = _table(random, f"t{number}")
        _add_foreign_keys(random, table, tables)
        table.placement = common if common and random.random() < 0.7 else _placement(random, table)
        if random.random() < 0.3:
            table.triggers = _triggers(random, table)
        tables.append(table)
    log = f"CREATE TABLE {LOG} (what VARCHAR(20), was INT, n INT){placed(random.choice(['', 'SINGLE', 'BROADCAST']))}"
    return tables, [log, *[table.definition() for table in tables], *[sql for table in tables for sql in table.triggers]]


def _table(random: Random, name: str) -> Table:
    key = [Column("id", text=random.random() < 0.25, nullable=False)]
    if random.random() < 0.15:
        key.append(Column("id2", text=random.random() < 0.5, nullable=False))
    u, s = Column("u"), Column("s", text=True)
    n = Column("n", nullable=random.random() < 0.7, default="0")
    table = Table(name, [*key, u, s, n], key, primary=random.random() < 0.9, family={name})
    table.unique = random.choice([[], [], [[u]], [[s]], [[u, s]], [[u], [s]]])
    table.indexed = random.choice([[], [], [[n]], [[n], [u]], [[n, u]]])
    table.check = random.choice(["", "", "n < 11", "n <> 7"])
    return table


def _add_foreign_keys(random: Random, table: Table, earlier: list[Table]) -> None:
    """Add up to two parents and a self reference.  There is at most one path between two tables."""
    for prefix in ("p", "q"):
        unrelated = [other for other in earlier if other.name not in table.family]
        if not unrelated or random.random() > (0.85 if prefix == "p" else 0.3):
            continue
        parent = random.choice(unrelated[-2:])
        referred = random.choice([parent.key, parent.key, *parent.unique])
        columns = [Column(f"{prefix}{i}", column.text) for i, column in enumerate(referred)]
        table.columns += columns
        table.foreign.append(ForeignKey(columns, parent, referred, random.choice(ACTIONS), random.choice(ACTIONS)))
        if random.random() < 0.25:
            table.unique = [*table.unique, columns]  # one to one, and a key that grandchildren can refer to
        table.family |= parent.family
        for other in earlier:
            if other.name in table.family:
                other.family = table.family
    if len(table.key) == 1 and random.random() < 0.2:
        column = Column("boss", table.key[0].text)
        table.columns.append(column)
        cascaded = any(key.on_delete == "CASCADE" for key in table.foreign)
        on_delete = random.choice(("CASCADE", "SET NULL") if cascaded else ACTIONS)
        table.foreign.append(ForeignKey([column], table, table.key, on_delete, random.choice(ACTIONS)))


def _placement(random: Random, table: Table) -> str:
    return random.choice(["", "", "", "SINGLE", "BROADCAST", f"PARTITION BY KEY ({random.choice(table.columns).name})"])


def _triggers(random: Random, table: Table) -> list[str]:
    name = table.name
    bodies = [
        ("BEFORE INSERT", "SET NEW.n = NEW.n + 1"),
        ("BEFORE INSERT", f"INSERT INTO {LOG} VALUES ('{name} inserting', NULL, NEW.n)"),
        ("AFTER INSERT", f"INSERT INTO {LOG} VALUES ('{name} inserted', NEW.u, NEW.n)"),
        ("BEFORE UPDATE", "SET NEW.n = NEW.n + 1"),
        ("AFTER UPDATE", f"INSERT INTO {LOG} VALUES ('{name} updated', OLD.n, NEW.n)"),
        ("AFTER UPDATE", "IF NEW.n = 5 THEN SIGNAL SQLSTATE '45000'; END IF"),
        ("BEFORE DELETE", f"INSERT INTO {LOG} VALUES ('{name} deleting', OLD.n, NULL)"),
        ("AFTER DELETE", f"INSERT INTO {LOG} VALUES ('{name} deleted', OLD.n, OLD.u)"),
    ]
    chosen = random.sample(bodies, random.randint(1, 3))
    return [f"CREATE TRIGGER {name}_{i} {when} ON {name} FOR EACH ROW {body}" for i, (when, body) in enumerate(chosen)]
