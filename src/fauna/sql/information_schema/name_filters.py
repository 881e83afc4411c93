"""Name filters, which derive the relevant databases and tables from an information_schema query before rows are built.

They only save work: the caller evaluates the conditions again, except for a name that is looked up (`Condition`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final, Literal

from fauna.catalog.schema import Catalog, Database, Relation, Table
from fauna.nodes import immutable
from fauna.sql.fauna_schema import SCHEMA as FAUNA
from fauna.sql.information_schema.definitions import COLLATION, SCHEMA
from fauna.sql.runtime.collation import casefold_key, like

MYSQL: Final = "mysql"
What = Literal["schema", "table", "constraint", "foreign_key", "parent"]
How = Literal["named", "equal", "like"]

# What a column says of the table that its row is about, in every table of information_schema.
COLUMNS: Final[Mapping[str, What]] = {
    "SCHEMA_NAME": "schema", "TABLE_SCHEMA": "schema", "CONSTRAINT_SCHEMA": "schema", "INDEX_SCHEMA": "schema",
    "ROUTINE_SCHEMA": "schema", "SPECIFIC_SCHEMA": "schema", "TABLE_NAME": "table", "CONSTRAINT_NAME": "constraint",
    "REFERENCED_TABLE_NAME": "parent", "EVENT_OBJECT_SCHEMA": "schema", "EVENT_OBJECT_TABLE": "table",
}  # fmt: skip


def name_kind_of(table: str, column: str) -> What | None:
    """Return the kind of name that an information_schema column holds; None if it is of no use for filtering."""
    if table == "REFERENTIAL_CONSTRAINTS" and column == "CONSTRAINT_NAME":
        return "foreign_key"
    return COLUMNS.get(column)


_TABLE: Final = frozenset({"TABLE_SCHEMA", "TABLE_NAME"})
_CONSTRAINT: Final = frozenset({"CONSTRAINT_SCHEMA", "TABLE_NAME"})
NAMED: Final[Mapping[str, frozenset[str]]] = {
    **dict.fromkeys(("tables", "columns", "statistics", "views", "partitions", "key_column_usage", "table_constraints"), _TABLE),
    **dict.fromkeys(("referential_constraints", "check_constraints"), _CONSTRAINT),
    "triggers": frozenset({"EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE"}),
    "schemata": frozenset({"SCHEMA_NAME"}),
    "routines": frozenset({"ROUTINE_SCHEMA"}),
    "parameters": frozenset({"SPECIFIC_SCHEMA"}),
}
"""The columns in which MariaDB looks a constant up as a name, letter for letter, where it compares all else by COLLATION."""


@immutable
class Condition:
    """A condition on a name.

    `how` is 'named' for an exact name, from `=` with a constant on a column of NAMED; 'equal' and 'like' compare by
    COLLATION.
    """

    what: What
    how: How
    text: str


def every(name: str) -> bool:
    return True


@immutable
class Wanted:
    """The databases and tables that a query needs.

    databases, relations  None means all
    own, own_table        whether information_schema's own tables are needed, and which
    fauna, mysql          whether the tables of `fauna` and `mysql` are needed
    """

    databases: Sequence[Database] | None = None
    relations: Sequence[Relation] | None = None
    own: bool = True
    own_table: Callable[[str], bool] = every
    fauna: bool = False
    mysql: bool = False


ALL: Final = Wanted()


def users_databases(catalog: Catalog) -> list[Database]:
    """Return the user databases sorted by name.  The catalog tables of `fauna` are listed with its other tables."""
    return sorted([each for each in catalog.databases.values() if each.name != FAUNA], key=lambda each: each.name)


def in_database(catalog: Catalog, schema: str, test: Callable[[str], bool] = every) -> Wanted:
    """Return the tables of one database, information_schema and `fauna` among them, whose names pass."""
    database = catalog.database(schema) if schema != FAUNA else None
    databases = [database] if database is not None else []
    relations = [each.relations[name] for each in databases for name in sorted(each.relations) if test(name)]
    system = catalog.system_schema(schema)
    return Wanted(databases, relations, system == SCHEMA, test, system == FAUNA, system == MYSQL)


def one_table(catalog: Catalog, schema: str, name: str) -> Wanted:
    """Select the table with exactly this name, if it exists."""
    relation = catalog.relation(schema, name)
    relations = [relation] if relation is not None else []
    system = catalog.system_schema(schema)
    return Wanted([], relations, system == SCHEMA, name.__eq__, system == FAUNA, system == MYSQL)


@lru_cache(maxsize=1 << 16)
def _folded(name: str) -> object:
    return casefold_key(COLLATION)(name)


class Names:
    """A catalog's names as COLLATION compares them, each index made when it is first needed."""

    def __init__(self, catalog: Catalog) -> None:
        self.catalog = catalog
        self._relations: dict[str, dict[object, list[Relation]]] = {}
        self._owners: dict[What, dict[object, list[Table]]] = {}

    def wanted(self, conditions: Iterable[Condition]) -> Wanted:
        """Return the databases and tables that meet all conditions."""
        databases = users_databases(self.catalog)
        own, own_tests, mysql = True, [], False
        narrowing: list[Condition] = []
        for each in conditions:
            if each.what == "schema":
                test = _test(each)
                databases = [database for database in databases if test(database.name)]
                own = own and _own_test(each)(SCHEMA)
                mysql = each.how != "like" and self.catalog.system_schema(each.text) == MYSQL  # in no other list
            else:
                narrowing.append(each)
                if each.what == "table":
                    own_tests.append(_own_test(each))
        found = self._relations_of(databases, narrowing) if narrowing else None
        databases.sort(key=lambda database: database.name)
        return Wanted(databases, found, own, lambda name: all(test(name) for test in own_tests), mysql=mysql)

    def _relations_of(self, databases: Sequence[Database], conditions: Sequence[Condition]) -> list[Relation]:
        """Look up relations by the cheapest condition, and filter them by the others."""
        first = min(conditions, key=lambda each: _COSTS[each.what, each.how])
        names = {database.name for database in databases}
        tests = [_test(each) for each in conditions if each.what == "table" and each is not first]
        found = [
            each for each in self._found(databases, first) if each.schema in names and all(test(each.name) for test in tests)
        ]
        return sorted(found, key=lambda each: (each.schema, each.name))

    def _found(self, databases: Sequence[Database], condition: Condition) -> Iterable[Relation]:
        if condition.what != "table":
            return self._owning(condition)
        if condition.how == "named":
            return [found for each in databases if (found := each.relations.get(condition.text)) is not None]
        if condition.how == "equal":
            folded = _folded(condition.text)
            return [found for each in databases for found in self._by_name(each).get(folded, ())]
        test = _test(condition)
        return [relation for each in databases for name, relation in each.relations.items() if test(name)]

    def _by_name(self, database: Database) -> dict[object, list[Relation]]:
        found = self._relations.get(database.name)
        if found is None:
            found = self._relations[database.name] = {}
            for name, relation in database.relations.items():
                found.setdefault(_folded(name), []).append(relation)
        return found

    def _owning(self, condition: Condition) -> Iterable[Relation]:
        """Return the tables whose constraint names or referenced tables may match the condition."""
        if condition.how == "like":
            return self._all()
        owners = self._owners.get(condition.what)
        if owners is None:
            owners = self._owners[condition.what] = _gathered(self.catalog, _OWNED[condition.what])
        return owners.get(_folded(condition.text), ())

    def _all(self) -> Iterator[Relation]:
        for database in self.catalog.databases.values():
            yield from database.relations.values()


