"""The limits that keep a result within an agent's context."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, is_dataclass
from typing import Any, Final

from fauna.link.display import sql_text

_SHARE_OF_VALUE: Final = 8


@dataclass(frozen=True, slots=True)
class Bounds:
    """The rows and bytes of one result, and the seconds of one statement."""

    rows: int = 100
    bytes: int = 32_768
    seconds: float = 30


class Budget:
    """What is left of the bounds for one result. `is_cut` tells whether an item was left out."""

    def __init__(self, bounds: Bounds) -> None:
        self._bounds = bounds
        self._bytes = bounds.bytes
        self.is_cut = False

    def take(self, items: Iterable[object]) -> list[Any]:
        """Return the first items that fit, as JSON values."""
        taken: list[Any] = []
        for item in items:
            value = self._plain(item)
            size = len(as_text(value).encode()) + 1
            if len(taken) == self._bounds.rows or size > self._bytes:
                self.is_cut = True
                break
            self._bytes -= size
            taken.append(value)
        return taken

    def _plain(self, value: Any) -> Any:
        if is_dataclass(value) and not isinstance(value, type):
            value = asdict(value)
        if isinstance(value, Mapping):
            return {name: self._plain(each) for name, each in value.items()}
        if isinstance(value, list | tuple):
            return [self._plain(each) for each in value]
        if value is None or isinstance(value, int | float):
            return value
        text, most = f"0x{value.hex()}" if isinstance(value, bytes) else sql_text(value), self._bounds.bytes // _SHARE_OF_VALUE
        return text if len(text) <= most else f"{text[:most]}… ({len(text)} characters)"


def as_text(document: object) -> str:
    """Return compact JSON. Bytes that are not text become question marks."""
    return json.dumps(document, ensure_ascii=False, separators=(",", ":")).encode(errors="replace").decode()
