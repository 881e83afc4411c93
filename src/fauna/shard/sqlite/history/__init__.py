"""A shard's past, derived from its chain. A query pays for the table and the period that it asks about.

shard_history.py      the entry point
virtual_tables.py     the tables through which SQL reads the past, from one of these two sources:
rewinding.py          the present rows, with later changes undone
versions.py           a table's index of versions, built on demand by version_writer.py
definitions.py        DDL statements, from which layouts.py derives columns, and the catalog (catalog_versions.py)
versions_file.py      the file that stores indexes and definitions
reading.py            connections, decoded changes and the pace of long work
"""
