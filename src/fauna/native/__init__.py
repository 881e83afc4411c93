"""What is done most often, in C: `library` gives the compiled module, or None.

For: reading rows into packets, sort keys of texts, writing rows, syncing the log, serving for a busy event loop.
Not for: deciding anything.

`tools/compile.py --native` makes the module where there is a C compiler; one that is older than its sources is not used.  The
setting `native` turns its use off.  Whoever asks for it has the same in Python, and the same tests pass both ways.

Invariants: C runs with Python's lock, except where it says otherwise, and never waits for a connection's mutex with it, for
SQLite calls back into Python.  What it does not know it leaves to Python, before anything has been done.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, Protocol

import apsw

if TYPE_CHECKING:
    import ssl


def _is_current(made: Path) -> bool:
    """Whether it was made of the sources beside it, if there are any."""
    sources = [*made.parent.glob("*.c"), *made.parent.glob("*.h")]
    return all(source.stat().st_mtime <= made.stat().st_mtime for source in sources)


try:
    from fauna.native import library as _compiled

    if not _is_current(Path(_compiled.__file__)):
        _compiled = None  # type: ignore[assignment]
except ImportError:
    _compiled = None  # type: ignore[assignment]

_ENTRY_POINT: Final = "sqlite3_fauna_init"
_off: set[str] = set()


def turn(on: bool) -> None:
    """Whether connections that are opened from now on use it, in this process."""
    if on:
        _off.clear()
    else:
        _off.add("native")


def compiled() -> ModuleType | None:
    """The compiled module, for what needs no connection.  None: do it in Python."""
    return None if _off else _compiled


def library(connection: apsw.Connection) -> ModuleType | None:
    """The compiled module, for use with this connection.  None: do it in Python."""
    if _compiled is None or _off:
        return None
    if not _compiled.is_loaded():
        connection.enable_load_extension(True)
        try:
            connection.load_extension(_compiled.__file__, _ENTRY_POINT)
        finally:
            connection.enable_load_extension(False)
    return _compiled


def with_records(wrap: Callable[[], ssl.SSLObject]) -> tuple[ssl.SSLObject, Any]:
    """What `wrap` makes over memory, and `TlsRecords`: by these a thread in C reads and writes in its place, while Python does
    neither.  None for them where no thread can."""
    return _compiled.with_records(wrap) if _compiled is not None and not _off else (wrap(), None)


class Generation(Protocol):
    """A number that rises when something changes: how a thread in C learns of that.  The change comes first."""

    def unsettle(self) -> None:
        """A change begins that may show before `rise` is called, which follows whatever becomes of it."""
        ...

    def rise(self) -> None: ...
    def number(self) -> int: ...


GenerationCheck = tuple[Generation, int]
"""Something holds as long as the generation has this number."""


class _Unwatched:
    """Without C no thread looks at it."""

    def unsettle(self) -> None: ...
    def rise(self) -> None: ...

    def number(self) -> int:
        return 0


def generation() -> Generation:
    """A new one."""
    return _compiled.Generation() if _compiled is not None else _Unwatched()
