"""A low scrypt cost for the keys that short tests create; each derivation otherwise takes a third of a second.

Key files and backups record their cost, so any process can open them. Processes that are executed instead of forked use the
real cost, and so does all of `make test-long`.
"""

from fauna.backup import secrets
from fauna.encryption import directory_key


def use_cheap_scrypt():
    secrets._SCRYPT_N = directory_key._SCRYPT["n"] = 1 << 8
