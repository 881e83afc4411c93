"""TLS between the nodes of a cluster: each shows a certificate of the cluster's own CA, and takes no other.

A node's directory of certificates has `ca.pem`, and its own `cert.pem` and `key.pem`.  Names are not compared: whoever has a
certificate of this CA is one of the cluster, and an address may be any.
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
    """Why there is no connection.  Of a certificate's own errors it says what to do about them."""
    if isinstance(problem, ssl.SSLCertVerificationError):
        return "it has a certificate of another cluster than ours: see --certificates"
    if isinstance(problem, ssl.SSLError) and "ALERT" in str(problem.reason):
        return "it does not take our certificate, which another cluster has made, or which has expired: see --certificates"
    return str(problem)


def server_context(certificates: Path) -> ssl.SSLContext:
    """For who listens."""
    return _context(certificates, ssl.PROTOCOL_TLS_SERVER)


def client_context(certificates: Path) -> ssl.SSLContext:
    """For who connects."""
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
