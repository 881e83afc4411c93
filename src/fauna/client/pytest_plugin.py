"""Fixtures for pytest that give each test a fresh database in milliseconds. Installing the package registers them.

    def test_order(faunadb):                      # a connection, as from database.connect
        faunadb.execute("CREATE TABLE orders (id INT PRIMARY KEY)")

    def test_application(faunadb_url):            # for create_engine
    def test_program(faunadb_path):               # for code that takes a directory

Define the initial schema once, in conftest.py, as SQL or as a function that receives a connection.

    @pytest.fixture(scope="session")
    def faunadb_schema():
        return Path("schema.sql").read_text()

Each test gets a copy of the directory in which the schema was created, so it costs no more than an empty one.
"""

from __future__ import annotations

import itertools
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from fauna.database import Database


@pytest.fixture(scope="session")
def faunadb_schema() -> str | Callable[[Database], object] | None:
    """Return the initial schema of every test database. Override this fixture."""
    return None


@pytest.fixture(scope="session")
def _faunadb_copies(faunadb_schema: str | Callable[[Database], object] | None) -> Iterator[Iterator[Path]]:
    """Provide an iterator of new directories, each with the schema."""
    from fauna import database
    from fauna.client.memory import MemoryDirectory

    with MemoryDirectory() as root:
        template = root / "template"
        with database.connect(path=template, database=database.MAIN, multi_statements=True) as db:
            if callable(faunadb_schema):
                faunadb_schema(db)
            elif faunadb_schema:
                db.execute(faunadb_schema)
        yield (Path(shutil.copytree(template, root / str(number))) for number in itertools.count(1))


@pytest.fixture
def faunadb_path(_faunadb_copies: Iterator[Path]) -> Iterator[Path]:
    """Provide the directory of this test's own database. Connections left open are closed afterwards."""
    from fauna.client.embedded_link import close_directory

    path = next(_faunadb_copies)
    yield path
    close_directory(path)
    shutil.rmtree(path)


@pytest.fixture
def faunadb_url(faunadb_path: Path) -> str:
    """Provide the URL of this test's own database, for SQLAlchemy's create_engine."""
    return f"faunadb:///{faunadb_path}"


@pytest.fixture
def faunadb(faunadb_path: Path) -> Iterator[Database]:
    """Provide a connection to this test's own database."""
    from fauna import database

    with database.connect(path=faunadb_path, database=database.MAIN) as db:
        yield db
