"""Whether the files of several shards, and the coordinator's, fit together."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import ExitStack, closing
from typing import Any

import apsw

from fauna.chain.digest import without_digest
from fauna.chain.encoding import decode_header
from fauna.coordinator.local import FILE_NAME as COORDINATOR_FILE
from fauna.errors import FaunaError
from fauna.shard.atomic_ddl import NO_SCRIPT
from fauna.shard.data_directory import FOLLOWER_FILE
from fauna.shard.sqlite.chain.blocks import HEADERS_OF, BlockReader
from fauna.shard.sqlite.two_phase.prepared_records import is_part
from fauna.verification.decisions import CoordinatorFile, Shards, contradictions
from fauna.verification.fold import BUCKETS
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import ShardFound
from fauna.verification.work import Engine


def check_across(scope: Scope, shards: Mapping[int, ShardFound]) -> None:
    """They are of one database, have its definitions, and show the same transactions."""
    databases = {s.engine.meta.get("database") for s in shards.values() if s.engine is not None}
    if len(databases) > 1:
        scope.find(-1, "the files are of several databases")
    scope.report.database = str(next(iter(databases), None) or "")
    for number, shard in shards.items():
        if shard.engine is not None:
            _ddl_count(scope, number, shard.engine, shards[0].engine if 0 in shards else None)
    for number, shard in shards.items():
        for other, buckets in shard.chain.pairs.items():
            if other not in shards:
                scope.find(number, f"transactions are said to be also on shard {other}, which there is not")
                continue
            there = shards[other].chain.pairs.get(number, [0] * BUCKETS)
            differ = {i for i, (a, b) in enumerate(zip(buckets, there, strict=True)) if a != b}
            if differ:
                _apart(scope, shard, other, differ)


def _apart(scope: Scope, shard: ShardFound, other: int, differ: set[int]) -> None:
    """Transactions in these buckets, one by one: is each on the other shard too, or about to be?"""
    decisions = _coordinator_file(scope).decisions()
    here = scope.fresh(shard.number)
    there = scope.fresh(other)
    with closing(here), closing(there):
        reader = BlockReader(here)
        for height in range(1, shard.height + 1):
            try:
                header = decode_header(reader.header(height) or b"")
            except (apsw.Error, FaunaError, TypeError):
                continue  # it has been told
            value = scope.own.hashes.of(header.gtrid, header.time_us, *header.shards)
            if other not in header.shards or value % BUCKETS not in differ:
                continue
            try:
                found = [decode_header(row[0]) for row in there.execute(HEADERS_OF, (header.gtrid,))]
                if any((each.time_us, each.shards) == (header.time_us, header.shards) for each in found):
                    continue
                if there.execute("SELECT 1 FROM fauna_prepared WHERE gtrid = ?1", (header.gtrid,)).fetchall():
                    continue  # it will be when the server goes on
                if header.gtrid in decisions and decisions[header.gtrid].writes:
                    continue  # so it will
            except (apsw.Error, FaunaError, TypeError):
                pass  # damaged: so it is not there
            what = f"the transaction is not on shard {other}, or was at another time there"
            scope.find(shard.number, what, block=header.height, transaction=header.transaction)


def _ddl_count(scope: Scope, number: int, engine: Engine, first: Engine | None) -> None:
    """Counted on each of several shards; one that a crash has kept from following the first is one behind."""
    if _may_lack(scope, engine.counts) and _may_lack(scope, engine.scripts):
        return
    count, wanted = _count(engine), _count(first) if first is not None else None
    if count is None:
        scope.find(number, "it does not say how many changes of definitions it has had", table="definition_count")
    elif scope.setup.at_rest and count is not None and wanted is not None:
        if count not in (wanted, wanted - 1):
            what = f"it has had {count} changes of definitions, the first shard {wanted}"
            scope.find(number, what, table="definition_count")
        elif count and scope.has_one_shard:
            what = f"it has had {count} changes of definitions with other shards, and there never were any"
            scope.find(number, what, table="definition_count")
    scripts = engine.scripts or []
    if scope.setup.at_rest and scope.has_one_shard and scripts and [tuple(row) for row in scripts] != [(1, NO_SCRIPT)]:
        scope.find(number, "it has a script for other shards, and there never were any", table="definition_script")
        return
    try:
        if [(row[0], type(json.loads(without_digest(row[1])))) for row in scripts] != [(1, dict)]:
            raise ValueError
    except (ValueError, TypeError):
        scope.find(number, "the script of the latest change of definitions cannot be read", table="definition_script")


def _may_lack(scope: Scope, rows: list[Any] | None) -> bool:
    """Whether it is as it must be that there are none: before the tables are made, and on a follower."""
    return rows is None or not rows and (scope.directory / FOLLOWER_FILE).exists()


def _count(engine: Engine) -> int | None:
    """How many changes of definitions a shard has had; None when it does not say."""
    if engine.counts is None or len(engine.counts) != 1 or engine.counts[0][0] != 1 or not isinstance(engine.counts[0][1], int):
        return None
    return engine.counts[0][1]


def _coordinator_file(scope: Scope) -> CoordinatorFile:
    return CoordinatorFile(scope.directory / COORDINATOR_FILE, scope.setup.configure, at_rest=scope.setup.at_rest)


def check_decisions(scope: Scope, shards: Mapping[int, ShardFound]) -> None:
    """The coordinator's file, and that decisions are those that the shards show."""
    if scope.only is not None:
        return
    file = _coordinator_file(scope)
    for what in file.problems():
        scope.find(-1, what, table=COORDINATOR_FILE)
    prepared = {
        n: [gtrid for gtrid, _ in shard.engine.prepared if not is_part(gtrid)]
        for n, shard in shards.items()
        if shard.engine is not None
    }
    with ExitStack() as opened:
        fresh = {number: opened.enter_context(closing(scope.fresh(number))) for number in shards}
        for shard, block, transaction, what in contradictions(file.decisions, Shards(fresh), prepared):
            scope.find(shard, what, block=block, transaction=transaction, table=COORDINATOR_FILE)
