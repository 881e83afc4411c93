"""What a client can be connected to: MariaDB (which shows that a test is right), FaunaDB over the protocol, and FaunaDB
embedded, as a directory's owner and joined to one.  `connect_args` are what `database.connect` and `fauna.connect` take.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fauna import database
from tests.harness import Server
from tests.harness.program import Program

_names = (f"client_{number}" for number in itertools.count())


@pytest.fixture(scope="session")
def owned_directory(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    path = tmp_path_factory.mktemp("owned")
    with Program(path):
        yield path


@pytest.fixture(params=["mariadb", "faunadb", "embedded", "joined"])
def connect_args(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[dict[str, Any]]:
    name = next(_names)
    if request.param == "embedded":
        yield {"path": tmp_path / "data", "database": name}
        return
    if request.param == "joined":
        yield {"path": request.getfixturevalue("owned_directory"), "database": name}
        return
    server: Server = request.getfixturevalue(f"{request.param}_server")
    with server.database(name):
        if request.param == "mariadb":
            server.query(f"ALTER DATABASE {name} CHARACTER SET utf8mb4")
        yield {"host": server.host, "port": server.port, "user": server.user, "password": server.password, "database": name}


@pytest.fixture
def db(connect_args: dict[str, Any]) -> Iterator[database.Database]:
    with database.connect(**connect_args) as connection:
        yield connection
