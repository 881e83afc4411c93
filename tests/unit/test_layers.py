"""Layering of the source: a module imports only from lower layers, and there are no import cycles.

Imports inside functions and imports for type checkers count too.
"""

from __future__ import annotations

import ast
import functools
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import fauna

SOURCE = Path(fauna.__file__).parent
# From the top down. Packages on one line may import each other, but not in a cycle.
LAYERS = """
    __main__
    cli
    dialects
    demo
    server
    cluster_ledger
    web ledger
    importing exporting
    router upgrade.cluster_catalog upgrade.query_cache upgrade.directory_check
    wire
    client database aio
    scheduler
    session upgrade.definitions
    follow resharding backup verification changes
    cluster rowstore binlog
    execute
    txn coordinator upgrade.decision_log
    ddl
    sql
    plan
    access
    shard upgrade.virtual_indexes
    ir
    link
    chain
    catalog upgrade
    parser
    parser.ast native
    result sqltypes metrics encryption errors settings clock printable progress directories ticket operating_system long_strings
    bounded_cache background tls_client
"""
LAYER_OF = {name: number for number, line in enumerate(LAYERS.split("\n")) for name in line.split()}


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


def layer(name: str) -> int:
    parts = name.split(".")
    return LAYER_OF.get(".".join(parts[:2]), LAYER_OF.get(parts[0], -1))


def test_every_module_belongs_to_a_layer() -> None:
    assert [name for name in MODULES if layer(name) < 0] == []


def test_imports_run_downward() -> None:
    upward = [f"{name} -> {other}" for name in MODULES for other in imports(name) if layer(other) < layer(name)]
    assert sorted(upward) == []


def test_no_cycles() -> None:
    # A CycleError names one.
    assert len(list(TopologicalSorter({name: imports(name) for name in MODULES}).static_order())) == len(MODULES)
