"""Golden scenarios of two-phase commit: the messages that `fauna.txn.two_phase` sends.  Each file is named after a behaviour.

    > begin g1 on 0 1
    -> shard 0: prepare g1
    -> shard 1: prepare g1
    preparing, waiting for 0 1
    > prepared 0
    preparing, waiting for 1
    > prepared 1
    -> coordinator: decide commit g1 (0 1)
    deciding

`>` is an event; below it are the messages that `step` sends in response, and the resulting state.  Events are
those of the module: prepared, refused, committed, rolled back, lost, back (each with a shard), decided, decision failed, decision
unknown, timed out, cancelled; an error is named as in `fauna.errors`.  `crash` loses the state; then

    > recover decisions g1=commit(0,1) prepared 0:g1 1:

passes `recover` the durable state: the decisions, and the prepared branches of each reachable shard.  `held g2` may follow.

`python -m tests.golden.two_phase.run` shows the differences, and with `--rewrite` records them in the scenarios.
"""
