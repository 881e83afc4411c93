"""The build backend for pip and `python -m build`: setuptools, plus mypyc if the wheel gets compiled modules."""

from __future__ import annotations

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
