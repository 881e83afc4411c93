"""The public surface of FaunaDB as a set of facts, one per line of `public_surface.txt`.

    python -m tests.unit.public_surface       record the facts that are new

The command only adds lines. A deliberate removal is made by deleting the line by hand, and belongs in the changelog.
A fact holds no internal module path, annotation or help text, so refactoring does not change it.
"""

from __future__ import annotations

import argparse
import ast
import contextlib
import dataclasses
import enum
import functools
import importlib
import inspect
import io
import json
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import fauna
from fauna import cli, settings
from fauna.access import acl_json, stored_documents
from fauna.backup import container, manifest, verify
from fauna.backup.cluster import manifest as cluster_manifest
from fauna.catalog import events, partitioning, policies, schema, slot_map, triggers
from fauna.catalog.sqlite import store
from fauna.changes import event as change_event
from fauna.cli import doctor
from fauna.cluster import identity, peer_client, peer_handlers, role_changes, status, topology
from fauna.cluster.consistency import inspector
from fauna.cluster.local import local_cluster
from fauna.cluster.mariadb import backup_sender
from fauna.cluster.proxy import listener
from fauna.coordinator import etcd
from fauna.importing import report
from fauna.metrics import endpoints
from fauna.resharding import goal
from fauna.router.backend import connection as backend_connection
from fauna.router.metadata import registration
from fauna.session.call import secrets, system_procedures
from fauna.sql import fauna_schema
from fauna.sqltypes import Kind, SqlType
from fauna.verification import findings
from fauna.web import messages, query, routes

SNAPSHOT = Path(__file__).with_suffix(".txt")
SOURCE = Path(fauna.__file__).parent
Function = ast.FunctionDef | ast.AsyncFunctionDef
WORD = re.compile(r"[A-Za-z_]\w*")


def facts() -> set[str]:
    """Collect every fact from the code as it is now."""
    with tempfile.TemporaryDirectory() as directory:
        running = [*sql_facts(Path(directory)), *json_output_facts(Path(directory))]
    return {*PythonApi().facts(), *command_facts(), *setting_facts(), *http_facts(), *format_facts(), *running}


def recorded() -> set[str]:
    return set(SNAPSHOT.read_text("utf-8").splitlines())


# Python API

# The names that each documented module exports; None stands for its `__all__`, or else the public classes that it defines.
EXPORTS: dict[str, tuple[str, ...] | None] = {
    "fauna": None,
    "fauna.database": None,
    "fauna.aio": None,
    "fauna.errors": None,
    "fauna.settings": ("Settings", "SettingsError", "VERSION", "load"),
    "fauna.cli": ("main",),
    "fauna.client.database": ("connect", "pool"),
    "fauna.client.aio": ("connect", "pool"),
    "fauna.client.dbapi": ("connect", "Connection", "Cursor"),
    "fauna.client.exceptions": None,
    "fauna.client.pytest_plugin": ("faunadb", "faunadb_path", "faunadb_schema", "faunadb_url"),
    "fauna.link.exceptions": tuple(name for name in fauna.__all__ if name.endswith(("Error", "Warning")) and "Proof" not in name),
    "fauna.dialects.sqlalchemy": ("FaunaDialect", "AsyncFaunaDialect"),
}
# Undocumented members whose results are internal objects.
INTERNAL_RESULTS = ("fauna.Connection.link", "fauna.Connection.settle", "fauna.Connection.unread")
# Django's backend cannot be imported without configuring Django, so its source is read instead.
DJANGO_CLASSES = {"base": "DatabaseWrapper", "client": "DatabaseClient", "creation": "DirectoryCreation"}


