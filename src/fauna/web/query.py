"""POST /query: SQL with parameters in, JSON lines out, paced by the client.

Each request has its own session, which ends with the response. A transaction left open is rolled back, with an error.
"""

from __future__ import annotations

import asyncio
import base64
import binascii
import json
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from itertools import islice
from typing import Any, Final, Protocol

from fauna.changes.json_values import to_json
from fauna.errors import SqlError, error, unsupported
from fauna.link.stored_values import bind
from fauna.result import LocalInfile, Result
from fauna.scheduler.awaited_calls import AwaitedCalls
from fauna.scheduler.loop_driver import Workers
from fauna.session.client_info import ClientInfo
from fauna.session.statement import Params
from fauna.sqltypes import OWN_FORMS, ResultColumn, SqlType, Stored
from fauna.web.messages import Request, bad_request, error_object
from fauna.wire.backend import Prepared
from fauna.wire.protocol import SERVER_STATUS_IN_TRANS

BATCH_ROWS: Final = 500
BATCH_CHARACTERS: Final = 256 * 1024
QUICK_CHARACTERS_MAX: Final = 4096  # longest text that is prepared on the event loop
_KNOWN: Final = ("sql", "params", "database")
_SURROGATE: Final = re.compile(r"[\ud800-\udfff]")
_FORM: Final = 'the body must be JSON: {"sql": "SELECT ?", "params": [1], "database": "shop"}'


class Session(Protocol):
    """The part of `wire.backend.Session` that queries use."""

    def use(self, database: str) -> None: ...
    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile: ...
    def prepare(self, text: str) -> Prepared: ...
    def execute_prepared(self, statement_id: int, params: Params, *, inline: bool) -> Result | LocalInfile: ...
    def timed(self, errno: int) -> None: ...
    def interrupt(self) -> None: ...
    def close(self) -> None: ...


@dataclass(frozen=True, slots=True)
class Query:
    sql: str
    params: Params
    database: str | None


class Queries:
    """The handler of POST /query.

    open_session   opens a session, as for a client of the MySQL port
    connection_id  returns an id that no other session has
    """

    def __init__(self, open_session: Callable[[ClientInfo], Session], connection_id: Callable[[], int], workers: Workers) -> None:
        self._open_session = open_session
        self._connection_id = connection_id
        self._workers = workers

    async def serve(self, user: str, request: Request) -> None:
        """Stream results until the last row or a disconnect. Raise HttpError or SqlError for a failure before the first row."""
        query = await asyncio.to_thread(read_query, request) if len(request.content) > BATCH_CHARACTERS else read_query(request)
        ended = request.ending
        client = ClientInfo(
            self._connection_id(), user, request.peer_host, None, local_infile=True, attributes={"_client_name": "https"},
            disconnect=partial(self._workers.post, ended.set), tls_version="TLS",
            tls_cipher=request.tls_cipher, tls_certificate=request.tls_certificate,
        )  # fmt: skip
        session = self._open_session(client)
        calls = AwaitedCalls(self._workers, session.interrupt, session.close)
        going = asyncio.ensure_future(ended.wait())
        going.add_done_callback(lambda _: calls.leave())
        try:
            await self._run(session, calls, query, request)
        except asyncio.CancelledError:
            if not ended.is_set():
                raise
        finally:
            going.cancel()
            calls.leave()

    async def _run(self, session: Session, calls: AwaitedCalls, query: Query, request: Request) -> None:
        if query.database is not None:
            await calls.value(partial(session.use, query.database), quick=True)
        result = await calls.result(await _execution(session, calls, query))
        begun = False
        try:
            while True:
                if isinstance(result, LocalInfile):
                    raise unsupported("LOAD DATA LOCAL over HTTPS")
                if result.columns is None and result.then is None and result.status & SERVER_STATUS_IN_TRANS:
                    raise error(
                        "UNKNOWN_ERROR", "The statement left a transaction open, which was rolled back; end it with COMMIT"
                    )
                lines = _Lines(result)
                data = await calls.value(lines.next)
                if not begun:
                    await request.begin("application/x-ndjson")
                    begun = True
                while data:
                    await request.write(data)
                    data = b"" if lines.ended else await calls.value(lines.next)
                if result.then is None:
                    return
                result = await calls.result(result.then)
        except SqlError as problem:
            session.timed(problem.errno)
            if not begun:
                raise
            await request.write(json.dumps(error_object(problem), ensure_ascii=False).encode() + b"\n")


async def _execution(session: Session, calls: AwaitedCalls, query: Query) -> Callable[..., Result | LocalInfile]:
    if not query.params:
        return partial(session.execute, query.sql)
    prepared = await calls.value(partial(session.prepare, query.sql), quick=len(query.sql) < QUICK_CHARACTERS_MAX)
    if prepared.param_count != len(query.params):
        raise error("WRONG_ARGUMENTS", "EXECUTE")
    return partial(session.execute_prepared, prepared.statement_id, query.params)


