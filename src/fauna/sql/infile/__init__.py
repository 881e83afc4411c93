"""The text files of LOAD DATA: bytes to records of fields, as MariaDB takes them apart.

What it is for: `FileText` makes text of a file's bytes and bytes of that text again; `Layout` is what the FIELDS and LINES
clauses say; `records` gives the fields of one line after another.
What it is not for: columns and their types (`session.statements.loaded_values`), inserting (`session.statements.load_data`),
where the bytes come from.

Invariants
  - No byte is taken for another: what is no character of the file's set stays as it is, for BLOB columns and for messages.
  - Memory holds one record and one piece of the file; the cost of a record does not depend on how many there are.

Known limits: a record is at most 64 MB long (1153); character sets of which each character has several bytes
(ucs2, utf16, utf32), and those without a codec in Python, are refused.
"""
