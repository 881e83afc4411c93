"""The query node's side of a cluster with several shards.  Transactions on them are in `rowstore.shards`.

groups.py            the connections to all replica groups, and the background work of recovery
reads.py             queries that pass through to one shard
direct.py            direct statements and COMMIT, which run on the event loop
direct_reads.py      the queries among them
intents.py           DDL and changes of the slot map, which hold on all shards or on none
rebuild.py           ALTER TABLE on a copy, for changes that depend on the rows
mover.py             online resharding
slot_rows.py         the rows of the slots that it moves
rows.py              copying rows in their stored form
generated_values.py  the settings under which a copy keeps its generated columns
table_statistics.py  the sizes of tables and shards
"""
