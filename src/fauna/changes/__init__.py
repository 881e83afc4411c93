"""Change streams: the committed row changes, in commit order.

This package merges the shards' chains into one continuous sequence of JSON events, from any position. `CALL
fauna.changes`, `faunadb changes`, `db.changes` and HTTPS all read from it. It stores nothing: the chain is the log, and each
consumer keeps its own position.

    reader.py              `ChangeSource`, `ChangeReader`: merges the chains in bounded steps (read this first)
    transaction_events.py  the events of one transaction, from its blocks
    netting.py             combines the removal and insertion of the same primary key
    added_columns.py       the row events of ADD COLUMN and DROP COLUMN
    ledger_gaps.py         the periods in which a ledger does not know a table's rows
    copied_in_moves.py     the rows that entered a cluster's history during a step of resharding
    table_definitions.py   the tables that exist at a block, and the stored order of their columns
    event.py               an event as JSON; json_values.py: stored values as JSON; position.py: stream positions
    debezium.py            the values of Debezium's format
    chain_rows.py          the chains as the tables fauna.blocks, fauna.changes and fauna.transactions
    commits.py             summaries of the latest commits; statement_kinds.py: the kinds of statement in one
    row_history.py         the versions of one row

Invariants
  - An event is emitted once its commit is durable and no earlier commit can follow. Rereading gives the same events in the
    same order.
  - Applying the events in order, one transaction at a time, reproduces the tables' rows exactly, even after DDL.
  - No transaction stays open on a shard's file between calls, so a reader never blocks a writer or a WAL reset.
  - Memory holds one batch, and one part of a block (about 1 MiB) per shard. Netting uses a temporary file.

Known limits
  - The text of an ALTER TABLE is not in the chain: `ddl` is then null, and `tableChanges` describes the result.
  - A transaction that was too large to be netted when it was sealed is emitted in execution order.
  - After a crash between an ALTER's commits on several shards, the other shards' `r` events follow in separate transactions.
  - A join with fauna.changes as its inner table reads it once for each outer row.
"""
