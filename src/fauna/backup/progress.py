"""Progress reports for long operations."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from fauna.backup.errors import Stopped


@dataclass(frozen=True, slots=True)
class Step:
    """A progress report.

    what         a description of the current step
    done, total  amounts in `unit`; `total` is 0 if unknown
    """

    what: str
    done: int
    total: int
    unit: str = "bytes"


class Watcher(Protocol):
    """A callback that receives frequent progress reports and may raise `Stopped`."""

    def __call__(self, step: Step) -> None: ...


def unwatched(step: Step) -> None:
    """Ignore a progress report."""


def stopping(watcher: Watcher, asked: Callable[[], bool]) -> Watcher:
    """Wrap a watcher so that it raises `Stopped` once `asked()` is true."""

    def on_step(step: Step) -> None:
        if asked():
            raise Stopped("the backup was stopped")
        watcher(step)

    return on_step
