"""A large cross-shard commit writes very little while it holds the commit gate, for which all readers wait."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.commit_gate import CommitGate
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("rows")

VALUE_BYTES = 20_000_000
BEHIND_THE_GATE_BYTES_MAX = 4_000_000


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Instance]:
    made = Instance.open(tmp_path, Settings(data=tmp_path, shards=4))
    yield made
    made.close()


@pytest.fixture
def behind_the_gate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Record how many bytes the shards' logs grow inside the commit gate, for each commit that becomes visible."""
    found: list[int] = []
    commit = CommitGate.commit

    def written() -> int:
        return sum(log.stat().st_size for log in tmp_path.glob("shard-*.db-wal"))

    @contextmanager
    def counting(gate: CommitGate) -> Iterator[None]:
        with commit(gate):
            before = written()
            yield
            found.append(written() - before)

    monkeypatch.setattr(CommitGate, "commit", counting)
    return found


def connect(node: Instance) -> Session:
    session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    for statement in ("CREATE DATABASE large", "USE large", "CREATE TABLE b (id INT PRIMARY KEY, v LONGBLOB)"):
        run_on(session, statement)
    return session


@pytest.mark.parametrize("rows", [1, 4])
def test_little_is_written_behind_the_gate(node: Instance, behind_the_gate: list[int], rows: int) -> None:
    """A single row is on one shard; four rows of 5 MB are on several, and are prepared there first."""
    session = connect(node)
    behind_the_gate.clear()
    value = random.Random(1).randbytes(VALUE_BYTES // rows)
    run_on(session, "BEGIN")
    for id_ in range(1, rows + 1):
        run_on(session, f"INSERT INTO b VALUES ({id_}, X'{value.hex()}')")
    durable = run_on(session, "COMMIT").durable
    if durable is not None:
        durable.wait()
    assert behind_the_gate
    assert max(behind_the_gate) < BEHIND_THE_GATE_BYTES_MAX
    assert list(run_on(session, "SELECT COUNT(*), MIN(v) = MAX(v), MAX(LENGTH(v)) FROM b").rows) == [(rows, 1, len(value))]
    session.close()
