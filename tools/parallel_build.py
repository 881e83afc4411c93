"""A variant of setuptools' build_ext that compiles C files in parallel, one per processor."""

from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor

from setuptools import Extension
from setuptools.command.build_ext import build_ext
from setuptools.errors import CompileError


class ParallelBuild(build_ext):
    def build_extensions(self) -> None:
        self.parallel = os.cpu_count() or 1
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

    def _object(self, source: str, extension: Extension) -> str:
        return self.compiler.compile(
            [source], self.build_temp, include_dirs=extension.include_dirs, extra_postargs=extension.extra_compile_args
        )[0]
