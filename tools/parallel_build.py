"""A variant of setuptools' build_ext that compiles C files in parallel, one per processor."""

from __future__ import annotations

import contextlib
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from setuptools import Extension
from setuptools.command.build_ext import build_ext
from setuptools.errors import CompileError


class ParallelBuild(build_ext):
    def build_extensions(self) -> None:
        self.parallel = os.cpu_count() or 1
        for extension in self.extensions:
            self._precompile_headers(extension)
        with ThreadPoolExecutor(self.parallel) as pool:
            made = [(each, [pool.submit(self._object, source, each) for source in each.sources]) for each in self.extensions]
        for extension, objects in made:
            try:
                extension.sources, extension.extra_objects = [], [each.result() for each in objects]
            except CompileError as problem:
                if not extension.optional:
                    raise
                self.warn(f"{extension.name} is skipped: {problem}")
                self.extensions.remove(extension)
        super().build_extensions()  # only linking remains

    def _precompile_headers(self, extension: Extension) -> None:
        """Precompile the two headers, over a megabyte, with which each of mypyc's C files begins.

        GCC reads FIRST.gch in place of the first header if the options match.  Other compilers read the headers as usual.
        """
        for internal in [Path(name) for name in extension.depends if Path(name).name.startswith("__native_internal_")]:
            first = internal.with_name(internal.name.replace("_internal", "", 1))
            both = internal.with_name("precompiled.c")
            both.write_text(f'#include "{first.name}"\n#include "{internal.name}"\n')
            with contextlib.suppress(CompileError):
                shutil.move(self._object(str(both), extension, "-x", "c-header"), f"{first}.gch")

    def _object(self, source: str, extension: Extension, *options: str) -> str:
        return self.compiler.compile(
            [source],
            self.build_temp,
            include_dirs=extension.include_dirs,
            extra_preargs=list(options),
            extra_postargs=extension.extra_compile_args,
        )[0]
