"""Coordinator addresses: `zookeeper://host:port,host:port/name` or `etcd://host:port,…/name`.

Credentials are handled in `access`.
"""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from fauna.coordinator.access import FREE, Access, BadAddress, access_of
from fauna.coordinator.protocol import Coordinator, CoordinatorUnreachable
from fauna.errors import StartError

_NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,64}")
_REACH_S: Final = 10.0  # the coordinator may be starting at the same time
_PORTS: Final = {"zookeeper": 2181, "etcd": 2379}


@dataclass(frozen=True, slots=True)
class CoordinatorAddress:
    """The address of a cluster's coordinator.

    service  `zookeeper` or `etcd`
    members  its servers, any of which can be used
    name     the cluster's name, under which all its keys are stored
    """

    service: str
    members: tuple[tuple[str, int], ...]
    name: str
    access: Access = FREE

    def __str__(self) -> str:
        """Return the address without credentials."""
        return f"{self.service}://{','.join(f'{host}:{port}' for host, port in self.members)}/{self.name}"

    def open(self) -> Coordinator:
        """Connect. If no member answers, CoordinatorUnreachable is raised now or at the first call."""
        return _OPEN[self.service](self.members, self.name, self.access)


def coordinator_address(text: str) -> CoordinatorAddress:
    service, separator, rest = text.partition("://")
    if not separator or service not in _PORTS:
        raise BadAddress(
            f"'{text}' is not a coordinator address: write zookeeper://host:port,host:port/name or etcd://host:port/name"
        )
    rest, _, options = rest.partition("?")
    login, _, rest = rest.rpartition("@")
    access, shown = access_of(login, options), f"{service}://{rest}"  # messages never show the password
    members, _, name = rest.partition("/")
    if not _NAME.fullmatch(name):
        raise BadAddress(
            f"'{shown}' lacks the cluster's name: put letters, digits, _ or - after the last slash, as in "
            f"{service}://{members}/shop"
        )
    found = tuple(_member(shown, member, _PORTS[service]) for member in members.split(","))
    return CoordinatorAddress(service, found, name, access)


def reach_coordinator(text: str) -> Coordinator:
    """Connect for a process that is starting, and wait for an answer; raise StartError if there is none."""
    address, ends_s = coordinator_address(text), time.monotonic() + _REACH_S
    while True:
        try:
            with contextlib.ExitStack() as failed:
                coordinator = failed.enter_context(contextlib.closing(address.open()))
                coordinator.read("reachable")
                failed.pop_all()
                return coordinator
        except CoordinatorUnreachable as problem:
            if time.monotonic() > ends_s:
                raise StartError(f"the coordinator is unreachable: {problem}", "start it, or check --cluster") from None


def _member(text: str, member: str, port: int) -> tuple[str, int]:
    found = re.fullmatch(r"(\[[0-9a-fA-F:.]+\]|[^:\[\]@/ ]+)(?::(\d{1,5}))?", member)
    if not found or int(found[2] or port) > 65_535:
        raise BadAddress(f"'{text}': '{member}' is not a valid host:port")
    return found[1].strip("[]"), int(found[2] or port)


def _open_zookeeper(members: Sequence[tuple[str, int]], name: str, access: Access) -> Coordinator:
    try:
        from fauna.coordinator.zookeeper import ZooKeeperCoordinator
    except ModuleNotFoundError as missing:
        problem = f"the Python module '{missing.name}' is not installed; it is needed to connect to ZooKeeper"
        raise StartError(problem, "pip install kazoo") from None

    return ZooKeeperCoordinator(members, name, access)


def _open_etcd(members: Sequence[tuple[str, int]], name: str, access: Access) -> Coordinator:
    from fauna.coordinator.etcd import EtcdCoordinator

    return EtcdCoordinator(members, name, access)


_OPEN: Final[dict[str, Callable[[Sequence[tuple[str, int]], str, Access], Coordinator]]] = {
    "zookeeper": _open_zookeeper, "etcd": _open_etcd,
}  # fmt: skip
