"""Data for elsewhere: tables of text, JSON, workbooks, SQL statements, SQLite files.

What it is for: reading a database, of FaunaDB, MySQL or MariaDB, as of one moment, and writing it in forms that others read.
What it is not for: copies to restore from, with history and proofs; those are backups (`fauna.backup`).

Invariants
  - What is exported comes back equal by `faunadb import`; a workbook does not tell an empty text from NULL.
  - A file is there when it is complete, and not before.
  - A text stays a text where a spreadsheet opens the file, unless asked otherwise.
  - Memory is bounded by a row, or by a statement of rows.
"""
