"""A cluster on this machine, for trying it: data nodes on MariaDB, their coordinator, and a query node for clients.

  faunadb cluster up                   start it in ./faunadb-cluster, and return when clients can write
  faunadb cluster status               how each node is; on a terminal a picture that goes on until Ctrl-C
  faunadb cluster kill primary         end the server that leads, or another node's, with SIGKILL; --machine: its agent, too
  faunadb cluster pause node1          let it stand still; `resume node1` lets it go on
  faunadb cluster switchover [node2]   have another node lead, without a write lost or refused for long
  faunadb cluster upgrade              start each node anew while clients go on: with the FaunaDB and MariaDB that are there now
  faunadb cluster add-node             one data node more; --reader: one that only follows and is read from
  faunadb cluster remove-node node3    take one out for good; --dead: one that will never come back
  faunadb cluster resume               let nodes take over by themselves again, after there were too many failovers
  faunadb cluster check                what endangers data or the next failover, and what to do
  faunadb cluster down                 end all of it; `up` goes on with the same data
  faunadb cluster certificates a b c   make what nodes on several machines show each other

All of them take --data.  Root's password is FAUNADB_ROOT_PASSWORD, or one that is made at the first `up` and printed once.

On several machines status, switchover, remove-node, resume and check take --cluster URI and --certificates DIR instead, and
`faunadb node` adds one.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import sys
import time
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Final

from fauna.cli.backup_options import add_secret
from fauna.cli.cluster_target import reached_cluster
from fauna.cluster.local.local_cluster import AUTHORITY, FILE_NAME, SERVICES, LocalCluster
from fauna.errors import FaunaError, StartError
from fauna.operating_system import require_linux

_DATA: Final = "faunadb-cluster"
_CERTIFICATES: Final = "faunadb-certificates"
_PRIMARY: Final = "primary"
_LOOK_S: Final = 0.5
_SWITCHOVER_S_MAX: Final = 30.0
_TAKEOVER_S_MAX: Final = 15.0


def configure(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", metavar="ACTION", required=True)
    for name, (_, about) in _ACTIONS.items():
        action = actions.add_parser(name, help=about, description=about)
        directory = _DATA if name != "certificates" else _CERTIFICATES
        action.add_argument("--data", type=Path, default=Path(directory), metavar="DIR", help=f"its directory [./{directory}]")
        if name == "up":
            _configure_up(action)
        if name in _ANYWHERE:
            action.add_argument(
                "--cluster", metavar="URI", help="of one on several machines: zookeeper://host:port,…/name or etcd://…"
            )
            action.add_argument("--certificates", type=Path, metavar="DIR", help="with --cluster: ca.pem, cert.pem, key.pem")
        if name == "certificates":
            action.add_argument("names", nargs="+", metavar="NAME", help="of a node, as it is in --name")
        if name in ("status", "check"):
            action.add_argument("--json", action="store_true", help="print one JSON document")
        if name in ("kill", "pause"):
            action.add_argument("name", metavar="NAME", help="of the node, as status shows it, or `primary` for who leads")
            action.add_argument("--machine", action="store_true", help="a data node's agent, too, as if its machine had died")
        if name in ("switchover", "resume"):
            action.add_argument("name", metavar="NAME", nargs="?", help=_OPTIONAL[name])
        if name == "upgrade":
            action.add_argument("names", nargs="*", metavar="NAME", help="of a data node [all, who leads last]")
        if name == "add-node":
            action.add_argument("--reader", action="store_true", help="it follows and is read from, and never leads")
        if name == "remove-node":
            action.add_argument("name", metavar="NAME", help="of the data node, as status shows it")
            action.add_argument("--dead", action="store_true", help="it does not live, and never will again")


_ANYWHERE: Final = ("status", "switchover", "remove-node", "resume", "check", "upgrade")
_OPTIONAL: Final = {
    "switchover": "who is to lead [the replica that is least behind]",
    "resume": "a paused node [nodes take over by themselves again]",
}


def _configure_up(action: argparse.ArgumentParser) -> None:
    action.add_argument("--shards", type=int, default=1, metavar="N", help="replica groups; this release has 1 [1]")
    action.add_argument("--nodes", type=int, default=3, metavar="N", help="data nodes, each with a MariaDB server [3]")
    action.add_argument("--coordinator", choices=list(SERVICES), help="[the one that is installed]")
    action.add_argument("--port", type=int, default=0, metavar="P", help="where clients connect [one that is free]")
    action.add_argument("--from-backup", type=Path, metavar="SRC", help="begin with what `faunadb backup` has taken of a cluster")
    add_secret(action)


def run(args: argparse.Namespace) -> int:
    require_linux("faunadb cluster")
    return _ACTIONS[args.action][0](args)


def _up(args: argparse.Namespace) -> int:
    from fauna.access.accounts import new_password
    from fauna.cluster.local.starting import start

    if args.shards != 1:
        raise StartError("a cluster has one shard in this release", "leave out --shards")
    if args.nodes == 1 and not (args.data / FILE_NAME).exists():
        raise StartError("a cluster needs a replica that acknowledges commits", "use --nodes 2 or more, or `faunadb serve`")
    if args.from_backup is not None:
        return _up_from_backup(args)
    is_new = not (args.data / FILE_NAME).exists()
    if is_new:
        cluster = LocalCluster.make(args.data, args.nodes, args.coordinator or "", args.port)
    else:
        cluster = LocalCluster.load(args.data)
    given = os.environ.get("FAUNADB_ROOT_PASSWORD", "")
    password = given or (new_password() if is_new else "")
    if password and not given:
        print(f"root's password is {password}  (shown once; change it with SET PASSWORD)", flush=True)
    start(cluster, password, _steps())
    print(f"ready for connections on 127.0.0.1:{cluster.port}, data in {cluster.directory}", flush=True)
    return 0


def _steps() -> Callable[[str], None]:
    begun_s = time.monotonic()
    return lambda step: print(f"  {time.monotonic() - begun_s:4.1f} s  {step}", file=sys.stderr, flush=True)


def _up_from_backup(args: argparse.Namespace) -> int:
    from fauna.backup.cluster.new_cluster import fill, let_others_join
    from fauna.cli.backup_options import given_secret, told_by
    from fauna.cluster.local.starting import start
    from fauna.progress import Progress

    if (args.data / FILE_NAME).exists():
        raise StartError(f"there is a cluster in {args.data}", "give another directory with --data")
    tell, progress = _steps(), Progress("restore", quiet=not sys.stderr.isatty())
    cluster = LocalCluster.make(args.data, 1, args.coordinator or "", args.port)
    try:
        fill(cluster, args.from_backup, given_secret(args), told_by(progress))
    finally:
        progress.end()
    tell("the first data node has what the backup has")
    start(let_others_join(cluster, args.nodes), "", tell)
    print(f"ready for connections on 127.0.0.1:{cluster.port}, with the backup's accounts, in {cluster.directory}", flush=True)
    return 0


def _status(args: argparse.Namespace) -> int:
    cluster = reached_cluster(args)
    if args.json:
        print(json.dumps({"nodes": [asdict(node) for node in cluster.statuses()]}, indent=1))
        return 0
    shown = 0
    while True:
        lines = _picture([asdict(node) for node in cluster.statuses()], _ELSEWHERE if args.cluster else _COLUMNS)
        if not sys.stdout.isatty():
            print("\n".join(lines))
            return 0
        up = f"\x1b[{shown}A" if shown else ""
        print(up + "".join(f"\x1b[K{line}\n" for line in lines) + "\x1b[J", end="", flush=True)
        shown = len(lines)
        time.sleep(_LOOK_S)


_COLUMNS: Final = ("name", "kind", "state", "role", "pid", "port", "lag_ms", "epoch")
_ELSEWHERE: Final = ("name", "kind", "state", "role", "host", "port", "lag_ms", "epoch")


def _picture(nodes: list[dict[str, object]], columns: tuple[str, ...]) -> list[str]:
    rows = [columns, *(tuple("-" if node[column] is None else str(node[column]) for column in columns) for node in nodes)]
    widths = [max(len(row[place]) for row in rows) for place in range(len(_COLUMNS))]
    return ["  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _kill(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import kill

    cluster = LocalCluster.load(args.data)
    name = _named(cluster, args.name)
    print(f"killed {name}: process {_listed(kill(cluster, name, machine=args.machine))}")
    return 0


def _pause(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import pause

    cluster = LocalCluster.load(args.data)
    name = _named(cluster, args.name)
    paused = _listed(pause(cluster, name, machine=args.machine))
    print(f"paused {name}: process {paused}; faunadb cluster resume {name} lets it go on")
    return 0


def _named(cluster: LocalCluster, name: str) -> str:
    """The node's name for `primary`."""
    from fauna.cluster.local.status import node_statuses

    if name != _PRIMARY:
        return name
    end_s = time.monotonic() + _TAKEOVER_S_MAX
    while time.monotonic() < end_s:
        found = next((node.name for node in node_statuses(cluster) if node.role == _PRIMARY), None)
        if found is not None:
            return found
        time.sleep(0.1)
    raise FaunaError("nobody leads now; see faunadb cluster status")


