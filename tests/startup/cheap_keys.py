"""Cheaper keys for short tests: a low scrypt cost, and no primality test at each restart.

Key files and backups record their cost, so any process can open them. Processes that are executed instead of forked use the
real cost, and so does all of `make test-long`.
"""

from fauna.access import server_keys
from fauna.backup import secrets
from fauna.encryption import directory_key


def use_cheap_keys():
    secrets._SCRYPT_N = directory_key._SCRYPT["n"] = 1 << 8
    server_keys._rsa_key.__kwdefaults__["validate"] = False
