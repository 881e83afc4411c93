"""The context of a running scenario: connections, progress output and results."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fauna.database import Database
from fauna.errors import FaunaError


class DemoError(FaunaError):
    """The error for a result that differs from what the scenario expects."""


@dataclass(slots=True)
class Story:
    """The context of one running scenario.

    connect   opens a new connection with the given default database (None for none)
    say       prints a line of progress
    facts     the values that the summary shows, by name
    checks    the number of checks that have passed
    """

    title: str
    database: str
    connect: Callable[[str | None], Database]
    say: Callable[[str], None]
    facts: dict[str, Any] = field(default_factory=dict)
    checks: int = 0
    begun: float = field(default_factory=time.perf_counter)

    def fresh(self) -> Database:
        """Recreate the scenario's database and return a connection to it."""
        with self.connect(None) as db:
            db.execute(f"DROP DATABASE IF EXISTS {self.database}")
            db.execute(f"CREATE DATABASE {self.database} CHARACTER SET utf8mb4")
        return self.connect(self.database)

    def again(self) -> Database:
        """Open another connection to the scenario's database."""
        return self.connect(self.database)

    def step(self, text: str) -> None:
        self.say(f"  {text}")

    def check(self, what: str, found: object, expected: object) -> None:
        """Check an expectation; raise DemoError if it does not hold."""
        if found != expected:
            raise DemoError(f"{self.title}: {what}: expected {expected!r}, found {found!r}")
        self.checks += 1
        self.say(f"    ok  {what}")

    @property
    def seconds(self) -> float:
        return time.perf_counter() - self.begun
