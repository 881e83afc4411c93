"""Rows in bulk: `fauna.native` parses those of `VALUES (…), (…), …` or of a file while they are written."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fauna.execute.run import Args, Run
from fauna.nodes import immutable
from fauna.plan.parameters import BuildOne, Supply
from fauna.sqltypes import Stored

PIECE_ROWS: Final = 512

Leftovers = tuple[tuple[int, str], ...]
"""The fields of a row that are not plain, each with its position and its text."""
Piece = tuple[list[Any], list[Leftovers]]
"""Consecutive rows, and the leftovers of each.  A complete row is a tuple, and one with gaps is a list."""


@immutable
class BulkRows:
    """The rows of a bulk INSERT, as stored values.

    pieces      parses the rows, given the constants
    constants   the values of the columns that are not named
    fill        computes the gaps of a row
    tail        the arguments of the clauses after the rows
    has_gaps    some row needs `fill`
    """

    count: int
    pieces: Callable[[tuple[Stored, ...]], Iterator[Piece]]
    constants: Sequence[BuildOne]
    fill: Callable[[Run, list[Stored], Leftovers], None]
    tail: Args
    has_gaps: bool = True

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Args]:
        """Yield the plan's arguments for each row; the values of the row are not among them."""
        return (self.tail for _ in range(self.count))

    def parsed(self, supply: Supply) -> Iterator[Piece]:
        return self.pieces(tuple([make((), supply) for make in self.constants]))

    def complete(self, supply: Supply) -> list[Sequence[Stored]]:
        """Return all rows, which must have no gaps."""
        return [row for rows, _ in self.parsed(supply) for row in rows]

    def stored(self, run: Run) -> Iterator[Sequence[Stored]]:
        """Yield the rows, and count them in `context.row`.  A row is completed only after the one before it has been taken."""
        context, fill = run.context, self.fill
        context.row = 1
        for rows, leftovers in self.parsed(run.supply):
            for row, left in zip(rows, leftovers, strict=True):
                if type(row) is list:
                    fill(run, row, left)
                yield row
                context.row += 1


@immutable
class FileRows:
    """The arguments of the rows of LOAD DATA.

    ready  the stored values of the rows that come next, as far as they are read already. A taker deletes those that it takes
    """

    rows: Iterator[Args]
    ready: list[Any]

    def __iter__(self) -> Iterator[Args]:
        return self.rows
