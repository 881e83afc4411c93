"""Checks of a shard file's metadata: the engine's own tables, and the definitions of all other tables."""

from __future__ import annotations

import json
from contextlib import closing
from typing import Final

from fauna.chain.digest import without_digest
from fauna.chain.encoding import decode_header
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.file_format import FORMAT_VERSION, READABLE_VERSIONS
from fauna.shard.sqlite.prepared_records import is_part, name_of_part
from fauna.verification import schema_objects
from fauna.verification.findings import CannotVerify, Stopped
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import ShardResults

_META: Final = frozenset({"commit", "format", "database", "shard", "chain"})
"""The keys of `fauna_meta`."""


def check_engine(scope: Scope, shard: ShardResults) -> None:
    engine, number = shard.engine, shard.number
    if engine is None:
        return
    if engine.meta.get("format") not in READABLE_VERSIONS:
        scope.find(number, f"the file's format is {engine.meta.get('format')!r}, not {FORMAT_VERSION}", table="fauna_meta")
    if engine.meta.get("chain") == "off" and not shard.height:
        raise CannotVerify("this database was created with chain=off, so there is nothing to verify it against")
    if engine.meta.get("chain", "on") != "on":
        scope.find(number, f"the file's chain setting is {engine.meta.get('chain')!r}, not 'on'", table="fauna_meta")
    for key in engine.meta.keys() - _META:
        scope.find(number, f"the file's metadata has an unknown key: {key!r}", table="fauna_meta")
    if str(engine.meta.get("shard")) != str(number):
        scope.find(number, f"the file says that it is shard {engine.meta.get('shard')!r}", table="fauna_meta")
    if "database" not in engine.meta:
        scope.find(number, "the file does not record which database it belongs to", table="fauna_meta")
    if engine.lowest < 1:
        scope.find(number, f"block {engine.lowest} has an invalid number", block=engine.lowest)
    states = [state for state in shard.chain.states.values() if state.blocks == engine.blocks]
    if not any(state.named == engine.named for state in states or shard.chain.states.values()):
        _named(scope, shard)
    if not any(state.parts == engine.parts for state in states or shard.chain.states.values()):
        scope.find(number, "some block parts are missing or belong to no block", table="fauna_parts")
    records = dict(engine.prepared)
    for gtrid, record in records.items():
        try:
            saved = json.loads(without_digest(record))
            if not is_part(gtrid) and any(name_of_part(gtrid, n + 1) not in records for n in range(saved.get("parts", 0))):
                raise ValueError
        except ValueError, AttributeError, TypeError:
            scope.find(number, f"the prepared transaction {gtrid!r} cannot be read", table="fauna_prepared")


def _named(scope: Scope, shard: ShardResults) -> None:
    """Report the entries of `fauna_transactions` that do not match their blocks."""
    connection, _ = scope.own.connections(shard.number)
    reader, reported = BlockReader(connection), 0
    try:
        for gtrid, height in connection.execute("SELECT gtrid, height FROM fauna_transactions ORDER BY height"):
            found = reader.header(int(height)) if isinstance(height, int) else None
            if found is None or decode_header(found).gtrid != gtrid:
                what = f"the transaction {gtrid!r} does not match block {height}"
                scope.find(shard.number, what, block=int(height), table="fauna_transactions")
                reported += 1
        listed = "SELECT 1 FROM fauna_transactions WHERE gtrid = ?1 AND height = ?2"
        for header in map(decode_header, reader.headers(1, scope.own.heights[shard.number])):
            if header.gtrid and not reader.query(listed, header.gtrid, header.height):
                what = f"the transaction {header.gtrid!r} is missing from the list of named transactions"
                scope.find(shard.number, what, block=header.height, transaction=header.transaction, table="fauna_transactions")
                reported += 1
    except Stopped:
        raise
    except Exception as problem:  # noqa: BLE001 (whatever is damaged: it is a finding)
        scope.find(shard.number, f"the names of transactions cannot be read: {problem}", table="fauna_transactions")
        return
    if not reported:
        scope.find(shard.number, "the names of transactions do not match the blocks", table="fauna_transactions")


def check_objects(scope: Scope, shard: ShardResults) -> None:
    """Check that tables, indexes and triggers are those that the chain's DDL statements create."""
    found = scope.own.read_objects(shard.number)
    height = scope.own.heights[shard.number]
    if isinstance(found, str):
        scope.find(shard.number, f"the file's definitions cannot be read: {found}")
        return
    statements = [statement for at, _, statement in shard.chain.schema if at <= height]
    connection, failed = schema_objects.replayed(statements, scope.setup.configure, scope.own.format_of(shard.number))
    with closing(connection):
        if failed:
            scope.find(shard.number, f"a DDL statement in the chain cannot be replayed: {failed}")
            return
        expected = schema_objects.kept(connection.execute(schema_objects.OBJECTS))
    for table, what in schema_objects.differences(expected, schema_objects.kept(found)):
        if scope.covers(table):
            scope.find(shard.number, what, table=scope.names.table(table))