def _listed(pids: list[int]) -> str:
    return " and ".join(map(str, pids))


def _resume(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import allow_failovers
    from fauna.cluster.local.faults import wake

    if args.name is not None and args.cluster:
        raise StartError("a node on another machine is woken there", "without a name, nodes take over by themselves again")
    if args.name is not None:
        print(f"{args.name} goes on: process {_listed(wake(LocalCluster.load(args.data), args.name))}")
        return 0
    with contextlib.closing(reached_cluster(args).coordinator.open()) as coordinator:
        changed = allow_failovers(coordinator)
    print("nodes take over by themselves again" if changed else "nodes do take over by themselves; name a node that is paused")
    return 0


def _switchover(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import switch_over

    cluster = reached_cluster(args)
    name = args.name
    if name is None:
        replicas = [node for node in cluster.statuses() if node.role == "replica" and node.lag_ms is not None]
        if not replicas:
            raise FaunaError("no replica follows: nobody could take over")
        name = min(replicas, key=lambda node: (node.lag_ms, node.name)).name
    begun_s = time.monotonic()
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        switch_over(coordinator, name, _SWITCHOVER_S_MAX)
    print(f"{name} leads, after {time.monotonic() - begun_s:.1f} s")
    return 0


def _upgrade(args: argparse.Namespace) -> int:
    from fauna.cluster.local.faults import restart_query_nodes
    from fauna.cluster.upgrading import upgrade

    upgrade(reached_cluster(args), args.names, lambda step: print(step, flush=True))
    if not args.cluster and not args.names:
        for name in restart_query_nodes(LocalCluster.load(args.data)):
            print(f"{name} serves clients again")
    return 0


def _add_node(args: argparse.Namespace) -> int:
    from fauna.cluster.local.resizing import add_node

    cluster = LocalCluster.load(args.data)
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        print(f"{add_node(cluster, coordinator, reader=args.reader)} has copied everything, and is a member")
    return 0


def _remove_node(args: argparse.Namespace) -> int:
    from fauna.cluster.admin import take_out_ended
    from fauna.cluster.local.resizing import remove_node

    if args.cluster:
        there = reached_cluster(args)
        with contextlib.closing(there.coordinator.open()) as coordinator:
            take_out_ended(coordinator, args.name, there.certificates)
        print(f"{args.name} is no member any more; started again, it would copy everything and join")
        return 0
    cluster = LocalCluster.load(args.data)
    with contextlib.closing(cluster.coordinator.open()) as coordinator:
        remove_node(cluster, coordinator, args.name, dead=args.dead)
    print(f"{args.name} is no member any more; its files are in {cluster.directory / args.name}")
    return 0


def _check(args: argparse.Namespace) -> int:
    from fauna.cli.cluster_check import examine
    from fauna.cli.doctor import show

    return show(list(examine(reached_cluster(args), None if args.cluster else LocalCluster.load(args.data))), as_json=args.json)


def _certificates(args: argparse.Namespace) -> int:
    from fauna.cluster.certificates import make_authority, make_certificate

    authority = args.data / AUTHORITY
    if AUTHORITY in args.names:
        raise StartError(f"'{AUTHORITY}' is no name for a node", "its directory has what signs the others")
    make_authority(authority)
    for name in args.names:
        make_certificate(authority, args.data / name, name, [name])
        print(f"{args.data / name}: for {name} alone, as its --certificates")
    print(f"{authority}: keep it off the nodes; who has ca-key.pem there can let anybody in")
    return 0


def _down(args: argparse.Namespace) -> int:
    from fauna.cluster.local.starting import stop

    print("the cluster has ended" if stop(LocalCluster.load(args.data)) else "the cluster was not running")
    return 0


_ACTIONS: Final[dict[str, tuple[Callable[[argparse.Namespace], int], str]]] = {
    "up": (_up, "start a cluster, and return when clients can write"),
    "status": (_status, "show how each node is"),
    "kill": (_kill, "end a node's server with SIGKILL"),
    "pause": (_pause, "let a node's server stand still"),
    "resume": (_resume, "let a paused node go on; without a name, let nodes take over by themselves again"),
    "switchover": (_switchover, "have another node lead, in good order"),
    "upgrade": (_upgrade, "start the data nodes anew one by one, with the programs that are installed now"),
    "add-node": (_add_node, "start one data node more"),
    "remove-node": (_remove_node, "take a data node out for good"),
    "check": (_check, "say what endangers data or the next failover"),
    "certificates": (_certificates, "make what nodes on several machines show each other"),
    "down": (_down, "end all of it; the data stays"),
}
