"""The floors of the source: a module imports only what stands below it, and no modules import each other in a circle.

Imports for type checkers and inside functions count: who names another one's types knows of it.
"""

from __future__ import annotations

import ast
from graphlib import TopologicalSorter
from pathlib import Path

import fauna

SOURCE = Path(fauna.__file__).parent
# From the top down.  What stands on one line may import each other, but not in a circle.
FLOORS = """
    __main__
    cli
    dialects database aio
    demo
    importing exporting
    node
    web
    wire
    client
    serving
    session
    follow resharding backup verification changes
    cluster
    execute
    txn coordinator
    ddl
    sql
    plan
    access
    shard
    link
    chain native
    catalog
    sql.parse
    sql.ast
    answer errors settings clock printable progress directories ticket operating_system
"""
FLOOR_OF = {name: number for number, line in enumerate(FLOORS.split("\n")) for name in line.split()}


def name_of(path: Path) -> str:
    return ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__")


MODULES = {name_of(path): path for path in SOURCE.rglob("*.py") if path != SOURCE / "__init__.py"}


def imports(name: str) -> set[str]:
    """The modules of ours that it imports, anywhere in its text."""
    found = set()
    for node in ast.walk(ast.parse(MODULES[name].read_text("utf-8"))):
        if isinstance(node, ast.ImportFrom) and (node.module or "").partition(".")[0] == "fauna":
            package = (node.module or "").partition(".")[2]
            if package == "native.library":  # it has no source in Python
                package = "native"
            for each in node.names:
                inner = f"{package}.{each.name}".strip(".")
                found.add(inner if inner in MODULES else package)
    return found - {name, ""}


def floor(name: str) -> int:
    parts = name.split(".")
    return FLOOR_OF.get(".".join(parts[:2]), FLOOR_OF.get(parts[0], -1))


def test_every_module_stands_on_a_floor() -> None:
    assert [name for name in MODULES if floor(name) < 0] == []


def test_imports_run_downward() -> None:
    upward = [f"{name} -> {other}" for name in MODULES for other in imports(name) if floor(other) < floor(name)]
    assert sorted(upward) == []


def test_no_circles() -> None:
    # A CycleError names one.
    assert len(list(TopologicalSorter({name: imports(name) for name in MODULES}).static_order())) == len(MODULES)
