"""The election of a directory's next owner, and a server's request that the current owner step down."""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from fauna.client.sharing import key_proofs
from fauna.client.sharing.messages import RAISED, STEP_DOWN, unpacked_error
from fauna.errors import InUse, StartError
from fauna.settings import Settings

TIMEOUT_S: Final = 20.0
"""The default of `connect_timeout`: how long to wait for an owner that does not answer."""
_PAUSE_S: Final = 0.002
_CLOSING_S: Final = 1.0
_STOP_IT: Final = "stop that process, or give another data directory"
_turns: Final[set[int]] = set()


def _drop_turns_in_child() -> None:
    while _turns:
        os.close(_turns.pop())


os.register_at_fork(after_in_child=_drop_turns_in_child)


def take_over[Opened](path: Path, settings: Settings, open_instance: Callable[[], Opened]) -> Opened:
    """Open the directory for a server. A program that owns it is asked to step down, and then joins the server."""
    from fauna.client.sharing.joined import greet

    asked = b""
    with contextlib.ExitStack() as held:
        has_turn = False
        for deadline_s in attempts(TIMEOUT_S):
            with contextlib.suppress(InUse):
                if not has_turn:
                    held.enter_context(turn(path))
                    has_turn = True
                return open_instance()
            if has_turn and (found := greet(path, deadline_s)) is not None:
                channel, greeting = found
                with contextlib.closing(channel), contextlib.suppress(OSError):
                    if not greeting.steps_down:
                        raise InUse(f"data directory '{path}' is in use by process {greeting.pid}", _STOP_IT)
                    if greeting.owner != asked:
                        proof = key_proofs.proof(key_proofs.keys_of_process(path, settings, greeting.keys), greeting.challenge)
                        channel.send((STEP_DOWN, proof, deadline_s - time.monotonic() - _CLOSING_S))
                        kind, value = channel.receive()[:2]
                        if kind == RAISED:
                            raise StartError(unpacked_error(value).message)
                        asked = greeting.owner
    if asked:
        raise InUse(f"data directory '{path}' is in use by a program with an open transaction", "end it, or stop the program")
    raise in_use(path, TIMEOUT_S)


def attempts(timeout_s: float) -> Iterator[float]:
    """Yield the deadline once for each attempt, with a growing pause between attempts, until it has passed."""
    deadline_s, pause_s = time.monotonic() + timeout_s, 0.0
    while time.monotonic() < deadline_s or pause_s <= _PAUSE_S:
        yield deadline_s
        time.sleep(pause_s)
        pause_s = min(2 * pause_s + _PAUSE_S / 2, 10 * _PAUSE_S)


@contextlib.contextmanager
def turn(path: Path) -> Iterator[None]:
    """Be the one process that tries to become the owner, or raise InUse. The others then need not load the engine."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_DIRECTORY)
    except OSError:  # opening the instance creates the directory, or explains what is wrong with it
        descriptor = -1
    if descriptor < 0:
        yield
        return
    _turns.add(descriptor)
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise InUse(f"data directory '{path}' is being opened") from None
        except OSError:  # NFS locks only files that are open for writing; the lock file still decides
            pass
        yield
    finally:
        _turns.discard(descriptor)
        os.close(descriptor)


def in_use(path: Path, waited_s: float) -> InUse:
    from fauna.shard.data_directory import holder_of

    return InUse(
        f"data directory '{path}' is {holder_of(path)}, and could not be joined within {waited_s:g} s",
        "continue or stop that process; it may be suspended, be repairing or encrypting the directory, or run an older FaunaDB",
    )
