"""Translation of a planned DDL statement to the statements that a cluster's MariaDB servers run.  Pure.

The text is written from the catalog before and after the statement, never copied from the client.

    plan.py          the entry point, `server_plan`
    script.py        the statements and their roles in crash recovery
    definitions.py   columns, keys, tables, sequences and databases
    alter.py         ALTER TABLE as the difference between two definitions
    server_expressions.py  fills and refusals for expressions that would differ on a data node
    collations.py    the collations of a table that only MariaDB has
    partitions.py    the partition actions of ALTER TABLE
    programs.py      views, and the routines and triggers that MariaDB must have
"""
