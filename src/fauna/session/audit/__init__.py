"""The audit trail: logins, failed logins and statements, as rows of the table `fauna.audit`.

For      choosing what is recorded, and writing it: together with the change that it describes, if any, or else soon after.
Not for  read access (a privilege on the table), or tamper evidence: its rows are sealed like all others.

    rules.py       recording rules, from the server_audit_… variables; pure
    record.py      one row
    rate_limit.py  aggregation of repeated failures; pure
    journal.py     the queue of unwritten records and its writer thread
    table.py       the table's definition and retention
    trail.py       the audit trail of one instance
    hooks.py       the hooks that sessions call for each statement

Invariants
  - A statement that changes data is recorded in the same transaction, so both commit or neither does.  With several shards,
    the record's id is chosen to belong to a shard that the transaction has written to.
  - All other records are written within a second, in batches, in the background.
  - The queue is bounded.  Excess records are aggregated, never dropped.
"""
