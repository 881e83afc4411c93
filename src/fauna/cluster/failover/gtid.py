"""How far a server's history goes, as one number.

Each epoch begins its own transactions at a multiple of `EPOCH`, so of two servers the one with the higher number has the later
history, and two that have gone different ways never have the same one.  It is the sequence number of MariaDB's GTIDs.
"""

from __future__ import annotations

from typing import Final

EPOCH: Final = 10**12


def first_of(epoch: int) -> int:
    """The number of the row by which a primary begins its epoch."""
    return epoch * EPOCH + 1


def position_of(*gtids: str | None) -> int:
    """The furthest of some GTID positions, as `0-2-7000000000042`; 0 for none."""
    numbers = [int(gtid.rsplit("-", 1)[1]) for each in gtids if each for gtid in each.split(",") if gtid.startswith("0-")]
    return max(numbers, default=0)


def furthest(*gtids: str | None) -> str:
    """That position's text."""
    return max((gtid or "" for gtid in gtids), key=position_of)
