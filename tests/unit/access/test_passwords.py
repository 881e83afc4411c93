"""Passwords."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path

import pytest

from fauna.access import password_cache
from fauna.access.password_cache import Digests, PasswordCache
from fauna.access.passwords import CACHING_SHA2_PASSWORD, is_stored_password, stored_password, verify_password

# The digests of passwords that were seen, in memory and in their sealed file.
SECRET = b"s" * 32


@dataclass
class Account:
    user: str
    host: str = "%"
    authentication_string: str = "hash"

    @property
    def passwords(self) -> tuple[str, ...]:
        return (self.authentication_string,)


def test_only_the_present_password_is_known(tmp_path: Path) -> None:
    known = PasswordCache(tmp_path / "known", lambda: SECRET)
    known.remember(Account("ann"), "secret")
    assert known.of(Account("ann")) == Digests.of("secret")
    assert known.of(Account("ann", authentication_string="changed")) is None
    assert known.of(Account("ann", host="localhost")) is None
    known.remember(Account("ann", authentication_string="changed"), "other")
    assert len(known) == 1


def test_the_file_outlives_the_process_and_tells_nothing(tmp_path: Path) -> None:
    file = tmp_path / "known"
    PasswordCache(file, lambda: SECRET).remember(Account("ann"), "secret")
    assert file.stat().st_mode & 0o777 == 0o600
    data = file.read_bytes()
    sha1 = hashlib.sha1(hashlib.sha1(b"secret").digest())
    assert b"ann" not in data and sha1.digest() not in data and sha1.hexdigest().encode() not in data
    assert PasswordCache(file, lambda: SECRET).of(Account("ann")) == Digests.of("secret")
    assert PasswordCache(file, lambda: b"t" * 32).of(Account("ann")) is None


@pytest.mark.parametrize("damage", [b"", b"short", b"x" * 200])
def test_a_damaged_file_is_rewritten(tmp_path: Path, damage: bytes) -> None:
    file = tmp_path / "known"
    file.write_bytes(damage)
    known = PasswordCache(file, lambda: SECRET)
    assert known.of(Account("ann")) is None
    known.remember(Account("ann"), "secret")
    assert PasswordCache(file, lambda: SECRET).of(Account("ann")) == Digests.of("secret")


def test_a_disk_that_takes_nothing_keeps_nobody_out(tmp_path: Path) -> None:
    known = PasswordCache(tmp_path / "missing" / "known", lambda: SECRET)
    known.remember(Account("ann"), "secret")
    assert known.of(Account("ann")) == Digests.of("secret")


def test_it_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(password_cache, "ACCOUNTS_MAX", 4)
    known = PasswordCache()
    for number in range(10):
        known.remember(Account(str(number)), "x")
    assert len(known) == 4
    assert known.of(Account("9")) is not None


def test_what_is_stored_can_be_copied_from_a_screen() -> None:
    """Password storage."""
    stored = {stored_password(CACHING_SHA2_PASSWORD, "s3cret") for _ in range(20)}
    assert len(stored) == 20
    for each in stored:
        assert each.isascii() and each.isprintable() and not set(each) & set("'\"\\` ")
        assert (
            is_stored_password(CACHING_SHA2_PASSWORD, each)
            and verify_password(each, "s3cret")
            and not verify_password(each, "S3cret")
        )
