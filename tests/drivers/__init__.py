"""Tests of the clients that must work unchanged, one file each, run on MariaDB and on FaunaDB.

`story.py` has the scenario that all PEP 249 drivers share.
"""
