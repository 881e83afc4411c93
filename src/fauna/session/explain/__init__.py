"""EXPLAIN and ANALYZE output, in table and JSON form."""
