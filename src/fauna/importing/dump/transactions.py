"""The transactions of a dump import: the script's own, and those in which the import batches rows."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from fauna.client.statements import Piece
from fauna.importing.dump import syntax
from fauna.importing.target import value_of
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Answer, Link

COMMIT_BYTES: Final = 16 << 20


@dataclass(slots=True)
class Transactions:
    """The state of the open transaction.  `name` is the dump's, for messages."""

    link: Link
    name: str
    size: int = 0  # of the INSERT statements since the last commit
    has_begun: bool = False  # the script, not the import, has started the open transaction
    has_written: bool = False  # in the open transaction
    has_split: bool = False  # the import has committed a part of that transaction

    def before(self, piece: Piece) -> None:
        """Keep the transactions in which the import batches rows from changing what the script's ROLLBACK undoes."""
        if self.link.in_transaction and syntax.MAY_ROLL_BACK.match(piece.sql):
            if not self._in_script_transaction():
                self.link.run("COMMIT")
            elif self.has_split and syntax.ROLLBACK.match(piece.sql):
                why = f"the import cannot roll back a transaction of over {COMMIT_BYTES >> 20} MiB; use `faunadb sql`"
                raise InterfaceError(0, f"{self.name}, line {piece.line}: {why}")
        if not self.link.in_transaction:
            self.has_begun = self.has_written = self.has_split = False
            self.size = 0

    def _in_script_transaction(self) -> bool:
        """Tell whether the open transaction is the script's, rather than a batch of the import."""
        return self.has_begun or value_of(self.link, "SELECT @@autocommit + 0") == "0"

    def begin_batch(self) -> None:
        """Start a transaction unless one is open, which avoids one commit per row."""
        if not self.link.in_transaction:
            self.link.run("START TRANSACTION")

    def after(self, piece: Piece, answer: Answer, *, is_insert: bool) -> None:
        """Record a statement that has succeeded, and commit a transaction that has grown beyond COMMIT_BYTES."""
        if syntax.BEGIN.match(piece.sql):
            self.has_begun, self.has_written, self.has_split, self.size = True, False, False, 0
        self.has_written |= answer.affected_rows > 0 and answer.shape is None
        if is_insert:
            self.size += len(piece.sql)
            if self.size > COMMIT_BYTES and self.link.in_transaction:
                self.link.run("COMMIT")
                self.link.run("START TRANSACTION")  # for the script, its transaction is still open
                self.has_split, self.size = True, 0

    def finish(self) -> list[str]:
        """Commit the open transaction; return a note if the script has left writes uncommitted."""
        if not self.link.in_transaction:
            return []
        is_unfinished = self.has_written and self._in_script_transaction()
        self.link.run("COMMIT")
        note = (
            "the script ends in an open transaction, which the import has committed although a server would roll it "
            "back; the file may be truncated"
        )
        return [note] if is_unfinished else []
