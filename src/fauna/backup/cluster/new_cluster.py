"""Creation of a local cluster from a backup: the first node bootstraps the group, and the others clone it."""

from __future__ import annotations

import shutil
import signal
import time
from pathlib import Path
from typing import Final

from fauna.backup.cluster.restore import restore
from fauna.backup.progress import Watcher
from fauna.backup.secrets import Secret
from fauna.cluster.admin import wait_for_change
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.starting import must_run, opened
from fauna.cluster.local.supervisor import start_supervisor
from fauna.cluster.topology import GROUP
from fauna.errors import StartError

_MADE_S_MAX: Final = 120.0


def fill(cluster: LocalCluster, source: Path, secret: Secret | None, at_us: int | None, watcher: Watcher) -> None:
    """Restore into a new one-node cluster that has never run, up to `at_us` if it is given. If that fails, remove the cluster."""
    try:
        restore(source, cluster.directory / "node1" / "data", secret, at_us, watcher)
    except BaseException:
        shutil.rmtree(cluster.directory)
        raise


def start_and_add_nodes(cluster: LocalCluster, nodes: int) -> LocalCluster:
    """Start the cluster and add data nodes until it has `nodes`."""
    start_supervisor(cluster.directory, "")
    ends_s = time.monotonic() + _MADE_S_MAX
    coordinator = opened(cluster, ends_s)
    try:
        if not wait_for_change(coordinator, GROUP, lambda: coordinator.read(GROUP) is not None, ends_s - time.monotonic()):
            raise StartError("the restored node failed to start", f"see {cluster.directory / 'node1' / 'log'}")
    finally:
        coordinator.close()
    for _ in range(1, nodes):
        cluster = cluster.with_node(reader=False)
    cluster.save()
    must_run(cluster).send(signal.SIGHUP)
    return cluster
