"""The records of XA transactions on shard 0, from XA PREPARE until all branches have ended."""

from __future__ import annotations

import json
from collections.abc import Collection
from enum import Enum
from hashlib import blake2b
from typing import NamedTuple

from fauna.errors import NO_SUCH_TABLE, SqlError
from fauna.parser.ast import Xid
from fauna.rowstore.server import Effect, Reply, ask
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import XA_RECORDS


class Phase(Enum):
    PREPARING = "preparing"
    PREPARED = "prepared"
    COMMITTED = "committed"
    ROLLED_BACK = "rolled back"

    @property
    def is_decided(self) -> bool:
        return self in (Phase.COMMITTED, Phase.ROLLED_BACK)


class Record(NamedTuple):
    """An XA transaction. tables: the ids of those on which its redo rows depend."""

    gtrid: str
    xid: Xid
    phase: Phase
    tables: Collection[int]


def claim_of(xid: Xid) -> str:
    """Return the literal name of the lock that the xid's session holds on shard 0."""
    return f"'xid.{blake2b(bytes([len(xid.gtrid)]) + xid.gtrid + xid.bqual, digest_size=20).hexdigest()}'"


class Records:
    """The reader and writer of the records. Reads take locks, so they return only what a replica has too."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards

    def _ask(self, statement: str, effect: Effect = Effect.AUTOCOMMITS) -> Reply:
        with self._shards.admin_connection(0) as server:
            return ask(server, statement, effect=effect)[0]

    def insert(self, gtrid: str, xid: Xid, tables: Collection[int]) -> None:
        name = f"{claim_of(xid)}, X'{xid.gtrid.hex()}', X'{xid.bqual.hex()}', {xid.format_id}"
        self._ask(f"INSERT INTO {XA_RECORDS} VALUES ('{gtrid}', {name}, '{Phase.PREPARING.value}', '{sorted(tables)}')")

    def advance(self, gtrid: str, old: Phase, new: Phase) -> bool:
        """Change the phase if it is `old`, and return whether it was."""
        where = f"gtrid = '{gtrid}' AND phase = '{old.value}'"
        return self._ask(f"UPDATE {XA_RECORDS} SET phase = '{new.value}' WHERE {where}").affected > 0

    def delete(self, gtrid: str) -> None:
        self._ask(f"DELETE FROM {XA_RECORDS} WHERE gtrid = '{gtrid}'")

    def phase(self, gtrid: str) -> Phase:
        """Return the phase of a transaction that has redo rows."""
        return next((each.phase for each in self.where(f"gtrid = '{gtrid}'")), Phase.ROLLED_BACK)

    def undecided(self, xid: Xid) -> list[Record]:
        return [each for each in self.where(f"claim = {claim_of(xid)}") if not each.phase.is_decided]

    def unclaimed(self) -> list[Record]:
        return self.where("IS_FREE_LOCK(claim)")

    def where(self, condition: str = "TRUE") -> list[Record]:
        query = f"SELECT gtrid, xid_gtrid, xid_bqual, xid_format, phase, table_ids FROM {XA_RECORDS} WHERE {condition}"
        try:
            rows = [[cell or b"" for cell in row] for row in self._ask(f"{query} LOCK IN SHARE MODE", Effect.READS).rows]
        except SqlError as problem:
            if problem.errno != NO_SUCH_TABLE:  # the first XA START creates it
                raise
            return []
        return [
            Record(gtrid.decode(), Xid(first, second, int(format_)), Phase(phase.decode()), json.loads(tables))
            for gtrid, first, second, format_, phase, tables in rows
        ]
