"""Masks for changes that hold the plaintext of a column that has become HASHED or ENCRYPTED since."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fauna.catalog.schema import Table
from fauna.changes.transaction_events import PendingEvent

MayDecrypt = Callable[[str, str, str], bool]


def masked_since(then: Table, now: Table, may_decrypt: MayDecrypt) -> frozenset[str]:
    """Return the names of the columns that were plain in `then`, are secret in `now`, and may not be decrypted."""
    hidden = {each.number for each in now.columns if each.secret and not may_decrypt(now.schema, now.name, each.name)}
    hidden.update(() if may_decrypt(now.schema, now.name, "") else now.dropped_secrets)
    return frozenset([each.name for each in then.columns if each.number in hidden and not each.secret])


def with_masks(event: PendingEvent, names: frozenset[str]) -> PendingEvent:
    """Return the event with these columns masked."""
    return replace(event, shape=event.shape.masking(names)) if names and event.shape is not None else event
