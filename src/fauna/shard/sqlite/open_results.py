"""A transaction's queries and their open results."""

from __future__ import annotations

from fauna.result.packets import PacketForm
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Params
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.fastpath_stream import PacketStream, packet_stream
from fauna.shard.sqlite.reader_pool import AnyRows, StreamRows, run_inline, run_streamed
from fauna.shard.sqlite.settings import EngineSettings


class OpenResults:
    """The open results of a transaction. `streams` are those with an open cursor."""

    __slots__ = ("_settings", "streams", "watch")

    def __init__(self, settings: EngineSettings, watch: Watch | None) -> None:
        self._settings = settings
        self.watch = watch
        self.streams: list[StreamRows | PacketStream] = []

    def query(self, handle: Handle, sql: str, params: Params, *, inline: bool) -> AnyRows:
        """Run a query on that connection."""
        handle.guard.start(self.watch, inline=inline)
        settings = self._settings
        if inline:
            return run_inline(handle, sql, params, settings.inline_rows)
        rows = run_streamed(handle, sql, params, settings.prefetch_rows, self._finished)
        if isinstance(rows, StreamRows):
            self.streams.append(rows)
        return rows

    def stream(self, handle: Handle, sql: str, params: Params, form: PacketForm) -> PacketStream | None:
        """Run a query and stream its rows as packets. Return None, having done nothing, if this fast path does not apply."""
        handle.guard.start(self.watch, inline=False)
        stream = packet_stream(handle, sql, params, form, self._finished)
        if stream is not None:
            self.streams.append(stream)
        return stream

    def _finished(self, stream: StreamRows | PacketStream) -> None:
        if stream in self.streams:
            self.streams.remove(stream)

    def reads_from(self, handle: Handle) -> bool:
        return any(stream.reads_from(handle) for stream in self.streams)

    def read_ahead(self, handle: Handle, rows_max: int) -> None:
        """Read ahead in the results that use this connection."""
        for stream in tuple(self.streams):
            if isinstance(stream, StreamRows) and stream.reads_from(handle):
                stream.read_ahead(rows_max)

    def detach_from(self, handle: Handle) -> None:
        """Free one connection, by reading the remaining rows of its results into memory."""
        for stream in tuple(self.streams):
            if stream.reads_from(handle):
                stream.detach(self._settings.stream_buffer_rows_max)
                self._finished(stream)

    def detach(self, *, keep: bool = True) -> None:
        """Free the connections: read the remaining rows into memory or, without `keep`, discard them."""
        for stream in tuple(self.streams):
            stream.detach(self._settings.stream_buffer_rows_max if keep else 0)
        self.streams.clear()
