"""The names in stored data, in the coordinator and between the nodes of a cluster outlive a release.

`python -m tests.unit.test_stored_names` adds new names to `stored_names.txt`.
"""

import ast
import dataclasses
import enum
import functools
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import fauna
from fauna.access import acl_json, stored_documents
from fauna.backup import container, manifest
from fauna.backup.cluster import manifest as cluster_manifest
from fauna.catalog import events, partitioning, policies, schema, slot_map, triggers
from fauna.catalog.sqlite import store
from fauna.catalog.stored_fields import as_stored
from fauna.cluster import identity, peer_client, peer_handlers, role_changes, topology
from fauna.cluster.consistency import inspector
from fauna.cluster.local import local_cluster
from fauna.cluster.mariadb import backup_sender
from fauna.cluster.proxy import listener, protocol
from fauna.coordinator import etcd
from fauna.resharding import goal
from fauna.router.backend import connection as backend_connection
from fauna.router.metadata import registration
from fauna.sqltypes import Kind, SqlType
from fauna.upgrade import catalog_text

SNAPSHOT = Path(__file__).with_name("stored_names.txt")
SOURCE = Path(fauna.__file__).parent

# Classes whose field or member names are written as they are.
SERIALIZED_CLASSES: dict[str, Any] = {
    "stored policy": policies.Policy,
    "stored trigger": triggers.Trigger,
    "stored event": events.Event,
    "stored type kind": Kind,
    "stored backup element": manifest.Element,
    "stored cluster backup": cluster_manifest.Taken,
    "stored cluster backup file": cluster_manifest.File,
    "stored cluster backup history": cluster_manifest.History,
    "stored cluster.json program": local_cluster.Program,
}
# Modules that spell out the keys of a JSON document.
SERIALIZING_MODULES: dict[str, tuple[ModuleType, ...]] = {
    "stored catalog": (store, catalog_text, policies, triggers, partitioning, slot_map),
    "stored account": (acl_json, stored_documents),
    "stored backup manifest": (manifest, container),
    "stored cluster backup manifest": (cluster_manifest,),
    "stored cluster.json": (local_cluster,),
    "stored node.json": (identity,),
    "stored resharding": (goal,),
    "coordinator": (topology, etcd, registration, role_changes),
    "agent protocol": (protocol, listener, backend_connection, peer_client, peer_handlers, backup_sender, inspector),
}
CATALOG_CLASSES = (schema.Table, schema.View, schema.Sequence, schema.Procedure, schema.Column, schema.Index, schema.ForeignKey,
                   schema.Check, SqlType)  # fmt: skip


def names_in_use() -> Iterator[str]:
    for label, cls in SERIALIZED_CLASSES.items():
        yield from (f"{label} {name}" for name in as_stored(dict.fromkeys(field_names(cls))))
    for label, modules in SERIALIZING_MODULES.items():
        yield from (f"{label} key {key}" for module in modules for key in literal_keys(module))
    yield from (f"coordinator state {state.value}" for state in topology.State)
    yield from (f"coordinator name {name}" for name in (topology.GROUP, topology.node_lease("N"), topology.query_lease("N")))
    named = {node.value for node in ast.walk(tree_of(store)) if isinstance(node, ast.Constant)}
    for cls in CATALOG_CLASSES:
        fields = dict.fromkeys(name for name in field_names(cls) if name in named)
        yield from (f"stored catalog {cls.__name__}.{name}" for name in as_stored(fields))


def field_names(cls: Any) -> Iterable[str]:
    if issubclass(cls, enum.Enum):
        return cls.__members__
    return [each.name for each in dataclasses.fields(cls)] if dataclasses.is_dataclass(cls) else cls._fields


def literal_keys(module: ModuleType) -> Iterator[str]:
    """List the words that the module uses as keys of dictionaries."""
    for node in ast.walk(tree_of(module)):
        match node:
            case ast.Dict(keys):
                pass
            case ast.Subscript(slice=key) | ast.Call(ast.Attribute(attr="get" | "pop"), [key, *_]):
                keys = [key]
            case _:
                continue
        yield from (key.value for key in keys if isinstance(key, ast.Constant) and re.fullmatch(r"[a-z]\w*", str(key.value)))


@functools.cache
def tree_of(module: ModuleType) -> ast.Module:
    """Parse the source of a module, also of one that is loaded as a compiled extension."""
    path = SOURCE.parent.joinpath(*module.__name__.split("."))
    return ast.parse((path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text("utf-8"))


def test_no_stored_or_exchanged_name_is_removed_or_renamed() -> None:
    missing = sorted(set(SNAPSHOT.read_text("utf-8").splitlines()) - set(names_in_use()))
    assert not missing, "These need a migration, or a new protocol number:\n" + "\n".join(missing)


if __name__ == "__main__":
    SNAPSHOT.write_text(
        "".join(f"{name}\n" for name in sorted({*SNAPSHOT.read_text("utf-8").splitlines(), *names_in_use()})), "utf-8"
    )
