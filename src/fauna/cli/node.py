"""Run a data node of a cluster: a MariaDB server, and the agent that keeps it, until SIGTERM or SIGINT.

  faunadb node --name a --data ./a --cluster etcd://10.0.0.1:2379/shop --certificates ./certificates/a --host 10.0.0.11

The first node of a cluster makes its group, each further one copies the server of the primary and joins.  Query nodes
come in at --port; --server-port is for the other nodes' servers.  Settings of the server's own, its memory first of all,
stand in mariadb.cnf in the data directory; what would endanger data is refused there by name.
"""

from __future__ import annotations

import argparse
import logging
import signal
from pathlib import Path
from typing import Final

from fauna.operating_system import require_linux
from fauna.printable import start_logging

_PORT: Final = 4306


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--name", required=True, help="of this node; no two of a cluster have the same one")
    parser.add_argument("--data", required=True, type=Path, metavar="DIRECTORY", help="of this node alone")
    parser.add_argument("--cluster", required=True, metavar="URI", help="zookeeper://host:port,…/name or etcd://host:port,…/name")
    parser.add_argument(
        "--certificates",
        required=True,
        type=Path,
        metavar="DIRECTORY",
        help="with ca.pem of the cluster, and cert.pem and key.pem",
    )
    parser.add_argument(
        "--host", default="127.0.0.1", metavar="ADDRESS", help="by which the other nodes reach this one [127.0.0.1]"
    )
    parser.add_argument("--port", type=int, default=_PORT, help=f"for query nodes and other agents [{_PORT}]")
    parser.add_argument("--server-port", type=int, metavar="PORT", help="for other nodes' servers [the one after --port]")
    parser.add_argument(
        "--failovers-max",
        type=int,
        default=10,
        metavar="N",
        help="in an hour; then nobody takes over until faunadb cluster resume [10]",
    )
    parser.add_argument("--found", action="store_true", help="the coordinator has lost its data: make the group of this node's")
    parser.add_argument("--reader", action="store_true", help="answers reads only: it neither acknowledges commits nor leads")


def run(args: argparse.Namespace) -> int:
    require_linux("faunadb node")
    from fauna.cluster.data_node import DataNode, NodeOptions
    from fauna.coordinator.addresses import open_coordinator

    start_logging(logging.INFO, "%(asctime)s %(levelname)s %(message)s")
    options = NodeOptions(
        args.name,
        args.data,
        args.certificates,
        args.host,
        args.port,
        args.server_port or args.port + 1,
        reader=args.reader,
        failovers_max=args.failovers_max,
        bootstraps=args.found,
    )
    coordinator = open_coordinator(args.cluster)
    try:
        node = DataNode(options, coordinator)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: node.agent.stop())
        node.run()
    finally:
        coordinator.close()
    return 0
