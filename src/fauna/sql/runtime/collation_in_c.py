"""Collations implemented in C, with the weights from `fauna.sql.runtime.collation` and the same results."""

from __future__ import annotations

from functools import cache
from typing import Any

from fauna.native.library import Collation
from fauna.sql.runtime.collation import contractions_of, folds_of_pages, levels_of, weights_of_pages


def collation_in_c(name: str) -> Any:
    """Return the C implementation of a collation, or None if it has several levels."""
    return None if levels_of(name) else _made(name)


@cache  # a connection may have any of them for ever
def _made(name: str) -> Any:
    contractions = contractions_of(name)
    return Collation(*weights_of_pages(name), sorted(contractions.weights.items()) if contractions else [])


@cache
def folding_in_c(name: str) -> Any:
    """Return the C collation for LIKE, in which equal characters have the weight of one representative."""
    return Collation(folds_of_pages(name), False)
