"""The character sets of a client's statements and results."""

from __future__ import annotations

from functools import lru_cache

from fauna.session.charset import UTF8MB4, Charset, charset_named
from fauna.wire.backend import Session
from fauna.wire.replies import formats


@lru_cache(maxsize=256)
def _charsets_of(client: object, collation: object, results: object, results_collation: str) -> tuple[Charset, Charset | None]:
    """Return the character sets of statements and of results, given the values of the session's variables."""
    sent = None if results is None else charset_named(str(results)) or UTF8MB4
    if sent is not None and results_collation:
        sent = sent.collated(results_collation)
    return (charset_named(str(client)) or UTF8MB4).collated(str(collation)), sent


class ClientCharsets:
    """A cache of the session's character set variables. Call `refresh` between statements.

    client           the character set of the client's input; the object stays the same until the set changes
    results          the character set of results; None sends each string in its own
    set_count        the session's when the variables were read
    text, binary     the result formats of the text and binary protocols
    """

    def __init__(self, session: Session, extended: bool) -> None:
        """Read the session's variables. `extended` means that the client supports MariaDB's extended metadata."""
        self._session = session
        self.extended = extended
        self.client = UTF8MB4
        self.client_utf8 = True
        self.set_count = 0
        self.read()

    def refresh(self) -> None:
        """Read the variables again if a SET has run, which may have been in a routine or in a statement that then failed."""
        if self._session.set_count != self.set_count:
            self.read()

    def read(self) -> None:
        session = self._session
        self.set_count = session.set_count
        client, results = _charsets_of(
            session.variable("character_set_client"), session.variable("collation_connection"),
            session.variable("character_set_results"), session.results_collation,
        )  # fmt: skip
        if client is not self.client and client != self.client:
            self.client = client
            self.client_utf8 = client.codec == "utf-8"
        self.results: Charset | None = results
        self.text = formats(False, results, self.extended)
        self.binary = formats(True, results, self.extended)

    def decoded(self, data: bytes) -> str:
        """Decode statement text. Invalid bytes become surrogates, because drivers put raw bytes in _binary'…'."""
        if self.client_utf8:
            try:
                return data.decode()
            except UnicodeDecodeError:
                return data.decode("utf-8", "surrogateescape")
        return self.client.decode(data)

    def of_messages(self) -> Charset:
        return self.results or UTF8MB4
