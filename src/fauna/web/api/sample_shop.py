"""The sample database: a small shop with a past of some sixty commits, one of which is a mistake that can be undone."""

from __future__ import annotations

import random
from collections.abc import Iterator
from decimal import Decimal
from typing import Final, NamedTuple

from fauna.errors import error
from fauna.web.api.calls import Call
from fauna.web.api.documents import SampleShop
from fauna.web.api.pages import Runner
from fauna.web.messages import HttpError

DATABASE: Final = "shop"
OWNER: Final = "root"
STOREFRONT: Final = "storefront"
WAREHOUSE: Final = "warehouse"
PRICING: Final = "pricing"

_TABLES: Final = (
    """CREATE TABLE customers (
        id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(60) NOT NULL, email VARCHAR(80) NOT NULL UNIQUE, city VARCHAR(40),
        preferences JSON, joined DATE NOT NULL)""",
    """CREATE TABLE products (
        id INT AUTO_INCREMENT PRIMARY KEY, sku VARCHAR(12) NOT NULL UNIQUE, name VARCHAR(60) NOT NULL,
        category ENUM('paper', 'writing', 'desk') NOT NULL, price DECIMAL(10,2) NOT NULL, stock INT NOT NULL,
        CONSTRAINT stock_not_negative CHECK (stock >= 0))""",
    """CREATE TABLE orders (
        id BIGINT AUTO_INCREMENT PRIMARY KEY, customer_id INT NOT NULL,
        status ENUM('placed', 'paid', 'shipped', 'cancelled') NOT NULL DEFAULT 'placed', total DECIMAL(12,2) NOT NULL,
        note VARCHAR(200), placed_at DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP,
        FOREIGN KEY (customer_id) REFERENCES customers (id))""",
    """CREATE TABLE order_items (
        order_id BIGINT NOT NULL, product_id INT NOT NULL, quantity INT NOT NULL, price DECIMAL(10,2) NOT NULL,
        PRIMARY KEY (order_id, product_id), FOREIGN KEY (order_id) REFERENCES orders (id) ON DELETE CASCADE,
        FOREIGN KEY (product_id) REFERENCES products (id))""",
)
_PRODUCTS: Final = (
    ("Notebook A5, dotted", "paper", "7.90"), ("Notebook A4, ruled", "paper", "9.50"), ("Sketch pad", "paper", "12.00"),
    ("Index cards", "paper", "3.25"), ("Pencil HB", "writing", "0.80"), ("Fountain pen", "writing", "34.00"),
    ("Ink, blue-black", "writing", "8.40"), ("Brush pen", "writing", "4.60"), ("Desk lamp", "desk", "49.90"),
    ("Steel ruler", "desk", "5.10"), ("Letter tray", "desk", "16.75"), ("Paper knife", "desk", "11.20"),
)  # fmt: skip
_BUSINESSES: Final = ("Bakery", "Bookshop", "Clinic", "Studio", "School")
_CITIES: Final = ("Lisbon", "Osaka", "Nairobi", "Lima", "Oslo", "Chengdu")
_ORDERS: Final = 40


class Step(NamedTuple):
    """The statements of one commit, and the role of their author."""

    author: str
    statements: tuple[str, ...]


def steps() -> Iterator[Step]:
    """Yield the commits that build the shop in an empty current database. They are the same every time."""
    draw = random.Random(1)
    yield from (Step(OWNER, (table,)) for table in _TABLES)
    products = [f"({n}, 'P-{100 + n}', '{name}', '{kind}', {price}, 200)" for n, (name, kind, price) in enumerate(_PRODUCTS, 1)]
    yield Step(WAREHOUSE, (f"INSERT INTO products VALUES {', '.join(products)}",))
    customers = [(city, business) for city in _CITIES for business in _BUSINESSES]
    rows = [
        f"({n}, '{city} {business}', '{business.lower()}@{city.lower()}.example', '{city}', "
        f"""{"NULL" if n % 3 else "JSON_OBJECT('newsletter', TRUE)"}, CURDATE() - INTERVAL {draw.randint(5, 700)} DAY)"""
        for n, (city, business) in enumerate(customers, 1)
    ]
    yield Step(STOREFRONT, (f"INSERT INTO customers VALUES {', '.join(rows)}",))
    for order in range(1, _ORDERS + 1):
        yield _order(order, draw.randint(1, len(customers)), draw)
        if order % 4 == 0:
            yield Step(STOREFRONT, (f"UPDATE orders SET status = 'paid' WHERE status = 'placed' AND id < {order}",))
        if order % 8 == 0:
            yield Step(WAREHOUSE, (f"UPDATE orders SET status = 'shipped' WHERE status = 'paid' AND id < {order - 3}",))
    yield Step(STOREFRONT, (f"UPDATE orders SET status = 'cancelled', note = 'Ordered twice' WHERE id = {_ORDERS - 1}",))
    yield Step(STOREFRONT, (f"DELETE FROM orders WHERE id = {_ORDERS}",))
    yield Step(PRICING, ("UPDATE products SET price = 12.00 WHERE id = 2",))
    yield Step(PRICING, ("UPDATE products SET price = price / 10 WHERE category = 'desk'",))  # the mistake: meant 10 % off


def _order(order: int, customer: int, draw: random.Random) -> Step:
    items = {product: draw.randint(1, 4) for product in draw.sample(range(1, len(_PRODUCTS) + 1), draw.randint(1, 3))}
    total = sum(Decimal(_PRODUCTS[product - 1][2]) * quantity for product, quantity in items.items())
    lines = ", ".join(f"({order}, {product}, {quantity}, {_PRODUCTS[product - 1][2]})" for product, quantity in items.items())
    return Step(
        STOREFRONT,
        (
            "BEGIN",
            f"INSERT INTO orders (id, customer_id, total) VALUES ({order}, {customer}, {total})",
            f"INSERT INTO order_items VALUES {lines}",
            *(f"UPDATE products SET stock = stock - {quantity} WHERE id = {product}" for product, quantity in items.items()),
            "COMMIT",
        ),
    )


async def load(call: Call) -> SampleShop:
    """Create the sample database `shop`, which must not have tables yet."""
    async with call.services.sessions.temporary(call.login, call.request) as session:
        await session.call(_load, call.ending, interrupts=False)
    return SampleShop(DATABASE)


def _load(runner: Runner) -> None:
    runner.rows(f"CREATE DATABASE IF NOT EXISTS {DATABASE} CHARACTER SET utf8mb4")
    runner.connection.use(DATABASE)
    if runner.rows("SHOW TABLES"):
        raise HttpError(409, error("UNKNOWN_ERROR", f"the database {DATABASE} already has tables; drop it to load the sample"))
    for step in steps():
        for statement in step.statements:
            runner.rows(statement)
