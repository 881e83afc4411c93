"""Online resharding: moving hash slots and their rows to other shards while clients read and write.

    goal.py        the target slot map and the remaining moves, as pure functions
    candidates.py  a shard's rows in departing slots, scanned once and then kept up to date
    mover.py       the thread that moves slots in batches, each in one cross-shard transaction
    new_shards.py  the files of added shards

Row placement is decided in catalog.slot_map and catalog.shard_slots, and replies to clients in session.

Invariants
    - The slot map and the affected rows change in one commit, so a crash leaves both old or both new.
    - The goal is stored in the coordinator before anything moves and deleted when it is reached. A restart resumes it.
    - A move holds its locks for one batch, and never waits longer than LOCK_WAIT_S while holding any.
    - A statement that looked for rows with an older map is planned again. A transaction that would write with one fails with
      1213.

Known limits
    - The rows of one slot move together, however many there are.
    - When a second shard is added, open transactions fail with 1213.
    - Shards can be added and filled, but not removed.
"""
