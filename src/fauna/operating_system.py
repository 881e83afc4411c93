"""Portability layer for the calls that differ between Linux, macOS and builds of Python, chosen by feature detection."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import resource
import select
import struct
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.errors import StartError

if TYPE_CHECKING:
    import socket

FDATASYNC: Final[Callable[[int], None] | None] = getattr(os, "fdatasync", None)
SQLITE_FULL_SYNC: Final = "PRAGMA fullfsync = ON"
"""The pragma that makes SQLite use F_FULLFSYNC where it exists."""

_TCP_INFO: Final = struct.Struct("=2x2B20xI116xI80xI")  # Linux's retransmits, probes, unacked, notsent_bytes and snd_wnd
_FULL_SYNC: Final[int | None] = getattr(fcntl, "F_FULLFSYNC", None)
_NOT_ON_THIS_FILE_SYSTEM: Final = (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL)
_BOOT_CLOCK: Final[int] = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
_MACOS_OPEN_FILES_MAX: Final = 10_240  # macOS reports an unlimited hard limit, but refuses it as a soft limit
_POLL_S: Final = 0.02


def require_linux(what: str) -> None:
    """Raise StartError outside Linux. Cluster components need /proc and a clock that counts suspended time."""
    if sys.platform != "linux":
        raise StartError(f"{what} runs only on Linux", "use `faunadb serve` here, or a Linux container or virtual machine")


def sync_file(descriptor: int) -> None:
    """Make a file or directory durable.  On macOS, fsync leaves the data in the drive's cache."""
    if _FULL_SYNC is not None:
        try:
            fcntl.fcntl(descriptor, _FULL_SYNC)
            return
        except OSError as problem:
            if problem.errno not in _NOT_ON_THIS_FILE_SYSTEM:
                raise
    os.fsync(descriptor)


sync_data: Final[Callable[[int], None]] = FDATASYNC if FDATASYNC is not None and _FULL_SYNC is None else sync_file
"""Make a file's content durable, but not necessarily its modification time."""


def processors() -> int:
    """Return how many processors this process may use."""
    affinity = getattr(os, "sched_getaffinity", None)
    return len(affinity(0)) if affinity is not None else os.cpu_count() or 1


def boottime_s() -> float:
    """Return seconds on a clock that keeps running while the machine is suspended, as other machines' clocks do."""
    return time.clock_gettime(_BOOT_CLOCK)


def readable(descriptors: Sequence[int], timeout_s: float | None) -> list[int]:
    """Wait until some descriptors have data or are closed.  Unlike select(), this takes numbers from 1,024 on."""
    poll = select.poll()
    for descriptor in descriptors:
        poll.register(descriptor, select.POLLIN)
    return [descriptor for descriptor, _ in poll.poll(None if timeout_s is None else timeout_s * 1000)]


def wait_for_exit(pid: int, is_alive: Callable[[], bool], timeout_s: float) -> bool:
    """Wait for a process that is not a child of this one; return whether it has ended."""
    open_process = getattr(os, "pidfd_open", None)
    if open_process is not None:
        with contextlib.suppress(OSError):  # it has ended, or the kernel has no such call
            handle = open_process(pid)
            try:
                return not is_alive() or bool(readable([handle], timeout_s))
            finally:
                os.close(handle)
    deadline_s = time.monotonic() + timeout_s
    while is_alive() and time.monotonic() < deadline_s:
        time.sleep(_POLL_S)
    return not is_alive()


def set_tcp_options(connection: socket.socket, **options: int) -> None:
    """Set those of the TCP options, given by their names, that this system has."""
    import socket

    for name, value in options.items():
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def is_peer_not_reading(connection: socket.socket) -> bool:
    """Tell whether the peer's receive window is full although its host responds. False where the system cannot tell."""
    import socket

    option = getattr(socket, "TCP_INFO", None)
    info = b"" if option is None else connection.getsockopt(socket.IPPROTO_TCP, option, _TCP_INFO.size)
    if len(info) < _TCP_INFO.size:
        return False
    retransmits, probes, unacknowledged, unsent, window = _TCP_INFO.unpack(info)
    return bool(retransmits + probes < 2 and (not window or unsent and not unacknowledged))


def raise_open_files_limit() -> None:
    """Raise the open files limit as far as the system allows, since each connection uses one."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in (hard, max(soft, _MACOS_OPEN_FILES_MAX)) if soft != hard else ():
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
            return


def is_in_memory(path: Path) -> bool:
    """Tell whether a path, which need not exist yet, is on a file system that is lost at a restart.  False if unknown."""
    try:
        device = next(each for each in (path.resolve(), *path.resolve().parents) if each.exists()).stat().st_dev
        mounts = [line.split() for line in Path("/proc/self/mountinfo").read_text(errors="replace").splitlines()]
    except OSError:
        return False
    number = f"{os.major(device)}:{os.minor(device)}"
    return any(fields[2] == number and fields[fields.index("-") + 1] in ("tmpfs", "ramfs") for fields in mounts)
