"""Measurement of this process's memory, for enforcing max_statement_memory."""

from __future__ import annotations

import contextlib
import resource
import sys
from typing import Final

_PAGE_BYTES: Final = resource.getpagesize()
_PEAK_UNIT: Final = 1 if sys.platform == "darwin" else 1024


def used_bytes() -> int:
    """Return the resident memory that no file backs; without /proc, the peak of all resident memory."""
    try:
        with open("/proc/self/statm", "rb", buffering=0) as file:
            fields = file.read(256).split()
    except OSError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * _PEAK_UNIT
    return (int(fields[1]) - int(fields[2])) * _PAGE_BYTES


def give_back() -> None:
    """Return freed memory to the system; glibc keeps that of small blocks otherwise."""
    import ctypes

    with contextlib.suppress(OSError, AttributeError):  # another C library
        ctypes.CDLL(None).malloc_trim(0)
