"""SQL text rewriting on a query node, for row policies, HASHED columns and dialect differences."""
