"""Shard identity: each file records its database and its own number.

'database'   a random id, the same on all shards of one database
'shard'      the shard number
'chain'      whether all commits, from the first, are sealed
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from fauna.errors import StartError

if TYPE_CHECKING:
    from fauna.shard.chained import ChainedShard


def name_database(first: ChainedShard) -> str:
    """Return the database id from the first shard, assigning one if it has none."""
    return first.meta_or_default("database", os.urandom(16).hex())


def identify(shard: ChainedShard, database: str, number: int) -> None:
    """Check that the file is shard `number` of `database`, or mark a new file as such. Raise StartError otherwise."""
    found = shard.meta_or_default("database", database), int(shard.meta_or_default("shard", str(number)))
    if found == (database, number):
        return
    what = f"is shard {found[1]}" if found[0] == database else f"is shard {found[1]} of another database"
    raise StartError(f"'{shard.path}' {what}, not shard {number}", "put each file back in its place; nothing has been changed")


def decide_chain(first: ChainedShard, chain: bool) -> None:
    """Raise StartError if the database was created with the other `chain` setting: a chain must cover all commits."""
    was_on = first.meta_or_default("chain", "on" if chain else "off") == "on"
    if was_on != chain:
        raise StartError(
            f"'{first.path}' was created with chain={'on' if was_on else 'off'}",
            "start with the original chain setting; nothing has been changed",
        )
