"""Several processes on one data directory.

The process that holds the directory's lock is its owner. It runs all sessions: those of its own connections in their threads,
and those of processes that have joined in a thread each, behind a Unix socket in the directory. An owner that leaves waits
until no session has work, and the next process that needs the directory takes it over.

    directory     a process's use of a directory: owning or joining it, leaving it, and fork
    turns         which process becomes the next owner
    owner         the open instance, and its hand-over
    gate          the wait for a moment at which no session has work
    seat          a session in the owner, as its connection uses it
    serving       the owner's end of a joined connection
    joined        the other end
    moves         what a connection does when its owner has gone
    channel, messages, sockets, key_proofs      the transport between the two ends
    mysql_socket  the owner's socket for MySQL drivers
    stand_in      an owner for forked processes, which cannot be owners themselves
"""
