"""The cluster that a command is about: one on this machine by --data, any other by --cluster and --certificates."""

from __future__ import annotations

import argparse

from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.local.status import node_statuses
from fauna.cluster.status import ClusterTarget, statuses
from fauna.coordinator.addresses import coordinator_address
from fauna.errors import StartError


def reached_cluster(args: argparse.Namespace) -> ClusterTarget:
    if args.cluster or args.certificates:
        if not (args.cluster and args.certificates):
            raise StartError("--cluster and --certificates go together", "any node's certificates will do")
        address = coordinator_address(args.cluster)
        return ClusterTarget(address, args.certificates, lambda: statuses(address, args.certificates))
    cluster = LocalCluster.load(args.data)
    # Nodes come and go while somebody watches.
    return ClusterTarget(cluster.coordinator, cluster.certificates("query1"), lambda: node_statuses(LocalCluster.load(args.data)))
