"""A server's self-signed certificate.

A server runs this file as a program, with the key on its input, because the X.509 library would stay in its memory: 4 MB.
"""

from __future__ import annotations

import datetime
import ipaddress
import sys
from collections.abc import Sequence

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID


def alternative_name(host: str) -> x509.GeneralName:
    """Return a host name or an IP address as a certificate stores it."""
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def certificate(key_pem: bytes, common_name: str, days: int, hosts: Sequence[str]) -> bytes:
    """Return the certificate of an elliptic-curve key in PEM. Raise ValueError for an invalid host name."""
    key, now = serialization.load_pem_private_key(key_pem, None), datetime.datetime.now(datetime.UTC)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    return (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=1))
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.SubjectAlternativeName([alternative_name(host) for host in hosts]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .sign(key, hashes.SHA256())
        .public_bytes(serialization.Encoding.PEM)
    )


if __name__ == "__main__":
    sys.stdout.buffer.write(certificate(sys.stdin.buffer.read(), sys.argv[1], int(sys.argv[2]), sys.argv[3:]))
