"""Early checks of the secrets and variables that a server reads late, so that a failed start has changed nothing."""

from __future__ import annotations

import ssl
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from fauna.backup.secrets import secret_of
from fauna.encryption.private_keys import password_of
from fauna.errors import FaunaError, StartError
from fauna.settings import BY_NAME, Settings
from fauna.sql.convert import timestamp

_OPTIONAL_SECRETS: Final = (
    "encrypt_key", "encrypt_key_file", "encrypt_key_command", "backup_passphrase", "backup_passphrase_file", "backup_key_file",
)  # fmt: skip


def check_secret_files(settings: Settings) -> None:
    """Raise StartError, with the file's name, if a TLS file or the backup key is unusable."""
    try:
        secret_of("", settings.backup_key_file)
    except FaunaError as problem:
        raise StartError(f"backup_key_file: {problem}") from None
    for name in ("tls_cert", "tls_key", "tls_ca"):
        path = getattr(settings, name)
        # A file in the data directory may not be generated yet, or may be encrypted with the directory's key.
        if path and not Path(path).resolve().is_relative_to(settings.data.resolve()):
            try:
                _load(name, path, settings)
            except (OSError, ValueError) as problem:
                reason = getattr(problem, "strerror", None) or problem
                hint = "give PEM files; omit tls_cert and tls_key to have a certificate and key generated"
                raise StartError(f"cannot use the TLS keys: {name} '{path}': {reason}", hint) from None


def environment_warnings(environment: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each variable that is set but has no effect, as when a compose file passes on an unset one."""
    for name in _OPTIONAL_SECRETS:
        if environment.get(variable := BY_NAME[name].environment) == "":
            yield f"{variable} is empty, so it encrypts nothing"
    zone = environment.get("TZ", "").lstrip(":")
    if zone and timestamp.zone_of_tz(zone) is None:
        yield f"TZ={zone} is not a known time zone, so the system time zone is UTC"


def _load(name: str, path: str, settings: Settings) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if name == "tls_key":
        context.load_cert_chain(settings.tls_cert, path, password_of(Path(path)) or "")
    else:
        context.load_verify_locations(path)
