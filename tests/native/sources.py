"""A copy of the project without compiled files, in which to run the tests."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]
LEFT_OUT: Final = shutil.ignore_patterns(".git", ".venv", "*.so", "__pycache__", "node_modules", "results", "build")


def copy_to(directory: Path) -> Path:
    shutil.copytree(ROOT, directory / "copy", ignore=LEFT_OUT)
    return directory / "copy"


def without_paths() -> dict[str, str]:
    """The environment in which a copy's tests find that copy's sources."""
    return {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
