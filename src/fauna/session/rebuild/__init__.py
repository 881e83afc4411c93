"""Rebuilding tables and databases as of a moment: FLASHBACK TABLE and DATABASE, FORK DATABASE, and the undo of DDL.

`ddl.rebuild` plans a goal.  Its tables are filled out of sight, from the history, while clients go on writing other tables.
One DDL commit then installs all of them, so a crash leaves the state before or after.

    statements.py  the statements; run.py: the steps that they share
    history.py     the past as planning sees it; privileges.py: what an account needs for a goal
    rows.py        the rows of a version; merge.py: those of an undone commit, combined with later work
    preview.py     the result of a dry run
    site.py        what a deployment provides; see shadows.py, and for a cluster `router.metadata.rebuilding`
"""
