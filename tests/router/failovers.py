"""Changes of the primary behind a query node."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from tests.router.cluster import Cluster


@contextmanager
def failover(group: Cluster, after_s: float = 0.0) -> Iterator[None]:
    """Simulate a failover for the duration of the block."""

    def replace() -> None:
        time.sleep(after_s)
        group.slam()
        time.sleep(0.3)
        group.open_again()

    thread = threading.Thread(target=replace)
    thread.start()
    if not after_s:
        thread.join()
    yield
    thread.join()


def fail_over(group):
    group.slam()
    group.open_again()
