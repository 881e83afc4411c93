"""Generated reads and writes under row policies behave as if only the visible rows existed.

The same statements run for ann in a database with policies, and for root in a copy that has only her rows.  The test's name
includes its seed.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.extent import extent
from tests.generators.row_policies import Generator, filling
from tests.unit.session.running import run_on

Pair = tuple[Session, Session]
QUERIES = 60


@pytest.fixture(params=[1, 3], ids=["one shard", "3 shards"])
def pair(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Pair]:
    node = Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", shards=request.param))
    node.accounts.set_password("root", "%", "secret")
    root = Session(node, ClientInfo(1, "root", "localhost", None))
    for database in ("guarded", "copy"):
        run_on(root, f"CREATE DATABASE {database}")
        root.use(database)
        for text in filling(guarded=database == "guarded"):
            run_on(root, text)
    run_on(root, "CREATE USER ann")
    run_on(root, "GRANT SELECT, INSERT, UPDATE, DELETE ON guarded.* TO ann")
    ann = Session(node, ClientInfo(2, "ann", "localhost", None, account=Name("ann", "%")))
    ann.use("guarded")
    yield ann, root
    node.close()


def answer(session: Session, text: str) -> Any:
    try:
        result = run_on(session, text)
        return result.affected_rows if result.columns is None else sorted(result.rows, key=repr)
    except SqlError as problem:
        return problem.errno


@pytest.mark.parametrize("seed", range(extent(1, 3)))
def test_it_is_as_if_there_were_no_others(pair: Pair, seed: int) -> None:
    ann, root = pair
    generator = Generator(seed)
    for number in range(QUERIES):
        text = generator.change() if number % 6 == 5 else generator.query()
        assert answer(ann, text) == answer(root, text), text
    for table in "ab":
        assert answer(ann, f"SELECT * FROM {table}") == answer(root, f"SELECT * FROM {table}")
