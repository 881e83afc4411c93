"""Assembly of a running process: a standalone server or a query node."""
