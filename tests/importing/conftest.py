from __future__ import annotations

from collections.abc import Iterator

import pytest

from fauna import database
from tests.importing.importer import Importer


@pytest.fixture(scope="module")
def importer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Importer]:
    directory = tmp_path_factory.mktemp("importer")
    with database.connect(path=directory / "data") as db:
        yield Importer(db, directory)
