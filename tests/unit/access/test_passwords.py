"""Password storage."""

from __future__ import annotations

from fauna.access.passwords import CACHING_SHA2_PASSWORD, is_stored_password, stored_password, verify_password


def test_what_is_stored_can_be_copied_from_a_screen() -> None:
    stored = {stored_password(CACHING_SHA2_PASSWORD, "s3cret") for _ in range(20)}
    assert len(stored) == 20
    for each in stored:
        assert each.isascii() and each.isprintable() and not set(each) & set("'\"\\` ")
        assert (
            is_stored_password(CACHING_SHA2_PASSWORD, each)
            and verify_password(each, "s3cret")
            and not verify_password(each, "S3cret")
        )
