"""A standalone server's `Coordinator`: the log of two-phase decisions, in an SQLite file of its data directory.

It is used only with several shards. No block covers the file, so each row has a checksum, and a mismatch prevents startup.
"""
