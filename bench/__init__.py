"""Benchmarks (`make bench`) that compare FaunaDB with MariaDB and raw SQLite in one run, and write docs/benchmarks.md.

Only the ratios are reliable.  Machines are noisy and differ, so the servers take turns on the same machine with the same
durability, and without TLS.  Do not rely on absolute figures, or compare runs from different days.

Parts:
  sysbench   four sysbench workloads with 8 threads, at each table size
  binlog     the two of them that write, beside a MariaDB with a synced binlog
  embedded   embedded point SELECT and INSERT against raw SQLite; a transaction on two shards against one on a single shard
  chain      commits with and without the chain
  shards     sysbench on four embedded shards, and on clusters of one and two shards
  scaling    the work per transaction on clusters of 1, 2, 4 and 8 shards
  many_rows  multi-row INSERT, LOAD DATA, restoring a dump and adding an index, at each table size
  scans      a full scan sent to a client, and a sort, at each table size
  applications  workloads in the shape of TPC-C, TPC-H and an ORM; see `python -m bench.applications --help`

A full run takes most of an hour, three quarters of it for ten million rows: --rows 100000,1000000 skips that size.

Other benchmarks are separate commands that print their results:
  python -m bench.writes        CPU time and memory per written row, by the number of rows
  python -m bench.waits         latency of other clients while one client handles 30 MB values
  python -m bench.catalog       DDL and metadata queries with hundreds of tables
  python -m bench.long_chain    opening, verifying, restoring and AS OF with a million blocks
  python -m bench.history_size  bytes of history per update: as committed, packed and pruned
  python -m bench.diff          the time and memory of faunadb diff
  python -m bench.past          the first AS OF query, and FLASHBACK against the UPDATE that it undoes
  python -m bench.spider        four shards against MariaDB Spider
  python -m bench.cluster_shards  a cluster with three shards against one shard and Spider; the pause of resharding
  python -m bench.shard_queries  the TPC-H queries on four shards against one
  python -m bench.ledger_lag    the lag of a ledger at half of its server's top write rate
  python -m bench.encryption    the cost of --encrypt, and of each cipher
  python -m bench.query_nodes   a query node against the MariaDB server behind it
  python -m bench.start_up      a new process's first statement on an embedded database
  python -m bench.django_tests  a Django project's tests on an embedded database against SQLite
  python -m bench.engine        the cost of one call to the storage engine
"""
