"""A link to a server over the MySQL protocol.

PyMySQL does the connecting: handshake, TLS, authentication, packets.  It has no prepared statements (it pastes escaped
values into the text), so those are here, on its packet methods: a statement with parameters is prepared once per
connection and text, and its values travel in the binary protocol, apart from the text.  Statements without parameters
go as text.
"""

from __future__ import annotations

import contextlib
import re
import socket
import struct
from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final

import pymysql  # type: ignore[import-untyped]
from pymysql.constants import CLIENT, COMMAND, SERVER_STATUS  # type: ignore[import-untyped]
from pymysql.protocol import FieldDescriptorPacket, MysqlPacket  # type: ignore[import-untyped]

from fauna.link import hosts
from fauna.link.address import Address
from fauna.link.binary_protocol import BINARY_CHARSET, UNSIGNED_FLAG, Read, execute_payload, read_row, reader
from fauna.link.exceptions import Error, InterfaceError, OperationalError, ProgrammingError, error_of
from fauna.link.interface import Answer, Column, Guard, Shape
from fauna.link.invalidation import NEVER_COMMITS, first_keyword, keeps_prepared_valid, may_set_charset
from fauna.link.mysql_connection import MysqlConnection
from fauna.link.placeholders import arrange, statement_of
from fauna.link.session_record import SessionRecord
from fauna.link.surrogate_utf8 import ANY_BYTES
from fauna.link.value_types import ValueType, value_type

STATEMENTS_MAX: Final = 256  # prepared statements kept open per connection; the least used is closed first
_COM_RESET_CONNECTION: Final = 0x1F
_SECURE_TRANSPORT_REQUIRED: Final = 3159
_TOO_MANY_STATEMENTS: Final = 1461
_SERVER_LOST: Final = 2013
_STATE_LOST: Final = 1927
_TRY_ANOTHER: Final = frozenset({1040, 1053, 1429, 2002, 2003, 2006, 2013})  # the host is down or busy
_OPENS_TRANSACTION: Final = re.compile(r"\s*(?:BEGIN|(?:START|SET)\s+TRANSACTION[\w\s,]*)", re.IGNORECASE)
_UNREADABLE: Final = 2027
_PLUGIN_FAILED: Final = 2061
# The authentication methods that reveal the password.
_CLEARTEXT: Final = ("mysql_clear_password", "dialog", "mysql_old_password")
_SPEAK_UTF8: Final = "SET character_set_client = utf8mb4, character_set_results = utf8mb4"
_PS_OUT_PARAMS: Final = 0x1000  # SERVER_PS_OUT_PARAMS: the row holds a procedure's OUT and INOUT parameters


@dataclass(frozen=True, slots=True)
class _Form:
    """The cached row description and readers for a set of binary column definitions."""

    definitions: bytes
    shape: Shape
    readers: tuple[Read, ...]


@dataclass(slots=True)
class _Prepared:
    statement_id: int
    param_count: int
    keeps_prepared_valid: bool
    form: _Form | None = None  # of the first result, as last received


