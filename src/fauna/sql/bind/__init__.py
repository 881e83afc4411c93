"""Binding: names resolved against the catalog, every expression given its MySQL type.

For      turning `parser.ast` into `ir.expressions`.
Not for  choosing shards, reading rows or accessing the session: binding sees only `BindContext`, a plain value.

Invariants
  - Code that looks at the value of a normalized literal pins it (`Binder.pin`); a plan serves another text with the same
    digest only if all pinned literals are equal.  A missing pin gives the second statement a wrong result.
  - Operands reach an operator already in one comparable form, so that SQLite never applies its own affinity rules.
  - A constant is converted in Python, before SQLite sees it: the column beside it stays bare, and its index usable.
  - The engine operation (`ir.operations`) is chosen here, where the types are known.
  - A DECIMAL that overflows 64 bits raises `NarrowOverflow`, and the statement is bound again with `RebindOptions.wide`.  A
    quotient has more digits than it shows (`extra_scale`), as in MariaDB: 1/3*3 is 1.0000.

Reading order: scope; merge, coerce, operators and dispatch in `expressions`; query and query_plan in `queries`; `writes`;
`security` and `secrets`. For several shards: shard_pruning, pushdown and place in `sql.distribute`.
"""
