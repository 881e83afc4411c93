"""The pair of servers that the tests of the C extension compare."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness import Server, faunadb


@pytest.fixture(scope="module")
def servers() -> Iterator[tuple[Server, Server]]:
    """Start one server with the fast paths in C and one without."""
    with ThreadPoolExecutor() as pool:  # a server ends with the thread that started it
        starting = [pool.submit(faunadb.start, fast_paths=on) for on in (True, False)]
        with starting[0].result() as one, starting[1].result() as other:
            yield one, other