class ServerLink:
    """A connection to a server."""

    def __init__(self, address: Address) -> None:
        self._address = address
        self._guard = Guard()
        self._prepared: OrderedDict[str, _Prepared] = OrderedDict()
        self._outdated = False  # a statement may have invalidated the prepared statements
        self._connection: Any = None
        self._decoders: dict[int, Any] = {}
        self._record = SessionRecord()  # kept only if there are several hosts
        self._begin()

    def _begin(self) -> None:
        """Open a new connection and reset the per-connection state."""
        self._connection = _connect(self._address)
        self._decoders = self._connection.decoders
        self._prepared.clear()
        self._choose_reads()

    def _choose_reads(self) -> None:
        if self._address.read != "primary":
            try:
                self._connection.query(f"SET read_from = '{self._address.read}'")
            except pymysql.err.Error as problem:
                raise _translated(problem) from None

    def _reconnect_if_lost(self) -> None:
        """Reconnect to another host if the current one is gone, and repeat the session's settings there."""
        if not self._address.others or self._connection.open:
            return
        commits = self._commits
        self._begin()
        try:
            for sql, params in self._record.settings:
                self._run(sql, params)
            self._connection.autocommit(commits)
        except BaseException:
            self._connection.drop()  # no statement may run with only some of the settings
            self._connection.server_status = SERVER_STATUS.SERVER_STATUS_AUTOCOMMIT * commits
            raise
        self._record.restart()

    # ── one statement ──────────────────────────────────────────────────────────────────────────────────────────

    def run(self, sql: str, params: Any = None, *, stream: bool = False, as_text: bool = False) -> Answer:
        if self._connection is None:
            raise InterfaceError(0, "the connection is closed")
        with self._guard:
            held = succeeded = False
            insert_id = 0
            try:
                self._reconnect_if_lost()
                if lost := self._record.lost_result(sql):
                    raise error_of(_STATE_LOST, f"the value of {lost} was lost with the connection to the previous host", "70100")
                held = self.in_transaction or not self._commits
                answer = self._run(sql, params, stream, as_text)
                succeeded, insert_id = True, answer.insert_id
                return answer
            except pymysql.err.Error as problem:
                raise self._lost(_translated(problem), sql, held=held) from None
            except UnicodeDecodeError as problem:  # in the middle of a result, whose rest is still unread
                self._connection.drop()
                raise error_of(_UNREADABLE, f"the server's reply is not valid UTF-8: {problem}", "HY000") from None
            finally:
                if self._address.others and self.open:
                    is_script = self._is_script(sql.rstrip("; \n"))
                    self._record.note(
                        sql,
                        params,
                        is_script=is_script,
                        succeeded=succeeded,
                        in_transaction=self.in_transaction,
                        insert_id=insert_id,
                    )

    def _run(self, sql: str, params: Any, stream: bool = False, as_text: bool = False) -> Answer:
        if params is None:
            return self._run_text(sql, stream, as_text)
        escapes = not self._connection.server_status & SERVER_STATUS.SERVER_STATUS_NO_BACKSLASH_ESCAPES
        text, values = arrange(statement_of(sql, escapes=escapes), params)
        if not values:
            return self._run_text(text, stream, as_text)
        return self._run_prepared(text, values, stream)

    def _lost(self, problem: Exception, sql: str, *, held: bool) -> Exception:
        """Mark a lost connection's error as retryable on another host, unless a commit or session state may have been lost.

        `held` means that the statement did not commit by itself.
        """
        if isinstance(problem, OperationalError) and problem.errno in (2006, _SERVER_LOST) and self._address.others:
            is_undone = first_keyword(sql) in NEVER_COMMITS if held else _OPENS_TRANSACTION.fullmatch(sql) is not None
            is_undone = is_undone and not self._is_script(sql)
            problem.retryable = is_undone and self._record.is_complete
            if not is_undone:
                problem.message += "; the last statement may or may not have been executed"
            if not self._record.is_complete:
                problem.message += "; the session's temporary tables, locks and computed variables are lost"
        return problem

    def run_bytes(self, sql: bytes, *, stream: bool = False, as_text: bool = False) -> Answer:
        if self._connection is None:
            raise InterfaceError(0, "the connection is closed")
        with self._guard:
            self._connection.encoding = ANY_BYTES  # results may come in any character set, too
            try:
                return self._run_text(sql, stream, as_text)
            except pymysql.err.Error as problem:
                raise _translated(problem) from None

    def raw_rows(self, sql: str, *, stored: bool = False) -> Iterator[list[bytes | None]]:
        """Yield the rows of a query undecoded; with `stored`, texts are in their columns' character sets instead of UTF-8.

        The link can only be closed if they are not read to the end."""
        if stored:
            self._set_results("binary")
        try:
            packets = self._packets(COMMAND.COM_QUERY, _bytes(sql))
            columns = range(next(packets).read_length_encoded_integer())
            while columns and not next(packets).is_eof_packet():
                pass
            while columns and not (packet := next(packets)).is_eof_packet():
                yield [packet.read_length_coded_string() for _ in columns]
        except Error:
            if stored and self.open:
                self._set_results("utf8mb4")
            raise
        if stored:
            self._set_results("utf8mb4")

    def _set_results(self, charset: str) -> None:
        next(self._packets(COMMAND.COM_QUERY, f"SET character_set_results = {charset}".encode()))

    def replies(self, command: int, payload: bytes) -> Iterator[list[bytes]]:
        """Send a command whose replies never end, such as a binlog request, and yield them without their status byte.

        Each list has those that have arrived together."""
        for packet in self._packets(command, payload):
            if packet.is_eof_packet():
                raise OperationalError(_SERVER_LOST, "the server has ended the stream", "08S01")
            yield [packet.get_all_data()[1:]]
            while self._connection is not None and (found := self._connection.buffered_payloads()):
                yield found

    def _packets(self, command: int, payload: bytes) -> Iterator[Any]:
        connection = self._connection
        if connection is None:
            raise InterfaceError(0, "the connection is closed")
        try:
            connection.send_command(command, payload)
            while True:
                yield connection.read_packet()
        except pymysql.err.Error as problem:
            raise _translated(problem) from None

    def text_rules(self) -> tuple[str, bool]:
        rows = self.run("SELECT @@character_set_client, @@sql_mode").rows
        charset, sql_mode = next(iter(rows))
        return str(charset), "NO_BACKSLASH_ESCAPES" not in str(sql_mode)

    def _run_text(self, sql: str | bytes, stream: bool, as_text: bool) -> Answer:
        connection = self._connection
        connection.decoders = {} if as_text else self._decoders
        if self._prepared and not (isinstance(sql, str) and self._keeps_meanings(sql)):
            self._outdated = True
        connection.query(sql, unbuffered=stream)
        result = connection.result
        if stream and result.description is not None:
            return self._streamed(
                _shape_of(result), lambda: connection.next_row(result), self._text_results(), lambda: self.warnings
            )
        answer = _text_answer(result).followed_by(self._text_results())
        if isinstance(sql, str) and may_set_charset(sql):
            connection.query(_SPEAK_UTF8)  # the caller may choose the character set of literals, but not that of the transport
        return answer

    def _text_results(self) -> Iterator[Answer]:
        """Yield the remaining results of the last text statement."""
        connection = self._connection
        while connection.result is not None and connection.result.has_next:
            try:
                connection.next_result()
            except pymysql.err.Error as problem:
                raise _translated(problem) from None
            yield _text_answer(connection.result)

    def _keeps_meanings(self, sql: str) -> bool:
        """Return whether the statements prepared before `sql` keep their meaning after it."""
        return keeps_prepared_valid(sql) and not self._is_script(sql)

    def _is_script(self, sql: str) -> bool:
        """Return whether `sql` may hold several statements."""
        return self._address.multi_statements and ";" in sql

    # ── prepared statements ────────────────────────────────────────────────────────────────────────────────────

    def _run_prepared(self, text: str, values: Any, stream: bool) -> Answer:
        prepared = self._statement(text)
        if prepared.param_count != len(values):
            # The server counts the placeholders differently: refuse the statement rather than bind it wrongly.
            raise ProgrammingError(
                0, f"the server found {prepared.param_count} placeholders, but {len(values)} values were given"
            )
        if not prepared.keeps_prepared_valid:
            self._outdated = True
        connection = self._connection
        connection.send_command(COMMAND.COM_STMT_EXECUTE, execute_payload(prepared.statement_id, values))
        # May be left over from a statement that ended in an error
        connection.server_status &= ~SERVER_STATUS.SERVER_MORE_RESULTS_EXISTS
        packet = connection.read_packet()
        if packet.is_ok_packet() or packet.is_load_local_packet():
            answer = self._ok_answer(packet)
            return answer.followed_by(self._binary_results()) if self._more else answer
        form = prepared.form = self._read_form(packet, prepared.form)
        if stream:
            return self._streamed(form.shape, self._binary_rows(form).__next__, self._binary_results(), lambda: self._warnings)
        answer = self._rows_answer(form)
        return answer.followed_by(self._binary_results()) if self._more else answer

    @property
    def _more(self) -> bool:
        return bool(self._connection.server_status & SERVER_STATUS.SERVER_MORE_RESULTS_EXISTS)

    def _binary_results(self) -> Iterator[Answer]:
        """Yield the remaining results of the last prepared statement."""
        while self._more:
            try:
                packet = self._connection.read_packet()
                answer = self._ok_answer(packet) if packet.is_ok_packet() else self._rows_answer(self._read_form(packet, None))
            except pymysql.err.Error as problem:
                raise _translated(problem) from None
            yield answer

    def _rows_answer(self, form: _Form) -> Answer:
        rows = list(self._binary_rows(form))
        out = bool(self._connection.server_status & _PS_OUT_PARAMS)
        return Answer(form.shape, rows, len(rows), 0, self._warnings, out=out)

    def _ok_answer(self, packet: Any) -> Answer:
        result = self._connection.result_of(packet)
        return Answer(None, [], result.affected_rows or 0, result.insert_id or 0, result.warning_count, _text(result.message))

    def _statement(self, text: str) -> _Prepared:
        if self._outdated:
            while self._prepared:
                self._close_statement()
            self._outdated = False
        found = self._prepared.get(text)
        if found is not None:
            self._prepared.move_to_end(text)
            return found
        if len(self._prepared) >= STATEMENTS_MAX:
            self._close_statement()
        try:
            made = self._prepare(text)
        except pymysql.MySQLError as problem:
            if problem.args[:1] != (_TOO_MANY_STATEMENTS,) or not self._prepared:
                raise
            self._outdated = True  # closing the cached statements also makes room for the server's other clients
            return self._statement(text)
        self._prepared[text] = made
        return made

    def _close_statement(self) -> None:
        """Close the least recently used prepared statement."""
        _, oldest = self._prepared.popitem(last=False)
        self._connection.send_command(COMMAND.COM_STMT_CLOSE, struct.pack("<I", oldest.statement_id))

    def _prepare(self, text: str) -> _Prepared:
        connection = self._connection
        connection.send_command(COMMAND.COM_STMT_PREPARE, text.encode("utf-8", "surrogateescape"))
        data = connection.read_packet().get_all_data()
        statement_id, columns, params = struct.unpack_from("<IHH", data, 1)
        for count in (params, columns):
            for _ in range(count + 1 if count else 0):  # the definitions, and the EOF packet after them
                connection.read_packet()
        return _Prepared(statement_id, params, self._keeps_meanings(text))

    def _read_form(self, packet: Any, known: _Form | None) -> _Form:
        """Read the column definitions that begin with `packet`; return `known` if they are unchanged."""
        connection = self._connection
        packets = [connection.read_packet() for _ in range(packet.read_length_encoded_integer())]
        connection.read_packet()  # EOF
        definitions = b"".join(packet.get_all_data() for packet in packets)
        if known is not None and known.definitions == definitions:
            return known
        fields = [FieldDescriptorPacket(packet.get_all_data(), "utf8") for packet in packets]
        shape = Shape.of([Column(*field.description()) for field in fields], map(_value_type, fields))
        return _Form(definitions, shape, tuple(reader(f.type_code, f.flags, f.charsetnr, f.scale) for f in fields))

    def _binary_rows(self, form: _Form) -> Iterator[tuple[Any, ...]]:
        read_packet: Callable[[], MysqlPacket] = self._connection.read_packet
        readers = form.readers
        while True:
            packet = read_packet()
            data = packet.get_all_data()
            if data[0] == 0xFE and len(data) < 9:
                self._warnings, self._connection.server_status = struct.unpack_from("<HH", data, 1)
                return
            yield read_row(data, readers)

    _warnings = 0  # of the last statement whose rows were read to the end

    # ── streams ────────────────────────────────────────────────────────────────────────────────────────────────

    def _streamed(
        self, shape: Shape, read: Callable[[], tuple[Any, ...] | None], following: Iterator[Answer], warnings: Callable[[], int]
    ) -> Answer:
        self._guard.streaming = True

        def close() -> None:
            while self.open and next(rows, None) is not None:
                pass

        def ended() -> None:
            answer.warnings = warnings()
            answer.followed_by(following)

        answer = Answer(shape, [], 0, 0, 0, close=close)
        answer.rows = rows = self._reading(read, ended)
        return answer

    def _reading(self, read: Callable[[], tuple[Any, ...] | None], proceed: Callable[[], object]) -> Iterator[tuple[Any, ...]]:
        row: tuple[Any, ...] | None = ()
        try:
            while self._connection is not None and (row := _next(read)) is not None:
                yield row
            if row is not None:
                raise InterfaceError(0, "the connection is closed")
        finally:
            # Closed early: drain the rest of the result before anything else can be sent.
            while row is not None and self.open:
                row = _next(read)
            if self.open:
                proceed()
            self._guard.streaming = False

    # ── the connection ─────────────────────────────────────────────────────────────────────────────────────────

    @property
    def status(self) -> int:
        """Return the status flags of the server's last reply."""
        return int(self._connection.server_status)

    @property
    def _commits(self) -> bool:
        """Return whether autocommit is on."""
        return bool(self._connection.server_status & SERVER_STATUS.SERVER_STATUS_AUTOCOMMIT)

    @property
    def in_transaction(self) -> bool:
        connection = self._connection
        return connection is not None and bool(connection.server_status & SERVER_STATUS.SERVER_STATUS_IN_TRANS)

    @property
    def warnings(self) -> int:
        """Return the warning count of the last text statement whose rows were read to the end."""
        result = self._connection.result if self._connection is not None else None
        return int(result.warning_count or 0) if result is not None else 0

    @property
    def open(self) -> bool:
        return self._connection is not None and bool(self._connection.open)

    def has_hung_up(self) -> bool:
        return not self.open or bool(self._connection.has_hung_up())

    def interrupt(self) -> None:
        connection = self._connection
        if connection is not None:
            killer = _connect(self._address)
            try:
                killer.query(f"KILL QUERY {connection.thread_id()}")
            except pymysql.err.Error as problem:
                raise _translated(problem) from None
            finally:
                killer.close()

    def reset(self) -> None:
        with self._guard:
            next(self._packets(_COM_RESET_CONNECTION, b""))
            self._prepared.clear()
            self._record = SessionRecord()
            try:
                self._connection.query("SET NAMES utf8mb4, autocommit = 1")  # as when connecting, whatever the server's defaults
            except pymysql.err.Error as problem:
                raise _translated(problem) from None
            self._choose_reads()

    def connection_options(self) -> dict[str, Any]:
        address, tls = self._address, self._address.tls_mode
        where = (
            {"unix_socket": address.unix_socket} if address.unix_socket else {"host": address.host, "port": address.port or 3306}
        )
        found = {
            **where, "user": address.user, "password": address.password,
            "database": next(iter(self.run("SELECT DATABASE() LIMIT 1").rows))[0],
        }  # fmt: skip
        if tls in ("require", "verify"):
            found["ssl"] = _tls_options(address, tls)["ssl"]
        return {name: value for name, value in found.items() if value is not None}

    def ping(self) -> None:
        if self._connection is None:
            raise InterfaceError(0, "the connection is closed")
        with self._guard:
            try:
                self._connection.ping()
            except pymysql.err.Error as problem:
                raise _translated(problem) from None

    def abandon(self) -> None:
        """Break the connection from another thread, so that a running call fails with error 2013. `close` must still be
        called.
        """
        connection = self._connection
        sock = connection.transport if connection is not None else None
        if sock is not None:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Close the connection; the server rolls back any open transaction. Repeated calls do nothing."""
        connection, self._connection = self._connection, None
        if connection is not None and connection.open:
            if connection.result is not None:
                connection.result.unbuffered_active = False  # keep PyMySQL from draining the result when it is discarded
            connection.close()


def _shape_of(result: Any) -> Shape:
    return Shape.of([Column(*described) for described in result.description], map(_value_type, result.fields), result.fields)


def _value_type(field: Any) -> ValueType:
    is_unsigned = bool(field.flags & UNSIGNED_FLAG)
    digits = field.length - bool(field.scale) - (not is_unsigned)  # the length includes the point and the sign
    return value_type(
        field.type_code, is_unsigned=is_unsigned, is_binary=field.charsetnr == BINARY_CHARSET,
        precision=digits if field.db else 0, scale=field.scale,
    )  # fmt: skip


def _text_answer(result: Any) -> Answer:
    if result.description is None:
        return Answer(None, [], result.affected_rows, result.insert_id, result.warning_count, _text(result.message))
    return Answer(_shape_of(result), list(result.rows), len(result.rows), 0, result.warning_count)


def _next(read: Callable[[], tuple[Any, ...] | None]) -> tuple[Any, ...] | None:
    try:
        return read()
    except StopIteration:
        return None
    except pymysql.err.Error as problem:
        raise _translated(problem) from None


def _connect(address: Address) -> Any:
    """Connect to any of the address's hosts."""
    if not address.others:
        return _connect_to(address)
    unreachable: OperationalError | None = None
    for host in hosts.candidates(address):
        try:
            connection = _connect_to(host)
        except OperationalError as problem:
            if problem.errno not in _TRY_ANOTHER:
                raise
            hosts.leave(host)
            unreachable = problem
        else:
            hosts.answers(host)
            return connection
    assert unreachable is not None
    raise unreachable


