"""Account options that restrict logins and sessions."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from fauna.access.acl import Option, StoredAccount
from fauna.errors import SqlError, error

if TYPE_CHECKING:
    from fauna.session.client_info import ClientInfo

DAY_S: Final = 86_400


def refusal(account: StoredAccount, client: ClientInfo) -> SqlError | None:
    """Return error 1045 if the client lacks the TLS that the account requires, 4151 if the account is locked, or None."""
    options = account.document.options
    wanted = int(options.get("ssl_type", 0))
    secure, certificate = bool(client.tls_version), client.tls_certificate
    fits = (wanted < 1 or secure) and (wanted < 2 or certificate is not None)
    if wanted == 3 and certificate is not None:
        found = {"x509_subject": certificate.subject, "x509_issuer": certificate.issuer, "ssl_cipher": client.tls_cipher}
        fits = fits and all(options.get(key, "") in ("", value) for key, value in found.items())
    if not fits:
        return error("ACCESS_DENIED", client.user, client.host, "YES")
    return error("ACCOUNT_LOCKED") if options.get("account_locked") else None


def is_expired(options: Mapping[str, Option]) -> bool:
    """Return whether the password has expired."""
    changed, lifetime = int(options.get("password_last_changed", -1)), int(options.get("password_lifetime", -1))
    return changed == 0 or (lifetime > 0 and 0 < changed < time.time() - lifetime * DAY_S)


def is_restricted(options: Mapping[str, Option]) -> bool:
    """Return whether the account's sessions need a check before each statement."""
    return bool(options) and (is_expired(options) or is_limited(options))


def is_limited(options: Mapping[str, Option]) -> bool:
    return bool(options.get("max_questions", 0) or options.get("max_updates", 0))
