"""Layering: a module imports only from lower layers, without cycles, and tests take no helpers from other tests.

Imports inside functions and imports for type checkers count too.
"""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from graphlib import TopologicalSorter
from pathlib import Path

from tests.unit.source_modules import MODULES, imports, statements

# From the top down. Packages on one line may import each other, but not in a cycle.
LAYERS = """
    __main__
    cli
    dialects agents
    demo
    server
    cluster_ledger
    web ledger
    importing exporting
    foreign
    router upgrade.cluster_catalog upgrade.query_cache upgrade.directory_check
    client database aio
    wire
    scheduler
    session upgrade.definitions
    follow resharding backup verification changes
    cluster rowstore binlog
    execute
    txn coordinator upgrade.coordinator_file upgrade.two_phase
    ddl
    sql
    plan
    access
    shard upgrade.virtual_indexes upgrade.row_versions
    ir
    link
    chain
    catalog upgrade
    parser
    parser.ast native
    result sqltypes metrics encryption errors settings clock printable progress directories stores ticket operating_system long_strings
    bounded_cache deferred nodes background tls_client daemon_pool
"""
LAYER_OF = {name: number for number, line in enumerate(LAYERS.split("\n")) for name in line.split()}


def layer(name: str) -> int:
    parts = name.split(".")
    return LAYER_OF.get(".".join(parts[:2]), LAYER_OF.get(parts[0], -1))


def test_every_module_belongs_to_a_layer() -> None:
    assert [name for name in MODULES if layer(name) < 0] == []


def test_imports_run_downward() -> None:
    upward = [f"{name} -> {other}" for name in MODULES for other in imports(name) if layer(other) < layer(name)]
    assert sorted(upward) == []


def test_helpers_are_not_imported_from_test_files() -> None:
    """A file that repeats another's tests in another configuration may import them with their fixtures."""
    found = []
    for path in Path(__file__).parents[1].rglob("*.py"):
        text = path.read_text("utf-8")
        if not re.search(r"^\s*(from|import) tests\b.*(\btest_|\($)", text, re.MULTILINE):
            continue
        for node in statements(ast.parse(text)):
            if isinstance(node, ast.Import | ast.ImportFrom):
                module = getattr(node, "module", None) or ""
                names = [each.name for each in node.names]
                repeats_tests = ".test_" in module and any(name.startswith("test_") for name in names)
                if not repeats_tests:
                    found += [f"{path.name}: {module}.{name}" for name in names if ".test_" in f"{module}.{name}"]
    assert found == [], "move these into a helper module or a conftest.py"


def test_no_cycles() -> None:
    # A CycleError names one.
    assert len(list(TopologicalSorter({name: imports(name) for name in MODULES}).static_order())) == len(MODULES)


def test_client_commands_do_not_import_the_parser():
    """Commands that only talk to a server do not load the parser or the engine, which would take most of their time."""
    code = "import sys, fauna.cli.sql, fauna.cli.shell_commands, fauna.cli.cluster; assert 'fauna.parser' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)


ENGINE = "shard.sqlite"
MAY_IMPORT_IT = {
    "shard.sqlite": "it is the engine",
    "execute.engine": "opens it, with the functions and collations of ours that SQLite calls back",
    "txn.storage": "owns the transaction engine of the open shards",
    "txn.xids": "keeps its prepared transactions",
    "backup": "copies its files, and rebuilds them",
    "upgrade.virtual_indexes": "rebuilds indexes in its files",
    "rekeying": "rewrites its files",
    "verification": "reads its files as they are, at rest too",
    "follow.file_copies": "copies a shard's file for a follower",
    "follow.first_copy": "completes a file that was copied",
    "rowstore.engines": "opens the in-memory SQLite connections that evaluate a query node's statements",
    "rowstore.statements": "runs statements on those connections and translates their errors",
    "cluster_ledger": "keeps a data node's chain in one shard's file, and verifies that file",
    "cli.doctor": "says whether this version of SQLite can hold a database",
    "upgrade.two_phase": "finishes the transactions that files of format 2 have as prepared",
    "session.ddl.ddl_context": "writes the text of conversions for ALTER TABLE",
}


def test_only_what_exists_for_its_files_imports_the_engine() -> None:
    """The modules that may import the storage engine; all others use the interfaces in `fauna.shard`."""
    candidates = [name for name, path in MODULES.items() if "sqlite" in path.read_text("utf-8")]
    importing = {name for name in candidates if any(f"{other}.".startswith(f"{ENGINE}.") for other in imports(name))}
    assert "execute.engine" in importing
    allowed = tuple([f"{name}." for name in MAY_IMPORT_IT])
    assert sorted([name for name in importing if not f"{name}.".startswith(allowed)]) == []
