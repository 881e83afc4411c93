"""Run a trial cluster on this machine (MariaDB data nodes, a coordinator and a query node), or manage a cluster.

  faunadb cluster up                   start it in ./faunadb-cluster and wait until it accepts writes
  faunadb cluster up --shards 2        start it with two shards, each a replica group of --nodes data nodes
  faunadb cluster status               show each node's state and the latest role changes; refreshes on a terminal
  faunadb cluster kill primary         send SIGKILL to a node's server; with --machine, to its agent too
  faunadb cluster pause node1          suspend a node's server; `resume node1` continues it
  faunadb cluster switchover [node2]   make another node the primary; writes pause briefly and none is lost
  faunadb cluster upgrade              do a rolling restart with the installed versions of FaunaDB and MariaDB
  faunadb cluster add-node             add a data node; with --reader, a non-voting replica that only serves reads
  faunadb cluster remove-node node3    remove a data node permanently; use --dead if it will never come back
  faunadb cluster add-shard            add a shard and move rows to it while clients keep writing; `split 0` halves one shard
  faunadb cluster move 0-99 --to 1     move hash slots to another shard
  faunadb cluster remove-shard         move the rows of the last shard to the others, and remove it
  faunadb cluster resume               re-enable automatic failover after too many failovers paused it
  faunadb cluster check                compare the nodes' data, and report risks to the next failover, with advice
  faunadb cluster down                 stop the cluster; `up` restarts it with the same data
  faunadb cluster certificates a b c   generate TLS certificates for nodes on several machines

All actions accept --data. With several shards, --shard K selects the shard for `kill primary`, `pause primary`, `switchover` and
`add-node`; the default is 0. Root's password is FAUNADB_ROOT_PASSWORD; if that is unset, the first `up` generates a password and
prints it once.

For a cluster on several machines, give --cluster URI and --certificates DIR to status, switchover, remove-node, resume,
check, upgrade and the actions on shards, and add nodes with `faunadb node`.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import shutil
import sys
import textwrap
import time
from collections.abc import Callable, Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Final

from fauna.cli import cluster_import, cluster_shards
from fauna.cli.backup_options import TO_TIME_HELP, add_secret, time_us_of
from fauna.cli.cluster_target import cluster_target_of
from fauna.cluster.local.local_cluster import AUTHORITY, FILE_NAME, SERVICES, LocalCluster
from fauna.cluster.local.programs import Program
from fauna.cluster.role_changes import RoleChange
from fauna.cluster.status import NodeStatus, shards_in
from fauna.cluster.topology import shard_count
from fauna.errors import FaunaError, StartError
from fauna.operating_system import require_linux
from fauna.printable import printable
from fauna.progress import Progress
from fauna.settings import password_from

_DATA: Final = "faunadb-cluster"
_CERTIFICATES: Final = "faunadb-certificates"
_PRIMARY: Final = "primary"
_POLL_INTERVAL_S: Final = 0.5
_COMPARE_S_MAX: Final = 86_400
_ROLE_CHANGES_SHOWN: Final = 10
_SWITCHOVER_S_MAX: Final = 30.0
_TAKEOVER_S_MAX: Final = 15.0


def configure(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, (_, about) in _ACTIONS.items():
        action = actions.add_parser(name, help=about, description=about)
        directory = _DATA if name != "certificates" else _CERTIFICATES
        holds = "the local cluster's data" if name != "certificates" else "the certificates"
        action.add_argument(
            "--data", type=Path, default=Path(directory), metavar="DIR", help=f"directory for {holds} [./{directory}]"
        )
        if name == "up":
            _configure_up(action)
        if name in _ANYWHERE:
            action.add_argument(
                "--cluster",
                metavar="URI",
                help="act on a cluster on several machines, given as zookeeper://host:port,…/name or etcd://…",
            )
            action.add_argument(
                "--certificates",
                type=Path,
                metavar="DIR",
                help="with --cluster: directory with a node's TLS files (ca.pem, cert.pem and key.pem)",
            )
        if name in cluster_shards.ACTIONS:
            cluster_shards.configure(action, name)
        if name == "import":
            cluster_import.configure(action)
        if name in _OF_SHARD:
            action.add_argument("--shard", type=int, metavar="K", help=_OF_SHARD[name])
        if name == "certificates":
            action.add_argument("names", nargs="+", metavar="NAME", help="node name, as given to `faunadb node --name`")
        if name in ("status", "check"):
            action.add_argument("--json", action="store_true", help="print one JSON document")
        if name == "check":
            action.add_argument(
                "--compare-seconds",
                type=int,
                default=60,
                metavar="N",
                help="time limit for checking that the nodes have the same rows, smallest tables first; 0 skips it [60]",
            )
        if name in ("kill", "pause"):
            action.add_argument("name", metavar="NAME", help="node name as shown by status, or `primary`")
            action.add_argument(
                "--machine",
                action="store_true",
                help="also signal the FaunaDB process that runs the node's MariaDB server, to simulate a machine failure",
            )
        if name in ("switchover", "resume"):
            action.add_argument("name", metavar="NAME", nargs="?", help=_OPTIONAL[name])
        if name == "upgrade":
            action.add_argument(
                "names", nargs="*", metavar="NAME", help="data nodes to restart [all of them, with the primary last]"
            )
        if name == "add-node":
            action.add_argument(
                "--reader", action="store_true", help="add a non-voting replica, which serves reads and never becomes primary"
            )
        if name == "remove-node":
            action.add_argument("name", metavar="NAME", help="data node name as shown by status")
            action.add_argument("--dead", action="store_true", help="remove a node that is down and will never come back")


_ANYWHERE: Final = ("status", "switchover", "remove-node", "resume", "check", "upgrade", "import", *cluster_shards.ACTIONS)
_OF_SHARD: Final = {
    **dict.fromkeys(("kill", "pause"), "if NAME is `primary`, act on the primary of this shard [0]"),
    "switchover": "the shard that gets a new primary [the shard of node NAME, or 0]",
    "add-node": "the shard that gets the node [0]",
    "resume": "the shard whose automatic failover is re-enabled [all]",
    "upgrade": "restart only the data nodes of this shard [all]",
}
_OPTIONAL: Final = {
    "switchover": "the new primary [the replica with the least lag]",
    "resume": "the node to unfreeze after `pause`; without NAME, only automatic failover is turned back on",
}


def _configure_up(action: argparse.ArgumentParser) -> None:
    action.add_argument("--shards", type=int, metavar="N", help="number of shards of a new cluster [1]")
    action.add_argument(
        "--nodes", type=int, default=3, metavar="N", help="number of data nodes per shard, each with a MariaDB server [3]"
    )
    action.add_argument(
        "--chain",
        choices=("on", "off"),
        help="record every commit in a hash chain, for time travel and proofs [on; later starts keep the choice]",
    )
    action.add_argument(
        "--coordinator",
        choices=list(SERVICES),
        help="service that records the cluster's members and its primary [whichever is installed]",
    )
    action.add_argument(
        "--port", type=int, default=0, metavar="P", help="port on which a new cluster accepts MySQL clients [any free port]"
    )
    action.add_argument(
        "--from-backup", metavar="SRC", help="initialize the cluster from a cluster backup taken with `faunadb backup`"
    )
    action.add_argument("--to-time", metavar="TIME", help=f"with --from-backup, {TO_TIME_HELP}")
    add_secret(action)


def run(args: argparse.Namespace) -> int:
    require_linux("faunadb cluster")
    return _ACTIONS[args.action][0](args)


def _up(args: argparse.Namespace) -> int:
    from fauna.access.accounts import new_password
    from fauna.cluster.local.starting import start

    if args.nodes == 1 and not (args.data / FILE_NAME).exists():
        raise StartError("a cluster needs a replica that acknowledges commits", "use --nodes 2 or more, or `faunadb serve`")
    if args.from_backup is not None:
        return _up_from_backup(args)
    if args.to_time is not None:
        raise StartError("--to-time needs a backup to restore", "give its directory with --from-backup")
    given = password_from("FAUNADB_ROOT_PASSWORD")
    is_new = not (args.data / FILE_NAME).exists()
    if is_new:
        cluster = LocalCluster.make(
            args.data, args.nodes, args.coordinator or "", args.port, 1 if args.shards is None else args.shards
        )
    else:
        cluster = LocalCluster.load(args.data)
        if args.shards not in (None, cluster.shards):
            raise StartError(
                f"the number of shards of the cluster in {args.data} is {cluster.shards}, not {args.shards}",
                "omit --shards to start it, or give another directory with --data",
            )
        if args.port not in (0, cluster.port):
            print(f"warning: --port applies only to a new cluster; this one keeps the port {cluster.port}", file=sys.stderr)
    password = given or (new_password() if is_new else "")
    if password and not given:
        print(f"root's password is {password}  (shown once; change it with SET PASSWORD)", flush=True)
    start(cluster.with_chain(args.chain), password, _steps())
    print(_console(cluster.programs))
    print(f"ready for connections on 127.0.0.1:{cluster.port}, data in {cluster.directory}", flush=True)
    return 0


def _console(nodes: Iterable[Program | NodeStatus]) -> str:
    """Return the line that names the web console of a local cluster."""
    addresses = [f"https://{node.host}:{node.http_port}/" for node in nodes if node.kind == "query" and node.http_port]
    return f"web console: {' or '.join(addresses) or 'on the HTTPS port of each query node'}"


def _steps() -> Callable[[str], None]:
    begun_s = time.monotonic()
    return lambda step: print(f"  {time.monotonic() - begun_s:4.1f} s  {step}", file=sys.stderr, flush=True)


def _up_from_backup(args: argparse.Namespace) -> int:
    from fauna.backup.cluster.manifest import read
    from fauna.backup.cluster.new_cluster import fill, start_and_add_nodes
    from fauna.backup.cluster.restore import shards_at
    from fauna.backup.target import store_of
    from fauna.cli.backup_options import given_secret, progress_watcher
    from fauna.cluster.local.starting import start

    if (args.data / FILE_NAME).exists():
        raise StartError(f"{args.data} already contains a cluster", "give another directory with --data")
    at_us = time_us_of(args.to_time) if args.to_time is not None else None
    secret = given_secret(args)
    source = store_of(args.from_backup)
    shards = shards_at(source, read(source, secret)[0], at_us)
    if args.shards not in (None, shards):
        raise StartError(f"the backup's number of shards is {shards}, not {args.shards}", "omit --shards")
    tell, progress = _steps(), Progress("restore", quiet=not sys.stderr.isatty())
    cluster = LocalCluster.make(args.data, 1, args.coordinator or "", args.port, shards).with_chain(args.chain)
    try:
        fill(cluster, source, secret, at_us, progress_watcher(progress), lambda text: tell(f"warning: {text}"))
    finally:
        progress.end()
    tell("restored the backup to the first data node" + " of each shard" * (shards > 1))
    start(start_and_add_nodes(cluster, args.nodes), "", tell)
    print(_console(cluster.programs))
    print(
        f"ready for connections on 127.0.0.1:{cluster.port}, data in {cluster.directory}; log in with an account from the backup",
        flush=True,
    )
    return 0


def _status(args: argparse.Namespace) -> int:
    cluster = cluster_target_of(args)
    if args.json:
        nodes = cluster.statuses()
        changes = cluster.role_changes(nodes)
        listed = [asdict(change) for change in changes] if changes is not None else None
        missing = cluster.missing_shards(nodes)
        print(
            json.dumps({"nodes": [asdict(node) for node in nodes], "role_changes": listed, "missing_shards": missing}, indent=1)
        )
        return 0
    shown = 0
    while True:
        nodes = cluster.statuses()
        columns: tuple[str, ...] = _ELSEWHERE if args.cluster else _COLUMNS
        missing = cluster.missing_shards(nodes)
        if len(shards_in(nodes)) + len(missing) > 1:
            columns = (*columns[:2], "shard", *columns[2:])
        lines = _picture([asdict(node) for node in nodes], columns)
        lines += [f"Shard {shard} is unavailable: none of its data nodes has joined; see their logs." for shard in missing]
        lines += ["", _console(nodes), "", *_history(cluster.role_changes(nodes))]
        if not sys.stdout.isatty():
            print("\n".join(lines))
            return 0
        width = shutil.get_terminal_size().columns - 1  # the terminal must not wrap a line, or the cursor returns too little
        lines = [part for line in lines for part in textwrap.wrap(line, width, subsequent_indent="    ") or [""]]
        up = f"\x1b[{shown}A" if shown else ""
        print(up + "".join(f"\x1b[K{line}\n" for line in lines) + "\x1b[J", end="", flush=True)
        shown = len(lines)
        time.sleep(_POLL_INTERVAL_S)


_COLUMNS: Final = ("name", "kind", "state", "role", "pid", "port", "lag_ms", "epoch")
_ELSEWHERE: Final = ("name", "kind", "state", "role", "host", "port", "lag_ms", "epoch")


def _picture(nodes: list[dict[str, object]], columns: tuple[str, ...]) -> list[str]:
    rows = [columns, *(tuple("-" if node[column] is None else str(node[column]) for column in columns) for node in nodes)]
    widths = [max(len(row[place]) for row in rows) for place in range(len(columns))]
    return ["  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _history(changes: list[RoleChange] | None) -> list[str]:
    if changes is None:
        return ["The role changes are not available, because the coordinator does not answer."]
    latest = changes[-_ROLE_CHANGES_SHOWN:]
    heading = f"Role changes (UTC){f', the last {len(latest)} of {len(changes)}; --json lists all' if latest != changes else ''}:"
    return [heading, *(f"{each.time[:-1].replace('T', ' ')}  {printable(each.message)}" for each in latest)]


def _kill(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import kill

    cluster = LocalCluster.load(args.data)
    name = _named(cluster, args.name, args.shard)
    print(f"killed {name}: process {_listed(kill(cluster, name, machine=args.machine))}")
    return 0


def _pause(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import pause

    cluster = LocalCluster.load(args.data)
    name = _named(cluster, args.name, args.shard)
    paused = _listed(pause(cluster, name, machine=args.machine))
    print(f"paused {name}: process {paused}; continue it with faunadb cluster resume {name}")
    return 0


def _named(cluster: LocalCluster, name: str, shard: int | None) -> str:
    """Return the node name, resolving `primary` to the shard's current primary."""
    from fauna.cluster.local.status import node_statuses

    if name != _PRIMARY:
        _must_be_in(shard, name, cluster.program(name).shard)
        return name
    shard = _existing(shard, cluster.shards)
    end_s = time.monotonic() + _TAKEOVER_S_MAX
    while time.monotonic() < end_s:
        found = next((node.name for node in node_statuses(cluster) if (node.role, node.shard) == (_PRIMARY, shard)), None)
        if found is not None:
            return found
        time.sleep(0.1)
    raise FaunaError(
        f"{f'shard {shard}' if cluster.shards > 1 else 'the cluster'} has no primary now; see faunadb cluster status"
    )


