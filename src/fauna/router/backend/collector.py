"""Clients that collect a whole reply.  This module is not compiled, because its subclasses are not."""


class Collector:
    """The base of a client that uses no part of a reply before all of it has arrived."""

    def discard(self) -> None:
        """Forget the packets received so far, because the connection was lost."""
        raise NotImplementedError
