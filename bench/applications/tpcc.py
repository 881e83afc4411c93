"""Order entry in the shape of TPC-C: five transactions on tables with composite keys, foreign keys and DECIMALs."""

from __future__ import annotations

import multiprocessing
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from itertools import product
from random import Random
from typing import Any, Final, NamedTuple

import pymysql

from bench.applications.measuring import Cost, Pair, Query, compare, fill, load, medians, query
from bench.processor import cpu_ns
from fauna.client import dbapi
from tests.harness import Server


class Size(NamedTuple):
    """The size of the database.  Each district has so many `customers`, who share so many `names`."""

    warehouses: int = 2
    items: int = 20_000
    customers: int = 600
    names: int = 200


USUAL: Final = Size()
DISTRICTS: Final = range(1, 11)
TRANSACTIONS: Final = 400  # in each round, by all clients together
_TIME: Final = "2026-03-04 05:06:07"
_DEADLOCK: Final = 1213
_ATTEMPTS_MAX: Final = 100


def tables(size: Size = USUAL) -> Iterator[tuple[str, list[tuple[Any, ...]]]]:
    dice = Random(1)

    def text(length: int) -> str:
        return dice.randbytes(length // 2).hex()

    warehouses, items, address = range(1, size.warehouses + 1), range(1, size.items + 1), (text(16), text(16), "AB", "123411111")
    keys = list(product(warehouses, DISTRICTS, range(1, size.customers + 1)))  # of the customers, and of one order for each
    delivered = {key: _TIME for key in keys if key[2] <= size.customers // 2}
    yield "item", [(item, text(20), dice.randint(100, 9999) / 100, text(40)) for item in items]
    yield "warehouse", [(warehouse, text(8), *address, 0.1, 300_000) for warehouse in warehouses]
    yield "district", [(*key, text(8), *address, 0.1, 30_000, size.customers + 1) for key in product(warehouses, DISTRICTS)]
    yield "stock", [(*key, dice.randint(10, 100), *map(text, [24] * 10), 0, 0, text(40)) for key in product(warehouses, items)]
    people = [(*key, text(12), f"NAME{key[2] % size.names}", *address, _TIME, "GC" if key[2] % 10 else "BC") for key in keys]
    yield "customer", [(*person, 0.05, -10, 10, 1, 0, text(400)) for person in people]
    yield "history", [(*key, *key[:2], _TIME, 10, text(20)) for key in keys]
    yield "orders", [(*key, key[2], _TIME, 1 if key in delivered else None, 10) for key in keys]
    yield "new_orders", [key for key in keys if key not in delivered]
    lines = [(*key, line, dice.choice(items), key[0], delivered.get(key)) for key in keys for line in range(1, 11)]
    yield "order_line", [(*line, 5, dice.randint(1, 99_999) / 100, text(24)) for line in lines]


class Transaction:
    """One transaction of a client in a random district."""

    def __init__(self, run: Query, dice: Random, size: Size) -> None:
        self.run = run
        self.size = size
        self.dice = dice
        self.warehouse = dice.randint(1, self.size.warehouses)
        self.district = dice.choice(DISTRICTS)

    def new_order(self) -> None:
        run, place = self.run, f"{self.warehouse}, {self.district}"
        customer = self._skewed(255, self.size.customers)
        items = sorted({self._skewed(2047, self.size.items) for _ in range(self.dice.randint(5, 15))})
        key = f"{self._here('c')} AND c_id = {customer}"
        run(f"SELECT c_discount, c_last, c_credit, w_tax FROM customer, warehouse WHERE w_id = c_w_id AND {key}")
        ((order, _),) = run(f"SELECT d_next_o_id, d_tax FROM district WHERE {self._here('d')} FOR UPDATE")
        run(f"UPDATE district SET d_next_o_id = {order + 1} WHERE {self._here('d')}")
        run(f"INSERT INTO orders VALUES ({place}, {order}, {customer}, '{_TIME}', NULL, {len(items)})")
        run(f"INSERT INTO new_orders VALUES ({place}, {order})")
        for line, item in enumerate(items, 1):
            count, key = self.dice.randint(1, 10), f"s_w_id = {self.warehouse} AND s_i_id = {item}"
            ((price, _, _),) = run(f"SELECT i_price, i_name, i_data FROM item WHERE i_id = {item}")
            ((left, _, info),) = run(f"SELECT s_quantity, s_data, s_dist_{self.district} FROM stock WHERE {key} FOR UPDATE")
            left += (91 if left - count < 10 else 0) - count
            run(f"UPDATE stock SET s_quantity = {left}, s_ytd = s_ytd + {count}, s_order_cnt = s_order_cnt + 1 WHERE {key}")
            values = f"{place}, {order}, {line}, {item}, {self.warehouse}, NULL, {count}, {price * count}, '{info}'"
            run(f"INSERT INTO order_line VALUES ({values})")

    def payment(self) -> None:
        run, place, amount = self.run, f"{self.warehouse}, {self.district}", f"{self.dice.randint(100, 500_000) / 100:.2f}"
        run(f"UPDATE warehouse SET w_ytd = w_ytd + {amount} WHERE w_id = {self.warehouse}")
        run(f"SELECT w_name, w_street, w_city, w_state, w_zip FROM warehouse WHERE w_id = {self.warehouse}")
        run(f"UPDATE district SET d_ytd = d_ytd + {amount} WHERE {self._here('d')}")
        run(f"SELECT d_name, d_street, d_city, d_state, d_zip FROM district WHERE {self._here('d')}")
        customer = self._customer()
        key = f"{self._here('c')} AND c_id = {customer}"
        ((credit, *_),) = run(f"SELECT c_credit, c_first, c_last, c_since, c_balance FROM customer WHERE {key} FOR UPDATE")
        sets = f"c_balance = c_balance - {amount}, c_ytd_payment = c_ytd_payment + {amount}, c_payment_cnt = c_payment_cnt + 1"
        note = f", c_data = LEFT(CONCAT('{customer} {amount} ', c_data), 500)" if credit == "BC" else ""
        run(f"UPDATE customer SET {sets}{note} WHERE {key}")
        run(f"INSERT INTO history VALUES ({place}, {customer}, {place}, NOW(), {amount}, 'paid')")

    def order_status(self) -> None:
        run, customer = self.run, self._customer()
        run(f"SELECT c_balance, c_first, c_last FROM customer WHERE {self._here('c')} AND c_id = {customer}")
        latest = f"{self._here('o')} AND o_c_id = {customer} ORDER BY o_id DESC LIMIT 1"
        ((order, _, _),) = run(f"SELECT o_id, o_entry_d, o_carrier_id FROM orders WHERE {latest}")
        run(f"SELECT ol_i_id, ol_amount, ol_delivery_d FROM order_line WHERE {self._here('ol')} AND ol_o_id = {order}")

    def delivery(self) -> None:
        for district in DISTRICTS:
            self.district = district
            for (order,) in self.run(f"SELECT no_o_id FROM new_orders WHERE {self._here('no')} ORDER BY 1 LIMIT 1 FOR UPDATE"):
                self._deliver(order)

    def _deliver(self, order: int) -> None:
        run, key, lines = self.run, f"{self._here('o')} AND o_id = {order}", f"{self._here('ol')} AND ol_o_id = {order}"
        run(f"DELETE FROM new_orders WHERE {self._here('no')} AND no_o_id = {order}")
        ((customer,),) = run(f"SELECT o_c_id FROM orders WHERE {key}")
        run(f"UPDATE orders SET o_carrier_id = {self.dice.randint(1, 10)} WHERE {key}")
        run(f"UPDATE order_line SET ol_delivery_d = '{_TIME}' WHERE {lines}")
        ((total,),) = run(f"SELECT SUM(ol_amount) FROM order_line WHERE {lines}")
        sets = f"c_balance = c_balance + {total}, c_delivery_cnt = c_delivery_cnt + 1"
        run(f"UPDATE customer SET {sets} WHERE {self._here('c')} AND c_id = {customer}")

    def stock_level(self) -> None:
        ((order,),) = self.run(f"SELECT d_next_o_id FROM district WHERE {self._here('d')}")
        recent = f"{self._here('ol')} AND ol_o_id < {order} AND ol_o_id >= {order - 20}"
        scarce = f"s_w_id = {self.warehouse} AND s_i_id = ol_i_id AND s_quantity < {self.dice.randint(10, 20)}"
        self.run(f"SELECT COUNT(DISTINCT s_i_id) FROM order_line, stock WHERE {recent} AND {scarce}")

    def _here(self, prefix: str) -> str:
        """Return the condition for this district in the table whose columns have this prefix."""
        return f"{prefix}_w_id = {self.warehouse} AND {'d_id' if prefix == 'd' else prefix + '_d_id'} = {self.district}"

    def _skewed(self, mask: int, high: int) -> int:
        return (self.dice.randint(0, mask) | self.dice.randint(1, high)) % high + 1

    def _customer(self) -> int:
        if self.dice.random() > 0.6:
            return self._skewed(255, self.size.customers)
        name = f"NAME{self.dice.randrange(self.size.names)}"
        rows = self.run(f"SELECT c_id FROM customer WHERE {self._here('c')} AND c_last = '{name}' ORDER BY c_first")
        return rows[len(rows) // 2][0]


_DECK: Final = [*["new_order", "payment"] * 11, "order_status", "delivery", "stock_level"]


def _commit(run: Query, kind: str, seed: float, size: Size) -> int:
    """Run a transaction until it commits, and return the number of retries."""
    for retries in range(_ATTEMPTS_MAX):
        try:
            run("BEGIN")
            getattr(Transaction(run, Random(seed), size), kind)()
            run("COMMIT")
            return retries
        except (pymysql.OperationalError, dbapi.OperationalError) as problem:
            if problem.args[0] != _DEADLOCK:
                raise
    raise RuntimeError(f"{kind} failed {_ATTEMPTS_MAX} times with error {_DEADLOCK}")


def _transactions(connection: Any, count: int, seed: str, size: Size = USUAL) -> int:
    """Run transactions, and return the number of retries."""
    dice = Random(seed)
    kinds = [kind for _ in range(count // len(_DECK)) for kind in dice.sample(_DECK, len(_DECK))]
    return sum(_commit(partial(query, connection), kind, dice.random(), size) for kind in kinds)


def client(options: dict[str, Any], count: int, seed: str, size: Size = USUAL) -> int:
    with pymysql.connect(**options, database="tpcc", ssl_disabled=True) as connection:
        return _transactions(connection, count, seed, size)


def _cpu_of_client_s(options: dict[str, Any], count: int, seed: str) -> float:
    start_s = time.process_time()
    client(options, count, seed)
    return time.process_time() - start_s


def _with_clients(servers: Pair, clients: int, rounds: int) -> Cost:
    retries = {server.name: 0 for server in servers}
    with multiprocessing.get_context("spawn").Pool(clients) as pool:

        def work(server: Server, turn: int) -> None:
            seeds = [f"{clients} {turn} {each}" for each in range(clients)]
            retries[server.name] += sum(pool.map(partial(client, server.connect_options(), TRANSACTIONS // clients), seeds, 1))

        cost = compare(servers, f"TPC-C shape, {clients} client{'s' * (clients > 1)}", work, TRANSACTIONS, rounds)
    print(f"  retries in {TRANSACTIONS * (rounds + 1)} transactions: {retries}")
    return cost


def measure(servers: Pair, rounds: int) -> list[Cost]:
    load(servers, "tpcc", tables())
    return [_with_clients(servers, clients, rounds) for clients in (1, 8)]


def _embedded(mariadb: Server, connections: list[Any], rounds: int) -> Cost:
    """Compare a thread for each embedded connection with as many client processes of MariaDB."""
    clients = len(connections)
    count = TRANSACTIONS // clients
    cpu_us: tuple[list[float], list[float]] = ([], [])
    wall_s: tuple[list[float], list[float]] = ([], [])
    with multiprocessing.get_context("spawn").Pool(clients) as pool, ThreadPoolExecutor(clients) as threads:

        def theirs_s(seeds: list[str]) -> float:
            before_ns = cpu_ns(mariadb)
            of_clients_s = sum(pool.map(partial(_cpu_of_client_s, mariadb.connect_options(), count), seeds, 1))
            return of_clients_s + (cpu_ns(mariadb) - before_ns) / 1e9

        def ours_s(seeds: list[str]) -> float:
            before_s = time.process_time()
            list(threads.map(_transactions, connections, [count] * clients, seeds))
            return time.process_time() - before_s

        for turn in range(rounds + 1):
            for side in (0, 1) if turn % 2 else (1, 0):
                start_s = time.perf_counter()
                used_s = (theirs_s, ours_s)[side]([f"{clients} {turn} {each}" for each in range(clients)])
                wall_s[side].append(time.perf_counter() - start_s)
                cpu_us[side].append(used_s * 1e6 / TRANSACTIONS)
    return medians(f"TPC-C shape, embedded, {clients} thread{'s' * (clients > 1)}", cpu_us, wall_s)


def measure_embedded(servers: Pair, rounds: int) -> list[Cost]:
    load(servers[:1], "tpcc", tables())
    with tempfile.TemporaryDirectory(prefix="fauna-tpcc-") as directory, ExitStack() as open_:
        connect = partial(dbapi.connect, path=f"{directory}/data", database="tpcc", autocommit=True)
        connections = [open_.enter_context(closing(connect())) for _ in range(8)]
        fill(connections[0].cursor(), "tpcc", tables())
        return [_embedded(servers[0], connections[:clients], rounds) for clients in (1, 8)]
