"""Masks for changes that hold the values of a column that has since become HASHED or ENCRYPTED, or has been dropped."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from fauna.catalog.past_columns import decrypt_place, protected_since
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.changes.transaction_events import PendingEvent

MayDecrypt = Callable[[str, str, str], bool]


def masked_since(then: Table, now: Table, may_decrypt: MayDecrypt) -> frozenset[str]:
    """Return the names of the columns to mask in a stream, which shows no plaintext of a protected column to any account.

    The exception is a key that the account may decrypt: a consumer could not tell the rows apart without it."""
    protected = protected_since(then, now)
    for key in key_columns(then):
        if protected.get(key.number) in ("ENCRYPTED", "DROPPED") and may_decrypt(*decrypt_place(now, key.number)):
            del protected[key.number]
    return frozenset([each.name for each in then.columns if each.number in protected])


def with_masks(event: PendingEvent, names: frozenset[str]) -> PendingEvent:
    """Return the event with these columns masked."""
    return replace(event, shape=event.shape.masking(names)) if names and event.shape is not None else event
