"""Backups of a replica group, and new groups made from them.

For      copying a member while clients write, adding what has been committed since, checking, restoring to a moment.
Not for  blocks: what one process has in a data directory is `fauna.backup`'s, whose files and encryption are used here.

    taking.py     who is asked for a copy, and how it becomes part of a backup; `cluster.mariadb.backup_sender` gives it
    manifest.py   what the backup's manifest says
    restoring.py  the directory of a new group's first node; checking.py: whether that would work
    new_cluster.py  a whole cluster on this machine from it

Invariants
    - A backup has nothing that a failover could take back: it comes from a member that acknowledges commits, or from the
      primary when a replica has acknowledged what is copied.
    - A run that fails leaves the backup as it was.  Every file is named in the manifest, with its digest.
    - What is restored is a new group: its members, epochs and GTIDs begin anew.
"""
