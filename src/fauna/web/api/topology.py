"""GET /api/topology: the embedded shards, or the nodes of a cluster."""

from __future__ import annotations

from fauna.web.api.calls import Call
from fauna.web.api.documents import Shard, Topology

# The explicit LIMIT overrides sql_select_limit.
_SHARDS = "SELECT shard, slots, slot_ranges, `rows`, bytes, @@read_only FROM fauna.shards ORDER BY shard LIMIT 65536"


async def topology(call: Call) -> Topology:
    """Return the shards and, on a cluster, the nodes and recent role changes. This requires the PROCESS privilege."""
    deployment = call.services.deployment
    await deployment.must_monitor(call.login.identity, call.request)
    found = await deployment.cluster()
    if found is not None:
        return found
    shards = [
        Shard(int(shard or 0), read_only in ("0", "OFF"), _number(slots), ranges, _number(rows), _number(size))
        for shard, slots, ranges, rows, size, read_only in await call.rows(_SHARDS)
    ]
    return Topology("embedded", deployment.health(), shards)


def _number(cell: str | None) -> int | None:
    return None if cell is None else int(cell)
