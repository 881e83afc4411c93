"""`faunadb import` of a CSV file against LOAD DATA of the same file, in CPU time: python -m bench.csv_import [ROWS]"""

from __future__ import annotations

import csv
import os
import random
import sys
import tempfile
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from bench import processor
from tests.harness import Server, faunadb

CREATE: Final = """CREATE DATABASE b; CREATE TABLE b.sale
    (id INT, customer INT, city VARCHAR(255), amount DECIMAL(10,2), sold DATETIME, note VARCHAR(255));"""
LOAD: Final = """LOAD DATA LOCAL INFILE '{}' INTO TABLE b.sale FIELDS TERMINATED BY ',' OPTIONALLY ENCLOSED BY '"'
    LINES TERMINATED BY '{}' IGNORE 1 LINES"""
FAUNADB: Final = (sys.executable, "-m", "fauna")


def write_file(path: Path, rows: int, *, quoted: bool) -> None:
    """Write six columns.  A `quoted` file also has CRLF, NULLs, and commas and quotes inside cells."""
    dice, start = random.Random(1), datetime(2020, 1, 1)
    cities = [f"{name} {n}" for name in ("Zürich", "Osaka", "St John's", *['Rome, "RM"'] * quoted) for n in range(100)]
    with path.open("w", newline="") as file:
        writer = csv.writer(file, lineterminator="\r\n" if quoted else "\n")
        writer.writerow(["id", "customer", "city", "amount", "sold", "note"])
        for number in range(1, rows + 1):
            amount = "\\N" if quoted and dice.random() < 0.05 else f"{dice.uniform(0, 1000):.2f}"
            sold, note = start + timedelta(seconds=dice.randrange(10**8)), f"order{',' * quoted} {dice.getrandbits(32):x}"
            writer.writerow([number, dice.randrange(100_000), dice.choice(cities), amount, sold, note])


def cpu_s(arguments: list[str], directory: Path, server: Server | None) -> float:
    """Return the CPU time of a command and of its server.  Without a server, it works on a new data directory."""
    if server is None:
        return processor.command_cpu_s([*FAUNADB, *arguments, "--path", tempfile.mkdtemp(dir=directory)])
    server.query("DROP DATABASE IF EXISTS b")
    before, login = processor.cpu_at_rest_ns(server), ["-h", server.host, "-P", str(server.port), "-u", server.user]
    own = processor.command_cpu_s([*FAUNADB, *arguments, *login], os.environ | {"FAUNADB_PASSWORD": server.password})
    return own + (processor.cpu_at_rest_ns(server) - before) / 1e9


def main(rows: int) -> None:
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as directory, faunadb.start() as started:
        path = Path(directory, "sale.csv")
        for quoted in (False, True):
            write_file(path, rows, quoted=quoted)
            load = ["sql", "--local-infile", "-e", CREATE + LOAD.format(path, "\\r\\n" if quoted else "\\n")]
            for server in (None, started):
                loaded, imported = [cpu_s(each, path.parent, server) for each in (load, ["import", str(path), "-D", "b"])]
                case = f"{'quoted' if quoted else 'plain'} file, {'server' if server else 'data directory'}"
                print(f"{case}: LOAD DATA {loaded:.1f} s, import {imported:.1f} s, ratio {imported / loaded:.2f}", flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 1_000_000)
