"""Import of data from delimited text, JSON, workbooks, dumps, SQLite files and other servers.

The package reads a source as it is and writes it to a database through the client library, like any other client.
The command line is in `fauna.cli.import_`, and export is in `fauna.exporting`.

Invariants
  - Memory use is bounded by one line, statement or batch of rows, whatever the size of the source.
  - Every detected setting is reported, and ambiguous input stops the import before anything is written.
"""
