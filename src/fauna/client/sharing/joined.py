"""A connection of a process that has joined a directory's owner."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from time import monotonic
from typing import Any, Final

from fauna.client.sharing import key_proofs, sockets
from fauna.client.sharing.channel import Channel
from fauna.client.sharing.messages import (
    CALLBACK,
    FAREWELL,
    INTERRUPT,
    OPEN,
    PROTOCOL,
    RAISED,
    RETURNED,
    Greeting,
    Options,
    portable,
    portable_params,
    unpacked_error,
)
from fauna.client.sharing.moves import IMMOVABLE, IN_TRANSACTION, Moved, Remains, after_stream_lost
from fauna.directories import OWNER_SOCKET
from fauna.errors import SqlError, StartError
from fauna.link.declarations import Declaration, as_returned
from fauna.link.exceptions import Error, InterfaceError, error_of
from fauna.link.interface import Answer, Column, Guard, Shape
from fauna.link.value_types import ValueType
from fauna.settings import VERSION

_AFTER_INTERRUPT_S: Final = 2.0


def until(deadline_s: float) -> Callable[[], None]:
    def check() -> None:
        if monotonic() >= deadline_s:
            raise TimeoutError

    return check


def greet(path: Path, deadline_s: float) -> tuple[Channel, Greeting] | None:
    """Connect to a directory's owner. Return None if there is none, or if it has not greeted by the deadline."""
    try:
        sock = sockets.connect(path / OWNER_SOCKET)
    except PermissionError as problem:
        raise StartError(
            f"cannot write to data directory '{path}': {problem.strerror}",
            "make the directory and the files in it writable for this user",
        ) from None
    if sock is None:
        return None
    with contextlib.ExitStack() as undo, contextlib.suppress(OSError):
        channel = undo.enter_context(contextlib.closing(Channel(sock, until(deadline_s))))
        protocol, version, pid, *rest = channel.receive()
        if protocol != PROTOCOL:
            raise StartError(
                f"data directory '{path}' is in use by process {pid} with FaunaDB {version}, which {VERSION} cannot join",
                "stop that process, or use the same version in all processes",
            )
        undo.pop_all()
        return channel, Greeting(protocol, version, pid, *rest)
    return None


