"""Metadata shared by all query nodes: schema, accounts and global variables."""