class PythonApi:
    """The exported names, and the members of every class that is exported or that a public call returns."""

    def __init__(self) -> None:
        self._described: set[int] = set()
        self._returned: list[type] = []

    def facts(self) -> Iterator[str]:
        for path, names in EXPORTS.items():
            module = importlib.import_module(path)
            for name in names or exported_names(module):
                yield from (f"python {fact}" for fact in self._describe(f"{path}.{name}", getattr(module, name)))
        while self._returned:
            returned = self._returned.pop()
            if id(returned) not in self._described:
                yield from (f"python returned {fact}" for fact in self._describe(returned.__name__, returned))
        for module_name, name in DJANGO_CLASSES.items():
            if f"\nclass {name}(" in (SOURCE / "dialects" / "django" / f"{module_name}.py").read_text("utf-8"):
                yield f"python fauna.dialects.django.{module_name}.{name}"

    def _describe(self, path: str, value: Any) -> Iterator[str]:
        yield path
        if id(value) in self._described or not is_ours(value):
            return
        self._described.add(id(value))
        if inspect.isclass(value):
            yield from self._members(path, value)
        elif isinstance(node := definition_of(value), Function):
            yield from self._signature(path, node, sys.modules[value.__module__])

    def _members(self, path: str, cls: type) -> Iterator[str]:
        if issubclass(cls, BaseException):
            yield from (f"{path} is a {base.__name__}" for base in cls.__mro__[1:-2])
        if dataclasses.is_dataclass(cls):
            given = [each for each in dataclasses.fields(cls) if each.default is not dataclasses.MISSING]
            yield from (f"{path}({each.name}={shown(each.default)})" for each in given if is_public(each.name))
        # Users construct only exceptions; a call returns every other object.
        seen = set() if issubclass(cls, BaseException) else {"__init__"}
        for owner in filter(is_ours, cls.__mro__):
            node = definition_of(owner)
            yield from (f"{path}.{name}" for name in attribute_names(node) if not name.startswith("_"))
            for member in node.body:
                if isinstance(member, Function) and is_public(member.name) and member.name not in seen:
                    seen.add(member.name)
                    yield f"{path}.{member.name}"
                    yield from self._signature(f"{path}.{member.name}", member, sys.modules[owner.__module__])

    def _signature(self, path: str, node: Function, module: ModuleType) -> Iterator[str]:
        for word in WORD.findall(ast.unparse(node.returns) if node.returns and path not in INTERNAL_RESULTS else ""):
            if inspect.isclass(returned := getattr(module, word, None)) and is_ours(returned):
                self._returned.append(returned)
        if isinstance(node, ast.AsyncFunctionDef):
            yield f"{path} is async"
        args = node.args
        yield from (f"{path}({stars})" for stars, present in (("*", args.vararg), ("**", args.kwarg)) if present)
        positional = [each for each in (*args.posonlyargs, *args.args) if each.arg not in ("self", "cls")]
        defaults = [None] * (len(positional) - len(args.defaults)) + args.defaults
        for position, (each, default) in enumerate(zip(positional, defaults, strict=True)):
            name = "_" if each in args.posonlyargs else each.arg
            yield f"{path}({name}{default_text(default, module)}) position {position}"
        for each, default in zip(args.kwonlyargs, args.kw_defaults, strict=True):
            yield f"{path}({each.arg}{default_text(default, module)}) keyword"


def definition_of(value: Any) -> Any:
    """Find the `def` or `class` statement. Signatures are read from it because compiled functions have none."""
    body = tree_of(sys.modules[value.__module__]).body
    return next(node for node in body if getattr(node, "name", None) == value.__name__)


def default_text(default: ast.expr | None, module: ModuleType) -> str:
    return "" if default is None else "=" + shown(eval(ast.unparse(default), dict(vars(module))))


def is_ours(value: object) -> bool:
    """Tell whether the value is a class or function of FaunaDB. A pytest fixture is neither."""
    is_code = inspect.isclass(value) or inspect.isfunction(value) or inspect.isbuiltin(value)
    return is_code and str(value.__module__).partition(".")[0] == "fauna"


def is_public(name: str) -> bool:
    return not name.startswith("_") or (name.endswith("__") and name != "__post_init__")


