"""Crash-safe atomic DDL across all shards.

A DDL script runs on every shard before any of them commits. The first shard's commit is the decision: it contains the new
catalog and, in `definition_script`, the script of the other shards. They commit once it is durable. A shard that a crash kept
from committing is one DDL statement behind the first, and runs the script when the database is reopened.

    definition_count(count)     the number of DDL statements that this shard has run
    definition_script(script)   on the first shard: the other shards' script for the latest one, with its hash
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from fauna.catalog.schema import SHADOW_IDS, TEMPORARY_IDS, ScriptLine
from fauna.chain.digest import with_digest, without_digest
from fauna.errors import StartError
from fauna.shard.shard import Shard, locked
from fauna.shard.stamp import Stamp
from fauna.sqltypes import Stored

NO_SCRIPT: Final = with_digest("{}")
"""The initial value of `definition_script`."""
TABLES: Final[tuple[ScriptLine, ...]] = (
    ("CREATE TABLE IF NOT EXISTS definition_count (id INTEGER PRIMARY KEY CHECK (id = 1), count INTEGER NOT NULL) STRICT", ()),
    ("CREATE TABLE IF NOT EXISTS definition_script (id INTEGER PRIMARY KEY CHECK (id = 1), script TEXT NOT NULL) STRICT", ()),
    ("INSERT OR IGNORE INTO definition_count VALUES (1, 0)", ()),
    ("INSERT OR IGNORE INTO definition_script VALUES (1, ?1)", (NO_SCRIPT,)),
)  # fmt: skip
_COUNT: Final = "SELECT count FROM definition_count"
COUNTED: Final[ScriptLine] = ("UPDATE definition_count SET count = count + 1", ())
"""The extra statement that each shard runs with a DDL script."""


def decision(script: Sequence[ScriptLine], own: Mapping[int, Sequence[ScriptLine]]) -> ScriptLine:
    """Return the statement by which the first shard saves `script` and each shard's `own` lines for crash recovery."""
    saved = {"script": _plain(script), "own": {str(shard): _plain(lines) for shard, lines in own.items() if shard}}
    return ("UPDATE definition_script SET script = ?1", (with_digest(json.dumps(saved)),))


def read_script(stored: str) -> dict[str, Any]:
    """Parse the script that `decision` saved. Raise StartError if it is damaged."""
    try:
        saved: dict[str, Any] = json.loads(without_digest(stored))
    except ValueError:
        problem = "the script of the latest DDL statement is damaged"
        raise StartError(problem, "restore all shards from one backup") from None
    return saved


def of_other_shards(script: Sequence[ScriptLine]) -> list[ScriptLine]:
    """Return the script without the lines for temporary tables, which exist only on the first shard. Shadows are on all."""
    return [(sql, params) for sql, params in script if not _is_temporary(sql, params)]


def _is_temporary(sql: str, params: Sequence[Stored]) -> bool:
    numbers = [word[1:].split(".")[0] for word in sql.replace("(", " ").replace(",", " ").split() if word[:1] in ("t", "i")]
    ids = [int(number.split("_")[0]) for number in numbers if number.split("_")[0].isdigit()]
    return any(TEMPORARY_IDS <= each < SHADOW_IDS for each in [*ids, *(value for value in params if isinstance(value, int))])


def recover(shards: Sequence[Shard], time_of: Callable[[int], int] = lambda number: 0) -> None:
    """Complete an interrupted DDL statement on every shard. Raise StartError if one lags further than a crash can explain.

    `time_of` returns the time of the first shard's latest DDL statement, for the other shards' blocks; 0 means now.
    """
    first = _read_one(shards[0], _COUNT)
    for number, shard in enumerate(shards):
        count = _read_one(shard, _COUNT)
        if count == first:
            continue
        if count != first - 1:
            raise StartError(
                f"the shard files are from different points in time: shard {number} has recorded {count} schema "
                f"changes, but shard 0 has recorded {first}",
                "restore all shards from one backup",
            )
        saved = read_script(_read_one(shards[0], "SELECT script FROM definition_script"))
        _run(shard, [*_lines(saved["script"]), *_lines(saved["own"].get(str(number), ())), COUNTED], time_of(number))


def _run(shard: Shard, script: Sequence[ScriptLine], at_us: int) -> None:
    branch = locked(shard)
    branch.statements.execute_ddl(script, ())
    branch.commit(Stamp(at_us, "")).wait()


def _read_one(shard: Shard, sql: str) -> Any:
    """Return the query's single value. Raise StartError if it is missing."""
    for (value,) in shard.autocommit_query(sql, (), inline=False):
        return value
    raise StartError("a shard's record of its DDL statements is missing", "restore all shards from one backup")


def _plain(script: Sequence[ScriptLine]) -> list[Any]:
    return [[sql, [{"bytes": v.hex()} if isinstance(v, bytes) else v for v in params]] for sql, params in script]


def _lines(saved: Iterable[Any]) -> list[ScriptLine]:
    return [(sql, tuple(bytes.fromhex(v["bytes"]) if isinstance(v, dict) else v for v in params)) for sql, params in saved]
