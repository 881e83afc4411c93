"""`make bench`: FaunaDB beside MariaDB and beside raw SQLite, on this machine, in the same run; writes docs/benchmarks.md.

What it is for: ratios.  Machines are noisy and differ; what one server does compared with another, in turns on the same machine
with the same durability, is what can be trusted.  What it is not for: absolute figures, or comparing runs on different days.

Parts:
  sysbench   its four workloads with 8 threads, at each size
  embedded   in the program: point SELECT and INSERT beside raw SQLite, a transaction on two shards beside one on one
  chain      commits with the chain and without
  many_rows  load, LOAD DATA, restore and an index, at each size
  scans      all rows to a client, and a sort, at each size

All of it takes most of an hour, three quarters of that for ten million rows: --rows 100000,1000000 leaves them out.

Other questions have commands of their own, which print what they find:
  python -m bench.writes        what a row costs to write, by how many there are, and the memory that takes
  python -m bench.waits         how long others wait beside a client with values of 30 MB
  python -m bench.catalog       definitions and questions with hundreds of tables
  python -m bench.long_chain    opening, verifying, restoring and AS OF with a million blocks
  python -m bench.spider        four shards beside MariaDB Spider
  python -m bench.encryption    with and without --encrypt, and ciphers
  python -m bench.query_nodes   a query node beside the MariaDB server behind it
  python -m bench.engine        one call to the embedded engine
"""
