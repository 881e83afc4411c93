"""Reading of SQLite files and translation of their schemas, for `fauna.importing.sqlite.snapshot`."""
