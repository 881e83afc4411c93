"""The certificates of a test's cluster."""

from __future__ import annotations

from pathlib import Path

from fauna.cluster.certificates import make_authority, make_certificate


def cluster(directory: Path) -> Path:
    make_authority(directory, directory.name)
    make_certificate(directory, directory / "node1", "node1", ["127.0.0.1"])
    return directory / "node1"
