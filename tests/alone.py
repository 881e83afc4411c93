"""Locking that lets a test run in parallel with others, or have the machine to itself (`@pytest.mark.alone("why")`)."""

from __future__ import annotations

import contextlib
import fcntl
from collections.abc import Iterator
from pathlib import Path

# Locks that all processes of a run share; the files are there, and nothing is written.
_TURN = Path(__file__)
_MACHINE = Path(__file__).with_name("conftest.py")


@contextlib.contextmanager
def machine(*, alone: bool) -> Iterator[None]:
    """Hold the machine with other tests, or without any.  Who waits to be alone keeps those that come later from beginning."""
    with _TURN.open("rb") as turn, _MACHINE.open("rb") as held:
        fcntl.flock(turn, fcntl.LOCK_EX)
        try:
            fcntl.flock(held, fcntl.LOCK_EX if alone else fcntl.LOCK_SH)
        finally:
            fcntl.flock(turn, fcntl.LOCK_UN)
        try:
            yield
        finally:
            fcntl.flock(held, fcntl.LOCK_UN)  # a process that the test has forked may have the file open still
