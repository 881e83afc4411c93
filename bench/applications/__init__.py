"""Application workloads on FaunaDB and MariaDB, over the text protocol.  They update their table in docs/benchmarks.md.

Workloads:
  tpcc       order entry in the shape of TPC-C, with foreign keys, by 1 and by 8 clients
  embedded   the same in an embedded database; the CPU time is the total, for MariaDB that of the server and its clients
  tpch       22 analytical queries in the shape of TPC-H
  orm        a blog's reads and writes as an ORM sends them
  overheads  statements that are seen for the first time, connecting, and an UPDATE with a trigger
  binlog     tpcc and the ORM's writes, beside a MariaDB with a synced binlog

A run fails if the servers return different rows in tpch or orm.
"""
