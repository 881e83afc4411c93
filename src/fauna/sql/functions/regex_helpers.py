"""Helper processes for expensive matches of regular expressions.

The PCRE2 binding holds the interpreter lock and cannot be interrupted.  In a helper a match holds up no other client, and a
statement that is stopped kills its helper.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import selectors
import sys
import time
from collections import deque
from typing import Any, BinaryIO, Final, cast

from fauna.errors import error
from fauna.shard.interrupt import Watch
from fauna.sql.functions import regex_matching
from fauna.sql.functions.regex_matching import IDLE_S, Outcome, read_message, write_message

_IDLE_MAX: Final = 4
_POLL_INTERVAL_S: Final = 0.02
_LIFELINE_FD: Final = 2  # standard error, whose number `select` in the helper can take however many files are open here


class _Helper:
    def __init__(self) -> None:
        import subprocess

        self.used_at = time.monotonic()
        self.parent = os.getpid()
        theirs, self._lifeline = os.pipe()
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-S", regex_matching.__file__, str(_LIFELINE_FD)], stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=theirs, start_new_session=True,
                env={"PYTHONPATH": os.pathsep.join(filter(None, sys.path)), **_loader_settings()},
            )  # fmt: skip
        except BaseException:
            os.close(self._lifeline)
            raise
        finally:
            os.close(theirs)
        self._requests, self._replies = cast(BinaryIO, self._process.stdin), cast(BinaryIO, self._process.stdout)
        self._selector = selectors.PollSelector()
        self._selector.register(self._replies, selectors.EVENT_READ)

    def ask(self, request: tuple[Any, ...], watch: Watch | None) -> Outcome:
        write_message(self._requests, request)
        while not self._selector.select(_POLL_INTERVAL_S):
            reason = watch.stop_reason() if watch is not None else None
            if reason is not None:
                raise reason
        found: Outcome = read_message(self._replies)
        self.used_at = time.monotonic()
        return found

    def end(self) -> None:
        self._process.kill()
        self._process.wait()
        os.close(self._lifeline)
        for stream in self._requests, self._replies:
            with contextlib.suppress(OSError):
                stream.close()


def _loader_settings() -> dict[str, str]:
    """Return what the interpreter needs to start; a helper gets no other variable, and so no key or password."""
    return {name: os.environ[name] for name in ("LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", "PYTHONHOME") if name in os.environ}


_idle: Final[deque[_Helper]] = deque()


def _take() -> _Helper:
    while True:
        try:
            helper = _idle.pop()
        except IndexError:
            return _Helper()
        if helper.parent != os.getpid():  # inherited by a fork
            continue
        if time.monotonic() - helper.used_at < IDLE_S / 2:
            return helper
        helper.end()


@atexit.register
def _end_idle() -> None:
    while _idle:
        helper = _idle.pop()
        if helper.parent == os.getpid():
            helper.end()


def outcome_in_helper(request: tuple[Any, ...], watch: Watch | None) -> Outcome:
    """Run `regex_matching.outcome(*request)` in a helper; error 1041 when there can be none."""
    helper = None
    try:
        helper = _take()
        found = helper.ask(request, watch)
        if len(_idle) < _IDLE_MAX:
            _idle.append(helper)
            helper = None
        return found
    except (OSError, EOFError, ValueError) as problem:
        raise error("OUT_OF_RESOURCES", f"the helper process for regular expressions has failed: {problem}") from None
    finally:
        if helper is not None:
            helper.end()
