"""Bytecode cache for the methods that `dataclasses` generates, in the Python processes that tests start.

Tests start FaunaDB hundreds of times, and compiling these methods takes a third of each start.  The cache is keyed by source text,
so a process runs the same code with it as without it.  tests/conftest.py puts this directory on PYTHONPATH.
"""

import atexit
import contextlib
import dataclasses
import functools
import marshal
import os
import sys

_FILE = os.path.join(os.path.dirname(__file__), "__pycache__", f"dataclasses.{sys.implementation.cache_tag}.marshal")
_MISSES_WORTH_SAVING = 40
_compiled = {}


@functools.cache
def _load():
    try:
        with open(_FILE, "rb") as file:
            return marshal.loads(file.read())
    except (OSError, EOFError, ValueError):
        return {}


def _exec(source, *namespaces):
    code = _load().get(source) or _compiled.get(source)
    if code is None:
        code = _compiled[source] = marshal.dumps(compile(source, "<string>", "exec", dont_inherit=True))
    exec(marshal.loads(code), *namespaces)


@atexit.register
def _save():
    """Replace the file atomically.  A process that cannot write it leaves that to the next one."""
    if len(_compiled) >= _MISSES_WORTH_SAVING:
        partial = f"{_FILE}.{os.getpid()}"
        with contextlib.suppress(OSError):
            with open(partial, "wb") as file:
                marshal.dump(_load() | _compiled, file)
            os.replace(partial, _FILE)


dataclasses.exec = _exec  # shadows the built-in function in that module alone
