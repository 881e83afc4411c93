"""The server's keys: its certificate, made at the first start, and the RSA key for passwords that come without TLS."""

from __future__ import annotations

import ipaddress
import logging
import os
import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from fauna.access import self_signed
from fauna.access.tls_files import TlsFiles, problem_of, read_certificate
from fauna.directories import write_private
from fauna.encryption.private_keys import password_of, pem
from fauna.errors import StartError
from fauna.nodes import immutable

log = logging.getLogger("fauna")
CERTIFICATE_FILE: Final = "server-cert.pem"
KEY_FILE: Final = "server-key.pem"
RSA_KEY_FILE: Final = "private_key.pem"  # MySQL's name for caching_sha2_password's own key pair
_VALID_DAYS: Final = 3650
_OWN_NAME: Final = "FaunaDB server, self-signed"


@immutable
class Keys:
    """The server's credentials: its certificate, and the RSA key for passwords sent without TLS."""

    tls: TlsFiles
    rsa_key: rsa.RSAPrivateKey


def load_keys(directory: Path, certificate: str = "", key: str = "", authority: str = "", names: Sequence[str] = ()) -> Keys:
    """Load the keys of the server whose data is in `directory`, generating missing ones there with owner-only permissions.

    `certificate` and `key` name the user's own PEM files, and `authority` the CA of client certificates.  `names` are the
    hosts of a generated certificate besides localhost; it is replaced if it has others.  Raise StartError if a file cannot be
    read or written.
    """
    try:
        if bool(certificate) != bool(key):
            raise StartError("tls_cert and tls_key must be given together")
        if not certificate:
            certificate, key = str(directory / CERTIFICATE_FILE), str(directory / KEY_FILE)
            exists = os.path.exists(certificate) and os.path.exists(key)
            if not exists or _is_over(Path(certificate), names):
                if exists:
                    log.warning("Replacing %s, which expires or has other names; copy it to clients", certificate)
                _make_certificate(Path(certificate), Path(key), names)
        return Keys(TlsFiles(certificate, key, authority), _rsa_key(directory / RSA_KEY_FILE))
    except (OSError, ssl.SSLError, ValueError) as problem:
        hint = "check tls_cert, tls_key and tls_ca; omit the first two to have a certificate and key generated"
        if certificate == str(directory / CERTIFICATE_FILE):
            hint = f"check tls_ca, or delete {CERTIFICATE_FILE} and {RSA_KEY_FILE} in '{directory}' to have them generated again"
        raise StartError(f"cannot use the TLS keys: {problem}", hint) from None


def _is_over(certificate: Path, names: Sequence[str]) -> bool:
    """Return whether the certificate was generated here, and is not valid for long or has other names than the chosen ones."""
    found = read_certificate(certificate)
    if not found.issuer == found.subject == x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, _OWN_NAME)]):
        return False
    if problem_of(certificate):
        return True
    hosts = found.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return bool(names) and {_canonical(str(host.value)) for host in hosts} != set(_hosts(names))


def _canonical(host: str) -> str:
    """Return a spelling of a host name or an IP address that is the same for equal hosts."""
    try:
        return str(ipaddress.ip_address(host))
    except ValueError:
        return host.lower()


def _hosts(names: Sequence[str]) -> list[str]:
    return list(dict.fromkeys(map(_canonical, ("localhost", "127.0.0.1", "::1", *names))))


def _make_certificate(certificate: Path, key: Path, names: Sequence[str] = ()) -> None:
    private_key = ec.generate_private_key(ec.SECP256R1())
    made = self_signed.certificate(private_key, _OWN_NAME, _VALID_DAYS, _hosts(names))
    certificate.unlink(missing_ok=True)  # an existing certificate must always have its key
    write_private(key, pem(private_key, key))
    write_private(certificate, made)


def new_rsa_key() -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(public_exponent=65537, key_size=2048)


def _rsa_key(path: Path, *, validate: bool = True) -> rsa.RSAPrivateKey:
    """Load the key, or generate it if the file is missing.

    Validation takes about 60 ms.  Only a caller that does no RSA operation with the key may skip it.
    """
    if not path.exists():
        generated = new_rsa_key()
        write_private(path, pem(generated, path))
        return generated
    loaded = serialization.load_pem_private_key(path.read_bytes(), password_of(path), unsafe_skip_rsa_key_validation=not validate)
    if not isinstance(loaded, rsa.RSAPrivateKey):
        raise StartError(f"{path} is not an RSA key", "remove the file to have a new key generated")
    return loaded


def sealing_key(directory: Path) -> bytes:
    """Derive a 32-byte secret from the server's RSA key."""
    private = _rsa_key(directory / RSA_KEY_FILE, validate=False).private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return HKDF(hashes.SHA256(), 32, None, b"FaunaDB: what the server keeps for itself").derive(private)
