"""API tokens: secrets that stand for an account at the HTTP API, with a scope and an expiry.

A token is `fdb_ID_SECRET`. Its account's document stores a hash of the secret together with the account's password hash, so a
token ends with the password, however that is changed.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from dataclasses import replace
from typing import Final

from fauna.access.acl import AclSnapshot, ApiToken, StoredAccount

SCOPES: Final = ("read", "write")
NAME_CHARACTERS_MAX: Final = 64
LIFETIME_S_MAX: Final = 366 * 86_400
ACCOUNT_TOKENS_MAX: Final = 100
_PREFIX: Final = "fdb"


def new_token() -> tuple[str, str]:
    """Return the id and the text of a new token."""
    token_id = secrets.token_hex(8)
    return token_id, f"{_PREFIX}_{token_id}_{secrets.token_urlsafe(32)}"


def verifier(account: StoredAccount, text: str) -> str:
    """Return the stored form of a token. A fast hash suffices, because the secret has 256 random bits."""
    return hashlib.sha256(f"{account.authentication_string} {text}".encode("utf-8", "replace")).hexdigest()


def valid(account: StoredAccount, now_s: float) -> list[ApiToken]:
    """Return the account's tokens that have not expired."""
    return [each for each in account.document.tokens if now_s < each.expires_s]


def with_tokens(account: StoredAccount, tokens: list[ApiToken]) -> StoredAccount:
    return replace(account, document=replace(account.document, tokens=tuple(tokens)))


class Index:
    """A lookup of tokens by id, rebuilt when the accounts change."""

    def __init__(self) -> None:
        self._acl: AclSnapshot | None = None
        self._by_id: dict[str, tuple[StoredAccount, ApiToken]] = {}

    def find(self, acl: AclSnapshot, text: str, now_s: float) -> tuple[StoredAccount, ApiToken] | None:
        """Return the account and the entry of a token, or None if it is wrong, revoked or expired."""
        if acl is not self._acl:
            self._by_id = {each.id: (account, each) for account in acl.accounts.values() for each in account.document.tokens}
            self._acl = acl
        found = self._by_id.get(text.removeprefix(f"{_PREFIX}_").partition("_")[0])
        if found is None or now_s >= found[1].expires_s or not hmac.compare_digest(found[1].verifier, verifier(found[0], text)):
            return None
        return found
