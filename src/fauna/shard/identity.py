"""Which shard is which: each carries the name of its database and its own number.

'database'   a random name, the same on all shards of one database
'shard'      the number
'chain'      whether its commits are sealed, from the first on
"""

from __future__ import annotations

import os

from fauna.errors import StartError
from fauna.shard.chained import ChainedShard


def name_database(first: ChainedShard) -> str:
    """The database's name, as its first shard has it; given now when it has none."""
    return first.noted("database", os.urandom(16).hex())


def identify(shard: ChainedShard, database: str, number: int) -> None:
    """Make sure that the file is shard `number` of `database`; a new file becomes that.  StartError when it is another."""
    found = shard.noted("database", database), int(shard.noted("shard", str(number)))
    if found == (database, number):
        return
    what = f"is shard {found[1]}" if found[0] == database else f"is shard {found[1]} of another database"
    raise StartError(f"'{shard.path}' {what}, not shard {number}", "put each file back in its place; nothing has been changed")


def decide_chain(first: ChainedShard, chain: bool) -> None:
    """StartError when the database was made the other way: a chain has all commits, or is none."""
    was_on = first.noted("chain", "on" if chain else "off") == "on"
    if was_on != chain:
        raise StartError(
            f"'{first.path}' was made with chain={'on' if was_on else 'off'}",
            "leave the setting as it was; nothing has been changed",
        )
