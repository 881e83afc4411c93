"""An import into an existing table reads TIMESTAMP values as UTC, and runs defaults and triggers in the server's zone."""

from __future__ import annotations

import pytest

from tests.importing.importer import Importer

TIMES = [
    "2024-07-01 12:00:00.25", "2024-11-03 05:30:00.00", "2024-11-03 06:30:00.50", "2024-11-03 07:00:00.00",
    "2024-03-10 07:00:00.00", "1970-01-01 00:00:01.00", "2038-01-19 03:14:07.00", "0000-00-00 00:00:00.00", None,
]  # fmt: skip


@pytest.mark.parametrize(("zone", "noon"), [("+05:30", "17:30:00"), ("America/New_York", "08:00:00")])
def test_defaults_and_triggers_use_the_servers_zone(zone: str, noon: str, importer: Importer) -> None:
    importer.clear(
        "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP(2) NULL, made DATETIME DEFAULT NOW(), clock TIME)",
        "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.clock = TIME(NEW.ts)",
        f"SET GLOBAL time_zone = '{zone}'",
        "SET time_zone = '+00:00'",
    )
    outcome = importer.run(importer.file("t.csv", "id,ts\n" + "".join(f"{n},{ts or ''}\n" for n, ts in enumerate(TIMES))))
    assert ("fixed offset" in outcome.told) == ("/" in zone), outcome.told
    for outside in ("1969-12-31 23:00:00", "2038-01-19 04:00:00"):
        assert importer.run(importer.file("t.csv", f"id,ts\n99,{outside}\n"), "--add").refused
    age = f"ABS(TIMESTAMPDIFF(MINUTE, made, CONVERT_TZ(NOW(), '+00:00', '{zone}')))"
    assert importer.texts(f"SELECT ts, {age} < 10 FROM t ORDER BY id") == [(ts, "1") for ts in TIMES]
    assert importer.texts("SELECT clock FROM t WHERE id = 0") == [(noon,)]
