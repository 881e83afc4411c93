"""Checks of `coordinator.db`: its rows are unmodified, and its decisions agree with the shards.

No block seals a decision, but its outcome is visible on the shards. A decision is recorded when a transaction is prepared on
all of its shards, and deleted when all of them have committed it or rolled it back. So at every moment:

- If the decision is to commit, each shard has the transaction prepared or has its block, or the decision contains the writes.
- If the decision is to abort, no shard has its block.
- If it is prepared on one shard while another has its block, the decision is to commit.

A decision that is removed or forged while a transaction is prepared on all of its shards cannot be detected.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

import apsw

from fauna.chain.encoding import Header, decode_header
from fauna.coordinator.protocol import Decision, Verdict
from fauna.errors import FaunaError
from fauna.shard.sqlite.chain.blocks import HEADERS_OF
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.prepared_records import SELECT as SELECT_PREPARED
from fauna.shard.sqlite.prepared_records import PreparedRecord
from fauna.txn.decision_log import local_rows
from fauna.verification import wal_check
from fauna.verification.files import log_of, open_to_read

_OBJECTS: Final = (
    "SELECT name, iif(type = 'table' AND tbl_name = name, sql, type || ' of ' || tbl_name || ': ' || sql) "
    "FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'"
)
_META: Final = "SELECT key, value FROM coordinator_meta"
_OF_GTRID: Final = f"{SELECT_PREPARED} WHERE gtrid = ?1"
# The exceptions that reading a tampered file can raise.
_DAMAGED: Final = (apsw.Error, FaunaError, ValueError, TypeError, KeyError)

Contradiction = tuple[int, int, str, str]
"""The shard, the block (0: none), the transaction and a description of the contradiction."""


class CoordinatorFile:
    """The coordinator's file of a data directory.  Each call reads what is committed when it is made."""

    def __init__(self, path: Path, configure: Configure, *, at_rest: bool) -> None:
        self._path = path
        self._configure = configure
        self._at_rest = at_rest

    def problems(self) -> list[str]:
        """Return the problems of the file itself, regardless of the shards."""
        if not self._path.exists():
            return []  # the file is created with the second shard
        found = wal_check.problems(log_of(self._path)) if self._at_rest else []
        try:
            with closing(self._open()) as connection:
                for what in _problems(connection):
                    found.append(what)
        except _DAMAGED as problem:
            found.append(f"the file cannot be read: {problem}")
        return found

    def decisions(self) -> dict[str, Decision]:
        """Return the readable decisions by gtrid."""
        if not self._path.exists():
            return {}
        try:
            with closing(self._open()) as connection:
                return local_rows.decisions(connection)
        except _DAMAGED:
            return {}  # `problems` reports it

    def _open(self) -> apsw.Connection:
        return open_to_read(self._path, self._configure, at_rest=self._at_rest)


def _problems(connection: apsw.Connection) -> Iterator[str]:
    connection.execute("BEGIN")
    for (line,) in connection.execute("PRAGMA quick_check"):
        if line != "ok":
            yield f"the file's structure is damaged: {line}"
    meta = connection.execute(_META).fetchall()
    if meta == [("format", 1)]:
        yield "the file has format 1, whose rows cannot be verified: start the server once to upgrade it"
        return
    if meta != [("format", local_rows.FORMAT)]:
        yield f"the file's metadata is {meta!r}; expected only the format number {local_rows.FORMAT}"
    objects = dict(connection.execute(_OBJECTS))
    for name in sorted(objects.keys() | local_rows.TABLES.keys()):
        if objects.get(name) != local_rows.TABLES.get(name):
            yield (
                f"the definition of table {name} has changed: expected {local_rows.TABLES.get(name)!r}, found "
                f"{objects.get(name)!r}"
            )
    for table, what in local_rows.problems(connection):
        yield f"{table}: {what}"


class Shards:
    """The state of transactions on the shards. The connections are outside transactions, so they see the latest commits."""

    def __init__(self, connections: Mapping[int, apsw.Connection]) -> None:
        self.connections = connections

    def sealed(self, shard: int, gtrid: str) -> Header | None:
        """Return the header of the transaction's block, if there is one."""
        try:
            for (encoded,) in self.connections[shard].execute(HEADERS_OF, (gtrid,)).fetchall():
                return decode_header(encoded)  # type: ignore[arg-type]
        except _DAMAGED:
            pass  # already reported
        return None

    def prepared(self, shard: int, gtrid: str) -> PreparedRecord | None:
        try:
            for _, record in self.connections[shard].execute(_OF_GTRID, (gtrid,)).fetchall():
                return PreparedRecord.load(str(record))
        except _DAMAGED:
            pass  # already reported
        return None


def contradictions(
    read: Callable[[], Mapping[str, Decision]], shards: Shards, prepared: Mapping[int, Sequence[str]]
) -> Iterator[Contradiction]:
    """Yield the contradictions between the decisions and the shards.

    `read` returns the current decisions; `prepared` has, by shard, the gtrids that were prepared a moment ago. The reads are
    ordered so that a running server cannot cause a false finding.
    """
    for gtrid, decision in sorted(read().items()):
        if decision.verdict is Verdict.COMMIT:
            yield from _committed(gtrid, decision, shards)
        else:
            yield from _aborted(gtrid, shards)
    for shard, gtrids in prepared.items():
        for gtrid in gtrids:
            yield from _in_doubt(read, shards, shard, gtrid)


def _committed(gtrid: str, decision: Decision, shards: Shards) -> Iterator[Contradiction]:
    for shard in decision.participants:
        if shard not in shards.connections:
            yield -1, 0, gtrid, f"the coordinator decided to commit {gtrid!r} on shard {shard}, which does not exist"
            continue
        record = shards.prepared(shard, gtrid)  # read first: the block appears when this record is deleted
        header = shards.sealed(shard, gtrid) if record is None else None
        if record is None and header is None:
            if decision.writes:
                continue  # a crash interrupted the commit; recovery completes it
            yield shard, 0, gtrid, f"the coordinator decided to commit {gtrid!r}, which was never prepared on this shard"
            continue
        said = record.shards if record is not None else header.shards if header is not None else ()
        if said and set(said) != set(decision.participants):
            what = (
                f"the coordinator decided to commit {gtrid!r} on shards {list(decision.participants)}, but the "
                f"transaction is on shards {list(said)}"
            )
            yield shard, header.height if header is not None else 0, gtrid, what


def _aborted(gtrid: str, shards: Shards) -> Iterator[Contradiction]:
    for shard in shards.connections:
        header = shards.sealed(shard, gtrid)
        if header is not None:
            yield shard, header.height, gtrid, f"the coordinator decided to roll {gtrid!r} back, but this block has committed it"


def _in_doubt(read: Callable[[], Mapping[str, Decision]], shards: Shards, shard: int, gtrid: str) -> Iterator[Contradiction]:
    for other in shards.connections:
        header = shards.sealed(other, gtrid) if other != shard else None
        if header is None:
            continue
        decision = read().get(gtrid)
        decided = decision is not None and decision.verdict is Verdict.COMMIT
        if not decided and shards.prepared(shard, gtrid) is not None:  # read last: the decision outlives this record
            what = f"{gtrid!r} is committed on shard {other} and prepared here, but there is no decision to commit it"
            yield shard, 0, gtrid, what
            return
