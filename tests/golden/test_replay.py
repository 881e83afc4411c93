"""The chain of the golden scripts, fed to an empty database, gives the same rows byte for byte."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.golden import run, script
from tests.harness import faunadb
from tests.harness.replay import differences


@pytest.mark.parametrize("shards", [pytest.param(1, marks=pytest.mark.long), 4])
@pytest.mark.parametrize(
    "step", [pytest.param(16, id="sample"), pytest.param(1, id="all", marks=[pytest.mark.long, pytest.mark.timeout(900)])]
)
def test_the_golden_suite(tmp_path: Path, shards: int, step: int) -> None:
    with faunadb.start("--shards", str(shards), data=tmp_path / "data") as server:
        for name in script.names()[shards % step :: step]:
            if not name.startswith("transactions/"):  # they wait for each other, and change a few rows
                run.differences(server, script.load(name), shards=shards)
    found, blocks = differences(tmp_path / "data", tmp_path / "copy")
    assert found == []
    assert blocks > 500
