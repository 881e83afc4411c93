"""TLS inside the protocol object.

MySQL clients switch to TLS in the middle of a connection, and some send their ClientHello in the same segment as the
request for it.  Handing the socket to asyncio's `start_tls` would lose those bytes, so the TLS records go through an
`ssl.SSLObject` over memory here: bytes in, bytes out.
"""

from __future__ import annotations

import contextlib
import ssl
from functools import partial
from typing import Any, Final

from fauna import native

_RECORD_BYTES: Final = 256 * 1024


_SHORT: Final = {
    "countryName": "C", "stateOrProvinceName": "ST", "localityName": "L", "organizationName": "O", "organizationalUnitName": "OU",
    "commonName": "CN", "domainComponent": "DC", "userId": "UID", "surname": "SN", "givenName": "GN",
}  # fmt: skip


def _shown(name: Any) -> str:
    """Format a distinguished name in OpenSSL's one-line form."""
    return "".join([f"/{_SHORT.get(key, key)}={value}" for part in name for key, value in part])


def certificate_names(found: Any) -> tuple[str, str] | None:
    """Return the subject and issuer in a result of `getpeercert`, which is empty unless a certificate was verified."""
    return (_shown(found["subject"]), _shown(found["issuer"])) if found else None


class TlsLayer:
    """The server side of one TLS connection, over memory.

    Give what the socket received to `receive`; it returns the plain bytes.  What must be sent back is taken with
    `pending()` after every call.  `records`: see `native.with_records`.
    """

    __slots__ = ("_in", "_object", "_out", "established", "records")

    def __init__(self, context: ssl.SSLContext) -> None:
        self._in = ssl.MemoryBIO()
        self._out = ssl.MemoryBIO()
        self._object, self.records = native.with_records(partial(context.wrap_bio, self._in, self._out, server_side=True))
        self.established = False

    def receive(self, data: bytes) -> bytes | None:
        """Return the plaintext in `data`, or None if the client has closed TLS. Raise ssl.SSLError for invalid TLS data."""
        self._in.write(data)
        if not self.established:
            try:
                self._object.do_handshake()
            except ssl.SSLWantReadError:
                return b""
            self.established = True
        return self._read()

    def _read(self) -> bytes | None:
        plain: list[bytes] = []
        while True:
            try:
                piece = self._object.read(_RECORD_BYTES)
            except ssl.SSLWantReadError:
                return b"".join(plain)
            except ssl.SSLZeroReturnError, ssl.SSLEOFError:
                piece = b""
            if not piece:
                return b"".join(plain) or None
            plain.append(piece)

    def encrypt(self, data: bytes) -> bytes:
        self._object.write(data)
        return self._out.read()

    def pending(self) -> bytes:
        """Return the records that `receive` produced for sending: handshake messages and alerts."""
        return self._out.read() if self._out.pending else b""

    def close(self) -> bytes:
        """Return the close_notify record, which tells the client that nothing was truncated. Nothing can be encrypted after
        it.
        """
        if self.established:
            with contextlib.suppress(ssl.SSLError):  # unwrap expects the client's close_notify, which we do not wait for
                self._object.unwrap()
        return self.pending()

    def cipher(self) -> str:
        cipher = self._object.cipher()
        return cipher[0] if cipher else ""

    def certificate(self) -> tuple[str, str] | None:
        """Return the subject and issuer of the client's certificate, if it presented one that was verified."""
        return certificate_names(self._object.getpeercert())

    def version(self) -> str:
        """Return the protocol version, such as `TLSv1.3`."""
        return self._object.version() or ""
