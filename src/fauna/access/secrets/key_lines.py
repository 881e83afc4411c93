"""The export format of the wrapped keys in `row-keys.db`, for backups and followers: JSON lines.

{"salt": …, "master": …, "change": …}     the header; `change` is that of the latest key
[number, column, row, wrapped, change]    a key; bytes are hexadecimal
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any

from fauna.access.secrets.row_keys import RowKeys, WrappedKey
from fauna.errors import FaunaError


class DamagedKeys(FaunaError):
    """The error for a corrupt line of exported keys."""


def lines(keys: RowKeys, after: int, last: int) -> Iterator[str]:
    """Yield the lines for the keys with `after` < change <= `last`."""
    yield _line({"salt": keys.salt.hex(), "master": keys.master, "change": last})
    for key in keys.written(after, last):
        yield _line([key.number.hex(), key.column, key.row.hex(), key.wrapped.hex(), key.change])


def take_over(keys: RowKeys, given: Iterable[str | bytes]) -> None:
    """Import the keys in these lines; the later version of a key wins.  Raise DamagedKeys without changing anything."""
    found = iter(given)
    try:
        head: dict[str, Any] = json.loads(next(found))
        given_keys = (_key(json.loads(line)) for line in found)
        keys.take_over(given_keys, bytes.fromhex(head["salt"]), str(head["master"]), int(head["change"]))
    except StopIteration, RuntimeError, ValueError, TypeError, KeyError:
        raise DamagedKeys("the keys of encrypted columns are damaged") from None


def _line(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def _key(line: list[Any]) -> WrappedKey:
    number, column, row, wrapped, change = line
    return WrappedKey(bytes.fromhex(number), str(column), bytes.fromhex(row), bytes.fromhex(wrapped), int(change))
