"""GROUP_CONCAT as SQLite calls it: `group_concat_(value, separator, key, limit, offset)`, and `window_concat_(…)` over a window.

`key` is given for DISTINCT.  The result is cut at group_concat_max_len, with warning 1260.  The forms whose names end in
`in_` take a collation as a further argument, for texts whose bytes are not counted in UTF-8.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from itertools import accumulate, islice
from typing import Any, Final

import apsw

from fauna.catalog.charsets import charset_of
from fauna.errors import error
from fauna.plan.context import current
from fauna.shard.work_meter import SMALL_BYTES, WorkMeter, work_meter_of
from fauna.sql.convert.modes import report

_KEPT_BYTES: Final = 64  # that a kept value takes besides its characters
_CHARACTER_BYTES_MAX: Final = 4
_BATCH_BYTES: Final = 32 * 1024


def _bytes_max() -> int:
    limits = current().limits
    return min(limits.group_concat_max_len, limits.max_allowed_packet)


def _joined(parts: Sequence[Any], separator: Any, codec: str, pace: WorkMeter) -> Any:
    is_bytes = bool(parts) and isinstance(parts[0], bytes)
    if is_bytes and isinstance(separator, str):
        separator = separator.encode()
    joined = separator.join(parts)
    if len(joined) > SMALL_BYTES:
        pace.spend(len(joined))
    most = _bytes_max()
    if len(joined) * 4 <= most:
        return joined
    data = joined if is_bytes else joined[: most + 1].encode(codec, "replace")
    if len(data) <= most:
        return joined
    kept = most if is_bytes else len(data[:most].decode(codec, "ignore"))
    ends = accumulate(len(part) + len(separator) for part in parts)
    row = next(number for number, end in enumerate(ends, 1) if end - len(separator) > kept)
    report("CUT_VALUE_GROUP_CONCAT", row, "GROUP_CONCAT()")
    return joined[:kept]


def _uncut(joined: Any, collation: str) -> Any:
    """Return a result that a row policy uses, or fail if it is long enough to have been cut."""
    data = joined.encode(charset_of(collation).codec, "replace") if isinstance(joined, str) else joined
    if data is not None and len(data) + _CHARACTER_BYTES_MAX > _bytes_max():
        raise error("POLICY_INCOMPLETE", "group_concat_max_len")
    return joined


class _GroupConcat:
    """The aggregate.  It collects values in a batch, and keeps only the batches that can appear in the result.

    _credit  bytes that the batch may still take
    _rows    before the batch
    _size    characters of the parts, each with a separator; a character is at least a byte
    """

    __slots__ = ("_batch", "_codec", "_credit", "_keys", "_limit", "_offset", "_pace", "_parts", "_rows", "_separator", "_size")

    def __init__(self, pace: WorkMeter) -> None:
        self._pace = pace
        self._codec = "utf-8"
        self._batch: list[Any] = []
        self._parts: list[Any] = []
        self._keys: set[Any] = set()
        self._separator: Any = ","
        self._limit: int | None = None
        self._offset = self._rows = self._size = 0
        self._credit = _BATCH_BYTES

    def step(self, value: Any, separator: Any, key: Any, limit: Any, offset: Any) -> None:
        if value is None:
            return
        if key is not None:
            if key in self._keys:
                return
            self._keys.add(key)
        self._separator, self._limit, self._offset = separator, limit, offset
        self._batch.append(value)
        self._credit -= len(value) + _KEPT_BYTES
        if self._credit < 0:
            self._pace.spend(_BATCH_BYTES - self._credit)
            self._end_batch()

    def _end_batch(self) -> None:
        batch, limit, gap = self._batch, self._limit, len(self._separator)
        first, self._rows = self._offset - self._rows, self._rows + len(batch)
        self._batch, self._credit = [], _BATCH_BYTES
        most = _bytes_max() + gap
        if self._size > most or (limit is not None and first + limit <= 0):
            self._keys.clear()
            return
        chosen = batch if limit is None else batch[max(first, 0) : first + limit]
        if gap:  # a long separator must not be repeated far beyond the limit
            chosen = chosen[: (most - self._size) // gap + 1]
        self._parts += chosen
        self._size += sum(map(len, chosen)) + gap * len(chosen)

    def final(self) -> Any:
        batch = self._batch
        if not self._rows and self._limit is None and len(self._separator) <= _KEPT_BYTES:
            return _joined(batch, self._separator, self._codec, self._pace) if batch else None
        self._end_batch()
        return _joined(self._parts, self._separator, self._codec, self._pace)


class _WindowConcat:
    """The window function.  It keeps all values of the frame, because rows leave it again."""

    __slots__ = ("_chosen", "_codec", "_keys", "_pace", "_parts", "_separator")

    def __init__(self, pace: WorkMeter) -> None:
        self._pace = pace
        self._codec = "utf-8"
        self._parts: deque[Any] = deque()
        self._keys: set[Any] = set()
        self._separator: Any = ","
        self._chosen: tuple[int, int | None] = (0, None)  # by LIMIT

    def step(self, value: Any, separator: Any, key: Any, limit: Any, offset: Any) -> None:
        if value is None or key in self._keys:
            return
        if key is not None:
            self._keys.add(key)
        self._separator = separator
        self._chosen = (offset, None if limit is None else offset + limit)
        self._pace.spend(len(value) + len(separator) + _KEPT_BYTES)
        self._parts.append(value)

    def inverse(self, value: Any, separator: Any, key: Any, limit: Any, offset: Any) -> None:
        if value is not None:
            self._parts.popleft()

    def value(self) -> Any:
        rows, most, gap = len(self._parts), _bytes_max(), len(self._separator)
        needed, size = [], -gap
        for part in islice(self._parts, *[None if each is None else min(each, rows) for each in self._chosen]):
            needed.append(part)
            size += len(part) + gap
            if size > most:
                break
        return _joined(needed, self._separator, self._codec, self._pace) if rows else None

    def final(self) -> Any:
        return self.value()


class _GroupConcatIn(_GroupConcat):
    __slots__ = ()

    def step(self, *arguments: Any) -> None:
        self._codec = charset_of(arguments[-1]).codec
        super().step(*arguments[:-1])


class _WindowConcatIn(_WindowConcat):
    __slots__ = ()

    def step(self, *arguments: Any) -> None:
        self._codec = charset_of(arguments[-1]).codec
        super().step(*arguments[:-1])

    def inverse(self, *arguments: Any) -> None:
        super().inverse(*arguments[:-1])


def register_group_concat(connection: apsw.Connection) -> None:
    """Make all forms known to `connection`."""
    pace = work_meter_of(connection)
    uncut: Callable[..., Any] = _uncut
    connection.create_scalar_function("uncut_", uncut, 2)
    forms: tuple[tuple[str, Callable[..., Any], Callable[..., Any], int], ...] = (
        ("", _GroupConcat, _WindowConcat, 5),
        ("in_", _GroupConcatIn, _WindowConcatIn, 6),
    )
    for suffix, aggregate, window, arguments in forms:
        connection.create_aggregate_function(f"group_concat_{suffix}", partial(aggregate, pace), arguments)
        connection.create_window_function(f"window_concat_{suffix}", partial(window, pace), arguments)
