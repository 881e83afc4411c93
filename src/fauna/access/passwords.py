"""Password hashes: the stored forms of `caching_sha2_password` and `mysql_native_password`."""

from __future__ import annotations

import hashlib
import secrets
from typing import Final

CACHING_SHA2_PASSWORD: Final = "caching_sha2_password"
MYSQL_NATIVE_PASSWORD: Final = "mysql_native_password"
PLUGINS: Final = (CACHING_SHA2_PASSWORD, MYSQL_NATIVE_PASSWORD)
NO_PASSWORD_MATCHES: Final = "invalid"
"""MariaDB's stored value for an account that no password matches."""
NONCE_BYTES: Final = 20
_SALT_BYTES: Final = 20
_ROUNDS: Final = 5000
PASSWORD_BYTES_MAX: Final = 256  # caching_sha2_password's own limit (MAX_PLAINTEXT_LENGTH)
HASHED_BYTES_MAX: Final = 4096  # the time and memory of SHA256-crypt grow with the square of the length
_AS_NONCE: Final = bytes(byte & 0x7F if byte & 0x7F not in (0, 0x24) else 0x41 for byte in range(256))


def new_nonce(size: int = NONCE_BYTES) -> bytes:
    """Return random bytes that are neither NUL nor '$'."""
    return secrets.token_bytes(size).translate(_AS_NONCE)


def stored_password(plugin: str, password: str) -> str:
    """Return the `authentication_string` for this password; '' for an empty password."""
    if not password:
        return ""
    if plugin == MYSQL_NATIVE_PASSWORD:
        return stored_native(password)
    return stored_caching_sha2(password)


def decoy_password(plugin: str) -> str:
    """Return an `authentication_string` that no known password matches, and that takes the usual time to check."""
    if plugin == MYSQL_NATIVE_PASSWORD:
        return "*" + secrets.token_hex(20).upper()
    return "$A$005$" + _new_salt().decode() + _crypt_base64(secrets.token_bytes(32))


def stored_native(password: str) -> str:
    """Return `*` and 40 hex digits of SHA1(SHA1(password)), as PASSWORD() does."""
    return "*" + hashlib.sha1(hashlib.sha1(password.encode()).digest()).hexdigest().upper()


def stored_caching_sha2(password: str, salt: bytes | None = None) -> str:
    """Return MySQL's stored form: `$A$005$`, 20 bytes of salt, and 43 characters of SHA256-crypt with 5,000 rounds."""
    salt = salt or _new_salt()
    return "$A$005$" + salt.decode("latin-1") + sha256_crypt(password.encode(), salt, _ROUNDS)


def _new_salt() -> bytes:
    """Return 120 random bits as letters and digits, so that the output of SHOW CREATE USER can be copied."""
    return "".join(secrets.choice(_CRYPT_ALPHABET) for _ in range(_SALT_BYTES)).encode()


def is_stored_password(plugin: str, text: str) -> bool:
    """Return whether `text` has the stored form of `plugin` (IDENTIFIED WITH … AS '…')."""
    if plugin == MYSQL_NATIVE_PASSWORD:
        return len(text) == 41 and text[0] == "*" and all(digit in "0123456789abcdefABCDEF" for digit in text[1:])
    return _parse_caching_sha2(text) is not None


def verify_password(stored: str, password: str) -> bool:
    """Return whether `password` matches the hash `stored`, which may be of either plugin."""
    import hmac

    if not stored or not password:
        return not stored and not password
    if stored.startswith("*"):
        return hmac.compare_digest(stored_native(password).encode(), stored.upper().encode("utf-8", "replace"))
    parsed = _parse_caching_sha2(stored)
    if parsed is None or len(password.encode()) > HASHED_BYTES_MAX:
        return False
    rounds, salt, digest = parsed
    return hmac.compare_digest(sha256_crypt(password.encode(), salt, rounds).encode(), digest.encode("utf-8", "replace"))


def _parse_caching_sha2(text: str) -> tuple[int, bytes, str] | None:
    """Return the rounds, salt and digest of `$A$005$…`; the three digits are hexadecimal thousands of rounds."""
    if len(text) != 7 + _SALT_BYTES + 43 or not text.startswith("$A$") or text[6] != "$":
        return None
    try:
        return int(text[3:6], 16) * 1000, text[7:27].encode("latin-1"), text[27:]
    except ValueError, UnicodeEncodeError:
        return None


_CRYPT_ALPHABET: Final = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

# The order in which SHA-crypt prints the digest's bytes, three at a time.
_CRYPT_ORDER: Final = (
    (0, 10, 20), (21, 1, 11), (12, 22, 2), (3, 13, 23), (24, 4, 14), (15, 25, 5), (6, 16, 26), (27, 7, 17), (18, 28, 8),
    (9, 19, 29),
)  # fmt: skip


def sha256_crypt(password: bytes, salt: bytes, rounds: int) -> str:
    """Compute the digest part of SHA256-crypt (U. Drepper, "Unix crypt using SHA-256 and SHA-512"), with its step numbers.

    It is implemented here because MySQL uses 20 bytes of salt, which libraries truncate to the specified 16.
    """
    sha256 = hashlib.sha256
    length = len(password)
    b = sha256(password + salt + password).digest()  # steps 4-8
    a = sha256(password + salt + (b * (length // 32 + 1))[:length])  # steps 1-3, 9, 10
    bits = length
    while bits:  # step 11
        a.update(b if bits & 1 else password)
        bits >>= 1
    digest = a.digest()  # step 12
    p = (sha256(password * length).digest() * (length // 32 + 1))[:length]  # steps 13-16
    s = (sha256(salt * (16 + digest[0])).digest() * (len(salt) // 32 + 1))[: len(salt)]  # steps 17-20
    # Step 21 adds p, s and p around the last digest depending on the round modulo 2, 3 and 7: 42 cases, made once.
    around = []
    for i in range(42):
        middle = (s if i % 3 else b"") + (p if i % 7 else b"")
        around.append((p + middle, b"") if i & 1 else (b"", middle + p))
    for i in range(rounds):
        before, after = around[i % 42]
        digest = sha256(before + digest + after).digest()
    return _crypt_base64(digest)


def _crypt_base64(digest: bytes) -> str:
    """Encode the digest in SHA-crypt's own order and alphabet (step 22)."""
    characters: list[str] = []
    groups = [(digest[a] << 16 | digest[b] << 8 | digest[c], 4) for a, b, c in _CRYPT_ORDER]
    for value, count in [*groups, (digest[31] << 8 | digest[30], 3)]:
        for _ in range(count):
            characters.append(_CRYPT_ALPHABET[value & 63])
            value >>= 6
    return "".join(characters)
