"""What a CALL keeps while it waits, or between two calls, so that the same CALL goes on where it was."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from fauna.parser import ast
    from fauna.ticket import TimedWait


class UnfinishedCalls:
    """procedure  a CALL that waits for a lock in the middle
    news       of further blocks, which fauna.chain_heads or fauna.blocks waits for
    stream     where the client has got to in the change stream
    using      the arguments of the EXECUTE that runs: where a prepared CALL puts what the procedure gives back; None: the
               arguments are the client's, who gets a row
    """

    __slots__ = ("news", "procedure", "stream", "using")

    def __init__(self) -> None:
        self.procedure: object | None = None
        self.news: TimedWait | None = None
        self.stream: object | None = None
        self.using: Sequence[ast.Expr] | None = None