def _connect_to(address: Address) -> Any:
    try:
        return _connect_with(address, address.tls_mode)
    except pymysql.err.Error as problem:
        if problem.args and problem.args[0] == _SECURE_TRANSPORT_REQUIRED and not address.tls:
            try:
                return _connect_with(address, "require")
            except pymysql.err.Error as again:
                raise _translated(again) from None
        raise _translated(problem) from None
    except OSError as problem:  # a TLS file is missing or invalid
        files = {"tls_ca": address.tls_ca, "tls_cert": address.tls_cert, "tls_key": address.tls_key}
        named = ", ".join([f"{name}={file!r}" for name, file in files.items() if file])
        raise InterfaceError(0, f"{named}: {problem.strerror or problem}") from None
    except ValueError as problem:  # an invalid host name, or text that cannot be encoded
        raise InterfaceError(
            0, f"cannot connect to {address.host!r}: invalid host name or connection parameter: {problem}"
        ) from None


def _tls_options(address: Address, tls: str) -> dict[str, Any]:
    """Return PyMySQL's arguments for this TLS mode."""
    options: dict[str, Any] = {"ssl_disabled": True} if tls == "off" else {}
    if tls == "require":
        options = {"ssl": {"verify_mode": "none"}}
    elif tls == "verify":
        options = {"ssl": {"ca": address.tls_ca, "check_hostname": True, "verify_mode": "required"}}
    if address.tls_cert and tls != "off":
        options.setdefault("ssl", {"verify_mode": "none"}).update(cert=address.tls_cert, key=address.tls_key)
    return options


