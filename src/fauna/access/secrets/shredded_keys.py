"""The list of destroyed keys, `shredded-keys.json`, in the data directory and in backups.

It holds key numbers and times, and reveals nothing about rows.  Restoring without it could make shredded data readable.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

from fauna.clock import shown
from fauna.errors import FaunaError
from fauna.nodes import immutable

FILE: Final = "shredded-keys.json"
_FORMAT: Final = 1


class DamagedList(FaunaError):
    """The error for a list that is missing, altered, or from another database."""


@immutable
class ShreddedKeys:
    """A list of destroyed keys.

    database  the database's name in the chain
    as_of_us  the time up to which the list is complete
    keys      key numbers, each with its time
    """

    database: str
    as_of_us: int
    keys: tuple[tuple[bytes, int], ...]

    def encoded(self) -> bytes:
        """Return the content of `FILE`."""
        found: dict[str, Any] = {
            "format": _FORMAT, "database": self.database, "as_of_us": self.as_of_us, "as_of": f"{shown(self.as_of_us)} UTC",
            "keys": [[number.hex(), at_us] for number, at_us in self.keys],
        }  # fmt: skip
        found["check"] = _check(found)
        return json.dumps(found, indent=1).encode()


def read(path: Path, database: str) -> ShreddedKeys:
    """Read the list from a file, or from a directory that contains one.  May raise DamagedList."""
    path = path / FILE if path.is_dir() else path
    try:
        return decoded(path.read_bytes(), database, str(path))
    except OSError as failed:
        raise DamagedList(f"cannot read '{path}': {failed.strerror}") from None


def decoded(content: bytes, database: str, path: str) -> ShreddedKeys:
    """Parse the content of the file at `path`.  May raise DamagedList."""
    try:
        found = json.loads(content)
        check = found.pop("check")
        keys = tuple([(bytes.fromhex(number), int(at_us)) for number, at_us in found["keys"]])
        read = ShreddedKeys(str(found["database"]), int(found["as_of_us"]), keys)
    except ValueError, TypeError, KeyError, AttributeError:
        raise DamagedList(f"'{path}' is not a list of destroyed keys, as fauna.shred writes to shredded-keys.json") from None
    if found.get("format") != _FORMAT or check != _check(found):
        raise DamagedList(f"'{path}' has been altered since it was written, or a newer version wrote it")
    if read.database != database:
        raise DamagedList(f"'{path}' belongs to database {read.database}, not to {database}")
    return read


def merged(lists: Iterable[ShreddedKeys]) -> ShreddedKeys | None:
    """Return the union of the lists, dated like the newest, or None if there are none."""
    found = sorted(lists, key=lambda each: each.as_of_us)
    if not found:
        return None
    keys = {number: at_us for each in reversed(found) for number, at_us in each.keys}
    return ShreddedKeys(found[-1].database, found[-1].as_of_us, tuple(sorted(keys.items(), key=lambda each: (each[1], each[0]))))


def _check(found: dict[str, Any]) -> str:
    return sha256(json.dumps(found, sort_keys=True, separators=(",", ":")).encode()).hexdigest()
