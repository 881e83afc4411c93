"""Isolation on real servers with one and four shards.

SERIALIZABLE has no anomaly, REPEATABLE READ at most write skew, and the anomalies that READ COMMITTED allows are detected.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.extent import extent
from tests.harness import Server, faunadb
from tests.histories.checker import anomalies
from tests.histories.clients import Layout, RowLists, TextLists, Workload
from tests.histories.generator import Shape
from tests.histories.history import Append, Outcome, Transaction, save

pytestmark = pytest.mark.configurations("server")

TEXTS, ROWS = (TextLists(), extent(400, 800)), (RowLists(), 300)
SHORT = pytest.mark.parametrize(("layout", "count"), [TEXTS, ROWS], ids=["texts", "rows"])
NEVER = {"G0", "G1a", "G1b", "G1c", "incompatible order", "duplicate", "unwritten"}
"""Anomalies that even READ COMMITTED forbids.  It allows 'internal', because each statement has its own snapshot."""


@pytest.fixture(scope="module", params=[1, 4], ids=["1-shard", "4-shards"])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with faunadb.start("--shards", str(request.param)) as started:
        started.query("CREATE DATABASE IF NOT EXISTS test")
        yield started


class Recorded:
    """A history, its anomalies, and the file that it was written to if it has any."""

    def __init__(self, history: list[Transaction], isolation: str, seed: int, directory: Path) -> None:
        self.history = history
        outcomes = Counter(transaction.outcome.value for transaction in self.history)
        print(f"seed {seed}, {isolation}: {dict(outcomes)}")
        found = anomalies(self.history)
        self.kinds = Counter(anomaly.kind for anomaly in found)
        if found:
            path = directory / "history.jsonl"
            save(self.history, path)
            print(f"{path}: {dict(self.kinds)}", *found[:5], f"python -m tests.histories {path}", sep="\n  ")

    def committed(self) -> list[Transaction]:
        return [transaction for transaction in self.history if transaction.outcome is Outcome.OK]


def _record(
    server: Server, layout: Layout, isolation: str, count: int, directory: Path, *, shape: Shape | None = None
) -> Recorded:
    seed = random.randrange(1 << 30)
    history = Workload(server, layout, isolation, seed=seed, count=count, shape=shape).run()
    recorded = Recorded(history, isolation, seed, directory)
    assert len(recorded.committed()) > count / 4
    return recorded


@pytest.mark.parametrize(
    ("layout", "count"),
    [
        pytest.param(*TEXTS, id="texts"),
        pytest.param(*ROWS, id="rows"),
        pytest.param(TextLists(), 100_000, marks=pytest.mark.long, id="texts-long"),
        pytest.param(RowLists(), 20_000, marks=pytest.mark.long, id="rows-long"),
    ],
)
def test_serializable(server: Server, layout: Layout, count: int, tmp_path: Path) -> None:
    assert not _record(server, layout, "SERIALIZABLE", count, tmp_path).kinds


@SHORT
def test_repeatable_read(server: Server, layout: Layout, count: int, tmp_path: Path) -> None:
    """As in InnoDB, reads see a snapshot and writes the latest rows. But no write replaces a value after a stale read of it."""
    recorded = _record(server, layout, "REPEATABLE READ", count, tmp_path)
    kinds, at_the_end = set(recorded.kinds), {(op.key, value) for op in recorded.history[-1].ops for value in op.seen}
    assert {(op.key, op.value) for each in recorded.committed() for op in each.ops if isinstance(op, Append)} == at_the_end
    if isinstance(layout, RowLists):  # an own row follows the latest one, whose predecessors the snapshot may lack
        assert not kinds & NEVER - {"incompatible order"}
    else:
        assert not kinds & NEVER


CROWDED = Shape(lists=3, ops_max=6)


@pytest.mark.parametrize(("layout", "count"), [(TextLists(by_client=False), 800), ROWS], ids=["texts", "rows"])
def test_read_committed(server: Server, layout: Layout, count: int, tmp_path: Path) -> None:
    """The checker sees what this level lets through, and nothing that it does not."""
    kinds = _record(server, layout, "READ COMMITTED", count, tmp_path, shape=CROWDED).kinds
    assert {"lost update", "G-single", "G2-item"} & set(kinds)
    assert not NEVER & set(kinds)


def test_read_committed_loses_what_clients_overwrite(server: Server, tmp_path: Path) -> None:
    """Two write what they have read and one more: a third may read the first's, and then never again."""
    kinds = _record(server, TextLists(), "READ COMMITTED", 1500, tmp_path, shape=CROWDED).kinds
    assert {"lost update", "incompatible order"} & set(kinds)


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("count", "kills"), [(1500, 2), pytest.param(20_000, 15, marks=pytest.mark.long)], ids=["short", "long"])
def test_serializable_while_the_server_is_killed(count: int, kills: int, tmp_path: Path) -> None:
    """Acknowledged commits survive and refused ones do not reappear, whenever the crash happens."""
    seed = random.randrange(1 << 30)
    with faunadb.start("--shards", "4") as server, ThreadPoolExecutor(1) as beside:
        server.query("CREATE DATABASE IF NOT EXISTS test")
        workload = Workload(server, TextLists(), "SERIALIZABLE", seed=seed, count=count)
        running = beside.submit(workload.run)
        for number in range(1, kills + 1):
            _wait_until(workload, count * number // (kills + 1), running)
            server.kill()
            server.restart()
        recorded = Recorded(running.result(), workload.isolation, seed, tmp_path)
    assert len(recorded.committed()) > count / 8
    assert not recorded.kinds


def _wait_until(workload: Workload, done: int, running: Future[list[Transaction]]) -> None:
    while workload.done < done:
        assert not running.done(), running.exception() or "the clients were done before the server was killed"
        time.sleep(0.01)
