"""The file that marks a data directory as a ledger's (`fauna.ledger`). It holds the source's last address, for operators."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from fauna.directories import sync_directory, write_private

_FILE: Final = "LEDGER"


def is_ledger(directory: Path) -> bool:
    return (directory / _FILE).exists()


def mark_ledger(directory: Path, source: str) -> None:
    write_private(directory / _FILE, source.encode())


def unmark_ledger(directory: Path) -> None:
    (directory / _FILE).unlink()
    sync_directory(directory)
