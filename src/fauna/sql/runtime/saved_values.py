"""`save_(key, x)` and `recall_(key)`: a local variable for an expression that needs a volatile value more than once."""

from __future__ import annotations

from threading import get_ident
from typing import Any

import apsw

from fauna.plan.context import current


def _save(*arguments: Any) -> int:
    key, value = arguments
    current().scratch["saved", get_ident(), key] = value  # the shards of one statement may run in several threads
    return 1


def _recall(*arguments: Any) -> Any:
    return current().scratch["saved", get_ident(), arguments[0]]


def register_saved_values(connection: apsw.Connection) -> None:
    """Make both functions known to the connection."""
    connection.create_scalar_function("save_", _save, 2)
    connection.create_scalar_function("recall_", _recall, 1)
