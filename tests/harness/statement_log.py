"""A record of what the statement epilogue sees. `python -m tests.harness.statement_log serve …` runs a server that writes one."""

from __future__ import annotations

import json
import os
import runpy
from pathlib import Path
from typing import NamedTuple

from fauna.session import lifecycle
from fauna.session.state import State
from fauna.session.statement import Statement

VARIABLE = "TEST_STATEMENT_LOG"


class Seen(NamedTuple):
    """params: the number of converted parameters. The embedded fast path converts none, which tells it from the general path."""

    text: str
    params: int = 0
    statements: int = 1


class StatementLog:
    def __init__(self, path: Path) -> None:
        self.path = path
        self._taken = 0
        path.touch()

    def observe(self, session: State, statement: Statement, count: int) -> None:
        with self.path.open("a") as file:
            file.write(json.dumps([statement.text, len(statement.params), count]) + "\n")

    def observe_clients(self, session: State, statement: Statement, count: int) -> None:
        """Leave out the sessions that a server opens for its own work."""
        if session.client.account is not None:
            self.observe(session, statement, count)

    def take(self) -> list[Seen]:
        """Return the entries since the last call."""
        lines = self.path.read_text().split("\n")[self._taken : -1]
        self._taken += len(lines)
        return [Seen(*json.loads(line)) for line in lines]


def install() -> None:
    """Record this process's statements if the environment names a file."""
    if VARIABLE in os.environ:
        lifecycle.OBSERVERS.append(StatementLog(Path(os.environ[VARIABLE])).observe_clients)


if __name__ == "__main__":
    install()
    runpy.run_module("fauna", run_name="__main__")
