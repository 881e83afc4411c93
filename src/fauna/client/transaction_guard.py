"""A guard that keeps the statements of a transaction block from running after the server has rolled the transaction back."""

from __future__ import annotations

from typing import Any, Final

from fauna.client.lease import refuse_if_returned
from fauna.link.exceptions import Error, OperationalError
from fauna.link.interface import Answer, Link

_CONFLICTS: Final = (1213, 1020)  # a deadlock or a conflict, and MariaDB's number for a conflict
_COMMITS_FIRST: Final = frozenset({"CREATE", "ALTER", "DROP", "TRUNCATE", "RENAME", "GRANT", "REVOKE", "LOCK"})


class TransactionGuard:
    """Runs the statements of one transaction, and refuses them once an error has ended it: they would commit on their own.

    An error packet has no status flags, so the guard asks the server after any statement that may have failed.
    """

    def __init__(self, link: Link) -> None:
        self._link = link
        self._is_open = True  # false after a statement that commits implicitly
        self._must_ask = False
        self._cause: Error | None = None
        self.ended: Error | None = None
        """The error that every further statement raises."""

    def run(self, sql: str, params: Any = None, *, stream: bool = False) -> Answer:
        """Run a statement like `Link.run`, unless the transaction has ended."""
        refuse_if_returned(self._link)
        if self.has_ended():
            assert self.ended is not None
            raise self.ended
        self._must_ask, self._cause = True, None
        try:
            answer = self._link.run(sql, params, stream=stream)
            if not stream:
                answer.raise_pending_error()
                self._must_ask, self._is_open = False, self._link.in_transaction
        except Error as problem:
            self._cause = problem
            from fauna.link.invalidation import first_keyword

            if problem.errno in _CONFLICTS or not self._link.open:
                self.ended = problem
            elif first_keyword(sql) in _COMMITS_FIRST:
                self._link.ping()
                self._must_ask, self._is_open = False, self._link.in_transaction
            raise
        return answer

    def has_ended(self) -> bool:
        """Return whether the transaction has ended, other than by an implicit commit."""
        if self.ended is None and self._is_open:
            if self._must_ask and self._link.open:
                self._link.ping()
                self._must_ask = False
            if not (self._link.open and self._link.in_transaction):
                self.ended = self._cause or OperationalError(1180, "the transaction was rolled back by an earlier error")
        return self.ended is not None
