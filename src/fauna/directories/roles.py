"""The files that mark a directory as a query node's cache or a data node's, so that no other role opens it."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from fauna.directories import write_private
from fauna.errors import StartError

DATA_NODE_FILE: Final = "node.json"
_CACHE_FILE: Final = "QUERY-NODE"


def is_cache(path: Path) -> bool:
    return os.path.exists(path / _CACHE_FILE)


def mark_cache(path: Path) -> None:
    write_private(path / _CACHE_FILE, b"This directory is the cache of a query node. The data is on the data nodes.\n")


def must_not_be_cache(path: Path) -> None:
    """Raise StartError for a query node's directory, which would look like a database without tables."""
    if is_cache(path):
        raise StartError(
            f"'{path}' is the cache of a query node and holds none of the cluster's data",
            "use --cluster or connect to the query node; a standalone server needs another directory",
        )


def must_not_be_data_node(path: Path) -> None:
    if os.path.exists(path / DATA_NODE_FILE):
        raise StartError(f"'{path}' is the directory of a data node", "use --cluster, or give another directory")


def standalone_refusal(path: Path, node: str, evidence: str = "") -> StartError:
    """Return the error of a cluster node that was given a standalone database."""
    return StartError(
        f"'{path}' holds a standalone database{evidence}, which a {node} cannot use",
        "give the node an empty directory; `faunadb cluster import` copies the database into a cluster",
    )
