"""Handlers for statements that need no query plan: SET, SHOW, transactions, XA, LOAD DATA and others."""
