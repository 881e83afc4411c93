"""DDL operations on SQLite tables: creation, rebuilds and auxiliary indexes."""
