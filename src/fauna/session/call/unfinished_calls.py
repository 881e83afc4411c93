"""State that lets a CALL resume after a wait, or continue from the previous call."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from fauna.parser import ast
    from fauna.ticket import TimedWait


class UnfinishedCalls:
    """The resumable CALL state of a session.

    procedure  a CALL that is waiting for a lock
    next_commit  the wait of fauna.chain_heads or fauna.blocks for new blocks
    stream     the client's position in the change stream
    using      the arguments of the running EXECUTE, which receive a prepared CALL's output; None if the client bound the
               arguments and receives a row
    """

    __slots__ = ("next_commit", "procedure", "stream", "using")

    def __init__(self) -> None:
        self.procedure: object | None = None
        self.next_commit: TimedWait | None = None
        self.stream: object | None = None
        self.using: Sequence[ast.Expr] | None = None
