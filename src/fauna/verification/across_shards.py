"""Consistency checks across the shard files and the coordinator file."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import closing
from typing import Any

import apsw

from fauna.chain.digest import without_digest
from fauna.chain.encoding import decode_header
from fauna.coordinator.local import FILE_NAME as COORDINATOR_FILE
from fauna.errors import FaunaError
from fauna.shard.atomic_ddl import NO_SCRIPT
from fauna.shard.data_directory import FOLLOWER_FILE
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.verification.commit_log import logged_transactions
from fauna.verification.coordinator_file import CoordinatorFile
from fauna.verification.fold import BUCKETS
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import ShardResults
from fauna.verification.work import Engine


def check_across(scope: Scope, shards: Mapping[int, ShardResults]) -> None:
    """Check that the shards belong to one database, have its definitions and show the same transactions."""
    databases = {s.engine.meta.get("database") for s in shards.values() if s.engine is not None}
    if len(databases) > 1:
        scope.find(-1, "the files belong to several databases")
    scope.report.database = str(next(iter(databases), None) or "")
    for number, shard in shards.items():
        if shard.engine is not None:
            _ddl_count(scope, number, shard.engine, shards[0].engine if 0 in shards else None)
    for number, shard in shards.items():
        for other, buckets in shard.chain.pairs.items():
            if other not in shards:
                scope.find(number, f"transactions refer to shard {other}, which does not exist")
                continue
            there = shards[other].chain.pairs.get(number, [0] * BUCKETS)
            differ = {i for i, (a, b) in enumerate(zip(buckets, there, strict=True)) if a != b}
            if differ:
                _check_counterparts(scope, shard, other, differ)


def _check_counterparts(scope: Scope, shard: ShardResults, other: int, differ: set[int]) -> None:
    """Check that each transaction in these buckets is on the other shard too, or is about to be."""
    # The log is read before the other file, which has a commit by the time that the log drops it.
    pending = _coordinator_file(scope).redone() | (set() if scope.setup.at_rest else logged_transactions(scope.directory, other))
    here = scope.fresh(shard.number)
    there = scope.fresh(other)
    with closing(here), closing(there):
        reader, other_reader = BlockReader(here), BlockReader(there)
        for height in range(1, shard.height + 1):
            try:
                header = decode_header(reader.header(height) or b"")
            except apsw.Error, FaunaError, TypeError:
                continue  # already reported
            value = scope.own.hashes.of(header.gtrid, header.time_us, *header.shards)
            if other not in header.shards or value % BUCKETS not in differ:
                continue
            try:
                found = [decode_header(each) for each in other_reader.headers_of(header.gtrid)]
                if any((each.time_us, each.shards) == (header.time_us, header.shards) for each in found):
                    continue
                if there.execute("SELECT 1 FROM fauna_prepared WHERE gtrid = ?1", (header.gtrid,)).fetchall():
                    continue  # the upgrade completes it
                if header.gtrid in pending:
                    continue
            except apsw.Error, FaunaError, TypeError:
                pass  # damaged, so it counts as missing
            what = f"the transaction is not on shard {other}, or has a different commit time there"
            scope.find(shard.number, what, block=header.height, transaction=header.transaction)


def _ddl_count(scope: Scope, number: int, engine: Engine, first: Engine | None) -> None:
    """Check a shard's count of DDL statements. After a crash it may be one behind that of the first shard."""
    if _may_lack(scope, engine.counts) and _may_lack(scope, engine.scripts):
        return
    count, wanted = _count(engine), _count(first) if first is not None else None
    if count is None:
        scope.find(number, "the count of DDL statements is missing", table="definition_count")
    elif scope.setup.at_rest and count is not None and wanted is not None:
        if count not in (wanted, wanted - 1):
            what = f"this shard has run {count} DDL statements, but the first shard has run {wanted}"
            scope.find(number, what, table="definition_count")
        elif count and scope.has_one_shard:
            what = f"this shard counts {count} cross-shard DDL statements, but the database never had other shards"
            scope.find(number, what, table="definition_count")
    scripts = engine.scripts or []
    if scope.setup.at_rest and scope.has_one_shard and scripts and [tuple(row) for row in scripts] != [(1, NO_SCRIPT)]:
        scope.find(
            number, "this shard has a DDL script for other shards, but the database never had any", table="definition_script"
        )
        return
    try:
        if [(row[0], type(json.loads(without_digest(row[1])))) for row in scripts] != [(1, dict)]:
            raise ValueError
    except ValueError, TypeError:
        scope.find(number, "the script of the latest DDL statement cannot be read", table="definition_script")


def _may_lack(scope: Scope, rows: list[Any] | None) -> bool:
    """Return whether the rows may be absent: before their tables are created, and on a follower."""
    return rows is None or not rows and (scope.directory / FOLLOWER_FILE).exists()


def _count(engine: Engine) -> int | None:
    """Return the number of DDL statements that a shard has run, or None if it is not recorded."""
    if engine.counts is None or len(engine.counts) != 1 or engine.counts[0][0] != 1 or not isinstance(engine.counts[0][1], int):
        return None
    return engine.counts[0][1]


def _coordinator_file(scope: Scope) -> CoordinatorFile:
    return CoordinatorFile(scope.directory / COORDINATOR_FILE, scope.setup.configure, at_rest=scope.setup.at_rest)


def check_coordinator(scope: Scope) -> None:
    if scope.only is not None or scope.shards_only:
        return
    for what in _coordinator_file(scope).problems():
        scope.find(-1, what, table=COORDINATOR_FILE)
