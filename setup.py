"""Build steps for the compiled parts of the package; everything else is in pyproject.toml."""

from __future__ import annotations

import sys
from pathlib import Path

from setuptools import Extension, setup

ROOT = Path(__file__).resolve().parent
sys.path.insert(0, str(ROOT / "tools"))

import compile as compiling  # noqa: E402
from parallel_build import ParallelBuild  # noqa: E402


class Build(ParallelBuild):
    """The build command: always compiles `fauna.native`, and with FAUNA_COMPILE=1 also the hot-path modules."""

    def run(self) -> None:
        if self.editable_mode:
            compiling.build_native()  # in the source tree, unless it is up to date
            return
        super().run()
        if compiling.for_a_package():
            print(f"compiling {len(compiling.MODULES)} modules (several minutes)", flush=True)
            compiling.build(compiling.SOURCES, compiling.MODULES, Path(self.build_lib))


# One build works on Python 3.14 and later.  Without a compiler, Python fallbacks are used.
NATIVE = Extension(
    "fauna.native.library",
    sources=sorted(str(path.relative_to(ROOT)) for path in compiling.NATIVE.glob("*.c")),
    extra_compile_args=["-std=c11", "-O2", "-fvisibility=hidden"],
    py_limited_api=True,
    optional=True,
)

setup(ext_modules=[] if compiling.obstacle() else [NATIVE], cmdclass={"build_ext": Build})
