"""What a routine's body means: its syntax tree, compiled to a list of instructions.

For      `compile_body(body, surroundings)` gives `Code`, which `session.routines` runs.  Names are found out here once: which are
         variables, which statement a LEAVE goes to, which handlers hold where.  What is wrong is MariaDB's error, so CREATE
         compiles a body, too.
Not for  types, tables or columns: they are looked up when the body runs, as in MariaDB.

Reading order: code → names → markers → compiling; stored for what the catalog has.
"""
