"""Export of data as delimited text, JSON, workbooks, SQL statements or SQLite files.

The package reads a consistent snapshot of a FaunaDB, MySQL or MariaDB database and writes it in formats that other programs
read.
Backups, which include history and proofs, are in `fauna.backup`.

Invariants
  - `faunadb import` reads exported data back unchanged, except that a workbook does not distinguish an empty string from
    NULL.
  - An output file appears only when it is complete.
  - A spreadsheet does not evaluate exported text as a formula, unless the user asks for that.
  - Memory use is bounded by one row or one INSERT statement.
"""
