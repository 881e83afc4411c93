"""The system variables that change what a function returns.  They are part of a plan's scope, so a plan holds them as
constants, and an expression in a table's definition always has their defaults."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class FunctionSettings:
    """lc_time_names, default_regex_flags and default_week_format."""

    locale: str = "en_US"
    regex_flags: str = ""
    week_format: int = 0


DEFAULT_SETTINGS = FunctionSettings()
