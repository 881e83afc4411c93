"""The routine compiler, which turns the syntax tree of a body into a list of instructions.

`compile_body(body, surroundings)` returns `Code`, which `session.routines` runs.  Variables, LEAVE targets and handler scopes
are resolved here, once.  Mistakes raise MariaDB's errors, so CREATE compiles the body too.  Types, tables and columns are
looked up only when the body runs, as in MariaDB.

Reading order: code → names → markers → compiling; `stored` handles the routines in the catalog.
"""
