"""Export destinations: standard output, or a file that appears atomically and is compressed according to its extension."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import sys
from collections.abc import Callable, Iterator
from compression import zstd
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, Final

from fauna.link.exceptions import InterfaceError
from fauna.printable import printable_lines

_PACKERS: Final[dict[str, Callable[..., Any]]] = {
    ".gz": lambda file: gzip.GzipFile("", "wb", fileobj=file, mtime=0), ".bz2": lambda file: bz2.open(file, "wb"),
    ".xz": lambda file: lzma.open(file, "wb"), ".zst": lambda file: zstd.open(file, "wb"),
}  # fmt: skip


class _Terminal(io.TextIOWrapper):
    """A text stream that shows control characters as escapes."""

    def write(self, text: str, /) -> int:
        super().write(printable_lines(text))
        return len(text)


@contextmanager
def complete(path: Path, *, replace: bool) -> Iterator[Path]:
    """Yield an empty file that only its owner can read.  It becomes `path` on success and is removed otherwise."""
    if path.exists() and not replace:
        raise InterfaceError(0, f"{path} already exists; use --replace to overwrite it")
    partial = path.with_name(f".{path.name}.{os.getpid()}.partial")
    partial.unlink(missing_ok=True)  # left by a killed process with the same id
    partial.touch(0o600, exist_ok=False)
    try:
        yield partial
        os.replace(partial, path)
    finally:
        partial.unlink(missing_ok=True)


@contextmanager
def text_output(path: Path | None, *, replace: bool = False, encoding: str = "utf-8") -> Iterator[io.TextIOBase]:
    """Yield a text stream without newline translation that writes to `path`, or to standard output if it is None."""
    if path is None:
        sys.stdout.flush()
        wrapper = _Terminal if sys.stdout.isatty() else io.TextIOWrapper
        text = wrapper(sys.stdout.buffer, encoding=encoding, newline="")
        try:
            yield text
        finally:
            text.detach()
        return
    with complete(path, replace=replace) as partial, partial.open("wb") as file, _packed(file, path) as packed:
        text = io.TextIOWrapper(packed, encoding=encoding, newline="")
        yield text
        text.flush()
        text.detach()


@contextmanager
def _packed(file: BinaryIO, path: Path) -> Iterator[BinaryIO]:
    pack = _PACKERS.get(path.suffix.lower())
    if pack is None:
        yield file
        return
    with pack(file) as packed:
        yield packed