class Joined:
    """Implementation of `Place` in another process. Its calls raise the link's exceptions, and Moved once the owner has gone.

    keys       this process's secrets for `key_proofs`
    timeout_s  how long a call waits for an owner that shows no sign of life
    """

    def __init__(
        self, path: Path, channel: Channel, greeting: Greeting, keys: Mapping[str, bytes], timeout_s: float,
        read_file: Callable[[str], Iterator[bytes]],
    ) -> None:  # fmt: skip
        self._path, self._channel, self._greeting, self._keys = path, channel, greeting, keys
        self._timeout_s, self._read_file = timeout_s, read_file
        self._guard = Guard()
        self._flags = self._connection_id = 0
        self._results: tuple[object, ...] = ()
        self._settings = b""
        self._shapes: dict[int, Shape] = {}
        self._functions: dict[str, Callable[..., Any]] = {}
        self._file: Iterator[bytes] = iter(())
        self._alive_s = 0.0  # during a long wait, when the owner last showed that it runs
        self._is_killed = False
        channel.when_silent = self._check_owner

    def start(self, options: Options, remains: Remains | None) -> None:
        proof = key_proofs.proof(self._keys, self._greeting.challenge)
        try:
            self._connection_id = self._exchange((OPEN, proof, tuple(options), remains and tuple(remains)))
        except BaseException:
            self._channel.close()
            raise

    # ── calls ──

    def run(self, sql: str, params: Any, stream: bool, as_text: bool) -> Answer:
        return self.call("run", sql, params, stream, as_text)  # type: ignore[no-any-return]

    def call(self, name: str, *args: Any) -> Any:
        guard = self._guard
        guard.enter()
        try:
            if name.startswith("run"):
                sql, params, stream, as_text = args
                return self._unpacked(self._exchange((name, (portable(sql), portable_params(sql, params), stream, as_text))))
            if name == "declare":
                return self._declare(*args)
            value = self._exchange((name, args))
            if name == "reset":
                self._connection_id = value
            return value
        finally:
            guard.leave()

    def _declare(self, name: str, declaration: Declaration | None, function: Callable[..., Any]) -> None:
        self._exchange(("declare", (name, declaration and tuple(declaration))))
        self._functions[name] = function

    def _exchange(self, request: tuple[Any, ...]) -> Any:
        """Send a request and return the reply's value."""
        channel, is_sent, self._alive_s = self._channel, False, 0.0
        try:
            channel.send(request)
            is_sent = True
            while (reply := channel.receive())[0] == CALLBACK:
                channel.send(self._call_back(*reply[1]))
                self._alive_s = 0.0
        except OSError as problem:
            raise self._lost(problem, is_sent) from None
        except BaseException:
            self._give_up(is_sent)
            raise
        kind, value = self._note(reply)
        if kind == RETURNED:
            return value
        raise unpacked_error(value) if kind == RAISED else self._lost(None, False)

    def _note(self, reply: tuple[Any, ...]) -> tuple[int, Any]:
        kind, value, shapes, flags, results, settings = reply
        if kind == FAREWELL:
            self._is_killed = value
            return kind, value
        self._flags, self._results = flags, results
        if settings is not None:
            self._settings = settings
        for number, columns, types in shapes:
            self._shapes[number] = Shape.of(map(Column._make, columns), map(ValueType._make, types))
        return kind, value

    def _lost(self, problem: OSError | None, is_sent: bool) -> Exception:
        """Close the connection, and return the exception for the call."""
        if isinstance(problem, BrokenPipeError):
            self._channel.when_silent = until(monotonic())
            with contextlib.suppress(OSError):
                self._note(self._channel.receive())  # a farewell, if any
        self._channel.close()
        if self._is_killed:
            return error_of(1927, "Connection was killed", "70100")
        is_silent = isinstance(problem, TimeoutError)
        cause = f"Process {self._greeting.pid}, which owns the data directory, has not answered for {self._timeout_s:g} s"
        return Moved(may_have_run=is_sent, cause=cause if is_silent else "")

    def _check_owner(self) -> None:
        """Tell a long statement from an owner that is suspended, or whose end a forked child has hidden."""
        self._alive_s = self._alive_s or monotonic() - 1
        found = greet(self._path, monotonic())
        if found is not None:
            found[0].close()
            if found[1].owner != self._greeting.owner:
                raise ConnectionResetError
            self._alive_s = monotonic()
        until(self._alive_s + self._timeout_s)()

    def _give_up(self, is_sent: bool) -> None:
        """Stop the call after an exception such as KeyboardInterrupt, and keep the session if its reply comes soon."""
        channel, is_kept = self._channel, False
        try:
            if is_sent:
                self.interrupt()
                channel.when_silent = until(monotonic() + _AFTER_INTERRUPT_S)
                with contextlib.suppress(OSError):
                    reply = channel.receive()
                    is_kept = reply[0] != CALLBACK and self._note(reply)[0] != FAREWELL
        finally:
            channel.when_silent = self._check_owner
            if not is_kept:
                channel.close()

    def interrupt(self) -> None:
        found = greet(self._path, monotonic() + _AFTER_INTERRUPT_S)
        if found is not None:
            channel, greeting = found
            with contextlib.closing(channel), contextlib.suppress(OSError):
                if greeting.owner == self._greeting.owner:
                    channel.send((INTERRUPT, key_proofs.proof(self._keys, greeting.challenge), self._connection_id))
                    channel.receive()

    def _call_back(self, what: str, *args: Any) -> tuple[int, Any]:
        if what == "function":
            try:
                return RETURNED, portable(as_returned(self._functions[args[0]](*args[1])))
            except (Error, SqlError) as problem:
                return RAISED, (problem.errno, problem.sqlstate, problem.message)
            except Exception as problem:  # noqa: BLE001 (it becomes the statement's error)
                return RAISED, f"{type(problem).__name__}: {problem}"
        try:
            if what == "open":
                self._file = self._read_file(args[0])
            return RETURNED, next(self._file, b"") if what == "read" else None
        except OSError as problem:
            return RAISED, (problem.errno, problem.strerror)

    # ── results ──

    def _unpacked(self, packed: list[tuple[Any, ...]]) -> Any:
        """Return the first of the results that `Served._packed` has listed, or None."""
        following: Answer | Error | None = None
        for each in reversed(packed):
            if len(each) == 4:
                following = unpacked_error(each)
                continue
            shape, rows, affected_rows, insert_id, warnings, info, out = each
            answer = Answer(None if shape is None else self._shapes[shape], rows, affected_rows, insert_id, warnings, info)
            answer.out, answer.following, following = out, following, answer
            if rows is None:
                self._stream(answer)
        return following

    def _stream(self, answer: Answer) -> None:
        guard = self._guard
        guard.streaming = is_open = True

        def fetch(is_wanted: bool) -> tuple[list[Any], Error | None]:
            nonlocal is_open
            guard.streaming = is_open = False
            try:
                rows, end = self._exchange(("more", (is_wanted,)))
            except Moved as moved:
                return [], after_stream_lost(moved)
            if end is None:
                guard.streaming = is_open = True
                return rows, None
            answer.warnings, answer.following = end[1], self._unpacked(end[2])
            return rows, end[0] and unpacked_error(end[0])

        def read() -> Iterator[tuple[Any, ...]]:
            while is_open:
                if self._channel.is_closed:
                    raise InterfaceError(0, "the connection is closed")
                rows, failure = fetch(True)
                yield from rows
                if failure is not None:
                    raise failure

        def close() -> None:
            if is_open and not self._channel.is_closed:
                fetch(False)
            if not reading.gi_running:  # type: ignore[attr-defined]
                reading.close()  # type: ignore[attr-defined]

        reading = read()
        answer.rows, answer.close = reading, close

    # ── its state ──

    @property
    def in_transaction(self) -> bool:
        return bool(self._flags & IN_TRANSACTION)

    def remains(self) -> Remains:
        return Remains(self._flags, self._results, self._settings)

    def close(self) -> None:
        """Close the connection. If the session holds locks, wait until the owner has released them."""
        channel = self._channel
        if not channel.is_closed and (self._flags & (IN_TRANSACTION | IMMOVABLE) or self._guard.streaming):
            channel.when_silent = until(monotonic() + self._timeout_s)
            with contextlib.suppress(OSError):
                channel.stop_sending()
                channel.receive()
        channel.close()
