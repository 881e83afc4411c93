"""Analytics in the shape of TPC-H: 22 queries on generated data, about as large as its scale factor 0.02."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, timedelta
from decimal import Decimal
from random import Random
from typing import Any, Final

from bench.applications.measuring import Cost, Pair, compare_statements, load, mean, statements, worst

SUPPLIERS: Final = 200
PARTS: Final = 4_000
CUSTOMERS: Final = 3_000
ORDERS: Final = 30_000
_TODAY: Final = date(1995, 6, 17)
_REGIONS: Final = ("AFRICA", "AMERICA", "ASIA", "EUROPE", "MIDDLE EAST")
_NATIONS: Final = {1: "BRAZIL", 6: "CANADA", 3: "FRANCE", 8: "GERMANY", 4: "SAUDI ARABIA"}  # those that the queries name
_WORDS: Final = ["green", "forest", "special", "requests", "Customer", "Complaints", *[f"word{number}" for number in range(70)]]
Row = tuple[Any, ...]


class _Values(Random):
    """A generator of column values."""

    def words(self, count: int) -> str:
        return " ".join(self.choices(_WORDS, k=count))

    def pick(self, *lists: str) -> str:
        """Join one word from each comma-separated list."""
        return " ".join(self.choice(each.split(",")) for each in lists)

    def cents(self, low: int, high: int) -> Decimal:
        return Decimal(self.randint(low, high)).scaleb(-2)

    def company(self, key: int) -> Row:
        nation = self.randrange(25)
        return key, f"Company#{key:09}", self.words(3), nation, f"{nation + 10}-555-{key:04}", self.cents(-99_999, 999_999)

    def part(self, key: int) -> Row:
        maker = self.randint(1, 5)
        names = self.words(5), f"Manufacturer#{maker}", f"Brand#{maker}{self.randint(1, 5)}"
        kind = self.pick(
            "STANDARD,SMALL,MEDIUM,LARGE,ECONOMY,PROMO", "ANODIZED,PLATED,POLISHED,BRUSHED", "TIN,BRASS,STEEL,COPPER"
        )
        container = self.pick("SM,MED,LG,JUMBO", "CASE,BOX,BAG,JAR,PKG,PACK")
        return key, *names, kind, self.randint(1, 50), container, self.cents(90_000, 200_000), self.words(2)

    def order(self, key: int) -> Row:
        day = date(1992, 1, 1) + timedelta(self.randrange(2400))
        customer = self.randint(1, CUSTOMERS * 2 // 3)  # a third of the customers have no orders
        priority, status = self.pick("1-URGENT,2-HIGH,3-MEDIUM,4-NOT SPECIFIED,5-LOW"), "F" if day < _TODAY else "O"
        return key, customer, status, self.cents(100_000, 40_000_000), day, priority, f"Clerk#{key % 100}", 0, self.words(7)

    def line(self, order: int, number: int, day: date) -> Row:
        part, quantity, shipped = self.randint(1, PARTS), self.randint(1, 50), day + timedelta(self.randint(1, 121))
        amounts = quantity, quantity * self.cents(90_000, 200_000), self.cents(0, 10), self.cents(0, 8)
        flags = (self.pick("R,A"), "F") if shipped < _TODAY else ("N", "O")
        days = shipped, day + timedelta(self.randint(30, 90)), shipped + timedelta(self.randint(1, 30))
        shipping = self.pick("DELIVER IN PERSON,COLLECT,NONE,RETURN"), self.pick("REG AIR,AIR,RAIL,SHIP,TRUCK,MAIL,FOB")
        return order, part, _supplier(part, self.randrange(4)), number, *amounts, *flags, *days, *shipping, self.words(4)


def _supplier(part: int, which: int) -> int:
    return (part + which * SUPPLIERS // 4) % SUPPLIERS + 1


def tables() -> Iterator[tuple[str, list[Row]]]:
    dice, segments = _Values(1), "AUTOMOBILE,BUILDING,FURNITURE,MACHINERY,HOUSEHOLD"
    yield "region", [(key, name, dice.words(9)) for key, name in enumerate(_REGIONS)]
    yield "nation", [(key, _NATIONS.get(key, f"NATION {key}"), key % 5, dice.words(9)) for key in range(25)]
    yield "part", [dice.part(key) for key in range(1, PARTS + 1)]
    yield "supplier", [(*dice.company(key), dice.words(9)) for key in range(1, SUPPLIERS + 1)]
    offers = [(part, _supplier(part, which)) for part in range(1, PARTS + 1) for which in range(4)]
    yield "partsupp", [(*offer, dice.randint(1, 9999), dice.cents(100, 100_000), dice.words(16)) for offer in offers]
    yield "customer", [(*dice.company(key), dice.pick(segments), dice.words(10)) for key in range(1, CUSTOMERS + 1)]
    orders = [dice.order(key) for key in range(1, ORDERS + 1)]
    yield "orders", orders
    yield "lineitem", [dice.line(order[0], number + 1, order[4]) for order in orders for number in range(dice.randint(1, 7))]


def measure(servers: Pair, rounds: int) -> list[Cost]:
    load(servers, "tpch", tables())
    queries = statements("tpch_queries.sql")
    costs = [compare_statements(servers, "tpch", name, sql.format, 1, rounds) for name, sql in queries.items()]
    return [mean("TPC-H shape, mean", costs), worst("TPC-H shape, worst", costs)]
