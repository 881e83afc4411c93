"""DDL on the source between two steps of a copy."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fauna.catalog.schema import Table
from fauna.ledger import refresh
from fauna.ledger.ledger import Options
from fauna.ledger.row_copy import source_batches
from fauna.ledger.source import Source
from fauna.ledger.start import open_ledger
from fauna.link.address import address_of
from fauna.settings import Settings
from fauna.sqltypes import Row
from tests.harness.server import Server
from tests.ledger.pair import position_of, run, uri


def test_a_copy_is_retried_if_another_table_had_the_name(
    source: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    swaps = ["RENAME TABLE t TO x, u TO t, x TO u"]

    def swapped_first(reader: Source, table: Table) -> Iterator[list[Row]]:
        if swaps:
            run(source, swaps.pop())
        return source_batches(reader, table)

    run(source, "CREATE TABLE t (n INT UNIQUE); INSERT INTO t VALUES (1); CREATE TABLE u (n INT); INSERT INTO u VALUES (7), (7)")
    with closing(open_ledger(Settings(data=tmp_path / "data"), address_of(uri(source), {}), Options())) as instance:
        monkeypatch.setattr(refresh, "source_batches", swapped_first)
        run(source, "SET sql_log_bin = 0; UPDATE t SET n = 2; SET sql_log_bin = 1; UPDATE t SET n = 3")
        deadline_s = time.monotonic() + 60
        while True:
            status = instance.ledger.status()
            if not swaps and status.state == "following" and str(position_of(source)) in str(status):
                break
            assert status.state != "stopped" and time.monotonic() < deadline_s, status
            time.sleep(0.01)
        assert "a copy failed; retrying: the rows of d.t cannot be stored" in caplog.text
        for name, expected in (("t", [(7,), (7,)]), ("u", [(3,)])):
            table = instance.storage.catalog.relation("d", name)
            sql = f"SELECT {table.columns[0].physical} FROM {table.physical}"
            assert list(instance.storage.shards[0].autocommit_query(sql, (), inline=False)) == expected
