"""What a session remembers of the dump that it loads, until the statement comes that needs it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


class LoadedDump:
    """columns     of tables of `mysql`, as the dump has made them
    procedures  by a database that is yet to be made
    """

    __slots__ = ("columns", "procedures")

    def __init__(self) -> None:
        self.columns: dict[str, tuple[str, ...]] = {}
        self.procedures: dict[str, list[Mapping[str, Any]]] = {}
