"""A replica group in virtual time: `cluster.failover.decide` runs on a model of servers, network and coordinator with
faults.

`python -m tests.simulation.replica_group --seeds 0 10000` runs random histories; a failure prints its seed and its trace.

Two properties are checked: a node that serves reads or writes has every acknowledged commit; and once the faults end, the
group becomes available and all its servers have the same history.
"""

from __future__ import annotations

import argparse
import sys
import time
from dataclasses import replace
from typing import Final

from fauna.cluster.topology import State
from tests.simulation.replica_agents import Agents
from tests.simulation.replica_world import COORDINATOR, Host, World, Wrong

TROUBLE_S: Final = 45.0
PEACE_S: Final = 60.0


def run(seed: int) -> World:
    """Run one history: a minute of faults, then a fault-free period in which the group must become available and converge."""
    world = World(seed)
    try:
        _run(world)
    except Wrong as problem:
        raise Wrong(
            f"seed {seed}: {problem}\n"
            + "\n".join(
                [f"{h}" for h in ({f: getattr(x, f) for f in x.__slots__ if f not in ("log",)} for x in world.hosts.values())]
                + world.story[-100:]
            )
        ) from None
    return world


def _run(world: World) -> None:
    agents = Agents(world)
    world.replicate()
    world.client()
    world.run_until(8)
    while world.now_s < 8 + TROUBLE_S:
        _disturb(world, agents)
        world.run_until(world.now_s + world.random.choice((0.1, 0.5, 2, 6)) * world.random.random() * 2)
    world.cut.clear()
    for host in world.hosts.values():
        if host.life < 0:
            agents.begin(host)
    world.note("peace")
    world.run_until(world.now_s + PEACE_S)
    group = world.value[1]
    if group is None or group.state is not State.OPEN or not group.primary:
        raise Wrong(f"the group does not open again: {group}")
    primary = world.hosts[group.primary]
    lost = set(world.acknowledged) - set(primary.log)
    if lost:
        raise Wrong(f"{len(lost)} acknowledged commits are lost: {sorted(lost)[:3]}")
    for host in world.hosts.values():
        if host is not primary and (host.source != primary.name or host.position < primary.log[-1] - 50):
            raise Wrong(f"{host.name} does not follow {primary.name}")
        if not set(host.log) <= set(primary.log):
            raise Wrong(f"{host.name} has what {primary.name} does not have")


def _disturb(world: World, agents: Agents) -> None:
    host = world.hosts[world.random.choice(sorted(world.hosts))]
    what = world.random.randrange(9)
    if what == 0 and host.life > 0:
        world.note(f"--- the agent of {host.name} is killed")
        agents.end(host)
        world.at(world.random.uniform(0.1, 15), lambda: agents.begin(host) if host.life < 0 else None)
    elif what == 1:
        world.note(f"--- the server of {host.name} is killed")
        host.kill()
    elif what == 2:
        host.frozen_until_s = world.now_s + world.random.uniform(0.5, 12)
        world.note(f"--- the agent of {host.name} stands still until {host.frozen_until_s:.1f}")
    elif what in (3, 4):
        other = world.random.choice(sorted(world.hosts.keys() - {host.name}) + [COORDINATOR])
        world.cut.add(frozenset((host.name, other)))
        world.note(f"--- {host.name} and {other} are parted")
    elif what == 5:
        world.cut.clear()
        world.note("--- all reach each other")
    elif what == 6 and world.value[1] is not None:
        candidate = world.random.choice(sorted(world.hosts))
        world.note(f"--- {candidate} is to lead")
        world.value = world.value[0] + 1, replace(world.value[1], candidate=candidate)
    elif what == 7 and host.life > 0 and world.random.random() < 0.5 and _may_lose_one(world, host):
        world.note(f"--- the disk of {host.name} is lost")
        world.lost = host.name
        agents.end(host)
        host.installed, host.log, host.received, host.loose = False, [], [], 0
        world.at(world.random.uniform(0.1, 15), lambda: agents.begin(host) if host.life < 0 else None)
    elif world.random.random() < 0.3:
        world.note("--- all are killed")
        for each in world.hosts.values():
            if each.life > 0:
                agents.end(each)
                world.at(world.random.uniform(0.1, 3), lambda each=each: agents.begin(each) if each.life < 0 else None)


def _may_lose_one(world: World, host: Host) -> bool:
    """Return whether a disk may be lost.  A node that is cloning has no data, so another loss would make two."""
    return not world.lost and all(each.installed for each in world.hosts.values() if each is not host)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, nargs=2, default=(0, 1000), metavar=("FIRST", "END"))
    parser.add_argument("--story", action="store_true", help="tell what happened in each")
    options = parser.parse_args()
    began_s, commits, opened = time.monotonic(), 0, 0
    for seed in range(*options.seeds):
        world: World | None = None
        try:
            world = run(seed)
        except Wrong as problem:
            print(problem)
            return 1
        commits += len(world.acknowledged)
        opened += world.opened
        if options.story:
            print("\n".join(world.story))
    print(
        f"{options.seeds[1] - options.seeds[0]} histories, {commits} commits, opened {opened} times, {time.monotonic() - began_s:.0f} s"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
