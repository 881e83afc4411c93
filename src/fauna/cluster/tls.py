"""Mutual TLS between cluster nodes: each presents a certificate from the cluster's CA and accepts no other.

A node's certificate directory has `ca.pem` and the node's `cert.pem` and `key.pem`. Host names are not checked: any holder of
a certificate from this CA belongs to the cluster, at any address.
"""

from __future__ import annotations

import ssl
from pathlib import Path
from typing import Final

from fauna.errors import StartError

CA: Final = "ca.pem"
CERTIFICATE: Final = "cert.pem"
KEY: Final = "key.pem"


def shown(problem: Exception) -> str:
    """Describe a connection failure, with advice for certificate errors."""
    if isinstance(problem, ssl.SSLCertVerificationError):
        return "the peer's certificate belongs to another cluster: check --certificates"
    if isinstance(problem, ssl.SSLError) and "ALERT" in str(problem.reason):
        return "the peer rejected our certificate, which is from another cluster or has expired: check --certificates"
    return str(problem)


def server_context(certificates: Path) -> ssl.SSLContext:
    """Return the TLS context for accepting connections."""
    return _context(certificates, ssl.PROTOCOL_TLS_SERVER)


def client_context(certificates: Path) -> ssl.SSLContext:
    """Return the TLS context for outgoing connections."""
    return _context(certificates, ssl.PROTOCOL_TLS_CLIENT)


def _context(certificates: Path, protocol: ssl._SSLMethod) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    try:
        context.load_verify_locations(certificates / CA)
        context.load_cert_chain(certificates / CERTIFICATE, certificates / KEY)
    except OSError as problem:
        missing = [name for name in (CA, CERTIFICATE, KEY) if not (certificates / name).is_file()]
        raise StartError(
            f"the certificates in {certificates} cannot be used: {'missing ' + ', '.join(missing) if missing else problem}",
            "each node needs ca.pem of the cluster, and cert.pem and key.pem signed by it",
        ) from None
    return context
