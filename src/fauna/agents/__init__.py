"""`faunadb mcp`: a database as tools for a coding agent, over the Model Context Protocol.

    server.py      the tools' names, arguments and descriptions; the only module that imports the extra `mcp`
    tools.py       what the tools do
    statements.py  the statements that an agent may send (pure)
    writes.py      the preview of a write, and its application
    outcomes.py    whether two runs of a write have done the same (pure)
    bounds.py      the limits of a result (pure)

Invariants
  - Each call has a session of its own, so no variable, lock or transaction outlives it.
  - An agent's SQL is checked twice: against an allow-list here, and by the database in a confined session (`fauna.confine`),
    which also covers the routines and triggers that it runs. A query's transaction is READ ONLY.
  - Rows change only through `apply`, in one commit that FLASHBACK TRANSACTION can undo.

Known limits
  - A preview runs the write and rolls it back, which uses up AUTO_INCREMENT and sequence values.
  - Definitions cannot be changed, except by an undo or a fork.
"""
