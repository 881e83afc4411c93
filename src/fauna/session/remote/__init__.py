"""The parts of a session that differ on a query node, whose rows are in a `rowstore`."""
