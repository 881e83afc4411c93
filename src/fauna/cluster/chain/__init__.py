"""The parts of a cluster's chain that agents, ledgers (`ledger.node`) and query nodes (`router.chain`) share, and the agent's."""
