"""Run a data node of a cluster (a MariaDB server and the agent that manages it) until SIGTERM or SIGINT.

  faunadb node --name a --data ./a --cluster etcd://10.0.0.1:2379/shop --certificates ./certificates/a --host 10.0.0.11

In a cluster of several shards, give each node the number of its shard (--shard) and the total number of shards (--shards).

The first node of a shard becomes its primary; each further node copies the primary's data and joins as a replica. Query nodes
connect to --port, and the other nodes' MariaDB servers to --server-port. Put MariaDB settings, such as its memory size, in
mariadb.cnf in the data directory. A setting that would endanger data is refused with an error that names it.
"""

from __future__ import annotations

import argparse
import logging
import os
import signal
from pathlib import Path
from typing import Final

from fauna import background
from fauna.directories.occupied import must_be_writable
from fauna.errors import StartError
from fauna.operating_system import require_linux
from fauna.printable import start_logging
from fauna.settings import setting_variables, split_address

_PORT: Final = 4306


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--name", required=True, help="node name, unique within the cluster")
    parser.add_argument(
        "--data", required=True, type=Path, metavar="DIRECTORY", help="directory for this node's data; each node needs its own"
    )
    parser.add_argument(
        "--cluster",
        required=True,
        metavar="URI",
        help="the cluster to join: zookeeper://host:port,…/name or etcd://host:port,…/name",
    )
    parser.add_argument(
        "--certificates",
        required=True,
        type=Path,
        metavar="DIRECTORY",
        help="directory with the cluster's ca.pem and this node's cert.pem and key.pem",
    )
    parser.add_argument(
        "--shard", type=int, default=0, metavar="K", help="number of the shard that this node stores, counting from 0 [0]"
    )
    parser.add_argument(
        "--shards",
        type=int,
        metavar="N",
        help="number of shards with which a new cluster starts [1; an existing cluster keeps its number]",
    )
    parser.add_argument(
        "--spare",
        action="store_true",
        help="join a new, empty shard, numbered one above the last; `faunadb cluster add-shard` moves rows to it",
    )
    parser.add_argument("--host", default="127.0.0.1", metavar="ADDRESS", help="address to listen on [127.0.0.1]")
    parser.add_argument(
        "--advertise-address",
        metavar="HOST",
        help="host name or IP address at which the other nodes reach this one [--host; for 0.0.0.0, this machine's address]",
    )
    parser.add_argument(
        "--port", type=int, default=_PORT, help=f"port on which query nodes and other data nodes reach this node [{_PORT}]"
    )
    parser.add_argument(
        "--server-port",
        type=int,
        metavar="PORT",
        help="port on which the other nodes' MariaDB servers reach this node's [--port + 1]",
    )
    parser.add_argument(
        "--http-port", type=int, metavar="PORT", help="serve /healthz, /readyz and /metrics over HTTPS, without a login [off]"
    )
    parser.add_argument(
        "--failovers-max",
        type=int,
        default=10,
        metavar="N",
        help="failovers allowed per hour; after that, failover pauses until `faunadb cluster resume` [10]",
    )
    parser.add_argument(
        "--found",
        action="store_true",
        help="re-create the shard with this node as primary, after the coordinator (ZooKeeper or etcd) has lost its data",
    )
    parser.add_argument(
        "--reader",
        action="store_true",
        help="run a read-only replica: it serves reads, but never acknowledges commits or becomes primary",
    )
    parser.add_argument(
        "--chain",
        choices=("on", "off"),
        default=os.environ.get("FAUNADB_CLUSTER_CHAIN", "on"),
        help="record every commit in a hash chain, for time travel and proofs; use the same value on all data nodes "
        "[FAUNADB_CLUSTER_CHAIN, or on]",
    )
    parser.add_argument(
        "--log-format",
        choices=("text", "json"),
        default=os.environ.get("FAUNADB_LOG_FORMAT", "text"),
        help="format of the log; json writes one object per line [FAUNADB_LOG_FORMAT, or text]",
    )


def _advertised(args: argparse.Namespace) -> str:
    """Return the host at which the other nodes reach this one. An IPv6 address is in brackets."""
    from fauna.coordinator.addresses import coordinator_address
    from fauna.scheduler.ports import advertised_address

    host, port = (
        (args.host, None) if args.advertise_address is None else split_address(args.advertise_address, "--advertise-address")
    )
    if port is not None:
        raise StartError(
            "--advertise-address takes no port on a data node",
            "give only a host name or IP address, and set the ports with --port and --server-port",
        )
    return advertised_address(host, 0, coordinator_address(args.cluster).members).removesuffix(":0")


def run(args: argparse.Namespace) -> int:
    require_linux("faunadb node")
    background.exit_on_sigterm()
    from fauna.cluster.data_node import DataNode, NodeOptions
    from fauna.cluster.enrollment import Placement
    from fauna.cluster.monitoring import AgentMonitor
    from fauna.cluster.tls import server_context
    from fauna.coordinator.addresses import reach_coordinator

    start_logging(logging.INFO, "%(asctime)s %(levelname)s %(message)s", args.log_format)
    os.environ["FAUNADB_LOG_FORMAT"] = args.log_format  # for the ledger process
    if args.chain not in ("on", "off"):
        raise StartError(f"FAUNADB_CLUSTER_CHAIN must be on or off, not '{args.chain}'")
    background.supervise()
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
        placement=Placement(args.shard, args.shards, args.spare),
        advertised=_advertised(args),
        chain=args.chain == "on",
    )
    options.placement.check()  # local problems first: the coordinator may take seconds to fail
    server_context(args.certificates)
    must_be_writable(args.data)
    coordinator = reach_coordinator(args.cluster)
    if ignored := sorted(setting_variables(os.environ) - {"FAUNADB_LOG_FORMAT"}):
        logging.getLogger("fauna").warning("A data node ignores %s; see faunadb node --help", ", ".join(ignored))
    try:
        node = DataNode(options, coordinator)
        if args.http_port is not None:
            from fauna.web.monitoring_port import serve_monitor

            serve_monitor(AgentMonitor(node.agent), args.host, args.http_port, args.certificates)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: node.agent.stop())
        node.run()
    finally:
        coordinator.close()
    return 0
