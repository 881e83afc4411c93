"""The owner's end of a joined connection."""

from __future__ import annotations

import contextlib
import hmac
import logging
import os
import socket
from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Any, Final

from fauna.client.sharing import key_proofs
from fauna.client.sharing.channel import Channel, NotDataError
from fauna.client.sharing.gate import Work
from fauna.client.sharing.messages import (
    CALLBACK,
    FAREWELL,
    INTERRUPT,
    OPEN,
    PROTOCOL,
    RAISED,
    RETURNED,
    SHAPES_MAX,
    STEP_DOWN,
    Greeting,
    Options,
    packed_error,
)
from fauna.client.sharing.moves import Moved, Remains
from fauna.client.sharing.seat import Host, Seat
from fauna.errors import SqlError, error
from fauna.link.declarations import Declaration
from fauna.link.exceptions import Error, InterfaceError, error_of
from fauna.link.interface import Answer, Shape
from fauna.settings import VERSION

_LOG: Final = logging.getLogger("fauna")
_BATCH_BYTES: Final = 256 << 10  # what the batches of a streamed result grow to


class Served:
    """A connection from another process. One thread runs `serve`, and only that thread sends."""

    def __init__(self, owner: Host, sock: socket.socket) -> None:
        self._owner = owner
        self._channel = Channel(sock)
        self._seat: Seat | None = None
        self._settings = b""  # as last sent
        self._shapes: dict[int, tuple[int, Shape]] = {}  # the numbers of those sent, by their ids
        self._new_shapes: list[tuple[int, Any, Any]] = []
        self._stream: Answer | None = None
        self._batch_rows = 1
        self._sent_bytes = 0

    def serve(self) -> None:
        try:
            with contextlib.suppress(OSError, Moved):
                if self._admit():
                    while True:
                        try:
                            self._answer(*self._channel.receive())
                        except NotDataError as problem:
                            self._reply(RAISED, packed_error(InterfaceError(0, str(problem))))
        except Exception:  # noqa: BLE001 (without a farewell, the joiner treats the outcome as unknown)
            _LOG.exception("a joined connection has failed")
            self._channel.close()
        finally:
            seat = self._seat
            if seat is not None:
                seat.close()
            with contextlib.suppress(OSError):
                self._channel.send((FAREWELL, seat is not None and seat.session.killed, (), 0, (), None))
            self._channel.close()

    def dismiss(self) -> None:
        self._channel.stop_reading()

    def stop_if_abandoned(self) -> None:
        if self._seat is not None and self._seat.work() is Work.CALL and self._channel.has_hung_up():
            self._seat.interrupt()

    def abort(self) -> None:
        self._channel.stop()

    def _admit(self) -> bool:
        """Greet, and answer the first request. Return whether it has opened a session."""
        owner, challenge = self._owner, os.urandom(16)
        keys = key_proofs.keys_of_owner(owner.instance)
        steps_down, archives = owner.step_down is not None, bool(owner.instance.settings.archive_target)
        greeting = Greeting(PROTOCOL, VERSION, os.getpid(), owner.name, tuple(keys), challenge, steps_down, archives)
        self._channel.send(tuple(greeting))
        request, proof, *args = self._channel.receive()
        try:
            if not hmac.compare_digest(proof, key_proofs.proof(keys, challenge)):
                raise error_of(1045, f"'{owner.path}' is open in process {os.getpid()} with another key", "28000")
            if request == OPEN:
                self._seat = owner.seat(Options(*args[0]), args[1] and Remains(*args[1]), self._read_file, self.dismiss)
            elif request == INTERRUPT:
                with contextlib.suppress(SqlError):  # the session has ended
                    owner.instance.sessions.kill(args[0], query_only=True)
            elif request == STEP_DOWN and owner.step_down is not None:
                owner.step_down(args[0])
        except Error as problem:
            self._reply(RAISED, packed_error(problem))
        else:
            self._reply(RETURNED, self._connection_id())
        return self._seat is not None

    def _connection_id(self) -> int:
        return 0 if self._seat is None else self._seat.session.client.connection_id

    def _reply(self, kind: int, value: object) -> None:
        flags, results, settings = (0, (), b"") if self._seat is None else self._seat.remains()
        shapes, self._new_shapes = self._new_shapes, []
        self._sent_bytes = self._channel.send(
            (kind, value, shapes, flags, results, None if settings == self._settings else settings)
        )
        self._settings = settings

    def _answer(self, name: str, args: tuple[Any, ...]) -> None:
        seat = self._seat
        assert seat is not None
        try:
            if name == "more":
                value = seat.within(self._more, *args)
            else:
                if self._stream is not None:  # the joiner was interrupted before it saw the stream
                    seat.within(self._more, False)
                value = self._call(seat, name, args)
        except Error as problem:
            self._reply(RAISED, packed_error(problem))
        except SqlError as problem:
            self._reply(RAISED, packed_error(error_of(problem.errno, problem.message, problem.sqlstate)))
        except (TypeError, ValueError, RecursionError, MemoryError) as problem:  # a wrong argument
            self._reply(RAISED, packed_error(error_of(1105, f"{type(problem).__name__}: {problem}")))
        else:
            self._reply(RETURNED, value)

    def _call(self, seat: Seat, name: str, args: tuple[Any, ...]) -> Any:
        if name == "declare":
            args = args[0], args[1] and Declaration(*args[1]), partial(self._call_function, args[0])
        elif name not in Seat.CALLS:
            raise ConnectionError(f"unknown call {name}")
        value = seat.call(name, *args)
        if type(value) is not Answer:
            return self._connection_id() if name == "reset" else value
        if len(self._shapes) > SHAPES_MAX:
            self._shapes.clear()
        if type(value.rows) is not list:
            self._stream, self._batch_rows, self._sent_bytes = value, 1, 0
        return self._packed(value)

    # ── results ──

    def _packed(self, answer: Answer | Error | None) -> list[tuple[Any, ...]]:
        """Return a result and those that follow it. An error has four values, and a streamed result None for its rows."""
        packed: list[tuple[Any, ...]] = []
        while isinstance(answer, Answer):
            shape = None if answer.shape is None else self._number_of(answer.shape)
            rows = answer.rows if type(answer.rows) is list else None
            packed.append((shape, rows, answer.affected_rows, answer.insert_id, answer.warnings, answer.info, answer.out))
            answer = answer.following
        return packed if answer is None else [*packed, packed_error(answer)]

    def _number_of(self, shape: Shape) -> int:
        known = self._shapes.get(id(shape))
        if known is None:
            known = self._shapes[id(shape)] = len(self._shapes), shape
            self._new_shapes.append((known[0], list(map(tuple, shape.columns)), list(map(tuple, shape.types))))
        return known[0]

    def _more(self, is_wanted: bool) -> tuple[list[Any], tuple[Any, ...] | None]:
        """Return the next rows of the streamed result and, after the last, its error or None, warnings and following results."""
        stream, failure = self._stream, None
        assert stream is not None
        rows: list[Any] = []
        self._batch_rows = 2 * self._batch_rows if self._sent_bytes < _BATCH_BYTES else max(self._batch_rows // 2, 1)
        try:
            for row in islice(stream.rows, self._batch_rows * is_wanted):
                rows.append(row)  # noqa: PERF402 (the rows before an error are kept)
            if len(rows) == self._batch_rows:
                return rows, None
            stream.close()
        except Error as problem:
            failure = packed_error(problem)
        self._stream = None
        return rows, (failure, stream.warnings, self._packed(stream.following))

    # ── what only the joined process can do ──

    def _ask(self, *request: Any) -> tuple[int, Any]:
        try:
            self._channel.send((CALLBACK, request, (), 0, (), None))
            return self._channel.receive()  # type: ignore[no-any-return]
        except OSError:
            raise error("QUERY_INTERRUPTED") from None

    def _call_function(self, name: str, *values: Any) -> Any:
        kind, value = self._ask("function", name, values)
        if kind == RAISED:
            raise error("UDF_ERROR", name, value[:400]) if isinstance(value, str) else SqlError(*value)
        return value

    def _read_file(self, name: str) -> Iterator[bytes]:
        kind, value = self._ask("open", name)
        if kind == RAISED:
            raise OSError(*value)
        return iter(self._next_part, b"")

    def _next_part(self) -> bytes:
        kind, value = self._ask("read")
        if kind == RAISED:
            raise OSError(*value)
        return bytes(value)
