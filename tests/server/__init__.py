"""Tests that need real server processes: kill -9, many clients, slow readers, full disks and malformed packets.

Each test starts its own servers with the command that users type.
"""
