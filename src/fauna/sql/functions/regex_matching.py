"""Matching with PCRE2, and the main program of the helper processes that run expensive matches.

This file imports nothing of FaunaDB, so a helper starts in milliseconds.  Requests and results are plain values for `marshal`.
"""

from __future__ import annotations

import fcntl
import marshal
import os
import select
import signal
import sys
from collections.abc import Iterable
from functools import lru_cache
from itertools import islice
from typing import Any, BinaryIO, Final

from fauna import deferred

Text = str | bytes
Outcome = tuple[Any, int, str]
"""The result, and PCRE2's error code and message; 0 and "" when there was no error."""
MATCH_LIMIT: Final = -47
IDLE_S: Final = 60.0
_SPECIAL: Final = deferred.pattern(r"[\\$]")


@lru_cache(maxsize=512)
def compiled(source: Text) -> Any:
    import pcre2  # on first use, which keeps it out of an idle server's memory

    return pcre2.compile(source, jit=False)


def _size(text: Text) -> int:
    return len(text) if isinstance(text, bytes) or text.isascii() else len(text.encode("utf-8", "surrogatepass"))


def _search(pattern: Any, text: Text) -> bool:
    return pattern.search(text) is not None


def _span(pattern: Any, text: Text, start: int, occurrence: int) -> tuple[int, int] | None:
    match = next(islice(pattern.finditer(text, start), occurrence - 1, None), None)
    return None if match is None else (match.start(), match.end())


def _replace(pattern: Any, text: Text, template: list[str | int], occurrence: int, growth_max: int) -> Text | int:
    """Return the new text, or by how many bytes it would have grown when that exceeds `growth_max`."""
    is_bytes = isinstance(text, bytes)
    given: list[Any] = [part.encode("latin-1") if is_bytes and isinstance(part, str) else part for part in template]
    fixed = sum(_size(part) for part in given if not isinstance(part, int))
    groups = [part for part in given if isinstance(part, int)]
    empty: Any = text[:0]
    matches, growth, found = pattern.finditer(text), 0, 0
    try:
        for match in islice(matches, occurrence - 1, occurrence) if occurrence > 0 else matches:
            growth += fixed + sum(_size(match[group] or empty) for group in groups) - _size(match[0])
            if growth > growth_max:
                return growth
            if occurrence > 0:
                return _replaced(text, [match], given)
            found += 1
    except sys.modules["pcre2"].LibraryError as failure:
        if found:
            failure.so_far = _replaced(text, islice(pattern.finditer(text), found), given)
        raise
    if not found:
        return text
    # PCRE2 replaces them itself: the binding needs time linear in the subject to give the position of each match.
    written = "".join(f"${{{part}}}" if isinstance(part, int) else _SPECIAL.sub(r"\\\g<0>", part) for part in template)
    return pattern.sub(written.encode("latin-1") if is_bytes else written, text)  # type: ignore[no-any-return]


def _replaced(text: Any, matches: Iterable[Any], template: list[Any]) -> Text:
    pieces: list[Any] = []
    position = 0
    for match in matches:
        first, end = match.span()
        pieces += text[position:first], *[(match[part] or text[:0]) if isinstance(part, int) else part for part in template]
        position = end
    result: Text = text[:0].join([*pieces, text[position:]])
    return result


_OPERATIONS: Final[dict[str, Any]] = {"search": _search, "span": _span, "replace": _replace}


def outcome(source: Text, operation: str, arguments: tuple[Any, ...]) -> Outcome:
    """Run one operation with a pattern that is known to compile."""
    try:
        return _OPERATIONS[operation](compiled(source), *arguments), 0, ""
    except UnicodeEncodeError as failure:
        return None, -1, str(failure)
    except sys.modules["pcre2"].LibraryError as failure:
        return getattr(failure, "so_far", None), failure.code, str(failure)


def write_message(stream: BinaryIO, value: Any) -> None:
    data = marshal.dumps(value)
    stream.write(len(data).to_bytes(8, "little"))
    stream.write(data)
    stream.flush()


def read_message(stream: BinaryIO) -> Any:
    """Raise EOFError when the other process has ended."""
    return marshal.loads(stream.read(int.from_bytes(stream.read(8), "little")))


def serve(lifeline: int) -> None:
    """Answer requests until none has come for IDLE_S.  The process ends by SIGIO when the server's end of `lifeline` closes."""
    signal.signal(signal.SIGIO, signal.SIG_DFL)
    fcntl.fcntl(lifeline, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
    while select.select([0, lifeline], [], [], IDLE_S)[0] == [0]:
        write_message(sys.stdout.buffer, outcome(*read_message(sys.stdin.buffer)))


if __name__ == "__main__":
    serve(int(sys.argv[1]))
