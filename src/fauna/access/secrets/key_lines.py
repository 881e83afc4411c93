"""Wrapped keys as they leave `row-keys.db`, for backups and followers: lines of JSON.

{"salt": …, "master": …, "change": …}     first: the change is that of the latest key
[number, column, row, wrapped, change]    a key; bytes are hexadecimal
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any

from fauna.access.secrets.row_keys import RowKeys, WrappedKey
from fauna.errors import FaunaError


class DamagedKeys(FaunaError):
    """A line is not what was written."""


def lines(keys: RowKeys, after: int, last: int) -> Iterator[str]:
    """The keys whose change is after the one and not after the other."""
    yield _line({"salt": keys.salt.hex(), "master": keys.master, "change": last})
    for key in keys.written(after, last):
        yield _line([key.number.hex(), key.column, key.row.hex(), key.wrapped.hex(), key.change])


def take_over(keys: RowKeys, given: Iterable[str | bytes]) -> None:
    """Have the keys of these lines; of one that is there already, what comes later counts.  DamagedKeys, with nothing done."""
    found = iter(given)
    try:
        head: dict[str, Any] = json.loads(next(found))
        given_keys = (_key(json.loads(line)) for line in found)
        keys.take_over(given_keys, bytes.fromhex(head["salt"]), str(head["master"]), int(head["change"]))
    except (StopIteration, RuntimeError, ValueError, TypeError, KeyError):
        raise DamagedKeys("the keys of encrypted columns are not what was written") from None


def _line(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def _key(line: list[Any]) -> WrappedKey:
    number, column, row, wrapped, change = line
    return WrappedKey(bytes.fromhex(number), str(column), bytes.fromhex(row), bytes.fromhex(wrapped), int(change))
