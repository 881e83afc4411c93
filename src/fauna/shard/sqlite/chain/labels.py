"""Labels, which name the tables that a stored payload has changes of, so that readers can skip it without decompressing it.

A label is a JSON object. For each table it has the number of unpruned row changes and their share of the stored bytes:
{"t7":[512,20480]}. The counts are exact, and the bytes an estimate.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable
from typing import Final

from fauna.chain.encoding import Malformed
from fauna.chain.packing import RAW, Packer
from fauna.native.library import count_changes

LABELLED_FROM_BYTES: Final = 4096
"""The size from which the payload of a block without parts gets a label. Smaller ones are not compressed."""
Part = tuple[str, bytes]
"""A label, and its payload with the codec byte."""
_ENCODER: Final = json.JSONEncoder(separators=(",", ":"))


class Tally:
    """A label that is being made."""

    def __init__(self) -> None:
        self._tables: dict[bytes, list[float]] = {}

    def add(self, payload: bytes, weight: int, start: int = 0) -> None:
        """Count a decompressed payload that begins at `start`. `weight` is its relative part of the stored bytes."""
        try:
            runs = count_changes(payload, start)
        except ValueError:
            raise Malformed("a change is truncated") from None
        for table, changes, size in runs:
            counts = self._tables.get(table) or self._tables.setdefault(table, [0, 0.0])
            counts[0] += changes
            counts[1] += weight * size / len(payload)

    def name(self, tables: Iterable[str]) -> None:
        """List tables whose changes another label counts."""
        for table in tables:
            self._tables.setdefault(table.encode(), [0, 0.0])

    def counts(self, stored_bytes: int) -> dict[str, tuple[int, int]]:
        scale = stored_bytes / (sum([weight for _, weight in self._tables.values()]) or 1)
        return {
            table.decode("utf-8", "replace"): (int(changes), round(weight * scale))
            for table, (changes, weight) in self._tables.items()
        }

    def label(self, stored_bytes: int) -> str:
        return _ENCODER.encode(self.counts(stored_bytes))


def read_label(label: str) -> dict[str, tuple[int, int]]:
    """Return the changes and bytes by table. Raise Malformed for an invalid label."""
    try:
        return {table: (int(changes), int(size)) for table, (changes, size) in json.loads(label).items()}
    except ValueError, TypeError, AttributeError, OverflowError, RecursionError:
        raise Malformed("the list of the tables that it changes is invalid") from None


def may_have(label: str, tables: Collection[str]) -> bool:
    """Return whether a label lists one of these tables."""
    return not read_label(label).keys().isdisjoint(tables)


def check_label(label: str, payload: bytes) -> None:
    """Raise Malformed if the label would make a reader or retention skip changes of this decompressed payload."""
    tally, listed = Tally(), read_label(label)
    tally.add(payload, 1)
    for table, (changes, _) in tally.counts(0).items():
        if table not in listed or changes and listed[table][0] <= 0:
            raise Malformed(f"the list of the tables that it changes lacks changes of {table}")


def labelled(packer: Packer, raw: bytes, *, always: bool = False) -> Part:
    """Return the label and the stored form of a payload with the raw codec byte. A small one has the label ""."""
    if len(raw) <= LABELLED_FROM_BYTES and not always:
        return "", raw
    tally, stored = Tally(), packer.packed(raw)
    tally.add(raw, 1, len(RAW))
    return tally.label(len(stored)), stored
