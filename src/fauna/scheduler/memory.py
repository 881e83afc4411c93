"""Allocator and stack settings of the process."""

from __future__ import annotations

import contextlib
import ctypes
import resource
import sys
import threading
from typing import Final

LARGE_BYTES: Final = 1024 * 1024
CALLS_MAX: Final = 10_000
"""The Python recursion limit: enough for an expression nested 300 levels deep, or a chain of 450 operators."""
STACK_BYTES: Final = 64 * 1024 * 1024
"""The stack size of each thread. It is address space; only the part in use takes memory."""

_M_TRIM_THRESHOLD: Final = -1  # from glibc's malloc.h
_M_MMAP_THRESHOLD: Final = -3


def pin_mmap_threshold() -> None:
    """Make malloc return blocks of a megabyte or more to the system when they are freed.

    glibc does so at first, but raises its threshold with every such block that is freed, up to 32 MB. The memory of large
    values would then stay with the process as fragments that later values do not fit.

    This also stops glibc from keeping the trim threshold at twice that size. At the initial 128 KB, a statement journal or a
    compressor could make the heap grow and shrink for every statement.
    """
    with contextlib.suppress(OSError, AttributeError):  # another C library
        mallopt = ctypes.CDLL(None).mallopt
        mallopt(_M_MMAP_THRESHOLD, LARGE_BYTES)
        mallopt(_M_TRIM_THRESHOLD, 2 * LARGE_BYTES)


def allow_deep_calls() -> None:
    """Raise the recursion and stack limits for deeply nested statements, in this thread and in those started later."""
    sys.setrecursionlimit(max(sys.getrecursionlimit(), CALLS_MAX))
    threading.stack_size(STACK_BYTES)
    soft, hard = resource.getrlimit(resource.RLIMIT_STACK)
    if soft != resource.RLIM_INFINITY and soft < STACK_BYTES:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_STACK, (STACK_BYTES, hard))
