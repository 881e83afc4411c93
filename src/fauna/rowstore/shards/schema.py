"""The internal tables on each shard of a sharded cluster, or of one that has used XA.

redo           the writes of each prepared branch, committed by a second connection; the branch deletes them as it commits
live_branches  a row that a prepared branch inserts and never commits.  InnoDB undoes it before any of the branch's writes, and
               before it releases any lock, so READ UNCOMMITTED shows it only while the branch is intact
decisions      the committed transactions that this shard has decided, until no shard has their redo rows
barrier        one row, which is only ever locked
shard_state    one row, whose `generation` changes whenever recovery repeats a branch
moving_rows    while slots are moved, the keys of the rows that may have to leave
counters       on shard 0, the next AUTO_INCREMENT value and the move counter of each table, and the next hidden row id
xa_records     on shard 0, the XA transactions of clients, from XA PREPARE until all their branches have ended
xa_mode        on shard 0, one row while the cluster is in XA mode
"""

from __future__ import annotations

from typing import Final

from fauna.catalog.mariadb import SHARED

REDO: Final = f"{SHARED}.redo"
LIVE_BRANCHES: Final = f"{SHARED}.live_branches"
DECISIONS: Final = f"{SHARED}.decisions"
BARRIER: Final = f"{SHARED}.barrier"
SHARD_STATE: Final = f"{SHARED}.shard_state"
MOVING_ROWS: Final = f"{SHARED}.moving_rows"
COUNTERS: Final = f"{SHARED}.counters"
XA_RECORDS: Final = f"{SHARED}.xa_records"
XA_MODE: Final = f"{SHARED}.xa_mode"
VERSION: Final = f"{SHARED}.catalog_version"
USED_BY_BRANCHES: Final = (REDO, LIVE_BRANCHES, DECISIONS, BARRIER, MOVING_ROWS)
_GTRID: Final = "gtrid VARBINARY(64)"
DEFINITIONS: Final = {
    REDO: f"({_GTRID}, part INT, writes LONGBLOB NOT NULL, PRIMARY KEY (gtrid, part))",
    LIVE_BRANCHES: f"({_GTRID} PRIMARY KEY)",
    DECISIONS: f"({_GTRID} PRIMARY KEY)",
    BARRIER: "(id INT PRIMARY KEY)",
    SHARD_STATE: "(id INT PRIMARY KEY, generation BIGINT NOT NULL)",
    MOVING_ROWS: "(slot INT, id BIGINT, tag BIGINT NOT NULL, row_key BLOB NOT NULL, PRIMARY KEY (slot, id))",
    COUNTERS: "(id BIGINT PRIMARY KEY, next DECIMAL(21) NOT NULL)",
}
XA_DEFINITIONS: Final = {
    XA_RECORDS: f"({_GTRID} PRIMARY KEY, claim VARBINARY(64) NOT NULL, xid_gtrid VARBINARY(64) NOT NULL, "
    "xid_bqual VARBINARY(64) NOT NULL, xid_format BIGINT NOT NULL, phase VARBINARY(16) NOT NULL, table_ids LONGBLOB NOT NULL)",
    XA_MODE: "(id INT PRIMARY KEY, token BIGINT NOT NULL, is_settled BOOL NOT NULL, used BIGINT NOT NULL)",
}
FIRST_ROWS: Final = {BARRIER: "(1)", SHARD_STATE: "(1, 0)"}
