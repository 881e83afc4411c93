"""Division of the golden scripts among the configurations that repeat them.

`make test` runs every script on one shard, and about a quarter of them once more in one other configuration. `make test-long` runs every
script in all.
The choice depends on the script's name alone, so that a new script does not move the others.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from typing import Any

import pytest

_CONFIGURATIONS = ("query node", "shards", "plan cache", *["none"] * 5)


def sampled(configuration: str, names: Iterable[str]) -> list[Any]:
    """Return the names as test parameters, marked long unless `make test` runs the script in this configuration."""
    assert configuration in _CONFIGURATIONS
    return [name if _configuration_of(name) == configuration else pytest.param(name, marks=pytest.mark.long) for name in names]


def _configuration_of(name: str) -> str:
    rest, place = divmod(zlib.crc32(name.encode()), len(_CONFIGURATIONS))
    return _CONFIGURATIONS[place] if rest % 3 or name.startswith("transactions/") else "none"
