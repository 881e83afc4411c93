"""The system variables that change what a function returns.  They are part of a plan's scope, so a plan holds them as
constants, and an expression in a table's definition always has their defaults."""

from __future__ import annotations

from typing import Final

from fauna.nodes import immutable


@immutable
class FunctionSettings:
    """lc_time_names, default_regex_flags and default_week_format."""

    locale: str = "en_US"
    regex_flags: str = ""
    week_format: int = 0


DEFAULT_SETTINGS = FunctionSettings()
FIXED_IN_POLICIES: Final[dict[str, str | int]] = {
    "lc_time_names": DEFAULT_SETTINGS.locale,
    "default_regex_flags": DEFAULT_SETTINGS.regex_flags,
    "default_week_format": DEFAULT_SETTINGS.week_format,
    "div_precision_increment": 4,
    "block_encryption_mode": "aes-128-ecb",
}
"""The values that a row policy sees, so that a reader cannot change its verdict with SET."""