# What finds fewer tables at less cost comes first.
_COSTS: Final[Mapping[tuple[What, How], int]] = {
    ("table", "named"): 0, ("table", "equal"): 1, ("foreign_key", "equal"): 2, ("parent", "equal"): 3, ("constraint", "equal"): 4,
    ("table", "like"): 5, ("foreign_key", "like"): 6, ("parent", "like"): 6, ("constraint", "like"): 6,
}  # fmt: skip


def _constraints(table: Table) -> Iterator[str]:
    for index in table.indexes:
        if index.unique:
            yield index.name
    for key in table.foreign_keys:
        yield key.name
    for check in table.checks:
        yield check.name


_OWNED: Final[Mapping[What, Callable[[Table], Iterable[str]]]] = {
    "constraint": _constraints,
    "foreign_key": lambda table: [key.name for key in table.foreign_keys],
    "parent": lambda table: [key.ref_table for key in table.foreign_keys],
}


def _gathered(catalog: Catalog, names: Callable[[Table], Iterable[str]]) -> dict[object, list[Table]]:
    found: dict[object, list[Table]] = {}
    for table in catalog.tables():
        for folded in dict.fromkeys([_folded(name) for name in names(table)]):
            found.setdefault(folded, []).append(table)
    return found


def _test(condition: Condition) -> Callable[[str], bool]:
    if condition.how == "named":
        return condition.text.__eq__
    return _own_test(condition)


def _own_test(condition: Condition) -> Callable[[str], bool]:
    """Build the case-insensitive name test for information_schema and its tables."""
    if condition.how == "like":
        return like(COLLATION, condition.text)
    folded = _folded(condition.text)
    return lambda name: _folded(name) == folded
