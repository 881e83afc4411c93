"""Status variables and the live views of sessions and transactions."""
