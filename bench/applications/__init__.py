"""Application workloads on FaunaDB and MariaDB, over the text protocol.  They update their table in docs/benchmarks.md.

Workloads:
  tpcc  order entry in the shape of TPC-C, with foreign keys, by 1 and by 8 clients
  tpch  22 analytical queries in the shape of TPC-H
  orm   a blog's reads and writes as an ORM sends them, connecting, and statements that are seen for the first time

The table has rows for each build.  `make bench` measures the mypyc build; after `python tools/compile.py --remove`, this command
measures what `pip install .` gives.  A run fails if the servers return different rows in tpch or orm.
"""
