"""Tracking of the SELECTs of one client that a worker thread may serve.

These are the ones that C has recently served on the event loop, outside any transaction and without a warning.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from fauna.metrics.engine_counters import StatementStats
from fauna.result.offload import OffloadedCounts, OffloadedRead, ReadOffload
from fauna.result.packets import PacketForm, PacketQuery
from fauna.session.statement import Batch
from fauna.sqltypes import ResultColumn
from fauna.wire import replies
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.native_format import argument_codes, template_codes
from fauna.wire.prepared_statement import PreparedStatement

OFFLOADED_MAX: Final = 32
"""The maximum number of offloaded prepared statements, and likewise of text digests."""
TEXT_CHARACTERS_MAX: Final = 4096
_Found = tuple[object, OffloadedRead]


class ReadOffloader:
    """The tracker of a client's fast-path SELECTs, which offloads the socket after a long enough streak."""

    def __init__(self, reply: CommandReply, charsets: ClientCharsets) -> None:
        self._reply = reply
        self._session = reply.session
        self._charsets = charsets
        self._prepared: dict[int, tuple[PreparedStatement, bytes, tuple[ResultColumn, ...]]] = {}
        self._texts: dict[int, tuple[str, tuple[ResultColumn, ...]]] = {}  # one per plan, identified by its column tuple

    def executed(self, statement: PreparedStatement, columns: tuple[ResultColumn, ...]) -> None:
        if len(self._prepared) >= OFFLOADED_MAX and statement.statement_id not in self._prepared:
            self._prepared.clear()
        self._prepared[statement.statement_id] = statement, statement.types, columns
        self._offload_if_earned()

    def queried(self, text: str, columns: tuple[ResultColumn, ...]) -> None:
        if len(text) <= TEXT_CHARACTERS_MAX:
            if len(self._texts) >= OFFLOADED_MAX and id(columns) not in self._texts:
                self._texts.clear()
            self._texts[id(columns)] = text, columns
            self._offload_if_earned()

    def closed(self, statement_id: int) -> None:
        self._prepared.pop(statement_id, None)

    def _offload_if_earned(self) -> None:
        offloader, session = self._reply.connection.offloader, self._session
        if offloader.streak_reached():
            found = [self._of_prepared(*each) for each in self._prepared.values()]
            found += [self._of_text(text, columns) for text, columns in self._texts.values()]
            offloader.offload_socket(partial(session.offload_socket, [each for each in found if each is not None]), self._count)

    def _count(self, offload: ReadOffload) -> int:
        statements, prepared, rows = offload.take_count()
        if statements:
            all_stats = [(StatementStats(*stats), times) for times, *stats in offload.take_all_stats() if times]
            batches = [Batch(text, durations) for text, durations in offload.take_durations()]
            self._session.count_offloaded(OffloadedCounts(statements, prepared), rows, all_stats, batches)
        return statements

    def _of_prepared(self, statement: PreparedStatement, types: bytes, columns: tuple[ResultColumn, ...]) -> _Found | None:
        client, formats = self._charsets.client, self._charsets.binary.of(columns)
        codes, format = argument_codes(types, client), formats.native()
        if codes is None or types != statement.types or not statement.is_plain(client):
            return None
        query = PacketQuery(types, codes, PacketForm(format, self._reply.first_row(1, len(columns))))
        plan = self._session.prepared_read(statement.statement_id, columns, query)
        return None if plan is None else (plan, self._offloaded(statement.statement_id, b"", query, formats.head(1)))

    def _of_text(self, text: str, columns: tuple[ResultColumn, ...]) -> _Found | None:
        formats = self._charsets.text.of(columns)
        format = formats.native()
        if not (self._charsets.client_utf8 or text.isascii()):
            return None
        query = PacketQuery(b"", b"", PacketForm(format, self._reply.first_row(1, len(columns))))
        found = self._session.text_read(text, columns, query)
        codes = template_codes(found[1], self._charsets.client) if found is not None else None
        if found is None or codes is None:
            return None
        query.codes = codes
        return found[0], self._offloaded(0, found[1].encode("utf-8", "surrogateescape"), query, formats.head(1))

    def _offloaded(self, statement_id: int, template: bytes, query: PacketQuery, head: bytes) -> OffloadedRead:
        status, deprecate_eof = self._session.status, self._reply.deprecate_eof
        between = b"" if deprecate_eof else replies.eof(query.form.sequence - 1, status, 0, False)
        return OffloadedRead(statement_id, template, query, head + between, replies.eof(0, status, 0, deprecate_eof))
