"""Creation of a local cluster from a backup: the first node bootstraps the group, and the others clone it."""

from __future__ import annotations

import shutil
import signal
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from fauna.backup.cluster.restore import restore
from fauna.backup.progress import Watcher
from fauna.backup.secrets import Secret
from fauna.cluster.admin import read_group, wait_for_change
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.starting import must_run, opened
from fauna.cluster.local.supervisor import start_supervisor
from fauna.cluster.topology import group_key
from fauna.coordinator.protocol import Coordinator
from fauna.errors import StartError
from fauna.stores.store import Store

_MADE_S_MAX: Final = 120.0


def fill(
    cluster: LocalCluster, source: Store, secret: Secret | None, at_us: int | None, watcher: Watcher, warn: Callable[[str], None]
) -> None:
    """Restore into a new cluster with one node per shard, up to `at_us` if it is given. If that fails, remove the cluster."""
    try:
        for shard in range(cluster.shards):
            restore(source, _first_node(cluster, shard) / "data", secret, at_us, watcher, shard, warn)
    except BaseException:
        shutil.rmtree(cluster.directory)
        raise


def _first_node(cluster: LocalCluster, shard: int) -> Path:
    return cluster.directory / f"node{shard + 1}"


def _exists(coordinator: Coordinator, shard: int) -> bool:
    return read_group(coordinator, shard) is not None


def start_and_add_nodes(cluster: LocalCluster, nodes: int) -> LocalCluster:
    """Start the cluster and add data nodes until each shard has `nodes`."""
    start_supervisor(cluster.directory, "")
    ends_s = time.monotonic() + _MADE_S_MAX
    coordinator = opened(cluster, ends_s)
    try:
        for shard in range(cluster.shards):
            if not wait_for_change(
                coordinator, group_key(shard), partial(_exists, coordinator, shard), ends_s - time.monotonic()
            ):
                raise StartError("the restored node failed to start", f"see {_first_node(cluster, shard) / 'log'}")
    finally:
        coordinator.close()
    for shard in range(cluster.shards):
        for _ in range(1, nodes):
            cluster = cluster.with_node(reader=False, shard=shard)
    cluster.save()
    must_run(cluster).send(signal.SIGHUP)
    return cluster
