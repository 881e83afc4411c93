"""Selection of the cluster that a command acts on: a local one by --data, any other by --cluster and --certificates."""

from __future__ import annotations

import argparse

from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.status import node_statuses
from fauna.cluster.status import ClusterTarget, statuses
from fauna.coordinator.addresses import coordinator_address
from fauna.errors import StartError


def cluster_target_of(args: argparse.Namespace) -> ClusterTarget:
    if args.cluster or args.certificates:
        if not (args.cluster and args.certificates):
            raise StartError("--cluster and --certificates must be given together", "the certificates of any node can be used")
        address = coordinator_address(args.cluster)
        return ClusterTarget(address, args.certificates, lambda: statuses(address, args.certificates))
    cluster = LocalCluster.load(args.data)
    # Reload the cluster each time, because nodes may be added or removed while the status is displayed.
    return ClusterTarget(cluster.coordinator, cluster.certificates("query1"), lambda: node_statuses(LocalCluster.load(args.data)))