def _connect_with(address: Address, tls: str) -> Any:
    flags = CLIENT.PS_MULTI_RESULTS  # a CALL with parameters may answer several results
    flags |= (CLIENT.FOUND_ROWS if address.found_rows else 0) | (CLIENT.MULTI_STATEMENTS if address.multi_statements else 0)
    connection = MysqlConnection(
        host=address.host, port=address.port, user=_bytes(address.user), password=_bytes(address.password),
        database=address.database and _bytes(address.database),
        auth_plugin_map=dict.fromkeys(_CLEARTEXT, _must_be_inside_tls),
        connect_timeout=address.connect_timeout, read_timeout=address.read_timeout,
        charset="utf8mb4", autocommit=True, local_infile=address.local_infile, client_flag=flags, program_name="fauna",
        unix_socket=address.unix_socket, **_tls_options(address, tls),
    )  # fmt: skip
    if tls in ("require", "verify") and not connection.is_secure:
        connection.close()
        raise OperationalError(2026, "the server does not offer TLS, and this connection requires it")
    return connection


def _must_be_inside_tls(connection: Any) -> None:
    """Refuse the `_CLEARTEXT` methods outside TLS. PyMySQL calls this as a plugin handler, and uses its own when it returns
    None.
    """
    if not connection.is_secure:
        raise pymysql.err.OperationalError(
            _PLUGIN_FAILED,
            "the server requires the password in clear text, which is sent only over TLS: connect with tls='verify'",
        )


def _bytes(text: str | bytes) -> bytes:
    """Encode text as UTF-8, which servers expect for passwords and names. Undecodable bytes from a command line or URI are
    kept.
    """
    return text if isinstance(text, bytes) else text.encode("utf-8", "surrogateescape")


def _text(message: bytes | None) -> str:
    """Return the info text of an OK packet, without the length prefix that PyMySQL leaves in place."""
    if not message:
        return ""
    size = 3 if message[0] == 0xFC else 1  # a length-encoded integer
    length = int.from_bytes(message[1:3], "little") if size == 3 else message[0]
    return message[size if length == len(message) - size else 0 :].decode("utf-8", "replace")


def _translated(problem: pymysql.err.Error) -> Exception:
    if len(problem.args) >= 2 and isinstance(problem.args[0], int):
        errno, message = problem.args[0], str(problem.args[1])
        if isinstance(problem, pymysql.err.InterfaceError) or errno == 0:
            return OperationalError(_SERVER_LOST, message or "the connection to the server was lost", "08S01")
        return error_of(errno, message, getattr(problem, "sqlstate", None))
    return OperationalError(0, str(problem))
