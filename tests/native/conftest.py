"""The pair of servers that the tests of the C extension compare."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import apsw
import pytest

from fauna import native
from tests.harness import Server, faunadb


@pytest.fixture(scope="module")
def servers() -> Iterator[tuple[Server, Server]]:
    """Start one server with the C extension and one without."""
    with apsw.Connection(":memory:") as connection:
        if native.library(connection) is None:
            pytest.skip("the C of fauna.native is not compiled")
    with ThreadPoolExecutor() as pool:  # a server ends with the thread that started it
        starting = [pool.submit(faunadb.start, "--native", on) for on in ("on", "off")]
        with starting[0].result() as one, starting[1].result() as other:
            yield one, other
