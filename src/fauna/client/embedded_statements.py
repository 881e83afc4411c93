"""Statement execution for embedded connections, with conversion from and to Python values."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.values import text_of
from fauna.errors import SqlError
from fauna.link.exceptions import error_of, from_sql_error
from fauna.link.interface import Answer, Column, Guard, Shape
from fauna.link.placeholders import arrange, statement_of
from fauna.link.stored_values import TYPE_CODES, Decode, bind_all, decoder
from fauna.link.value_types import ValueType, value_type
from fauna.parser.lexer import NO_BACKSLASH_ESCAPES
from fauna.result import OUT_PARAMETERS, LocalInfile, Result
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.fastpath.embedded_select import CachedSelect, cached_select, select_again
from fauna.session.session import Session
from fauna.sqltypes import BYTES, MustWait, ResultColumn, Row

if TYPE_CHECKING:
    from fauna.parser.multi_statements import Script

SHAPES_MAX: Final = 1024
SELECTS_MAX: Final = 256

_Read = Callable[[Result, bool, Iterator[Answer] | None], Answer]


class _Decoding(NamedTuple):
    """The decoder for a plan's tuple of result columns.  It is cached by the tuple's id, which it keeps from being reused."""

    columns: tuple[ResultColumn, ...]
    shape: Shape
    decode: Decode | None


class EmbeddedStatements:
    """The statement runner of one embedded session. `end_stream` closes the open streamed result, if any."""

    def __init__(self, session: Session, *, read_file: Callable[[str], Iterator[bytes]] | None, multi_statements: bool) -> None:
        self._session = session
        self._guard = Guard()
        self._decodings: BoundedCache[int, _Decoding] = BoundedCache(SHAPES_MAX)
        self._selects: BoundedCache[str, tuple[CachedSelect, _Decoding]] = BoundedCache(SELECTS_MAX)  # by statement text
        self._read_file = read_file  # None refuses LOAD DATA LOCAL
        self._multi_statements = multi_statements
        self._calls = BlockingCalls()
        self.end_stream: Callable[[], None] = _nothing

    @property
    def is_streaming(self) -> bool:
        return self._guard.streaming

    def run(self, sql: str, params: Any, stream: bool, as_text: bool) -> Answer:
        """Implement `Link.run`."""
        session = self._session
        guard = self._guard
        guard.enter()
        try:
            kept = self._selects.get(sql) if type(params) in (tuple, list) and not (stream or as_text) else None
            if kept is not None and (rows := select_again(session, kept[0], params)) is not None:
                _, shape, decode = kept[1]
                listed: list[Any] = rows if decode is None else list(decode(rows))
                return Answer(shape, listed, len(rows), 0, session.diagnostics.context.warnings_count)
            texts: Script | None = None
            call: Callable[..., Result | LocalInfile]
            given: tuple[Any, ...]
            session.buffers_rows = not stream
            flags = (session.current_scope() if session.scope_is_old else session.scope).flags
            if params is None:
                if self._multi_statements and ";" in sql:
                    from fauna.parser.multi_statements import Script

                    texts = Script(sql, flags)
                    sql = texts.take(flags) if texts else sql
                call, given = session.execute, (sql,)
            else:
                text, values = arrange(statement_of(sql, escapes=not flags & NO_BACKSLASH_ESCAPES), params)
                try:
                    statement = session.prepared.anonymous(text)
                except SqlError as problem:
                    session.refused(text, problem)
                    raise
                bound = bind_all(values, session.variables.values["collation_connection"])
                call, given = session.run_prepared, (statement, bound)
            try:
                result = call(*given, inline=False)
            except MustWait as wait:
                result = self._calls.waited(wait.ticket, partial(call, *given, inline=False))
            if isinstance(result, LocalInfile):
                result = self._result(partial(self._load_file, result))
            elif result.durable is not None:
                result.durable.wait()
            if params is not None and values is params and result.columns is not None and not session.transactions.explicit:
                is_new = kept is None or kept[0].plan is not statement.last_plan
                if is_new and (cached := cached_select(session, statement, values, bound)) is not None:
                    self._selects.put(sql, (cached, self._decoding(cached.plan.columns)))
            if result.then is None and not texts:
                return self._text_answer(result, stream, None) if as_text else self._answer(result, stream, None)
            read = self._text_answer if as_text else self._answer
            following = self._following(result, texts, read)
            answer = read(result, stream, following)
            return answer if stream and answer.shape is not None else answer.followed_by(following)
        except SqlError as problem:
            raise from_sql_error(problem) from None
        finally:
            guard.leave()

    def _following(self, result: Result, texts: Script | None, read: _Read) -> Iterator[Answer]:
        """Run what follows `result`: the rest of its procedure, then the other statements of the text."""
        try:
            while True:
                if result.then is not None:
                    result = self._result(partial(result.then, inline=False))
                elif texts:
                    result = self.execute(texts.take(self._session.lexer_flags()))
                else:
                    return
                yield read(result, False, None)
        except SqlError as problem:
            raise from_sql_error(problem) from None

    def execute(self, sql: str) -> Result:
        """Run a text without parameters. It is normalized, so texts that differ only in literals share a plan."""
        return self._result(partial(self._session.execute, sql, inline=False))

    def _result(self, call: Callable[[], Result | LocalInfile]) -> Result:
        result = self._calls.result(call)
        while isinstance(result, LocalInfile):
            result = self._calls.result(partial(self._load_file, result))
        return result

    def _answer(self, result: Result, stream: bool, following: Iterator[Answer] | None) -> Answer:
        columns = result.columns
        if columns is None:
            return Answer(None, [], result.affected_rows, result.insert_id, result.warnings, result.info)
        decoding = self._decodings.get(id(columns)) or self._decoding(columns)
        decode = decoding.decode
        rows: Any = result.rows if decode is None else decode(result.rows)
        if stream:
            return self._streamed(result, decoding.shape, rows, following)
        listed = list(rows)
        warnings = result.warnings if result.ready else result.final_warnings()
        answer = Answer(decoding.shape, listed, len(listed), result.insert_id, warnings, result.info)
        answer.out = bool(result.status & OUT_PARAMETERS)
        return answer

    def _text_answer(self, result: Result, stream: bool, following: Iterator[Answer] | None) -> Answer:
        if result.columns is None:
            return self._answer(result, stream, following)
        shape = _shape(result.columns)
        printers = [text_of(column.sql_type) for column in result.columns]
        rows = _printed(result.rows, printers)
        if stream:
            return self._streamed(result, shape, rows, following)
        listed = list(rows)
        return Answer(shape, listed, len(listed), result.insert_id, result.final_warnings(), result.info)

    def _decoding(self, columns: tuple[ResultColumn, ...]) -> _Decoding:
        return self._decodings.put(id(columns), _Decoding(columns, _shape(columns), decoder(columns)))

    def _streamed(
        self, result: Result, shape: Shape, rows: Iterator[tuple[Any, ...]], following: Iterator[Answer] | None
    ) -> Answer:
        """Return a streamed result. Later results run once its rows are exhausted or closed, but not after an error."""
        self._guard.streaming = True

        def close() -> None:
            if self.end_stream is not close:  # once only: by now another stream may be open
                return
            try:
                result.close()
                answer.warnings = result.final_warnings()
                if following is not None:
                    answer.followed_by(following)
            finally:
                self.end_stream, self._guard.streaming = _nothing, False

        def fail() -> None:
            nonlocal following
            following = None

        self.end_stream = close
        reading = _reading(rows, close, fail)
        answer = Answer(shape, reading, result.affected_rows, result.insert_id, result.warnings, result.info, close)
        return answer

    def _load_file(self, request: LocalInfile) -> Result:
        if self._read_file is None:
            raise error_of(3948, "Loading local data is disabled; connect with local_infile=True to allow it", "42000")
        try:
            return request.load(self._read_file(request.filename))
        except OSError as problem:
            raise error_of(2, f"File '{request.filename}' cannot be read ({problem.strerror})") from None


def _nothing() -> None: ...


def _printed(rows: Iterator[Row], printers: list[Callable[[Any], Any]]) -> Iterator[tuple[Any, ...]]:
    """Yield the rows with each value formatted as the server prints it."""
    for row in rows:
        yield tuple([None if value is None else text(value) for value, text in zip(row, printers, strict=True)])


def _reading(rows: Iterator[tuple[Any, ...]], close: Callable[[], None], fail: Callable[[], None]) -> Iterator[tuple[Any, ...]]:
    """Yield `rows`, translating the session's errors. Call `close` at the end, preceded by `fail` after an error."""
    try:
        yield from rows
    except GeneratorExit:
        raise
    except BaseException as problem:
        fail()
        if isinstance(problem, SqlError):
            raise from_sql_error(problem) from None
        raise
    finally:
        close()


def _shape(columns: tuple[ResultColumn, ...]) -> Shape:
    return Shape.of(map(_description, columns), map(_value_type, columns))


def _value_type(column: ResultColumn) -> ValueType:
    sql_type = column.sql_type
    return value_type(
        TYPE_CODES[sql_type.kind], is_unsigned=sql_type.unsigned, is_binary=sql_type.kind in BYTES,
        precision=sql_type.length if column.schema else 0, scale=sql_type.scale,
    )  # fmt: skip


def _description(column: ResultColumn) -> Column:
    sql_type = column.sql_type
    return Column(
        column.name, TYPE_CODES[sql_type.kind], None, sql_type.length or None, sql_type.length or None, sql_type.scale,
        column.nullable,
    )  # fmt: skip
