"""The shell's output: standard output, an optional tee file, and a pager for results that do not fit the terminal."""

from __future__ import annotations

import codecs
import io
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, TextIO

from fauna.client.tables import width

# Long lines are scrolled, not folded; what fits is shown as if there were no pager; colours are kept.
LESS: Final = "-SRXF"
_AS_THEY_CAME: Final = "fauna_as_they_came"
HELD_LINES_MAX: Final = 1000  # buffered to decide whether a pager is needed


def speak(stream: TextIO, encoding: str | None = None) -> None:
    """Set the encoding of `stream`. Surrogates are written as their original bytes, and unencodable characters as "?"."""
    if isinstance(stream, io.TextIOWrapper):
        stream.reconfigure(encoding=encoding, errors=_AS_THEY_CAME)


def _original_bytes(problem: UnicodeError) -> tuple[bytes, int]:
    assert isinstance(problem, UnicodeEncodeError)
    there = problem.object[problem.start]
    return bytes([ord(there) - 0xDC00]) if "\udc80" <= there <= "\udcff" else b"?", problem.start + 1


codecs.register_error(_AS_THEY_CAME, _original_bytes)


class Output:
    """The shell's output streams: `out` for results, `err` for errors, and a tee file for both. `pager` is a command or ''."""

    def __init__(self, out: TextIO | None = None, err: TextIO | None = None, pager: str = "") -> None:
        self.out = out or sys.stdout
        self.err = err or sys.stderr
        self.pager = pager
        self._tee: TextIO | None = None

    def write(self, text: str) -> None:
        self.out.write(text)
        if self._tee is not None:
            self._tee.write(text)

    def say(self, line: str) -> None:
        self.write(line + "\n")

    def complain(self, line: str) -> None:
        self.out.flush()
        print(line, file=self.err, flush=True)
        if self._tee is not None:
            self._tee.write(line + "\n")

    def show(self, texts: Iterable[str]) -> None:
        """Write a result, through the pager if there is one and the result does not fit the window."""
        rest = iter(texts)
        held = list(islice(rest, HELD_LINES_MAX)) if self.pager else []
        if held and not _fits(held):
            self._page(_then(held, rest))
            return
        for text in _then(held, rest):
            self.write(text)

    def _page(self, texts: Iterator[str]) -> None:
        self.out.flush()
        # The pager has the keyboard: Ctrl-C is for it.
        before = signal.signal(signal.SIGINT, signal.SIG_IGN)
        try:
            environment = os.environ | {"LESS": os.environ.get("LESS", LESS)}
            with subprocess.Popen(self.pager, shell=True, stdin=subprocess.PIPE, env=environment) as process:
                assert process.stdin is not None
                try:
                    for text in texts:
                        if self._tee is not None:
                            self._tee.write(text)
                        process.stdin.write(text.encode("utf-8", "surrogateescape"))
                    process.stdin.close()
                except BrokenPipeError:  # the user quit the pager early
                    pass
        finally:
            signal.signal(signal.SIGINT, before)

    def tee(self, name: str) -> None:
        """Also append the output to this file; raise OSError if it cannot be opened."""
        private = os.open(os.path.expanduser(name), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        file = open(private, "a", encoding="utf-8", errors="surrogateescape")  # noqa: SIM115 (until `no_tee`)
        self.no_tee()
        self._tee = file

    def no_tee(self) -> None:
        if self._tee is not None:
            self._tee.close()
            self._tee = None

    def close(self) -> None:
        self.out.flush()
        self.no_tee()


def default_pager() -> str:
    """Return PAGER, or less if it is installed."""
    return os.environ.get("PAGER") or ("less" if shutil.which("less") else "")


def _fits(texts: Sequence[str]) -> bool:
    """Return whether the texts fit the window. They always fit a window of unknown size."""
    try:
        columns, lines = os.get_terminal_size()
    except OSError:
        return True
    if not columns or not lines:
        return True
    shown = [line for text in texts for line in text.splitlines()]
    return len(shown) < lines and all(width(line) <= columns for line in shown)


def _then(held: list[str], rest: Iterator[str]) -> Iterator[str]:
    yield from held
    yield from rest
