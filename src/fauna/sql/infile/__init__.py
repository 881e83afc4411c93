"""The LOAD DATA file parser, which splits bytes into records and fields as MariaDB does.

`FileText` converts between a file's bytes and text, `Layout` holds the FIELDS and LINES clauses, and `records` yields the
fields of each line.  Column types are handled in `session.statements.loaded_values`, and insertion in
`session.statements.load_data`.  The caller supplies the bytes.

Invariants
  - Bytes that are invalid in the file's character set are preserved, for BLOB columns and for messages.
  - Memory holds one record and one chunk of the file.  The cost of a record does not depend on the number of records.

Known limits: a record is at most 64 MB long (error 1153).  Character sets without single-byte characters (ucs2, utf16,
utf32), and those without a Python codec, are refused.
"""
