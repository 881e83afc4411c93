"""Binding and planning of queries: row sources, grouping, order, index use and locks."""
