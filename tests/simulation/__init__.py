"""Deterministic simulation of cross-shard transactions.  A failure prints how to replay its seed.

model    shards and coordinator are modelled, with late or lost messages, timeouts, and crashes between any two actions.  The
         product's `step` and `recover` run on them.
engine   the product's engine and shards run on real files in one thread.  The seed decides what runs next, when the process
         is killed or the machine loses power, and which unsynced writes survive.

python -m tests.simulation --seed N                      print the trace of one seed
python -m tests.simulation --engine sqlite --seed N
python -m tests.simulation --engine sqlite --seeds 10000
"""
