"""Row and catalog versions for time-travel queries, derived from the chain."""
