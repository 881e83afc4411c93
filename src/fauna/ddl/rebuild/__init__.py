"""The planning of statements that bring back earlier definitions: FLASHBACK TABLE and DATABASE, FORK, and the undo of DDL.

Each statement becomes a `Goal`: the next catalog, and for each table that needs new storage, where its rows come from.
`session.rebuild` reaches it on any deployment.  Nothing here reads rows.

    goal.py          the goal, and the draft that statements build it with
    plans.py         what each statement asks of the draft
    linked_keys.py   foreign keys that follow their parents through changes of names
    undone_table.py  a table's definition without one earlier change
    moved.py         a database's objects under another database name
"""
