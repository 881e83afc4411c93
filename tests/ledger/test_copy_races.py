"""DDL on the source between two steps of a copy."""

from __future__ import annotations

import time
from contextlib import closing
from pathlib import Path

import pytest

from fauna.ledger import refresh
from fauna.ledger.ledger import Options
from fauna.ledger.programs import replace_programs
from fauna.ledger.start import open_ledger
from fauna.ledger.target import Target
from fauna.link.address import address_of
from fauna.settings import Settings
from tests.harness.server import Server
from tests.ledger.pair import position_of, run, uri


@pytest.mark.parametrize(("column", "value"), [("INT", 7), ("VARCHAR(5)", "seven")])
def test_a_table_is_copied_later_if_another_has_taken_its_name(
    source: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, column: str, value: object
) -> None:
    swaps = ["RENAME TABLE t TO x, u TO t, x TO u"]

    def swapped_first(target: Target, wanted: dict) -> list[str]:
        if swaps:
            run(source, swaps.pop())
        return replace_programs(target, wanted)

    run(source, "CREATE TABLE t (n INT UNIQUE); INSERT INTO t VALUES (1)")
    run(source, f"CREATE TABLE u (n {column}); INSERT INTO u VALUES ('{value}'), ('{value}')")
    with closing(open_ledger(Settings(data=tmp_path / "data"), address_of(uri(source), {}), Options())) as instance:
        monkeypatch.setattr(refresh, "replace_programs", swapped_first)
        run(source, "SET sql_log_bin = 0; UPDATE t SET n = 2; SET sql_log_bin = 1; UPDATE t SET n = 3")
        deadline_s = time.monotonic() + 60
        while True:
            status = instance.ledger.status()
            if not swaps and status.state == "following" and str(position_of(source)) in str(status):
                break
            assert status.state != "stopped" and time.monotonic() < deadline_s, status
            time.sleep(0.01)
        for name, expected in (("t", [(value,), (value,)]), ("u", [(3,)])):
            table = instance.storage.catalog.relation("d", name)
            sql = f"SELECT {table.columns[0].physical} FROM {table.physical}"
            assert list(instance.storage.shards[0].autocommit_query(sql, (), inline=False)) == expected
