"""Checks of a backup's destination."""

from __future__ import annotations

from pathlib import Path

from fauna.operating_system import is_in_memory


def target_warnings(target: Path, data: Path | None) -> list[str]:
    """Return a warning if the backup would be less durable than the data directory, which is None for a remote cluster."""
    if is_in_memory(target) and not (data is not None and is_in_memory(data)):
        return [f"'{target}' is in memory (tmpfs), so the backup is lost when the machine or container stops"]
    return []
