"""Tables that take the name of one that an open transaction has read.

MariaDB makes such a RENAME wait for the transaction.  Here it does not wait, and the snapshot may lack the other table's rows,
so the transaction's next read of that name is error 1412.
"""

from __future__ import annotations

from fauna.catalog.difference import lost_tables
from fauna.catalog.schema import Catalog, Table
from fauna.shard.shard import Transaction


def refuse_swapped_tables(transaction: Transaction, before: Catalog, after: Catalog) -> None:
    """Make the snapshot refuse the tables that have replaced, between the two catalogs, a table that it has read."""
    snapshots = transaction.snapshots
    for table in lost_tables(before, after) if snapshots else ():
        successor = after.relation(table.schema, table.name)
        if not isinstance(successor, Table) or successor.id == table.id or before.table_by_id(successor.id) is None:
            continue
        if any(snapshot.has_read(table.physical) for snapshot in snapshots):
            for snapshot in snapshots:
                snapshot.make_unreadable(successor.physical)
