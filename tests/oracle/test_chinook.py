"""The Chinook dump, loaded unchanged over the protocol, and 30 analytical queries that must agree with MariaDB.

The dump is not ours: it is read from FAUNA_CHINOOK or ../shared/data, and the tests are skipped when it is not there.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness import Server, faunadb
from tests.harness.replay import differences
from tests.oracle.chinook import DATABASE, DUMP, QUERIES, TABLES, answer, load


@pytest.fixture(scope="module")
def loaded_mariadb(mariadb_server: Server) -> Iterator[Server]:
    if not DUMP.exists():
        pytest.skip("the Chinook dump is not there")
    load(mariadb_server)
    yield mariadb_server
    with contextlib.suppress(Exception):
        mariadb_server.query(f"DROP DATABASE {DATABASE}")


@pytest.fixture(scope="module")
def loaded_faunadb(_faunadb_session: list[Server]) -> Iterator[Server]:
    if not DUMP.exists():
        pytest.skip("the Chinook dump is not there")
    server = _faunadb_session[0]
    load(server)
    yield server
    with contextlib.suppress(Exception):
        server.query(f"DROP DATABASE {DATABASE}")


@pytest.mark.oracle
@pytest.mark.parametrize("table", TABLES)
def test_loaded(loaded_mariadb: Server, loaded_faunadb: Server, table: str) -> None:
    sql = f"SELECT * FROM {table} ORDER BY 1, 2"
    assert answer(loaded_faunadb, sql) == answer(loaded_mariadb, sql)


@pytest.mark.oracle
@pytest.mark.parametrize("name", QUERIES)
def test_query(loaded_mariadb: Server, loaded_faunadb: Server, name: str) -> None:
    expected = answer(loaded_mariadb, QUERIES[name])
    assert expected[1], "a query without an answer shows nothing"
    assert answer(loaded_faunadb, QUERIES[name]) == expected


@pytest.mark.parametrize("shards", [1, 4])
def test_its_chain_replayed_gives_the_same_rows(tmp_path: Path, shards: int) -> None:
    if not DUMP.exists():
        pytest.skip("the Chinook dump is not there")
    with faunadb.start("--shards", str(shards), data=tmp_path / "data") as server:
        load(server)
    found, blocks = differences(tmp_path / "data", tmp_path / "copy")
    assert found == [] and blocks > 20


@pytest.mark.oracle
def test_there_are_thirty_queries() -> None:
    assert len(QUERIES) >= 30
