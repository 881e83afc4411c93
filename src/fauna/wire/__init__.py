"""The server side of the MySQL client/server protocol.

This package handles listening, TLS, authentication, packets and compression, the text and binary protocols, flow control and
timeouts. It does not interpret statements: a command becomes a call on the `Session` of `backend.py`, and its `Result`
becomes bytes.

Reading order: `backend` (the interfaces to the layers above), `server`, `connection` (one socket) with `incoming` (bytes to
payloads), `layers` (TLS, compression) and `timeouts`, `login`, `command_phase` (command dispatch), then its parts:

    text_statements       COM_QUERY, with one statement or several
    prepared_statements   COM_STMT_*; `prepared_statement` holds the state of one statement
    execution             runs a statement and sends its result
    row_sender, cursors   send rows with flow control, or on COM_STMT_FETCH
    infile                LOAD DATA LOCAL
    simple_commands       COM_PING, COM_INIT_DB and others
    command_reply         shared reply state: sequence ids, waiting, errors, the end of a command
    client_charsets       the client's character sets
    offload               hands a socket to a C worker thread; `offload_reads` does so for SELECTs

The modules `framing`, `handshake`, `commands`, `row_codec`, `replies`, `rows`, `bulk`, `session_track`, `auth` and `protocol`
use no sockets.

A short COM_QUERY runs in one call chain, without a task:

    Connection.data_received -> TextStatements.com_query -> session.answer -> the reply as bytes, or a Result
      -> Execution.tell -> RowSender.send -> ResultFormat (cached definitions and encoders) -> SocketWriter.write

Invariants
- Each client runs one command at a time. While a command waits (for a worker thread, a lock, a disk sync or a slow client),
  further input is buffered up to `PIPELINE_BYTES_MAX` plus one packet, and reading pauses beyond that.
- A session is used by one thread at a time; only `interrupt()` may come from another.
- Success is reported only after `Result.durable` is done.
- A result that is not in memory is fetched in batches of about `BATCH_BYTES` in a worker thread, each only after the client
  has read the previous one, so memory does not grow with the result.
- No further command runs for a client that leaves its replies unread, so replies do not pile up.
- No exception escapes `data_received`. Anything but an `SqlError` is logged and reported as error 1105 without details.

Known limits
- `Result.more` is not read: several results come only from `Session.split`.
- Compression is zlib only. Query attributes are not offered; session tracking reports only variables and the database.
- An account with a non-default plugin can be distinguished from a missing account by its AuthSwitchRequest.
- Numbers and temporal values are sent as ASCII whatever `character_set_results` says (UTF-16 and UTF-32 clients).
- While reading is paused (more than `PIPELINE_BYTES_MAX` is buffered), a disconnect is noticed only when the command ends or
  a timeout expires.
"""
