"""Delivery of result sets to the client, with flow control."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from fauna.result import Result
from fauna.session.charset import LONG_BYTES
from fauna.sqltypes import ResultColumn
from fauna.wire import replies
from fauna.wire.command_reply import CommandReply
from fauna.wire.protocol import SERVER_MORE_RESULTS_EXISTS
from fauna.wire.replies import Formats, ResultFormat
from fauna.wire.rows import RowStream


class RowSender:
    """The sender of result sets.

    Rows in memory are written at once. Others are fetched in batches in a worker thread, each after the client has read the
    previous one.
    """

    def __init__(self, reply: CommandReply, run: Callable[[Callable[..., Result]], None]) -> None:
        """Create the sender. `run` runs the rest of a procedure after one of its results."""
        self._reply = reply
        self._run = run

    def send(self, result: Result, columns: tuple[ResultColumn, ...], formats: Formats) -> None:
        reply = self._reply
        result_format, status = formats.of(columns), self._status(result)
        pieces, sequence = self._head(result, result_format, status)
        if result.ready and result_format.has_long_cells(result):
            result.ready = False
        if not result.ready:
            stream = reply.stream = RowStream(result, result_format, sequence, pieces)
            reply.work(stream.take, partial(self._deliver, stream))
            return
        try:
            sequence, done = replies.batch_in_memory(result, result_format, sequence, pieces)
        except Exception:
            result.close()
            raise
        if done:
            pieces.append(replies.eof(sequence, status, result.warnings, reply.deprecate_eof))
            reply.connection.write(b"".join(pieces))
            if result.then is not None:
                reply.following.append(partial(self._run, result.then))
            reply.end_result(sequence + 1)
            return
        reply.connection.write(b"".join(pieces))
        stream = reply.stream = RowStream(result, result_format, sequence, [])
        reply.when_writable(self._take, stream)

    def begun(self, result: Result, columns: tuple[ResultColumn, ...], formats: Formats) -> RowStream:
        """Start a stream and fetch its first batch for `proceed`. This runs in a worker thread."""
        result_format = formats.of(columns)
        head, sequence = self._head(result, result_format, self._status(result))
        stream = self._reply.stream = RowStream(result, result_format, sequence, head)
        stream.first = stream.take()
        return stream

    def proceed(self, stream: RowStream) -> None:
        first, stream.first = stream.first, b""
        self._deliver(stream, first)

    def _head(self, result: Result, result_format: ResultFormat, status: int) -> tuple[list[bytes], int]:
        """Return the packets before the rows, and the next sequence id."""
        reply = self._reply
        sequence = reply.sequence
        pieces = [result_format.head(sequence)]
        sequence += 1 + len(result_format.columns)
        if not reply.deprecate_eof:
            pieces.append(replies.eof(sequence, status, result.warnings, False))
            sequence += 1
        return pieces, sequence

    def _status(self, result: Result) -> int:
        reply = self._reply
        status = reply.session.status | result.status
        return status | SERVER_MORE_RESULTS_EXISTS if reply.following or result.then is not None else status

    def _take(self, stream: RowStream) -> None:
        if stream.result.ready:
            self._deliver(stream, stream.take())
        else:
            self._reply.work(stream.take, partial(self._deliver, stream))

    def _deliver(self, stream: RowStream, data: bytes) -> None:
        """Write a batch, followed by the end packet if it is the last."""
        reply = self._reply
        connection = reply.connection
        # Under compression each write is a packet, and some clients cannot assemble a row from more than two.
        if len(data) > LONG_BYTES * 2 and not connection.layers.compressed:
            connection.write(data[:LONG_BYTES])
            reply.when_writable(self._deliver_rest, stream, data, LONG_BYTES)
            return
        if not stream.done:
            connection.write(data)
            reply.when_writable(self._take, stream)
            return
        reply.stream = None
        result = stream.result
        if stream.problem is not None:
            if stream.started:
                connection.write(data)
                reply.sequence = stream.sequence
            result.close()
            raise stream.problem
        warnings = result.final_warnings()
        connection.write(data + replies.eof(stream.sequence, self._status(result), warnings, reply.deprecate_eof))
        if result.then is not None:
            reply.following.append(partial(self._run, result.then))
        reply.end_result(stream.sequence + 1)

    def _deliver_rest(self, stream: RowStream, data: bytes, position: int) -> None:
        """Write a long batch in pieces, letting other clients run between them."""
        end = position + LONG_BYTES
        if end < len(data):
            self._reply.connection.write(data[position:end])
            self._reply.when_writable(self._deliver_rest, stream, data, end)
        else:
            self._deliver(stream, data[position:])
