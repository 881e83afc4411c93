"""Followers: a second server that has the blocks of another, its source, and so all that the source has.

For      both sides of it.  The source tells what is settled (`cut`), wakes who waits for more (`fauna.txn.commit_notifier`),
hands blocks
         out (`fauna.session.call.blocks`) and its files (`file_copies`).  The follower fetches those first (`first_copy`),
         then asks for blocks (`source`), keeps them until they are applied (`inbox`), applies them (`applier`) and goes on with
         that as long as it runs (`follower`); `start` makes its directory, `following` ties it to the open database.
Not for  checking a block and applying it to one shard; that is the engine's `replay`.

Invariants
  - What clients read on a follower is what they would have read on its source at some moment, over all shards.
  - A follower's chain is the source's, byte by byte.  Nothing else writes there: every transaction is read-only besides the check
    of each statement, so that one that was forgotten is an error (1792) and no fork.
  - A block that does not fit is not applied, nor is anything after it.
  - The source must have the same name, and for each shard the very block that is the follower's latest.

Known limits
  - Retention at the source does not wait for a follower; one that was away for too long begins anew.
  - The copied file has what SQLite has not overwritten yet, also of rows that are deleted.
  - A circle of followers is not noticed, only a server that follows itself.
  - Statistics are in no block.  A follower gathers its own when a table grows; ANALYZE TABLE answers with a note there.
"""
