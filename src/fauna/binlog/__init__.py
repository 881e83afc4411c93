"""A decoder of the binary log (binlog) of MariaDB and MySQL 8, from bytes to stored values (`fauna.sqltypes`).

    stream.py      the replication protocol: asks a server for its events after a GTID position
    decoder.py     event framing, checksums and compression; events.py: the decoded events
    files.py       the locations of transactions in log files
    gtid.py        GTIDs and positions
    query.py       statements, with the session settings that they ran under
    table_map.py   the column types of a table
    rows.py        row images; values.py: one reader for each column type; mysql_json.py: MySQL's binary JSON
    decimals.py, temporal.py   the packed numbers and times that rows and JSON share
    cursor.py      bounds-checked reading, and `BinlogError`

Invariants
    - Only `stream` and `files` do I/O.
    - Unknown or damaged input raises `BinlogError`. An event is skipped only if it is known to change no data.
    - Memory use is proportional to one event, not to a transaction.

Known limits
    - The server must log full row images and full metadata.
    - Tagged GTIDs, partial JSON updates and the temporal formats from before MySQL 5.6 are refused.
"""