def exported_names(module: ModuleType) -> Iterable[str]:
    classes = [node.name for node in tree_of(module).body if isinstance(node, ast.ClassDef) and is_public(node.name)]
    return getattr(module, "__all__", classes)


def attribute_names(cls: ast.ClassDef) -> Iterator[str]:
    """List the fields that a class declares and the attributes that its methods assign."""
    for node in cls.body:
        match node:
            case ast.AnnAssign(ast.Name(name)) | ast.Assign([ast.Name(name), *_]):
                yield name
    for inner in ast.walk(cls):
        match inner:
            case ast.Attribute(ast.Name("self"), name, ast.Store()):
                yield name


def shown(default: object) -> str:
    if isinstance(default, Path):
        return repr(str(default))
    return repr(default) if isinstance(default, (str, bytes, int, float, type(None))) or default == () else "..."


# Command line, settings and HTTP


def command_facts() -> Iterator[str]:
    for command in cli.COMMANDS:
        parser = argparse.ArgumentParser(conflict_handler="resolve")
        importlib.import_module(command.module).configure(parser)
        yield from parser_facts(f"command {command.name}", parser)


def parser_facts(path: str, parser: argparse.ArgumentParser) -> Iterator[str]:
    yield path
    position = 0
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield from parser_facts(f"{path} {name}", inner)
            continue
        position += not action.option_strings
        for flag in action.option_strings or [f"<argument {position}>"]:
            yield f"{path} {flag}{'' if action.nargs == 0 else ' VALUE'}"
            yield from (f"{path} {flag} {choice}" for choice in action.choices or ())


def setting_facts() -> Iterator[str]:
    for each in settings.SETTINGS:
        yield f"setting {each.name}"
        yield f"environment {each.environment}"
        yield from (f"setting {each.name} {choice}" for choice in each.choices)
    for file in SOURCE.rglob("*.py"):
        text = file.read_text("utf-8")
        yield from (f"environment {name}" for name in re.findall(r'"((?:FAUNADB|MYSQL)_[A-Z_]*[A-Z])"', text))
        # Status variables that only a query node or a follower has.
        yield from (f"status {name}" for name in re.findall(r'"(Fauna(?:db)?_\w+)"', text))


def http_facts() -> Iterator[str]:
    unused: Any = object()
    for path, (methods, _) in routes.App(unused, unused, unused)._routes.items():
        yield from (f"http {method} {path}" for method in methods)


# SQL names and `--json` output, from a running database

SETUP = ("CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 2)")
CALLS = (
    "archive_status()", "backup_status()", "blocks(0, 1, 0, 1)", "chain_heads()", "changes('now', 1, 0)",
    "checkpoint()", "checkpoint_key()", "history('d.t', 1)", "proof(1)", "prune()", "shards_status()",
    "verify()", "shard_file(0)",
)  # fmt: skip
JSON_COMMANDS = (
    "status --path {0}/data",
    "verify --data {0}/data",
    "shards --path {0}/data",
    "history d.t 1 --path {0}/data",
    "export -D d t -o {0}/t.csv --path {0}/data",
    "import {0}/t.csv --into d.u --path {0}/data",
    "backup {0}/backup --data {0}/data",
    "backup verify {0}/backup",
    "restore {0}/backup --data {0}/restored",
)


