"""Generated GRANT and REVOKE statements leave the same privileges on MariaDB and FaunaDB."""

from __future__ import annotations

import pytest

from tests.generators import grants
from tests.harness import Server, faunadb


@pytest.mark.parametrize(("seed", "count"), [(1, 400), pytest.param(1001, 30_000, marks=pytest.mark.long)])
def test_privileges_agree(mariadb_server: Server, seed: int, count: int) -> None:
    with faunadb.start() as server:
        report = grants.run([mariadb_server.port, server.port], seed, count)
    assert not report.differences, report.differences[0]
    assert report.granted > count // 20
