"""Encryption at rest: the key of a data directory, and the files that are sealed with it.

For      where a key comes from (a file, the environment, an outside command); the key that a directory's files are encrypted
         with, and the file beside them that holds it, wrapped; temporary files that only the process can read that wrote them.
Not for  SQLite's files, which `shard.sqlite_files` opens and SQLite3 Multiple Ciphers encrypts; columns; backups' containers.

Invariants
  - Who opens or writes a file names its path, and nothing else: whether it is encrypted, and with what, the keyring knows.
  - A directory is encrypted when `encryption.json` is in it.  A key that is missing or wrong is found out before anything else
    is opened.
  - The key that is given encrypts one thing: the random key that all files are encrypted with.
  - No key is in a command line, a log, an error or a file that is not encrypted itself.

Known limits
  - What is in memory is not encrypted, nor what the system swaps to disk.
  - Names and sizes of files are seen, and when they are written.
"""
