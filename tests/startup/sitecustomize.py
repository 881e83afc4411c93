"""Bytecode cache for the methods that `dataclasses` generates, in the Python processes that tests start.

Tests start FaunaDB hundreds of times, and compiling these methods takes a third of each start.  Each entry is a file named by the
hash of its source text, so a process runs the same code with the cache as without it, and keeps nothing more in memory.
tests/conftest.py puts this directory on PYTHONPATH.
"""

import contextlib
import dataclasses
import hashlib
import marshal
import os
import sys

_DIRECTORY = os.path.join(os.path.dirname(__file__), "__pycache__", sys.implementation.cache_tag)


def _exec(source, *namespaces):
    path = os.path.join(_DIRECTORY, hashlib.blake2b(source.encode(), digest_size=16).hexdigest())
    try:
        with open(path, "rb", buffering=0) as file:
            code = marshal.loads(file.readall())
    except OSError, EOFError, ValueError:
        code = compile(source, "<string>", "exec", dont_inherit=True)
        _save(path, code)
    exec(code, *namespaces)


def _save(path, code):
    """Write an entry atomically.  A process that cannot write leaves that to the next one."""
    partial = f"{path}.{os.getpid()}"
    with contextlib.suppress(OSError):
        os.makedirs(_DIRECTORY, exist_ok=True)
        with open(partial, "wb") as file:
            marshal.dump(code, file)
        os.replace(partial, path)


dataclasses.exec = _exec  # shadows the built-in function in that module alone
