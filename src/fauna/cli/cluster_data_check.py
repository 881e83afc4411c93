"""The checks of `faunadb cluster check` that look inside the servers: connection limits, keys, definitions and rows."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from fauna.cli.doctor import Finding
from fauna.cluster.admin import group_of
from fauna.cluster.consistency.comparison import Agents, Comparison, Outcome, StoredTable
from fauna.cluster.consistency.inspector import DEFINITIONS_S_MAX
from fauna.cluster.mariadb.lag import CAUGHT_UP_MS
from fauna.cluster.peer_client import Peers
from fauna.cluster.status import NEARLY_FULL, ClusterTarget, NodeStatus, shards_in
from fauna.cluster.tls import client_context
from fauna.cluster.topology import query_lease
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.printable import printable
from fauna.progress import Progress

_LISTED_MAX: Final = 50


def examine_data(cluster: ClusterTarget, nodes: list[NodeStatus], seconds: float, progress: Progress) -> Iterator[Finding]:
    """Run the checks on each shard that has a primary. The shards share `seconds` for checksums; 0 skips the comparison."""
    shards = shards_in(nodes)
    for shard in shards:
        yield from of_shard(_examine_shard(cluster, nodes, shard, seconds / len(shards), progress), shard, len(shards))


def of_shard(findings: Iterable[Finding], shard: int, count: int) -> Iterator[Finding]:
    """Name the shard in each finding if the cluster has several."""
    for finding in findings:
        yield replace(finding, check=f"shard {shard}, {finding.check}") if count > 1 else finding


def _examine_shard(
    cluster: ClusterTarget, nodes: list[NodeStatus], shard: int, seconds: float, progress: Progress
) -> Iterator[Finding]:
    up = {node.name: node for node in nodes if node.shard == shard and node.state == "up"}
    primary = next((name for name, node in up.items() if node.role == "primary"), None)
    if primary is None:
        return
    try:
        with (
            contextlib.closing(cluster.coordinator.open()) as coordinator,
            contextlib.closing(Peers("check", client_context(cluster.certificates), shard)) as peers,
        ):
            members = {name: member.address for name, member in group_of(coordinator, shard).members.items()}
            agents = Agents(peers, members)
            limits = agents.ask("limits", up.keys() & members)
            used = {name: (reply["connections"], reply["connections_max"]) for name, reply in limits.items()}
            yield _connections(used if shard else used | _busy_query_nodes(coordinator))
            tables = [StoredTable(*each) for each in agents.ask("tables", [primary], DEFINITIONS_S_MAX)[primary]["tables"]]
            yield _keys(tables)
            if seconds:
                current = [name for name, node in up.items() if node.lag_ms is not None and node.lag_ms < CAUGHT_UP_MS]
                compared = Agents(peers, {name: address for name, address in members.items() if name in current})
                yield from _consistency(compared, primary, tables, seconds, progress)
                if left_out := sorted(members.keys() - compared.names):
                    yield Finding("consistency", "warning", f"{', '.join(left_out)} not compared: down, or lagging")
    except FaunaError as problem:
        advice = "check again when no backup, clone, upgrade or very large transaction is running"
        yield Finding("consistency", "warning", f"the nodes could not be compared: {problem}", advice)
    finally:
        progress.end()


def _busy_query_nodes(coordinator: Coordinator) -> dict[str, tuple[int, int]]:
    """Return the clients and the limit of each query node that is near its limit; the others do not publish them."""
    found = {}
    for lease in coordinator.leases(query_lease("")):
        stored = coordinator.read(lease.name)
        value = json.loads(stored.value) if stored is not None else {}
        if "connections" in value:
            found[lease.holder] = value["connections"], value["connections_max"]
    return found


def _connections(used: Mapping[str, tuple[int, int]]) -> Finding:
    def shown(name: str) -> str:
        return f"{name} uses {used[name][0]} of {used[name][1]} connections"

    full = [name for name, (count, limit) in used.items() if count >= NEARLY_FULL * limit]
    if not full:
        return Finding("connections", "ok", shown(max(used, key=lambda name: used[name][0] / used[name][1])))
    return Finding(
        "connections", "warning", f"{'; '.join(map(shown, full))}: further clients will wait or get error 1040",
        "raise max_connections (for a data node in its mariadb.cnf), or use smaller connection pools",
    )  # fmt: skip


def _keys(tables: Sequence[StoredTable]) -> Finding:
    keyless = sorted(table.label for table in tables if not table.has_key)
    if not keyless:
        return Finding("keys", "ok", "every table has a primary key or an equivalent unique key")
    return Finding(
        "keys", "warning", "without a key, replicas must search a table for each changed row, which causes lag",
        "add a primary key to each of these tables", rows=_listed(keyless),
    )  # fmt: skip


def _consistency(
    agents: Agents, primary: str, tables: Sequence[StoredTable], seconds: float, progress: Progress
) -> Iterator[Finding]:
    if len(agents.names) < 2:
        return
    outcome = Comparison(agents, primary, tables, seconds, progress).run()
    if outcome.different:
        yield Finding(
            "consistency", "wrong", "the nodes have different data, so a failover would change it",
            "if the primary is right, remove each node that differs and add a new one (remove-node, add-node)",
            rows=_described(outcome.different),
        )  # fmt: skip
    else:
        yield Finding("consistency", "ok", _agreement(agents.names, outcome))
    if outcome.skipped:
        yield Finding(
            "consistency", "warning", "some objects were not compared",
            "check again, with a higher --compare-seconds if time ran out", rows=_described(outcome.skipped),
        )  # fmt: skip


def _agreement(names: Sequence[str], outcome: Outcome) -> str:
    return (
        f"{', '.join(sorted(names))} agree on {len(outcome.equal):,} definitions and {outcome.rows:,} rows at GTID {outcome.gtid}"
    )


def _described(objects: Mapping[str, str]) -> tuple[str, ...]:
    return _listed([f"{name}: {how}" for name, how in sorted(objects.items())])


def _listed(lines: Sequence[str]) -> tuple[str, ...]:
    more = [f"and {len(lines) - _LISTED_MAX} more"] if len(lines) > _LISTED_MAX else []
    return (*map(printable, lines[:_LISTED_MAX]), *more)
