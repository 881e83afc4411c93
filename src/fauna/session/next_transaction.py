"""Characteristics of the next transaction: from SET TRANSACTION, or else from the session's variables."""

from __future__ import annotations

from typing import Final

from fauna.session.variables import SessionVariables
from fauna.shard.shard import Isolation

_LEVELS: Final = {
    "READ-UNCOMMITTED": Isolation.READ_UNCOMMITTED,
    "READ-COMMITTED": Isolation.READ_COMMITTED,
    "REPEATABLE-READ": Isolation.REPEATABLE_READ,
    "SERIALIZABLE": Isolation.SERIALIZABLE,
}


class NextTransaction:
    """The overrides of SET TRANSACTION.  None in `isolation` or `read_only` means the session's variable."""

    __slots__ = ("_variables", "isolation", "read_only")

    def __init__(self, variables: SessionVariables) -> None:
        self._variables = variables
        self.isolation: Isolation | None = None
        self.read_only: bool | None = None

    def set(self, isolation: str | None, read_only: bool | None) -> None:
        if isolation is not None:
            self.isolation = _LEVELS[isolation.replace(" ", "-")]
        if read_only is not None:
            self.read_only = read_only

    def clear(self) -> None:
        self.isolation = self.read_only = None

    @property
    def is_read_only(self) -> bool:
        """Return whether the next transaction is read-only."""
        return self.read_only if self.read_only is not None else bool(self._variables.values["transaction_read_only"])

    @property
    def level(self) -> Isolation:
        return self.isolation if self.isolation is not None else _LEVELS[self._variables.values["transaction_isolation"]]

    def take_isolation(self) -> Isolation:
        """Return the isolation level of the transaction that begins now, and clear the override."""
        level, self.isolation = self.level, None
        return level

    def take_read_only(self) -> bool:
        chosen, self.read_only = self.is_read_only, None
        return chosen
