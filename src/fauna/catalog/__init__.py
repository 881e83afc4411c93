"""The catalog: an immutable description of all databases, tables, types, keys, views and sequences.

schema                            the definitions that statements are bound against
values                            stored values as text and as Python objects
inet6                             the spellings of INET6 values
charsets                          character sets and collations by name
placement, shard_slots, slot_map  the distribution of rows over shards
sqlite.dropped_columns            the SQL for dropped columns that stay in stored rows
sqlite.row_versions               the tables that hold earlier row versions
sqlite.store                      storage of the catalog in a shard's file
sqlite.violations                 translation of SQLite's constraint errors to MySQL's names

The catalog that follows a DDL statement is computed in `ddl`.  This package does not parse, bind or execute statements.

Invariants
  - A Catalog never changes.  Each DDL statement creates the next version, which shares the unchanged parts.
  - Physical names (t<id>, c<number>, i<id>_<n>, s<id>) are never reused, so a rename changes only the catalog: it touches no
    row, no trigger and no plan of another table.
  - Values that MySQL compares as equal have the same hash slot, and a row's slot never changes.
  - Foreign keys are enforced by the triggers of `foreign_keys`, which are recreated whenever an id in them changes.
  - Temporary tables are not in the shared catalog.  A session overlays its own, with ids from 2**40 on.

Known limits
  - Unique keys on long columns compare exactly, whereas MariaDB compares a hash; both print USING HASH.
  - UUID, INET4, INET6 and geometries are stored as another type, along with their declared name (`Column.declared`,
    `sql.runtime.declared`).
"""
