"""FaunaDB without a server, as the suites see it: a directory that they open in their own process."""

from __future__ import annotations

import tempfile
from types import TracebackType
from typing import Any

from fauna import database
from tests.harness.program import Program


class Embedded:
    name = "embedded"

    def __init__(self) -> None:
        self._directory = tempfile.TemporaryDirectory()
        self.path = f"{self._directory.name}/data"

    def query(self, sql: str) -> None:
        with database.connect(path=self.path) as db:
            db.query(sql)

    def url(self) -> str:
        return f"faunadb:///{self.path}?database=test"

    def django(self, alias: str) -> dict[str, Any]:
        """An entry of Django's DATABASES."""
        return {"ENGINE": "fauna.dialects.django", "NAME": f"{self.path}-{alias}"}

    def __enter__(self) -> Embedded:
        return self

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self._directory.cleanup()


class Joined(Embedded):
    """The same directories, open in another process all the time."""

    name = "joined"

    def __init__(self) -> None:
        super().__init__()
        self._owner = Program(self.path)

    def django(self, alias: str) -> dict[str, Any]:
        path = f"{self.path}-test-{alias}"
        self._owner.run(f"{alias} = database.connect(path={path!r})")
        return super().django(alias) | {"TEST": {"NAME": path}}

    def __exit__(self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None) -> None:
        self._owner.__exit__()
        super().__exit__(kind, problem, trace)
