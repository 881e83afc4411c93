"""Binding: names resolved against the catalog, every expression given its MySQL type.

For      turning `parser.ast` into `ir.expressions`.
Not for  choosing shards, reading rows, knowing the session: all that binding may look at is in `BindContext`, a plain value.

Invariants
  - Whatever looks at the value of a lifted literal pins it (`Binder.pin`); a plan serves another text of the same
    shape only when all pinned literals are equal.  To forget it is a wrong result for the second user of the shape.
  - Operands reach an operator already in one comparable form, so that SQLite never applies its own affinity rules.
  - A constant is converted in Python, before SQLite sees it: the column beside it stays bare, and its index usable.
  - Which operation an engine is asked for (`ir.operations`) is chosen here, where the types are known.
  - A DECIMAL that leaves 64 bits raises `NarrowOverflow`, and the statement is bound again with `BindContext.wide`.  A quotient
    has more digits than it shows (`extra_scale`), as MariaDB's has: 1/3*3 is 1.0000.

Reading order: scope, merge, coerce, operators, expressions (and what its table names), query, then insert, update,
delete, query_plan; with several shards routes, distribute, place.
"""
