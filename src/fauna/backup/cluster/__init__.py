"""Backup and restore of a cluster's replica groups.

This package copies a member while clients write, adds later commits, verifies, and restores to a point in time. It uses the
file format and encryption of `fauna.backup`, which handles standalone servers and their blocks.

    create.py       chooses a member and adds its data to a backup; `cluster.mariadb.backup_sender` sends the data
    manifest.py     the backup's manifest
    restore_point.py  the positions of all shards at one instant
    served.py       the backups of a query node; periods.py lists them
    history.py      restores the history from a copy of a ledger (ledger_copy.py) and the binlogs
    restore.py      creates the directory of a new group's first node
    replay.py       applies a backup's binlogs
    verify.py       checks that a backup can be restored
    new_cluster.py  creates a local cluster from a backup

Invariants
    - A backup has nothing that a failover could lose: it comes from a voting replica, or from the primary after a replica has
      acknowledged the copied data.
    - A failed run leaves the backup unchanged. The manifest lists every file with its hash.
    - A restore creates a new group, with new members, epochs and GTIDs.
    - A restored history has exactly the restored transactions. The rows are backed up and restored even if it cannot be.
"""
