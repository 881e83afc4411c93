"""A decoder of the binary log (binlog) of MariaDB and MySQL 8, from bytes to stored values (`fauna.sqltypes`).

    stream.py      the replication protocol: asks a server for its events after a GTID position
    decoder.py     event framing, checksums and compression; events.py: the decoded events
    files.py       the locations of transactions in log files
    gtid.py        GTIDs and positions
    query.py       statements, with the session settings that they ran under
    table_map.py   the column types of a table
    rows.py        row images; values.py: one reader for each column type; mysql_json.py: MySQL's binary JSON
    row_writer.py  writes images to a shard's tables, with the foreign key actions that a server does not log
    decimals.py, temporal.py   the packed numbers and times that rows and JSON share
    cursor.py      bounds-checked reading, and `BinlogError`

Invariants
    - Only `stream` and `files` do I/O; `row_writer` runs SQL through its subclasses.
    - Unknown or damaged input raises `BinlogError`. An event is skipped only if it is known to change no data, or is
      flagged as ignorable.
    - Memory use is proportional to one event, not to a transaction.

Known limits
    - The server must log full row images and full metadata.
    - Partial JSON updates and the temporal formats from before MySQL 5.6 are refused.
"""
