"""Bytes <-> commands: the MySQL client/server protocol.

For: listening, TLS, authentication, packets and compression, one object per client, the text and the binary
protocol, flow control and time-outs.  Not for: anything a statement means.  A command becomes a call on the
`Session` of `backend.py` and its `Result` becomes bytes.

Reading order: `backend` (what it needs from above), `server`, `connection` (one socket) with `incoming` (from bytes to payloads),
`layers` (TLS, compression) and `timeouts`, `login`, `command_phase` (from a command's number to its function), then its parts:

    text_statements       COM_QUERY, with one statement or several
    prepared_statements   COM_STMT_*; of one: `prepared_statement`
    execution             runs a statement and tells its result
    row_sender, cursors   rows, as the client takes them; by COM_STMT_FETCH
    infile                LOAD DATA LOCAL
    simple_commands       COM_PING, COM_INIT_DB and others
    command_reply         what all of them use: packet ids, waiting, errors, the end of a command
    client_charsets       the client's character sets
    offloader               a socket in the hands of a thread in C: for `lent_reads`, and on a query node for `lent_commands`

and the pure modules `framing`, `handshake`, `commands`, `values`, `replies`, `rows`, `bulk`, `session_track`, `auth`, `protocol`.

A COM_QUERY that is short, in one straight call chain and with no task made:

    Connection.data_received -> TextStatements.com_query -> session.execute(text, inline=True) -> Result
      -> Execution.tell -> RowSender.send -> ResultFormat (column definitions, an encoder per column; cached) -> Outlet.write

Invariants
- One command at a time for each client.  While one waits (for a worker thread, a lock, a sync to disk, a slow
  reader) further bytes are kept, at most `PIPELINE_BYTES_MAX` and one packet, and reading pauses beyond that.
- A session is used by one thread at a time; only `interrupt()` may come from another.
- Success is told only after `Result.durable` is done.
- A result that is not in memory is pulled in batches of about `BATCH_BYTES` in a worker thread, and the next batch
  only when the client has taken the last: memory does not grow with the result.
- A client that leaves its replies unread gets no further command run: replies do not pile up.
- No exception leaves `data_received`.  What is not an `SqlError` is logged and told as error 1105 without details.

Known limits
- `Result.more` is not read: several results come only from `Session.split`.
- Compression is zlib only.  Query attributes are not offered; session tracking tells of variables and the database only.
- An account whose plugin is not the default one can be told from a missing one by its AuthSwitchRequest.
- Numbers and temporal values are sent as ASCII whatever `character_set_results` says (UTF-16 and UTF-32 clients).
- While reading is paused (more than `PIPELINE_BYTES_MAX` waits), a vanished client is noticed only when its command
  ends or a time-out strikes.
"""
