"""TLS certificates for the nodes of a cluster, and the cluster's own certificate authority (CA).

AUTHORITY/ca.pem, ca-key.pem         the CA; its key stays here, because it can admit any node
NODE/ca.pem, cert.pem, key.pem       the only files that a node needs
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from fauna.access.self_signed import alternative_name, builder
from fauna.cluster.tls import CA, CERTIFICATE, KEY
from fauna.directories import write_private
from fauna.errors import StartError

_CA_KEY: Final = "ca-key.pem"
_VALID_DAYS: Final = 3650


def must_keep_authority(directory: Path) -> None:
    """Raise StartError if the CA has been removed from beside its certificates, whose nodes would reject those of a new CA."""
    missing = [name for name in (CA, _CA_KEY) if not (directory / name).exists()]
    if missing and any(directory.parent.glob(f"*/{CA}")):
        raise StartError(
            f"{directory.parent} holds certificates, but {directory / missing[0]} is missing",
            "restore the certificate authority, or give an empty directory and replace the certificates of all nodes",
        )


def make_authority(directory: Path, cluster: str = "") -> None:
    """Create a cluster's CA unless it exists. `cluster` is the name in all its certificates; by default one is generated."""
    if (directory / CA).exists() and (directory / _CA_KEY).exists():
        return
    directory.mkdir(0o700, parents=True, exist_ok=True)
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name(cluster or f"cluster-{os.urandom(4).hex()}", "FaunaDB cluster")
    usage = x509.KeyUsage(
        digital_signature=False, content_commitment=False, key_encipherment=False, data_encipherment=False, key_agreement=False,
        key_cert_sign=True, crl_sign=True, encipher_only=False, decipher_only=False,
    )  # fmt: skip
    made = (
        builder(name, name, key, _VALID_DAYS)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    write_private(directory / _CA_KEY, _pem(key))
    write_private(directory / CA, made.public_bytes(serialization.Encoding.PEM))


def make_certificate(authority: Path, directory: Path, node: str, hosts: Sequence[str]) -> None:
    """Create a node's certificate and key unless they exist. `hosts` are the node's host names and addresses."""
    if all((directory / name).exists() for name in (CA, CERTIFICATE, KEY)):
        return
    issuer, issuer_key = _authority(authority)
    directory.mkdir(0o700, parents=True, exist_ok=True)
    key = ec.generate_private_key(ec.SECP256R1())
    cluster = str(issuer.subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)[0].value)
    both = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    made = (
        builder(_name(cluster, node), issuer.subject, key, _VALID_DAYS)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage(both), critical=False)
        .add_extension(x509.SubjectAlternativeName([alternative_name(host) for host in hosts]), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
        .sign(issuer_key, hashes.SHA256())
    )
    write_private(directory / KEY, _pem(key))
    write_private(directory / CERTIFICATE, made.public_bytes(serialization.Encoding.PEM))
    write_private(directory / CA, issuer.public_bytes(serialization.Encoding.PEM))


def node_in(certificates: Path) -> str:
    """Return the node name in the directory's certificate."""
    try:
        certificate = x509.load_pem_x509_certificate((certificates / CERTIFICATE).read_bytes())
        return str(certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value)
    except (OSError, ValueError, IndexError) as problem:
        raise StartError(f"cannot use the certificate in {certificates}: {problem}") from None


def _authority(directory: Path) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    try:
        certificate = x509.load_pem_x509_certificate((directory / CA).read_bytes())
        key = serialization.load_pem_private_key((directory / _CA_KEY).read_bytes(), None)
    except (OSError, ValueError, TypeError) as problem:
        raise StartError(f"cannot use the cluster's certificate authority in {directory}: {problem}") from None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise StartError(f"{directory / _CA_KEY} is not the key that was generated for this certificate authority")
    return certificate, key


def _name(cluster: str, name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, cluster), x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    form = serialization.PrivateFormat.PKCS8
    return key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
