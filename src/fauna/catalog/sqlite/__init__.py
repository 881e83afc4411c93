"""Storage of the catalog and of column values in SQLite files."""
