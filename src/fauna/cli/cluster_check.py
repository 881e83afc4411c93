"""The checks of `faunadb cluster check`: risks to the data or to the next failover, with advice."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from fauna.access.tls_files import problem_of
from fauna.cli.cluster_data_check import examine_data, of_shard
from fauna.cli.doctor import FREE_MIN_BYTES, Finding, data_node_findings
from fauna.cluster.admin import read_group
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.mariadb.settings import FILE_NAME, must_be_safe
from fauna.cluster.mariadb.versions import release_of
from fauna.cluster.status import ClusterTarget, NodeStatus
from fauna.cluster.tls import CERTIFICATE
from fauna.cluster.topology import Group, State, shard_count
from fauna.errors import FaunaError, StartError
from fauna.progress import Progress, shown_bytes

_LAG_MS_MAX: Final = 10_000
_LEDGER_LAG_MS_MAX: Final = 30_000
_CLOCK_MS_MAX: Final = 500


def examine(cluster: ClusterTarget, local: LocalCluster | None, compare_s: float, progress: Progress) -> Iterator[Finding]:
    """Run every check independently, so that one failure does not hide another.

    `local` is set for a cluster on this machine. `compare_s` limits the time for table checksums.
    """
    nodes = cluster.statuses()
    yield _coordinator(nodes)
    yield from _group(cluster, nodes)
    for node in nodes:
        if node.kind == "data":
            yield _follows(node)
        if local is not None and node.kind == "data":
            yield _settings(local, node.name)
        if local is not None and node.kind != "coordinator":
            yield _certificate(f"{node.name}, certificate", local.certificates(node.name))
    if local is None:
        yield _certificate("certificate", cluster.certificates)
    else:
        running = all(node.state == "up" for node in nodes if node.kind == "data")
        yield from data_node_findings(local.directory, "warning" if running else "wrong")
    yield _versions(nodes)
    yield _clocks(nodes)
    yield from _ledgers(nodes)
    yield _space(nodes)
    yield from examine_data(cluster, nodes, compare_s, progress)


def _versions(nodes: list[NodeStatus]) -> Finding:
    """Check versions. A replica may be newer than the primary during an upgrade; MariaDB does not support the reverse."""
    running = {node.name: node.versions for node in nodes if node.versions is not None}
    found = sorted({" on MariaDB ".join(versions) for versions in running.values()})
    if len(found) <= 1:
        return Finding("versions", "ok", *found or ["no node responds"])
    for primary in nodes:
        newest = release_of(primary.versions[1]) if primary.role == "primary" and primary.versions is not None else None
        peers = [node.name for node in nodes if node.shard == primary.shard and node.name in running]
        older = [name for name in peers if newest and (release_of(running[name][1]) or newest) < newest]
        if older:
            problem = f"{', '.join(older)} has an older MariaDB than the primary '{primary.name}': replication may fail"
            advice = f"install the newer MariaDB there, then run faunadb cluster upgrade {' '.join(older)}"
            return Finding("versions", "wrong", problem, advice)
    details = "; ".join(f"{name}: {' on MariaDB '.join(versions)}" for name, versions in running.items())
    return Finding("versions", "warning", f"{details}. Versions may differ only during an upgrade, replicas first",
                   "install the newer versions everywhere, then run faunadb cluster upgrade")  # fmt: skip


def _ledgers(nodes: list[NodeStatus]) -> Iterator[Finding]:
    ledgers = {node.name: node.ledger for node in nodes if node.kind == "data" and node.state == "up"}
    if not any(ledgers.values()):
        return
    problems = []
    for name, ledger in ledgers.items():
        if ledger is None or ledger["problem"]:
            problems.append(f"{name}: {ledger['problem'] if ledger else 'it runs with --chain off, unlike other nodes'}")
        elif ledger.get("lag_ms", 0) > _LEDGER_LAG_MS_MAX:
            problems.append(f"{name}: {ledger['lag_ms'] // 1000} s behind its server")
    if problems:
        yield Finding("ledgers", "warning", "; ".join(problems), "see the nodes' logs")
    else:
        yield Finding("ledgers", "ok", "all follow their servers")


def _clocks(nodes: list[NodeStatus]) -> Finding:
    wrong = [f"{node.name} by {node.clock_ms} ms" for node in nodes if abs(node.clock_ms) > _CLOCK_MS_MAX]
    if wrong:
        return Finding(
            "clocks",
            "warning",
            f"clocks differ from this machine's: {', '.join(wrong)}",
            "NOW() will jump at a failover: synchronize the clocks with NTP",
        )
    return Finding("clocks", "ok", "in sync")


def _coordinator(nodes: list[NodeStatus]) -> Finding:
    members = [node for node in nodes if node.kind == "coordinator"]
    down = [node.name for node in members if node.state != "up"]
    if len(down) > (len(members) - 1) // 2:
        return Finding("coordinator", "wrong", f"{', '.join(down)} down: no majority is left, so failover is impossible",
                       "start them again: faunadb cluster up")  # fmt: skip
    if down:
        return Finding("coordinator", "warning", f"{', '.join(down)} down: one more failure may lose the majority")
    return Finding("coordinator", "ok", f"{len(members)} members are up")


def _group(cluster: ClusterTarget, nodes: list[NodeStatus]) -> Iterator[Finding]:
    try:
        with contextlib.closing(cluster.coordinator.open()) as coordinator:
            groups = [read_group(coordinator, shard) for shard in range(shard_count(coordinator))]
    except FaunaError as problem:
        yield Finding("group", "wrong", str(problem))
        return
    for shard, group in enumerate(groups):
        yield from of_shard(_group_findings(group, nodes), shard, len(groups))


def _group_findings(group: Group | None, nodes: list[NodeStatus]) -> Iterator[Finding]:
    if group is None or group.state is not State.OPEN:
        yield Finding("group", "wrong", "there is no primary: clients can neither read nor write", "see the nodes' logs")
        return
    up = {node.name for node in nodes if node.state == "up"} & group.voters
    if len(up) < 2:
        yield Finding("group", "wrong", f"{', '.join(up) or 'no node'} is up: no commit can be acknowledged",
                      "start another node, or faunadb cluster add-node")  # fmt: skip
    elif len(up) < 3:
        yield Finding("group", "warning", f"only {' and '.join(sorted(up))} are up: one more failure will stop writes",
                      "run faunadb cluster add-node, then remove-node --dead for a node that will not come back")  # fmt: skip
    else:
        yield Finding("group", "ok", f"'{group.primary}' is the primary in epoch {group.epoch}; {len(up)} voting nodes are up")
    if group.paused:
        yield Finding("failover", "wrong", "automatic failover is paused after too many failovers in an hour",
                      "find the cause, then run faunadb cluster resume")  # fmt: skip


def _follows(node: NodeStatus) -> Finding:
    if node.state != "up":
        return Finding(node.name, "warning", f"the node is {node.state}{node.problem and ': ' + node.problem}")
    if node.role == "replica" and (node.lag_ms is None or node.lag_ms > _LAG_MS_MAX):
        behind = "is not replicating" if node.lag_ms is None else f"is {node.lag_ms / 1000:.0f} s behind"
        return Finding(node.name, "warning", f"the replica {behind}: reads from it are stale, and a failover to it takes longer")
    return Finding(node.name, "ok", str(node.role))


def _settings(cluster: LocalCluster, name: str) -> Finding:
    file = cluster.directory / name / "data" / FILE_NAME
    if not file.exists():
        return Finding(f"{name}, settings", "ok", "FaunaDB's own")
    try:
        must_be_safe(file)
    except StartError as problem:
        return Finding(f"{name}, settings", "wrong", problem.message, problem.hint)
    return Finding(f"{name}, settings", "ok", str(file))


def _certificate(check: str, certificates: Path) -> Finding:
    problem = problem_of(certificates / CERTIFICATE)
    return Finding(check, "warning" if problem else "ok", problem or "valid")


def _space(nodes: list[NodeStatus]) -> Finding:
    free = {node.name: node.free_bytes for node in nodes if node.free_bytes is not None}
    if not free:
        return Finding("disk", "ok", "no node responds")
    name = min(free, key=lambda each: free[each])
    if free[name] < FREE_MIN_BYTES:
        return Finding(
            "disk",
            "wrong",
            f"{name} has {shown_bytes(free[name])} free",
            "free some space: a node stops serving when its disk is full",
        )
    return Finding("disk", "ok", f"{name} has the least free space, {shown_bytes(free[name])}")
