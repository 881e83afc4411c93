"""The agent's part of a cluster's chain, and what it shares with `cluster_ledger` and `router.chain`."""
