"""The transaction engine: all transactions write in place in one current image of each shard, and lock what they search.

One timeline, at REPEATABLE READ. The table has no row for room 7.

    A: SELECT … WHERE room = 7 FOR UPDATE   A locks the search (room = 7), and reads the current image: no row
    A: INSERT (11, room 7)                  the row is in the image at once; A's changes are [(none -> row 11)]
    B: SELECT … WHERE room = 7              B takes a snapshot. A's change matches its search, so it reads the file: no row
    B: SELECT … WHERE room = 7 FOR UPDATE   A's change matches again, so B waits for A
    A: COMMIT                               A's changes are sealed in a block and appended to the commit log
                                            the log is synced: the commit is visible, A's locks are free, and A is answered
    B: its statement runs again             and reads row 11 from the image
                                            within 0.2 s, the block and the row are applied to the shard's file

Every write and every locking read takes four steps, under the one latch of the images:

    1  lock its searches, after the transactions whose uncommitted rows match them have ended
    2  run the SQL in the current image, and capture the changed rows
    3  lock those rows and their parents, and test them against the searches of others
    4  if anything is taken, undo the changes and raise MustWait; the statement runs again when the holder has ended

    engine.py, commits.py      the state that all shards share; commits, and when they become visible
    commit_log.py              the log, which makes a commit durable on all shards at once
    transaction.py             a transaction: its changes (changes.py), its locks (holder.py), its snapshot and its savepoints
    statements.py              its statements on a shard: searching.py has step 1; writes.py and locking_reads.py the others
    locks.py, waits.py         who holds which rows and searches of a table; waiting, timeouts and deadlocks
    image.py                   the current image, and the capture of its changes; plain_inserts.py: those that need none
    reads.py, views.py         where a query runs: the image, the file, or a private view of the file as of a snapshot
    snapshots.py               snapshots, and the commits that they must not see; stale_reads.py: error 1213
    prepared.py                XA transactions, which stay open across restarts
    exclusive.py               transactions that write the file itself: DDL, and blocks that were sealed elsewhere

Invariants
    - Each table that a statement reads in the image is covered by one of its searches, or is read by the key of a locked row.
    - The file has only durable commits, in the log's order. The image is the file, plus the later commits and all open changes.
    - No cursor stays open on an image between two calls.
    - Locks are taken in this order: the commit gate, the latch, `Engine.committing`, a file's lock, `Engine.mutex`. A thread
      that needs another order waits with a timeout.
"""
