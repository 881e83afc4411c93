"""The C extension, which runs the hot paths. FaunaDB requires it; `tools/compile.py --native` builds it in a checkout.

It encodes rows as packets, computes sort keys and common SQL functions, applies and seals changes, syncs the log and serves
clients for a busy event loop. It makes no decisions. The threads that serve sockets exist only on Linux (`HAS_SOCKET_THREADS`);
the rest is POSIX.

Invariants: C code holds the GIL unless it says otherwise, and never waits for a connection's mutex while holding it, because
SQLite calls back into Python. It leaves unsupported cases to Python before it has done anything.
"""

from __future__ import annotations

from collections.abc import Callable
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, Protocol

if TYPE_CHECKING:
    import ssl

    import apsw


try:
    from fauna.native import library as _compiled
except ImportError as missing:
    raise ImportError("FaunaDB's C extension is not built: install a C compiler, and then FaunaDB again with pip") from missing

_ENTRY_POINT: Final = "sqlite3_fauna_init"

HAS_SOCKET_THREADS: Final[bool] = hasattr(_compiled, "ReaderThread")
"""Whether the module has `ReaderThread`, `RelayThread`, `ProxyThread` and `Sender`. Otherwise the event loop does their work."""


def compiled() -> ModuleType:
    """Return the compiled module for work that needs no connection."""
    return _compiled


def library(connection: apsw.Connection) -> ModuleType:
    """Return the compiled module for use with this connection."""
    if not _compiled.is_loaded():
        connection.enable_load_extension(True)
        try:
            connection.load_extension(_compiled.__file__, _ENTRY_POINT)
        finally:
            connection.enable_load_extension(False)
    return _compiled


def with_records(wrap: Callable[[], ssl.SSLObject]) -> tuple[ssl.SSLObject, Any]:
    """Return the in-memory SSLObject that `wrap` creates, and its `TlsRecords`, or None for them if they are unavailable.

    A thread in C uses the records to read and write in the object's place, while Python does neither.
    """
    return _compiled.with_records(wrap)


class Generation(Protocol):
    """A change counter by which threads in C detect invalidation. It is incremented after the change."""

    def unsettle(self) -> None:
        """Mark the start of a change that may be visible before `rise`. Call `rise` afterwards, whatever the outcome."""
        ...

    def rise(self) -> None: ...
    def number(self) -> int: ...


GenerationCheck = tuple[Generation, int]
"""A condition that holds while the generation has this number."""


def generation() -> Generation:
    """Create a generation."""
    return _compiled.Generation()
