"""The modules that may import the storage engine; all others use the interfaces in `fauna.shard`."""

from __future__ import annotations

from tests.unit.source_modules import MODULES, imports

ENGINE = "shard.sqlite"
MAY_IMPORT_IT = {
    "shard.sqlite": "it is the engine",
    "execute.engine": "opens it, with the functions and collations of ours that SQLite calls back",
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
    "session.ddl.ddl_context": "writes the text of conversions for ALTER TABLE",
}


def test_only_what_exists_for_its_files_imports_the_engine() -> None:
    candidates = [name for name, path in MODULES.items() if "sqlite" in path.read_text("utf-8")]
    importing = {name for name in candidates if any(f"{other}.".startswith(f"{ENGINE}.") for other in imports(name))}
    assert "execute.engine" in importing
    allowed = tuple([f"{name}." for name in MAY_IMPORT_IT])
    assert sorted([name for name in importing if not f"{name}.".startswith(allowed)]) == []
