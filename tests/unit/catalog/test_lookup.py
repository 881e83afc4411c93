"""Lookups of tables by id and by foreign key parent: the incrementally updated maps equal rebuilt ones."""

from __future__ import annotations

import random

from fauna.catalog.schema import Catalog, Database, ForeignKey, Table, _Lookup

NAMES = ["a", "b", "c", "d", "e"]


def table(random_: random.Random, number: int, schema: str, name: str) -> Table:
    keys = tuple(
        ForeignKey(f"Key{number}_{at}", ("x",), random_.choice(["one", "two"]), random_.choice(NAMES), ("id",), number=at)
        for at in range(random_.randrange(3))
    )
    return Table(id=number, schema=schema, name=name, columns=(), foreign_keys=keys)


def test_any_series_of_definitions() -> None:
    random_ = random.Random(12)
    for _ in range(100):
        catalog = Catalog(databases={name: Database(name) for name in ("one", "two")})
        for number in range(1, 40):
            schema, name = random_.choice(["one", "two"]), random_.choice(NAMES)
            old = catalog.relation(schema, name)
            kind = random_.random()
            if kind < 0.5 or old is None:
                # A new table, in the place of one with that name, or that one changed.
                again = old is not None and random_.random() < 0.5
                catalog = catalog.with_relation(table(random_, old.id if again and old else number, schema, name))
            elif kind < 0.8:
                catalog = catalog.without_relation(schema, name)
            elif kind < 0.95:
                catalog = catalog.with_database(catalog.databases[schema])
            else:
                catalog = catalog.without_database(schema).with_database(Database(schema))
            kept, rebuilt = catalog._found(), _Lookup.of(catalog.databases)
            assert kept.by_id == rebuilt.by_id
            assert kept.key_owners == rebuilt.key_owners
            assert {parent: keys for parent, keys in kept.children.items() if keys} == rebuilt.children


def test_a_table_renamed_by_adding_first() -> None:
    random_ = random.Random(3)
    catalog = Catalog(databases={"one": Database("one")})
    old = table(random_, 7, "one", "a")
    new = Table(id=7, schema="one", name="b", columns=(), foreign_keys=old.foreign_keys)
    catalog = catalog.with_relation(old).with_relation(new).without_relation("one", "a")
    assert catalog.table_by_id(7) is new
    assert all(catalog.owner_of_key("one", key.name) == "b" for key in old.foreign_keys)
