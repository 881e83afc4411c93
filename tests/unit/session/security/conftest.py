"""A story's database, on one shard and on four."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.session.security.stories import Story


@pytest.fixture(params=[1, 4], ids=["one shard", "four shards"])
def story(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Story]:
    made = Story(tmp_path / "data", request.param)
    yield made
    made.instance.close()
