"""Reading a large result through the API, on any deployment."""

from __future__ import annotations

from pathlib import Path

from tests.api.client import Client
from tests.api.statement_cases import DIGITS


def resident_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split("VmRSS:")[1].split()[0]) / 1024


def read_a_million_rows(api: Client, database: str, pid: int) -> None:
    api.query("CREATE TABLE many (id INT PRIMARY KEY, s VARCHAR(100))", database=database)
    number = " + ".join(f"{alias}.n * {10**place}" for place, alias in enumerate("abcde"))
    for part in range(10):
        tables = ", ".join(f"{DIGITS} {alias}" for alias in "abcde")
        api.query(f"INSERT INTO many SELECT {part * 100_000} + {number}, REPEAT('x', 100) FROM {tables}", database=database)
    total, sizes = 0, [resident_mib(pid)]
    page = api.query("SELECT * FROM many", database=database, rows=10_000)
    while True:
        total += sum(int(row[0]) + 1 for row in page["results"][0]["rows"])
        sizes.append(resident_mib(pid))
        if page["cursor"] is None:
            break
        page = api.ok("POST", f"/api/cursors/{page['cursor']}", {"rows": 10_000})
    print(f"resident MiB: {sizes[0]:.0f} before, {sizes[10]:.0f} after ten pages, {max(sizes):.0f} at most")
    assert total == sum(range(1_000_001))
    assert max(sizes) - sizes[0] < 40  # the rows are 110 MB
