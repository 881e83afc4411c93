"""The import of the whole engine at a server's start.  Later, an import would stop the event loop and all its clients."""

from __future__ import annotations

from importlib import import_module
from pkgutil import walk_packages
from typing import Final

from fauna.deferred import importing

_PACKAGES: Final = (
    "access", "catalog", "chain", "changes", "ddl", "encryption", "execute", "parser", "plan", "session", "shard", "sql", "txn",
)  # fmt: skip


def import_engine() -> None:
    """Import the modules that an embedded database imports on first use."""
    with importing():
        for package in _PACKAGES:
            for module in walk_packages(import_module(f"fauna.{package}").__path__, f"fauna.{package}."):
                import_module(module.name)
