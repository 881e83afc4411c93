"""The build step for the C extension; everything else is in pyproject.toml."""

from __future__ import annotations

import sys
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.errors import CompileError

sys.path.insert(0, str(Path(__file__).resolve().parent / "tools"))

import compile as compiling  # noqa: E402

NATIVE = Extension("fauna.native.library", sources=[], py_limited_api=True)


class Build(build_ext):
    """The build command, which leaves the work to tools/compile.py."""

    def run(self) -> None:
        try:
            if self.editable_mode:
                compiling.build_in_tree()
            else:
                compiling.build(Path(self.get_ext_fullpath(NATIVE.name)))
        except compiling.BuildError as problem:
            raise CompileError(str(problem)) from None


# The extension uses only the stable ABI, so one wheel serves Python 3.14 and later.
setup(ext_modules=[NATIVE], cmdclass={"build_ext": Build}, options={"bdist_wheel": {"py_limited_api": "cp314"}})
