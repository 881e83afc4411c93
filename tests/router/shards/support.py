"""Helpers of the tests on several shards."""

from __future__ import annotations

import time

import pymysql

from fauna.catalog.shard_slots import slot_function
from fauna.catalog.slot_map import SlotMap

_OWNERS, _SLOT = SlotMap.even(3).owners, slot_function((), str)
ON = [[key for key in range(1, 400) if _OWNERS[_SLOT((key,))] == shard] for shard in range(3)]
"""Integer shard keys, by their shard of three."""


def run(connection, *statements):
    """Run statements, and return the rows of the last."""
    with connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return [*cursor.fetchall()]


def answer(connection, statement):
    """Return a statement's rows, or its error number."""
    try:
        return run(connection, statement)
    except pymysql.MySQLError as problem:
        return problem.args[0]


def on_each(cluster, query):
    """Run a query on each shard's MariaDB server."""
    return [[*shard.server.query(query)] for shard in cluster.shards]


def until(condition, timeout_s=60, every_s=0.02):
    deadline_s = time.monotonic() + timeout_s
    while not (found := condition()):
        assert time.monotonic() < deadline_s, "the condition was never met"
        time.sleep(every_s)
    return found


def waits_for_lock(shard, count=1):
    """Wait until so many statements on a shard wait for a row lock."""
    until(lambda: int(shard.server.query("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")[0][1]) >= count)


def is_settled(cluster):
    """Tell whether no shard has redo rows or decisions."""
    tables = [f"(SELECT COUNT(*) FROM fauna_cluster.{name})" for name in ("redo", "decisions", "live_branches")]
    return on_each(cluster, f"SELECT {' + '.join(tables)}") == [[(0,)]] * len(cluster.shards)
