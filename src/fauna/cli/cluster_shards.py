"""The actions `add-shard`, `split`, `move` and `remove-shard` of `faunadb cluster`.

A query node moves the rows, as for `faunadb shards`. These actions also provide the replica group that receives them, and remove
one that has given them away. They keep no state of their own, so an interrupted action continues when it is run again.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from fauna.cli.cluster_target import cluster_target_of
from fauna.cluster.admin import read_group, retire_group, set_shard_count, wait_for_change
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.topology import State, group_key, shard_count
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError, StartError
from fauna.settings import password_from

if TYPE_CHECKING:
    from fauna.link.interface import Link

ACTIONS: Final = {
    "add-shard": "add a shard and move an even share of the rows to it",
    "split": "add a shard and move half of one shard's rows to it",
    "move": "move hash slots (groups of rows) to another shard",
    "remove-shard": "move the rows of the last shard to the others, and remove it",
}
_OPEN_S_MAX: Final = 30.0
Progress = dict[str, Any]


def configure(action: argparse.ArgumentParser, name: str) -> None:
    if name in ("add-shard", "split"):
        action.add_argument(
            "--nodes", type=int, metavar="N", help="number of data nodes in the new shard [as many as shard 0 has]"
        )
    if name == "split":
        action.add_argument("number", type=int, metavar="SHARD", help="the shard to split")
    if name == "remove-shard":
        action.add_argument("number", type=int, nargs="?", metavar="SHARD", help="the shard to remove, which must be the last")
        action.add_argument("--discard-history", action="store_true", help="accept that the cluster's history begins again")
    if name == "move":
        action.add_argument("slots", metavar="SLOTS", help="the hash slots to move, numbered from 0 to 16383, such as 0-99,200")
        action.add_argument("--to", type=int, required=True, metavar="SHARD", help="number of the shard that receives the slots")
    add_login(action)
    action.add_argument("--json", action="store_true", help="print one JSON document when done")


def add_login(action: argparse.ArgumentParser) -> None:
    action.add_argument("--uri", help="the query node to connect to, as mysql://user@host:port [any running query node]")
    action.add_argument("--user", "-u", help="account with which to log in to the query node [root]")
    action.add_argument(
        "--password",
        "-p",
        nargs="?",
        const="",
        help="password of that account [FAUNADB_PASSWORD or FAUNADB_ROOT_PASSWORD, or a prompt]",
    )


def run(args: argparse.Namespace) -> int:
    target = cluster_target_of(args)
    if args.cluster and getattr(args, "nodes", None) is not None:
        raise StartError("--nodes applies only to a cluster on this machine", "start the new nodes with faunadb node --spare")
    with contextlib.closing(connect(args)) as link, contextlib.closing(target.coordinator.open()) as coordinator:
        resharding = _Resharding(args, link, coordinator)
        steps: dict[str, Callable[[], Progress]] = {
            "add-shard": resharding.add, "split": resharding.split, "move": resharding.move, "remove-shard": resharding.remove,
        }  # fmt: skip
        found = steps[args.action]()
        resharding.show(found)
    return 1 if found["state"] == "stopped" else 0


def connect(args: argparse.Namespace) -> Link:
    """Log in at a query node. This comes first, so that a wrong password changes nothing."""
    from fauna.cli.sql import connector
    from fauna.link.address import options_of

    login = argparse.Namespace(
        uri=args.uri, path=None, host=None, port=None, user=args.user, password=args.password, database=None
    )
    if not args.cluster:
        from fauna.cluster.local.starting import must_run

        must_run(LocalCluster.load(args.data))
    if args.uri is None:
        node = next((each for each in cluster_target_of(args).statuses() if (each.kind, each.state) == ("query", "up")), None)
        if node is None:
            raise StartError("no query node is running, and only a query node can move rows", "start a query node and try again")
        login.host, login.port = node.host, node.port
    given = options_of(args.uri) if args.uri else {}
    if args.password is None and "password" not in given and (args.user or given.get("user", "root")) == "root":
        login.password = password_from("FAUNADB_PASSWORD") or password_from("FAUNADB_ROOT_PASSWORD") or None
    return connector(login, ask=sys.stdin.isatty())()


class _Resharding:
    def __init__(self, args: argparse.Namespace, link: Link, coordinator: Coordinator) -> None:
        self._args = args
        self._link = link
        self._coordinator = coordinator

    def add(self) -> Progress:
        return self._resumed("add 1 shard") or self._grow("shards_add", 1)

    def split(self) -> Progress:
        number = self._args.number
        if not 0 <= number < (used := self._used()):
            raise StartError(f"the cluster has no shard {number}", f"its shards are {', '.join(map(str, range(used)))}")
        return self._resumed(f"split shard {number}") or self._grow("shards_split", number)

    def move(self) -> Progress:
        slots, to = self._args.slots, self._args.to
        return self._resumed(f"move slots {slots} to shard {to}") or self._complete("shards_move", slots, to)

    def remove(self) -> Progress:
        """Remove the last group. If it has no rows yet or any more, as after an interruption, there is nothing to move."""
        last = shard_count(self._coordinator) - 1
        last += read_group(self._coordinator, last + 1) is not None or not self._args.cluster and self._local().shards > last + 1
        if self._args.number not in (None, last):
            raise StartError(f"only the last shard, {last}, can be removed", "to empty another one, use faunadb cluster move")
        found = self._resumed(f"remove shard {last}")
        if found is None:
            consent = ["discard history"] * self._args.discard_history
            found = self._complete("shards_remove", last, *consent) if last < self._used() else {"state": "none"}
        if found["state"] == "stopped":
            return found
        if last < self._used():
            raise FaunaError(
                f"shard {last} has not been emptied yet, so its data nodes keep running: repeat this command to finish"
            )
        set_shard_count(self._coordinator, last)
        if not self._args.cluster:
            from fauna.cluster.local.resizing import stop_group

            stop_group(self._local(), last)
        retire_group(self._coordinator, last)
        rest = "disable their services" if self._args.cluster else f"their files are still in {self._args.data}"
        self._print_step(f"shard {last} has been removed, and its data nodes stop; {rest}")
        return found

    def show(self, found: Progress) -> None:
        from fauna.cli import shards

        shards.show(self._link, found, as_json=self._args.json)

    def _resumed(self, what: str) -> Progress | None:
        """Wait for the running resharding if it is `what`. Return None if there is none; raise FaunaError for another."""
        from fauna.cli import shards

        found = shards.call(self._link, "shards_status", ())
        if found["state"] in shards.ENDED:
            return None
        if found["what"] != what:
            raise FaunaError(
                f"the resharding '{found['what']}' is still in progress: wait for it, or end it with faunadb shards stop"
            )
        self._print_step(f"'{what}' is already in progress")
        return shards.wait(self._link, quiet=self._args.json)

    def _complete(self, procedure: str, *values: object) -> Progress:
        from fauna.cli import shards

        shards.call(self._link, procedure, values)
        return shards.wait(self._link, quiet=self._args.json)

    def _grow(self, procedure: str, value: int) -> Progress:
        shard = self._used()
        if shard_count(self._coordinator) <= shard:
            self._add_group(shard)
        self._print_step(f"shard {shard} has a primary; moving rows to it")
        return self._complete(procedure, value)

    def _add_group(self, shard: int) -> None:
        if not self._args.cluster:
            from fauna.cluster.local.resizing import add_group

            self._print_step(f"starting the data nodes of shard {shard}")
            add_group(self._local(), self._coordinator, self._args.nodes)
            return

        def is_open() -> bool:
            group = read_group(self._coordinator, shard)
            return group is not None and group.state is State.OPEN

        self._print_step(f"waiting for the data nodes of shard {shard}")
        if not wait_for_change(self._coordinator, group_key(shard), is_open, _OPEN_S_MAX):
            raise StartError(
                f"shard {shard} has no primary", f"start its data nodes with faunadb node --shard {shard} --spare, then try again"
            )
        set_shard_count(self._coordinator, shard + 1)

    def _used(self) -> int:
        """Return the number of shards that the query nodes use. The coordinator also counts one that is about to be."""
        [(count,)] = self._link.run("SELECT COUNT(*) FROM fauna.shards").rows
        return int(count)

    def _local(self) -> LocalCluster:
        return LocalCluster.load(self._args.data)

    def _print_step(self, step: str) -> None:
        print(step, file=sys.stderr, flush=True)
