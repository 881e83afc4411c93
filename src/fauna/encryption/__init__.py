"""Encryption at rest: the key of a data directory, and encrypted temporary files.

This package covers the source of a key (a file, the environment or a command), the key that encrypts a directory's files, the
file that stores that key in wrapped form, and temporary files that only the writing process can read. It does not cover
SQLite's files (`shard.sqlite` opens them and SQLite3 Multiple Ciphers encrypts them), encrypted columns or backup containers.

Invariants
  - Code that opens or writes a file gives only its path; the keyring knows whether it is encrypted, and with which key.
  - A directory is encrypted if it contains `encryption.json`. A missing or wrong key is detected before anything else is
    opened.
  - The user's key encrypts only one thing: the random key that encrypts all files.
  - No key appears in a command line, a log, an error or an unencrypted file.

Known limits
  - Memory is not encrypted, nor is what the system swaps to disk.
  - File names, sizes and modification times are visible.
"""