def sql_facts(directory: Path) -> Iterator[str]:
    with contextlib.closing(fauna.connect(path=directory / "data", autocommit=True)) as connection:
        cursor = connection.cursor()
        for statement in SETUP:
            cursor.execute(statement)
        for kind, statement in (("status", "SHOW STATUS"), ("variable", "SHOW VARIABLES"), ("variable", "SHOW GLOBAL VARIABLES")):
            cursor.execute(statement)
            yield from (f"{kind} {row[0]}" for row in cursor.fetchall())
        for table in fauna_schema.COLUMNS:
            cursor.execute(f"SELECT * FROM fauna.{table}")
            yield from (f"table fauna.{table} {column[0]}" for column in cursor.description)
        for call in CALLS:
            cursor.execute(f"CALL fauna.{call}")
            yield from (f"procedure fauna.{call.partition('(')[0]} {column[0]}" for column in cursor.description)
    yield from (f"procedure fauna.{name}" for name in system_procedures.NAMES)
    for node in ast.walk(tree_of(secrets)):  # these procedures need a master key
        match node:
            case ast.Call(ast.Name("ResultColumn"), [ast.Constant(name), *_]):
                yield f"procedure of ENCRYPTED columns {name}"


def json_output_facts(directory: Path) -> Iterator[str]:
    for line in JSON_COMMANDS:
        output = io.TextIOWrapper(io.BytesIO(), "utf-8")
        with contextlib.redirect_stdout(output):
            assert cli.main([*(word.format(directory) for word in line.split()), "--json"]) == 0, line
        output.seek(0)
        command = "backup verify" if line.startswith("backup verify") else line.split()[0]
        yield from (f"json {command} {path}" for path in key_paths(json.load(output)))


def key_paths(value: object, prefix: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{prefix}.{key}"
            yield from key_paths(inner, f"{prefix}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from key_paths(inner, f"{prefix}[]")


# Stored and exchanged formats, from the code that builds them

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
    "json cluster status": status.NodeStatus,
    "json cluster status role change": role_changes.RoleChange,
    "json doctor": doctor.Finding,
    "json verify finding": findings.Finding,
    "json verify shard": findings.ShardReport,
    "json backup verify field": verify.Verified,
    "json import field": report.Report,
}
# Modules that spell out the keys of a JSON document.
SERIALIZING_MODULES: dict[str, tuple[ModuleType, ...]] = {
    "stored catalog": (store, policies, triggers, partitioning, slot_map),
    "stored account": (acl_json, stored_documents),
    "stored backup manifest": (manifest, container),
    "stored cluster backup manifest": (cluster_manifest,),
    "stored cluster.json": (local_cluster,),
    "stored node.json": (identity,),
    "stored resharding": (goal,),
    "coordinator": (topology, etcd, registration, role_changes),
    "agent protocol": (listener, backend_connection, peer_client, peer_handlers, backup_sender, inspector),
    "change event": (change_event,),
    "http json": (messages, query, routes, endpoints),
}
COMMANDS_READ_FROM_SOURCE = ("backup", "changes", "cluster", "cluster_backup", "demo", "proof", "restore", "verify")
CATALOG_CLASSES = (schema.Table, schema.View, schema.Sequence, schema.Procedure, schema.Column, schema.Index, schema.ForeignKey,
                   schema.Check, SqlType)  # fmt: skip


def format_facts() -> Iterator[str]:
    for label, cls in SERIALIZED_CLASSES.items():
        yield from (f"{label} {name}" for name in field_names(cls))
    for label, modules in SERIALIZING_MODULES.items():
        yield from (f"{label} key {key}" for module in modules for key in literal_keys(module))
    for name in COMMANDS_READ_FROM_SOURCE:
        yield from (f"json {name} key {key}" for key in literal_keys(importlib.import_module(f"fauna.cli.{name}")))
    yield from (f"coordinator state {state.value}" for state in topology.State)
    yield from (f"coordinator name {name}" for name in (topology.GROUP, topology.node_lease("N"), topology.query_lease("N")))
    named = {node.value for node in ast.walk(tree_of(store)) if isinstance(node, ast.Constant)}
    for cls in CATALOG_CLASSES:
        yield from (f"stored catalog {cls.__name__}.{name}" for name in field_names(cls) if name in named)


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


if __name__ == "__main__":
    SNAPSHOT.write_text("".join(f"{fact}\n" for fact in sorted(recorded() | facts())), "utf-8")
