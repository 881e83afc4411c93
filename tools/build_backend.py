"""The build backend for pip and `python -m build`: setuptools, plus mypyc if the wheel gets compiled modules."""

from __future__ import annotations

import sys
import sysconfig
import tomllib
from pathlib import Path
from typing import Any

import compile as compiling
from setuptools import build_meta
from setuptools.build_meta import *  # noqa: F403  (the other hooks are setuptools' own)


def get_requires_for_build_wheel(config_settings: Any = None) -> list[str]:
    """Return the build requirements.  mypyc also needs the runtime dependencies, whose types it compiles in."""
    required: list[str] = build_meta.get_requires_for_build_wheel(config_settings)
    if compiling.for_a_package():
        project = tomllib.loads(Path("pyproject.toml").read_text("utf-8"))["project"]
        required += project["optional-dependencies"]["compile"] + project["dependencies"]
    return required


def build_editable(wheel_directory: str, config_settings: Any = None, metadata_directory: str | None = None) -> str:
    """Build an editable wheel, unless a copy installed under the package's former name would shadow these sources."""
    site = Path(sysconfig.get_path("purelib"))
    if (site / "fauna" / "cli").is_dir() and [*site.glob("faunadb-*.dist-info")]:
        sys.exit("An older copy of this package is installed as 'faunadb' and would hide these sources: pip uninstall faunadb")
    return build_meta.build_editable(wheel_directory, config_settings, metadata_directory)
