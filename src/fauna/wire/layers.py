"""TLS and compression, between a client's socket and its packets."""

from __future__ import annotations

import ssl
from collections.abc import Callable
from typing import Any

from fauna.scheduler.tls import TlsLayer
from fauna.session.client_info import Certificate
from fauna.wire.framing import Compression


class Layers:
    """The TLS and compression layers of a connection. Both start mid-connection; read `write` and `unwrap` again afterwards.

    write   sends bytes to the client
    unwrap  converts socket bytes to packet bytes; None if they are identical
    """

    def __init__(self, send: Callable[[bytes], None], end: Callable[[], None]) -> None:
        """Create the layers. `send` writes to the socket; `end` is called when the client closes TLS."""
        self.write: Callable[[bytes], None] = send
        self.unwrap: Callable[[bytes], bytes] | None = None
        self._send = send
        self._end = end
        self._tls: TlsLayer | None = None
        self._compression: Compression | None = None

    @property
    def secure(self) -> bool:
        return self._tls is not None

    @property
    def compressed(self) -> bool:
        return self._compression is not None

    @property
    def can_offload(self) -> bool:
        """Return whether a C worker thread can handle the active layers."""
        return self._compression is None and (self._tls is None or self._tls.records is not None)

    @property
    def tls_records(self) -> Any:
        return self._tls.records if self._tls is not None else None

    @property
    def tls_cipher(self) -> str:
        return self._tls.cipher() if self._tls is not None else ""

    @property
    def tls_certificate(self) -> Certificate | None:
        found = self._tls.certificate() if self._tls is not None else None
        return Certificate(*found) if found is not None else None

    @property
    def tls_version(self) -> str:
        return self._tls.version() if self._tls is not None else ""

    def start_tls(self, context: ssl.SSLContext) -> None:
        self._tls = TlsLayer(context)
        self.unwrap = self._decrypt
        self.write = self._write_encrypted

    def start_compression(self) -> None:
        compression = self._compression = Compression()
        below = self.write
        if self._tls is None:
            self.unwrap = compression.unwrap
        self.write = lambda data: below(compression.wrap(data))

    def uncompressed(self, early: bytes) -> bytes:
        """Decompress bytes that were read before compression was switched on."""
        assert self._compression is not None
        return self._compression.unwrap(early)

    def flush(self) -> None:
        """Send any TLS records produced in response to the input."""
        pending = self._tls.pending() if self._tls is not None else b""
        if pending:
            self._send(pending)

    def _decrypt(self, data: bytes) -> bytes:
        tls = self._tls
        assert tls is not None
        try:
            plain = tls.receive(data)
        finally:
            self.flush()
        if plain is None:
            self._end()
            return b""
        return plain if self._compression is None else self._compression.unwrap(plain)

    def _write_encrypted(self, data: bytes) -> None:
        assert self._tls is not None
        self._send(self._tls.encrypt(data))
