"""CALL fauna.verify on a cluster: each node compares its server with its chain, and the nodes' heads are compared here."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from fauna.cluster.peer_client import Unreachable
from fauna.errors import error
from fauna.router.chain.ledgers import ShardLedgers, Stop
from fauna.router.chain.past import ClusterPast
from fauna.verification.findings import CannotVerify, Finding, Report, ShardReport


def verify(past: ClusterPast, table: str, is_stopped: Callable[[], bool]) -> Report:
    stop: Stop = lambda: error("QUERY_INTERRUPTED") if is_stopped() else None  # noqa: E731
    report, now_us = Report(), past.now_us()
    past.settle(now_us, stop)
    if table and table not in [f"{each.schema}.{each.name}" for each in past.catalog_at(now_us).tables()]:
        raise CannotVerify(f"there is no table {table}")
    for ledgers in [shard.ledgers for shard in past.shards()]:
        members = sorted(ledgers.members())
        with ThreadPoolExecutor(len(members), "fauna-verify") as threads:
            answers = dict(zip(members, threads.map(partial(_of_node, ledgers, table, now_us, stop), members), strict=True))
        _add(report, ledgers.number, answers)
    return report


def _of_node(ledgers: ShardLedgers, table: str, time_us: int, stop: Stop, member: str) -> Any:
    """Return a node's answer, or why it has none."""
    try:
        return ledgers.once_started(member, "verify", table, closed_us=time_us, stop=stop)
    except Unreachable as problem:
        return str(problem)


def _add(report: Report, shard: int, answers: dict[str, Any]) -> None:
    verified = {member: answer for member, answer in answers.items() if isinstance(answer, dict)}
    heads = Counter([answer["head"] for answer in verified.values()])
    for member, answer in answers.items():
        if member not in verified:
            report.add(Finding(shard, f"{member}: the node could not be verified: {answer}"))
            continue
        if heads[answer["head"]] * 2 <= len(verified):
            what = f"{member}: the head of its chain, {answer['head'][:16]}, differs from the other nodes'"
            report.add(Finding(shard, what, block=answer["height"]))
        for height, table, key, what in answer["findings"]:
            report.add(Finding(shard, f"{member}: {what}", block=height, table=table, key=key))
        report.notes += [f"{member}: {note}" for note in answer["notes"]]
    for answer in list(verified.values())[:1]:
        report.shards.append(ShardReport(shard, height=answer["height"], changes=answer["changes"], rows=answer["rows"]))