class _Lines:
    """An encoder of one result as JSON lines: the columns, the rows and the outcome. `next` is called in worker threads.

    ended  the last line has been returned
    """

    def __init__(self, result: Result) -> None:
        self.ended = False
        self._result = result
        self._rows = 0
        self._converts = [_convert(column) for column in result.columns or ()]
        self._has_documents = _document in self._converts
        self._head = _line({"columns": [_described(column) for column in result.columns]}) if result.columns is not None else ""

    def next(self) -> bytes:
        """Return the next batch. An error in a row is reported after the rows before it."""
        result = self._result
        lines, size, count, full = [self._head], 0, 0, False
        self._head = ""
        for row in islice(result.rows, BATCH_ROWS) if result.columns is not None else ():
            values = [None if value is None else convert(value) for value, convert in zip(row, self._converts, strict=True)]
            lines.append(_line_with_documents(values) if self._has_documents else _line(values))
            count += 1
            size += len(lines[-1])
            if size > BATCH_CHARACTERS:
                full = True
                break
        self._rows += count
        if count < BATCH_ROWS and not full:
            self.ended = True
            lines.append(_line({"done": self._summary()}))
        return "".join(lines).encode("utf-8", "replace")

    def _summary(self) -> dict[str, object]:
        result = self._result
        if result.columns is not None:
            return {"rows": self._rows, "warnings": result.final_warnings(), "more": result.then is not None}
        return {
            "affected_rows": result.affected_rows, "insert_id": result.insert_id, "warnings": result.warnings,
            "info": result.info, "more": result.then is not None,
        }  # fmt: skip


def _line(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")) + "\n"


def _described(column: ResultColumn) -> dict[str, str]:
    form = "" if column.form in OWN_FORMS else column.form
    return {"name": column.name, "type": form or column.sql_type.kind.name.lower()}


def _convert(column: ResultColumn) -> Callable[[Any], Any]:
    return _document if column.form == "json" else to_json(column.sql_type)


class _Document(str):
    """JSON text that goes into a line as it is, so that its numbers keep their digits."""

    __slots__ = ()


_SPACE_OR_STRING: Final = re.compile(r'\s+|("(?:[^"\\]++|\\.)*+")')


def _document(value: Any) -> Any:
    """Return a JSON column's value for embedding, without white space between tokens; invalid JSON becomes a string."""
    try:
        json.loads(value, parse_int=str, parse_float=str, parse_constant=_no_constant)
    except ValueError, RecursionError:
        return str(value)
    return _Document(_SPACE_OR_STRING.sub(r"\1", value))


def _line_with_documents(values: list[Any]) -> str:
    return "[" + ",".join(value if isinstance(value, _Document) else _line(value)[:-1] for value in values) + "]\n"


# ── the request ──────────────────────────────────────────────────────────────────────────────────────────────────


def read_query(request: Request) -> Query:
    """Parse the request body; raise HttpError 400 if it is invalid."""
    if request.parameters:
        raise bad_request(f"/query takes no URL parameters; {_FORM}")
    try:
        asked = json.loads(request.content, parse_float=Decimal, parse_constant=_no_constant)
    except ValueError, RecursionError:
        raise bad_request(_FORM) from None
    if not isinstance(asked, dict) or not isinstance(asked.get("sql"), str):
        raise bad_request(_FORM)
    unknown = sorted(asked.keys() - set(_KNOWN))
    if unknown:
        raise bad_request(f"unknown field {json.dumps(unknown[0])}; valid fields are {', '.join(_KNOWN)}")
    database, params = asked.get("database"), asked.get("params") or []
    if not isinstance(database, str | None) or not isinstance(params, list):
        raise bad_request(_FORM)
    if any(isinstance(text, str) and _SURROGATE.search(text) for text in (asked["sql"], database, *params)):
        raise bad_request('a string has an unpaired UTF-16 surrogate; send bytes as {"base64": "…"}')
    return Query(asked["sql"], list(_bound(params)), database)


def _no_constant(name: str) -> Any:
    raise ValueError(name)


def _bound(params: Sequence[Any]) -> Iterator[tuple[SqlType, Stored]]:
    for number, value in enumerate(params, 1):
        if isinstance(value, dict) and value.keys() == {"base64"} and isinstance(value["base64"], str):
            try:
                value = base64.b64decode(value["base64"], validate=True)
            except binascii.Error:
                raise bad_request(f"parameter {number} is not base64") from None
        elif isinstance(value, (dict, list)):
            raise bad_request(f'parameter {number} must be null, true, false, a number, a string or {{"base64": "…"}}')
        yield bind(value)
