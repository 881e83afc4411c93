"""The text protocol: COM_QUERY, with one statement or with several."""

from __future__ import annotations

from functools import partial

from fauna.errors import unsupported
from fauna.parser.long_literals import extract_long_literals
from fauna.parser.multi_statements import must_split_again, offset_after, split_statements
from fauna.result import Result
from fauna.session.charset import LONG_BYTES
from fauna.session.status.global_counters import Counters
from fauna.session.status.session_counters import ASKED
from fauna.sqltypes import MustMove, MustWait
from fauna.wire.client_charsets import ClientCharsets
from fauna.wire.command_reply import CommandReply
from fauna.wire.execution import Execution
from fauna.wire.offload_reads import ReadOffloader


class TextStatements:
    """The COM_QUERY handler of one client. `multi_statements` allows several statements in one text."""

    def __init__(
        self,
        reply: CommandReply,
        charsets: ClientCharsets,
        execution: Execution,
        counters: Counters,
        offloaded: ReadOffloader,
        *,
        multi_statements: bool,
    ) -> None:
        self.multi_statements = multi_statements
        self._reply = reply
        self._session = reply.session
        self._charsets = charsets
        self._execution = execution
        self._counters = counters
        self._status_counters = reply.session.status_counters
        self._offloaded = offloaded

    def com_query(self, payload: bytes, is_counted: bool = False) -> None:
        """Handle COM_QUERY.  is_counted: a query node has already counted it.

        https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_query.html
        """
        if not is_counted:
            self._counters.questions += 1
            self._status_counters.counts[ASKED] += 1
        charsets, execution = self._charsets, self._execution
        execution.formats = charsets.text
        execution.cursor_for = None
        if len(payload) > LONG_BYTES:
            self._reply.work(partial(self._read_long, payload), partial(self._run_texts, payload))
            return
        if charsets.client_utf8:
            try:
                text = payload[1:].decode()
            except UnicodeDecodeError:
                text = payload[1:].decode("utf-8", "surrogateescape")
        else:
            text = charsets.client.decode(payload[1:])
        whole = text
        if self.multi_statements and ";" in text:
            texts = self._session.split(text)
            if len(texts) > 1:
                self._run_texts(payload, texts)
                return
            if texts:
                text = texts[0]
        self._answer(text, whole)

    def _answer(self, text: str, whole: str) -> None:
        """Run the only statement of a command, whose text is `whole`."""
        execution, reply = self._execution, self._reply
        try:
            answer = self._session.answer(text, True, execution if reply.sequence == 1 else None)
        except MustMove:
            execution.move(partial(self._session.execute, text))
        except MustWait as wait:
            reply.wait_for(wait.ticket, self._answer, text, whole)
        else:
            if type(answer) is not bytes:
                execution.send_result(answer)  # type: ignore[arg-type]
                return
            reply.connection.write(answer)
            if execution.repeatable is not None:
                self._offloaded.queried(whole, execution.take_repeatable())
            if not reply.incoming.idle:
                reply.end()

    def send_result(self, result: Result, *, binary: bool) -> None:
        """Send the result of a statement that has run elsewhere.  binary: in the protocol of prepared statements."""
        execution = self._execution
        execution.formats, execution.cursor_for = self._charsets.binary if binary else self._charsets.text, None
        execution.send_result(result)

    def _read_long(self, payload: bytes) -> list[str]:
        """Decode and split a long text. This runs in a worker thread."""
        text = self._session.read(payload, 1, self._charsets.client)
        return self._session.split(text) if self.multi_statements and ";" in text else [text]

    def _run_texts(self, payload: bytes, texts: list[str]) -> None:
        """Run the first statement now, and each of the others after the previous result."""
        later = partial(self._run_later, payload, {self._charsets.client.name: texts}, self._session.lexer_flags())
        self._reply.following = [partial(later, at) for at in range(len(texts) - 1, 0, -1)]
        self.run(texts[0])

    def _run_later(self, payload: bytes, decoded: dict[str, list[str]], flags: int, at: int) -> None:
        """Run a further statement, with the character sets and the sql_mode that the earlier ones have chosen.

        decoded: the payload's statements, by character set.  flags: the lexer flags under which they were split."""
        self._charsets.refresh()
        charset, self._execution.formats = self._charsets.client, self._charsets.text

        def read() -> list[str]:
            return split_statements(extract_long_literals(payload, 1, flags, charset), flags)

        def keep(texts: list[str]) -> None:
            if len(texts) != len(next(iter(decoded.values()))):
                raise unsupported(
                    "a SET that changes where the following statements in the same request end; send the SET on its own"
                )
            decoded[charset.name] = texts
            self._run_later(payload, decoded, flags, at)

        def read_rest() -> tuple[bytes, list[str]]:
            text = charset.decode(payload[1:])
            rest = payload[:1] + payload.split(b";", text.count(";", 0, offset_after(text, at, flags)))[-1]
            return rest, self._read_long(rest)

        if charset.name not in decoded:
            self._reply.work(read, keep)
        elif must_split_again(decoded[charset.name][at], flags, self._session.lexer_flags()):
            self._reply.work(read_rest, lambda found: self._run_texts(*found))
        else:
            self.run(decoded[charset.name][at])

    def run(self, text: str) -> None:
        execution = self._execution
        if type(text) is not str or len(text) > LONG_BYTES:
            execution.move(partial(self._session.execute, text))
        else:
            execution.run(partial(self._session.execute, text))
