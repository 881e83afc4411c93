"""Detection of an installation under the former package name.

The package was called `faunadb` before `faunasql`. If both are installed, uninstalling one removes the other's files.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

ADVICE: Final = "run pip uninstall faunadb, then install this package again; on PyPI that name belongs to another company"


def installed_too() -> bool:
    """Return whether this package, and not the other company's, is installed as `faunadb`."""
    import sysconfig  # takes 5 ms, so `faunadb` checks only on a terminal

    return found_in(Path(sysconfig.get_path("purelib"))) or found_in(Path(__file__).resolve().parents[2])


def found_in(site: Path) -> bool:
    found = site.glob("faunadb-*.dist-info/entry_points.txt")
    return any("fauna.cli" in path.read_text(encoding="utf-8", errors="replace") for path in found)
