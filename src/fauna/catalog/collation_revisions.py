"""Revisions of a collation's weights.

Index order, shard placement and deterministic encryption depend on the weights, so the weights behind a stored name never change.
The UCA collations have two revisions:

    utf8mb4_0900_ai_ci       revision 1, an approximation (Unicode 5.2 or 14.0 for 0900; no contractions for uca1400)
    utf8mb4_0900_v2_ai_ci    revision 2, exactly the weights of MySQL 8 and MariaDB 11

Only `SqlType.collation` carries a revision.  SQL text, variables and the defaults of tables and databases hold the public name:
`current_revision` translates it when a type is made, and `public_name` when a type is shown.
"""

from __future__ import annotations

from typing import Final

_LEVELS: Final = ("ai_ci", "ai_cs", "as_ci", "as_cs")
_VARIANTS: Final = {
    "utf8mb4_0900": ("ai_ci", "as_ci", "as_cs"),
    "utf8mb3_uca1400": (*_LEVELS, *(f"nopad_{levels}" for levels in _LEVELS)),
    "utf8mb4_uca1400": (*_LEVELS, *(f"nopad_{levels}" for levels in _LEVELS)),
}
REVISED: Final = {f"{family}_{each}": f"{family}_v2_{each}" for family, variants in _VARIANTS.items() for each in variants}
"""Public name, which is also the name of revision 1 -> name of the current revision."""
_PUBLIC: Final = {revised: name for name, revised in REVISED.items()}


def current_revision(collation: str) -> str:
    """Return the name under which a new type stores this collation."""
    return REVISED.get(collation, collation)


def public_name(collation: str) -> str:
    """Return the name that clients know a type's collation by."""
    return _PUBLIC.get(collation, collation)


def is_outdated(collation: str) -> bool:
    """Tell whether a type's collation has an earlier revision of the weights."""
    return collation in REVISED
