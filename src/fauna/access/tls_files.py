"""TLS files: the server's certificate and key, and the CA of client certificates.  They are reloaded when they change.

Existing connections keep the certificate that they started with.
"""

from __future__ import annotations

import datetime
import logging
import os
import ssl
import time
from pathlib import Path
from typing import Final

from cryptography import x509

from fauna.encryption.private_keys import password_of

log = logging.getLogger("fauna")
_SOON_DAYS: Final = 14
_LOG_EVERY_S: Final = 86_400.0
_Seen = tuple[tuple[int, int, int] | None, ...]


class TlsFiles:
    """The loaded TLS files.  `reload_if_changed` and `renew` may be called from any thread.

    context  the SSL context for new connections
    """

    def __init__(self, certificate: str, key: str, authority: str = "") -> None:
        """Load the files; raise OSError, ssl.SSLError or ValueError if they are unusable.  authority: the CA of optional
        client certificates, or "" to request none.
        """
        self._certificate, self._key, self._authority = certificate, key, authority
        self._read = self._seen = self._stamps()
        self.context: ssl.SSLContext = self._load()
        self._logged_at = 0.0
        self._log_validity()

    def reload_if_changed(self) -> None:
        """Reload changed files once they stop changing, and warn about an expiring certificate.  Called periodically."""
        seen, self._seen = self._seen, self._stamps()
        if self._seen != self._read and self._seen == seen:
            try:
                self.renew()
            except (OSError, ssl.SSLError, ValueError) as problem:
                log.error(
                    "the new TLS certificate '%s' is refused; the previous one stays in use: %s", self._certificate, problem
                )
        elif time.monotonic() - self._logged_at > _LOG_EVERY_S:
            self._log_validity()

    def renew(self) -> None:
        """Reload the files.  On OSError, ssl.SSLError or ValueError the previous context stays in use."""
        self._read = self._stamps()
        self.context = self._load()
        log.info("reloaded the TLS certificate '%s'", self._certificate)
        self._log_validity()

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_RENEGOTIATION  # so that writing never has to wait for reading
        context.load_cert_chain(self._certificate, self._key, password_of(Path(self._key)) or "")
        if self._authority:
            context.load_verify_locations(self._authority)
            context.verify_mode = ssl.CERT_OPTIONAL
        return context

    def _stamps(self) -> _Seen:
        found: list[tuple[int, int, int] | None] = []
        for name in (self._certificate, self._key, self._authority):
            try:
                status = os.stat(name) if name else None
            except OSError:
                status = None
            found.append((status.st_mtime_ns, status.st_size, status.st_ino) if status is not None else None)
        return tuple(found)

    def _log_validity(self) -> None:
        self._logged_at = time.monotonic()
        problem = problem_of(Path(self._certificate))
        if problem:
            log.warning("the TLS certificate '%s' %s", self._certificate, problem)


def read_certificate(path: Path) -> x509.Certificate:
    """Return a PEM file's first certificate. Raise OSError or ValueError if it cannot be read."""
    return x509.load_pem_x509_certificate(path.read_bytes())


def problem_of(certificate: Path, now: datetime.datetime | None = None) -> str:
    """Return a message if the certificate has expired, expires soon or is not valid yet, otherwise ""."""
    found = read_certificate(certificate)
    now = now or datetime.datetime.now(datetime.UTC)
    begins, ends = found.not_valid_before_utc, found.not_valid_after_utc
    if now > ends:
        return f"expired on {ends:%Y-%m-%d %H:%M} UTC: clients that check it refuse to connect; renew it"
    if now < begins:
        return f"is valid only from {begins:%Y-%m-%d %H:%M} UTC on: clients that check it refuse to connect"
    left = (ends - now).days
    return f"expires on {ends:%Y-%m-%d %H:%M} UTC, in {left} days: renew it" if left < _SOON_DAYS else ""
