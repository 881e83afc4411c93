"""Tests that the C extension and its Python fallbacks send a client the same bytes.

`conversation` talks to two servers at once and compares their replies; `random_statements` generates the statements.
"""
