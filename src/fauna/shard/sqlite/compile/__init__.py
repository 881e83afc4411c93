"""The SQLite code generator: it turns typed queries, writes and the operations of `fauna.ir.operations` into SQL text.

    statements.py   the dispatch table of statements
    queries.py      SELECT, with parts in set_operations.py, rollup.py, past_rows.py and index_rewrites.py
    writes.py       INSERT, UPDATE, DELETE
    rows.py         statements on rows identified by rowid or key
    side_queries.py the queries that belong to a search
    table.py        the dispatch table of operations
    the others      one family of operations each

The package assembles the text of operations, and emulates what SQLite lacks:

    DISTINCT, UNION over text    GROUP BY of the sort keys, in the order of each group's first row, which is the one shown
    EXCEPT, INTERSECT, ALL too   both sides combined, numbered and grouped by the keys
    WITH ROLLUP                  one SELECT for each level, UNION ALL
    LATERAL, JSON_TABLE          unpack_N((…)), a table-valued function, whose argument may name the tables before it
    a volatile operand           save_(n, x) once, then recall_(n) wherever the operation's text needs it
    a member's ORDER BY, LIMIT   SELECT * FROM (…)
    ORDER BY a constant          (…)+0, because SQLite would read a column number
    a key beside MIN or MAX      first_(x), because SQLite takes it from the row of the extreme

It decides nothing: binding has already chosen the types, conversions, collations and operations.

Invariants: text is sorted and grouped by keys that are computed once per row (`sk`). A collation, which SQLite would call for
each comparison, is used only for columns whose index may give the order.

Known limits: ORDER BY on unindexed text sorts all rows, even with LIMIT; SQLite chooses the join order.
"""