def _existing(shard: int | None, count: int) -> int:
    """Return the value of --shard, or 0 if it is not given; raise StartError if there is no such shard."""
    if shard is not None and not 0 <= shard < count:
        raise StartError(f"the cluster has no shard {shard}", f"its shards are {', '.join(map(str, range(count)))}")
    return shard or 0


def _must_be_in(shard: int | None, name: str, its_shard: int | None) -> None:
    if shard not in (None, its_shard):
        raise StartError(f"'{name}' is not a data node of shard {shard}", "omit --shard when you give a node's name")


def _nodes_of(nodes: list[NodeStatus], shard: int | None, names: list[str]) -> list[NodeStatus]:
    """Return the data nodes of --shard, after checking that the named nodes are among them."""
    chosen = _existing(shard, max(shards_in(nodes), default=0) + 1)
    for name in names:
        _must_be_in(shard, name, next((node.shard for node in nodes if node.name == name), None))
    return [node for node in nodes if node.shard == chosen]


def _listed(pids: list[int]) -> str:
    return " and ".join(map(str, pids))


def _resume(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import allow_failovers
    from fauna.cluster.local.faults import wake

    if args.name is not None and args.cluster:
        raise StartError(
            "a node on another machine can only be resumed on that machine", "omit the name to re-enable automatic failover"
        )
    if args.name is not None:
        cluster = LocalCluster.load(args.data)
        _must_be_in(args.shard, args.name, cluster.program(args.name).shard)
        print(f"resumed {args.name}: process {_listed(wake(cluster, args.name))}")
        return 0
    with contextlib.closing(cluster_target_of(args).coordinator.open()) as coordinator:
        _existing(args.shard, shard_count(coordinator))
        changed = allow_failovers(coordinator, args.shard)
    print(
        "automatic failover is enabled again"
        if changed
        else "automatic failover is already enabled; to resume a paused node, give its name"
    )
    return 0


def _switchover(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import group_of, switch_over

    cluster = cluster_target_of(args)
    name = args.name
    nodes = _nodes_of(cluster.statuses(), args.shard, [name] if name else []) if name is None or args.shard is not None else []
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        if name is None:
            voters = group_of(coordinator, args.shard or 0).voters
            replicas = [node for node in nodes if node.role == "replica" and node.lag_ms is not None and node.name in voters]
            if not replicas:
                raise FaunaError("cannot switch over: no replica is replicating from the primary")
            name = min(replicas, key=lambda node: (node.lag_ms, node.name)).name
        begun_s = time.monotonic()
        switch_over(coordinator, name, _SWITCHOVER_S_MAX)
    print(f"{name} is the primary now; the switchover took {time.monotonic() - begun_s:.1f} s")
    return 0


def _upgrade(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import restart_query_nodes
    from fauna.cluster.upgrading import upgrade

    cluster, names = cluster_target_of(args), args.names
    if args.shard is not None:
        nodes = _nodes_of(cluster.statuses(), args.shard, names)
        names = names or [node.name for node in nodes]
    if not args.cluster:
        for python in LocalCluster.load(args.data).other_interpreters():
            print(f"warning: the nodes restart with the FaunaDB that is installed for {python}, not this one", file=sys.stderr)
    upgrade(cluster, names, lambda step: print(step, flush=True))
    if not args.cluster and not names:
        for name in restart_query_nodes(LocalCluster.load(args.data)):
            print(f"{name} is serving clients again")
    return 0


def _add_node(args: argparse.Namespace) -> int:
    from fauna.cluster.local.resizing import add_node

    cluster = LocalCluster.load(args.data)
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        name = add_node(cluster, coordinator, reader=args.reader, shard=_existing(args.shard, shard_count(coordinator)))
    print(f"{name} has cloned the data and joined the cluster")
    return 0


def _remove_node(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import remove_stopped_member
    from fauna.cluster.local.resizing import remove_node

    if args.cluster:
        there = cluster_target_of(args)
        with contextlib.closing(there.coordinator.open()) as coordinator:
            remove_stopped_member(coordinator, args.name, there.certificates)
        print(f"{args.name} was removed from the cluster; if restarted, it will clone the data and rejoin")
        return 0
    cluster = LocalCluster.load(args.data)
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        remove_node(cluster, coordinator, args.name, dead=args.dead)
    print(f"{args.name} was removed from the cluster; its files are in {cluster.directory / args.name}")
    return 0


def _check(args: argparse.Namespace) -> int:
    from fauna.cli.cluster_check import examine
    from fauna.cli.doctor import show

    if not 0 <= args.compare_seconds <= _COMPARE_S_MAX:
        raise StartError(f"--compare-seconds must be from 0 to {_COMPARE_S_MAX}, not {args.compare_seconds}")
    cluster, local = cluster_target_of(args), None if args.cluster else LocalCluster.load(args.data)
    return show(list(examine(cluster, local, args.compare_seconds, Progress("check", quiet=args.json))), as_json=args.json)


def _certificates(args: argparse.Namespace) -> int:
    from fauna.cluster.certificates import make_authority, make_certificate, must_keep_authority

    authority = args.data / AUTHORITY
    if AUTHORITY in args.names:
        raise StartError(
            f"'{AUTHORITY}' cannot be used as a node name", "that directory holds the certificate authority; choose another name"
        )
    must_keep_authority(authority)
    make_authority(authority)
    for name in args.names:
        make_certificate(authority, args.data / name, name, [name])
        print(f"{args.data / name}: give this directory only to node {name}, as its --certificates")
    print(f"{authority}: do not copy this directory to the nodes; anyone with its ca-key.pem can add nodes to the cluster")
    return 0


def _down(args: argparse.Namespace) -> int:
    from fauna.cluster.local.starting import stop

    print("the cluster has stopped" if stop(LocalCluster.load(args.data)) else "the cluster was not running")
    return 0


_ACTIONS: Final[dict[str, tuple[Callable[[argparse.Namespace], int], str]]] = {
    "up": (_up, "start a cluster and wait until it accepts writes"),
    "status": (_status, "show the state of each node"),
    "kill": (_kill, "kill a node's server with SIGKILL"),
    "pause": (_pause, "suspend a node's server with SIGSTOP, until `resume NAME`"),
    "resume": (_resume, "continue a paused node; without a name, re-enable automatic failover"),
    "switchover": (_switchover, "make another node the primary without losing writes"),
    "upgrade": (_upgrade, "restart the data nodes one by one with the installed versions of FaunaDB and MariaDB"),
    "add-node": (_add_node, "add a data node"),
    "remove-node": (_remove_node, "remove a data node permanently"),
    **{name: (cluster_shards.run, about) for name, about in cluster_shards.ACTIONS.items()},
    "import": (cluster_import.run, cluster_import.ABOUT),
    "check": (_check, "report problems that endanger the data or the next failover"),
    "certificates": (_certificates, "generate TLS certificates for the nodes"),
    "down": (_down, "stop the cluster and keep its data"),
}
