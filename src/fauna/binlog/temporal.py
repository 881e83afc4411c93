"""MySQL's packed dates and times, which are bit fields."""

from __future__ import annotations


def datetime_text(packed: int) -> str:
    """Return the text of a DATETIME without its fraction."""
    year, month = divmod(packed >> 22 & 0x1FFFF, 13)
    return f"{year:04d}-{month:02d}-{packed >> 17 & 31:02d} {packed >> 12 & 31:02d}:{packed >> 6 & 63:02d}:{packed & 63:02d}"


def time_us(packed: int, fraction_bits: int, unit_us: int) -> int:
    """Return the microseconds of a signed TIME whose lowest bits count units of `unit_us`."""
    whole, fraction = divmod(abs(packed), 1 << fraction_bits)
    size = ((whole >> 12 & 0x3FF) * 3600 + (whole >> 6 & 63) * 60 + (whole & 63)) * 1_000_000 + fraction * unit_us
    return -size if packed < 0 else size
