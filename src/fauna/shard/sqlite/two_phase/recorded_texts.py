"""The JSON form in which a commit decision records a small branch.

It is formatted directly for speed: every cross-shard commit writes it, and only crash recovery reads it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from json.encoder import encode_basestring_ascii as quoted
from typing import Any

from fauna.shard.row_locks import Key
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.two_phase.prepared_records import PreparedRecord, plain, stored


def recorded_text(changes: Sequence[Change], keys: Sequence[Key], user: str, shards: Sequence[int]) -> str:
    """Return the JSON for frozen `changes` and the locked `keys`."""
    told: list[str] = []
    for table, op, rowid, rowid_new, sql, params in changes:
        told.append(f"[{quoted(table)}, {quoted(op)}, {rowid}, {rowid_new}, {quoted(sql)}, {_values(params)}]")
    locked = [_values(key) for key in keys]
    return f"[[{', '.join(told)}], [{', '.join(locked)}], {quoted(user)}, {list(shards)}]"


def _values(values: Iterable[Any]) -> str:
    parts: list[str] = []
    for value in values:
        if type(value) is str:
            parts.append(quoted(value))
        elif type(value) is int:
            parts.append(str(value))
        else:
            parts.append(json.dumps(plain(value)))
    return f"[{', '.join(parts)}]"


def read_recorded(text: str) -> PreparedRecord:
    saved = json.loads(text)
    if isinstance(saved, dict):  # the older format
        return PreparedRecord.read(text)
    changes, keys, user, shards = saved
    return PreparedRecord(
        rows=(),
        statements=tuple([(sql, stored(params)) for _, _, _, _, sql, params in changes]),
        changes=tuple([(table, op, old, new) for table, op, old, new, _, _ in changes]),
        keys=tuple([stored(key) for key in keys]),
        keeps_lock=False,
        user=user,
        shards=tuple(shards),
    )
