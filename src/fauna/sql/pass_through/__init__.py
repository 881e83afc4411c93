"""The decision whether MariaDB computes a bound statement exactly as FaunaDB does. Pure.

Nothing passes unless it is listed, and `tests/generators/one_answer.py` compares each entry on both engines.

For      operators, functions, types, collations and the shapes of statements.
Not for  privileges, triggers, row policies and the session's state (`router`).

    operands.py     the class of a bound value
    allow_list.py   the operations, comparisons and assignments that are allowed for each class
    tie_breaks.py   the sort keys that make the pages of a query stable
    verdict.py      the verdict on a statement, or on an expression of a table's definition
"""
