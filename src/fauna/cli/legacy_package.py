"""This package was called `faunadb` before it was `faunasql`.  Who has both loses the files of one with the other."""

from __future__ import annotations

from pathlib import Path
from typing import Final

ADVICE: Final = "pip uninstall faunadb, then install this package again; on PyPI that name is another company's"


def installed_too() -> bool:
    """Whether this package, and not the other company's, is installed as `faunadb`."""
    import sysconfig  # 5 ms, which `faunadb` spends on a terminal alone

    return found_in(Path(sysconfig.get_path("purelib"))) or found_in(Path(__file__).resolve().parents[2])


def found_in(site: Path) -> bool:
    found = site.glob("faunadb-*.dist-info/entry_points.txt")
    return any("fauna.cli" in path.read_text(encoding="utf-8", errors="replace") for path in found)
