"""Counters of a statement's work: Python function calls, and SQLite steps on every connection."""

from __future__ import annotations

import gc
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType
from typing import Any, Final

import apsw

from fauna.session.instance import instance as node_module
from fauna.session.instance.instance import Instance
from fauna.settings import Settings

_STEPS: Final = 10  # counted at once
# Functions that SQLite calls each time: with a meter there are more of them.
_BY_STEPS: Final = frozenset({"stepped", "on_progress", "stop_reason"})


@dataclass(slots=True)
class Work:
    """steps: by connection."""

    calls: int = 0
    steps: Counter[apsw.Connection] = field(default_factory=Counter)


class Meter:
    """Counts for the connections that it has been told of, and what the caller's thread does: others work beside it."""

    def __init__(self) -> None:
        self._now = Work()
        self._thread = 0

    def watch(self, connection: apsw.Connection) -> None:
        def stepped() -> bool:
            if threading.get_ident() == self._thread:
                self._now.steps[connection] += _STEPS
            return False

        connection.set_progress_handler(stepped, _STEPS, id="meter")

    def _called(self, frame: FrameType, event: str, argument: Any) -> None:
        if event == "call" and frame.f_code.co_name not in _BY_STEPS:
            self._now.calls += 1

    def of(self, run: Callable[[], object]) -> Work:
        self._now = Work()
        self._thread = threading.get_ident()
        gc.disable()  # a collection would run the finalizers of other tests' objects
        sys.setprofile(self._called)
        try:
            run()
        finally:
            sys.setprofile(None)
            gc.enable()
            done, self._now = self._now, Work()
        return done


@contextmanager
def metered_node(path: Path, meter: Meter, *, shards: int = 1) -> Iterator[Instance]:
    """A node whose connections are all watched."""
    configure = node_module.configure

    def watched(connection: apsw.Connection) -> None:
        configure(connection)
        meter.watch(connection)

    node_module.configure = watched
    try:
        node = Instance.open(path, Settings(data=path, shards=shards))
        try:
            yield node
        finally:
            node.close()
    finally:
        node_module.configure = configure
