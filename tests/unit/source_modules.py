"""The modules of the source, and what each imports."""

from __future__ import annotations

import ast
import functools
from collections.abc import Iterator
from pathlib import Path

import fauna

SOURCE = Path(fauna.__file__).parent


def name_of(path: Path) -> str:
    return ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")


MODULES = {name_of(path): path for path in SOURCE.rglob("*.py") if path != SOURCE / "__init__.py"}


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements at every depth.  Unlike `ast.walk`, this skips expressions, which are most of a tree."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for inner in getattr(node, field, ()):
            yield inner
            yield from statements(inner)


@functools.cache
def imports(name: str) -> set[str]:
    """Return the project modules that `name` imports anywhere in its source."""
    found = set()
    for node in statements(ast.parse(MODULES[name].read_text("utf-8"))):
        if isinstance(node, ast.ImportFrom) and (node.module or "").partition(".")[0] == "fauna":
            package = (node.module or "").partition(".")[2]
            if package == "native.library":  # it has no source in Python
                package = "native"
            for each in node.names:
                inner = f"{package}.{each.name}".strip(".")
                found.add(inner if inner in MODULES else package)
    return found - {name, ""}
