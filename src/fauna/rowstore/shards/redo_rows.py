"""The statements on a prepared branch's redo rows and marker; `schema` describes their tables."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.rowstore.server import COMMIT, Effect, asking
from fauna.rowstore.shards.node import Shards
from fauna.rowstore.shards.schema import BARRIER, LIVE_BRANCHES, REDO
from fauna.rowstore.steps import Steps

CONTROL: Final = "SET STATEMENT innodb_snapshot_isolation=0, max_statement_time=0, sql_safe_updates=0 FOR "
"""The prefix that makes a statement on an internal table independent of a client's settings."""
BARRIER_WAIT_S: Final = 10
LOCK_BARRIER: Final = f"SELECT id FROM {BARRIER} WHERE id = 1 LIMIT 1 LOCK IN SHARE MODE WAIT {BARRIER_WAIT_S}"


def marker(gtrid: str) -> str:
    return f"INSERT INTO {LIVE_BRANCHES} VALUES ('{gtrid}')"


def storing(shards: Shards, shard: int, gtrid: str, parts: Sequence[bytes], comment: str = "") -> Steps[None]:
    """Commit the redo rows on a connection of their own. A variable keeps them out of the annotation, which has the stamp."""
    inserts = [
        (f"SET @part = X'{part.hex()}'", f"{comment}INSERT INTO {REDO} VALUES ('{gtrid}', {number}, @part)")
        for number, part in enumerate(parts)
    ]
    with shards.admin_connection(shard) as server:
        if len(inserts) > 1:
            for statements in [("START TRANSACTION",), *inserts]:
                yield from asking(server, *statements, effect=Effect.WRITES)
        yield from asking(server, *((COMMIT,) if len(inserts) > 1 else inserts[0]), effect=Effect.AUTOCOMMITS)


def select(gtrid: str) -> str:
    return f"SELECT writes FROM {REDO} WHERE gtrid = '{gtrid}' ORDER BY part FOR UPDATE"


def deletes(gtrid: str, parts: int) -> list[str]:
    """Return the statements that delete the redo rows and the marker, one row each.

    They name whole keys, which lock no gaps that another branch's redo rows would wait for."""
    rows = [f"DELETE FROM {REDO} WHERE gtrid = '{gtrid}' AND part = {number}" for number in range(parts)]
    return [*rows, f"DELETE FROM {LIVE_BRANCHES} WHERE gtrid = '{gtrid}'"]
