"""Random searches over random texts match the same rows as on MariaDB."""

from __future__ import annotations

import contextlib
import random

import pymysql
import pytest

from tests.harness import Server

WORDS = (
    "lamp lamps Lamp lantern wick WAX candle café cafe crème naïve the to with and oil 2024 x1 foo_bar harbour light lights "
    "lighthouse water don't O'Reilly salt-water Straße ångström one two three"
).split()
MODES = ("IN BOOLEAN MODE", "")


def text(dice: random.Random) -> str:
    return "".join(dice.choice(WORDS) + dice.choice((" ", " ", " ", ", ", ". ", "-", "/")) for _ in range(dice.randrange(12)))


def search(dice: random.Random, *, phrases: bool, depth: int = 0) -> str:
    """Generate a search with prefixes or with phrases, not both: after a phrase, InnoDB misses prefixes of new words."""
    parts = []
    for _ in range(dice.randrange(1, 5)):
        kind, prefix = dice.random(), dice.choice(("", "", "", "+", "+", "-", "~", "<", ">"))
        if kind < 0.15 and depth < 3:
            parts.append(f"{prefix}({search(dice, phrases=phrases, depth=depth + 1)})")
        elif kind < 0.45 and phrases:
            words = " ".join(dice.choices(WORDS, k=dice.randrange(1, 4)))
            parts.append(f'{prefix}"{words}"{dice.choice(("", "", " @2", " @4", " @9"))}')
        elif kind < 0.6 and not phrases:
            parts.append(f"{prefix}{dice.choice(WORDS)[: dice.randrange(1, 6)]}*")
        else:
            parts.append(prefix + dice.choice(WORDS) + dice.choice(("", "", "", ",", ";salt", "@", "'", " -")))
    return " ".join(parts)


@pytest.mark.parametrize("times", [100, pytest.param(20_000, marks=pytest.mark.long)])
def test_random_searches(mariadb_server: Server, faunadb_server: Server, times: int) -> None:
    seed = random.randrange(1 << 30) if times > 100 else 20261226  # make test asks the same each time
    print(f"seed {seed}")
    dice = random.Random(seed)
    # No tenth of 61: such a word after < has the relevance 0, which InnoDB takes for no match.
    rows = [(number, text(dice), dice.choice((None, text(dice), text(dice)))) for number in range(61)]
    with contextlib.ExitStack() as stack:
        cursors = []
        for server in (mariadb_server, faunadb_server):
            stack.enter_context(server.database("words"))
            cursor = stack.enter_context(stack.enter_context(server.connect(database="words")).cursor())
            cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(500), b TEXT, FULLTEXT (a, b))")
            cursor.executemany("INSERT INTO t VALUES (%s, %s, %s)", rows)
            cursors.append(cursor)
        for _ in range(times):
            wanted = search(dice, phrases=dice.random() < 0.5)
            for mode in MODES:
                assert found(cursors[1], wanted, mode) == found(cursors[0], wanted, mode), (wanted, mode)


def found(cursor: pymysql.cursors.Cursor, wanted: str, mode: str) -> object:
    try:
        cursor.execute(f"SELECT id FROM t WHERE MATCH (a, b) AGAINST (%s {mode})", (wanted,))
    except pymysql.Error as refused:
        return refused.args[0]
    return sorted(row[0] for row in cursor.fetchall())
