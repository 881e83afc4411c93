"""Backend connections from a query node to data nodes: pooling, session state and discovery."""
