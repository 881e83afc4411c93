"""The TLS context for connections to a service that the user runs, such as a witness or a coordinator."""

from __future__ import annotations

import ssl


def verifying_context(ca_file: str = "") -> ssl.SSLContext:
    """Return a context that checks the certificate and the host's name, against this authority or else the system's.

    It accepts certificates without the key identifiers and key usage that RFC 5280 demands, as OpenSSL's tools do by default.
    Private authorities often omit them.
    """
    context = ssl.create_default_context(cafile=ca_file or None)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context
