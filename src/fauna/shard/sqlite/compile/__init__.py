"""From typed statements to SQLite's text: queries, writes, and the operations that `fauna.ir.operations` lists.

    statements.py   the table of statements: for each kind, what writes it
    queries.py      SELECT and what it is made of; `set_operations` and `past_rows` have parts of it
    writes.py       INSERT, UPDATE, DELETE
    rows.py         statements about rows that are known by their number or a key
    table.py        the table of operations: for each kind, what writes it
    the others      one family of operations each

For      putting the texts of operations together, and saying what SQLite has no words for:

    DISTINCT, UNION over text    GROUP BY of the sort keys, in the order of each group's first row, which is the one shown
    EXCEPT, INTERSECT, ALL too   both sides in one, numbered and grouped by the keys
    WITH ROLLUP                  one SELECT for each level, UNION ALL
    LATERAL, JSON_TABLE          unpack_N((…)), a table-valued function, whose argument may name the tables before it
    a volatile operand           save_(n, x) once, then recall_(n) wherever the operation's text needs it
    a member's ORDER BY, LIMIT   SELECT * FROM (…)
    ORDER BY a constant          (…)+0, for SQLite would read the number of a column
    a key beside MIN or MAX      first_(x), for SQLite takes it from the row of the extreme

Not for  deciding anything: types, conversions, collations, and which operation it is, were settled when binding.

Invariants: text is sorted and grouped by keys that are made once for each row (`sk`); a collation, which SQLite would call for
each comparison, is left to columns whose index may give the order.

Known limits: ORDER BY of text that no index gives sorts all rows, also under LIMIT; join order is SQLite's choice.
"""
