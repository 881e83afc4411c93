"""The backup manifest (`manifest.json`). It is replaced as a whole, after the files that it lists are durable."""

from __future__ import annotations

import hmac
import json
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, fields
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

from fauna.backup.container import TEMPORARY
from fauna.backup.directory_lock import must_be_local
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.secrets import Encryption, Key, Secret, new_key, open_key
from fauna.clock import shown
from fauna.directories import sync_directory, write_private

FORMAT: Final = 1
NAME: Final = "manifest.json"
FULL: Final = "full"
BLOCKS: Final = "blocks"
KEYS: Final = "row keys"
_SIZE_MAX: Final = 1 << 30


@dataclass(frozen=True, slots=True)
class Element:
    """A file of a backup.

    kind               `FULL`: a copy of a shard's file, including its blocks; `BLOCKS`: blocks only; `KEYS`: keys of
                       encrypted values
    first, last        the heights of the first and last block; for keys, their numbers
    first_us, last_us  the times of these blocks
    previous, head     the hash before the first block, and the hash of the last
    size, sha256       the size and hash of the stored file
    content            the size in bytes before compression
    pruned_from_us, pruned_until_us   the times of the first and last block that has pruned changes; 0 if none has
    """

    file: str
    kind: str
    shard: int
    first: int
    last: int
    first_us: int
    last_us: int
    previous: str
    head: str
    size: int
    sha256: str
    content: int
    pruned_from_us: int = 0
    pruned_until_us: int = 0


@dataclass(frozen=True, slots=True)
class Taken:
    """A backup run. Every shard can be restored as of `at_us`; `shards` is their number at that time."""

    number: int
    at_us: int
    shards: int
    elements: tuple[Element, ...]

    @property
    def kind(self) -> str:
        return FULL if any(element.kind == FULL for element in self.elements) else BLOCKS


@dataclass(frozen=True, slots=True)
class Manifest:
    """A backup: the database's name in the chain, and at least one run (`taken`), oldest first."""

    database: str
    encryption: Encryption | None
    taken: tuple[Taken, ...]

    def elements(self, kind: str, shard: int) -> Iterator[Element]:
        """Yield a shard's files of one kind, oldest first."""
        for taken in self.taken:
            for element in taken.elements:
                if element.kind == kind and element.shard == shard:
                    yield element

    @property
    def shards(self) -> int:
        return self.taken[-1].shards if self.taken else 0

    @property
    def newest_us(self) -> int:
        return self.taken[-1].at_us

    @property
    def oldest_us(self) -> int:
        """Return the earliest time that can be restored.

        That is the time of the first shard's first block or, if retention has removed blocks, that of the first copy.
        """
        first = next(self.elements(FULL, 0)).first_us
        return max([first, *[each.last_us for each in self.taken[0].elements if each.kind == FULL and each.first > 1]])

    def head(self, shard: int) -> tuple[int, str]:
        """Return the height and hash of a shard's latest block in the backup; the height is 0 if there is none."""
        ends = [(element.last, element.head) for kind in (FULL, BLOCKS) for element in self.elements(kind, shard)]
        return max(ends, default=(0, ""))


def shown_utc(time_us: int) -> str:
    return f"{shown(time_us)} UTC"


# ── reading ──


def problem_of_file(directory: Path, file: str, size: int) -> str:
    """Return why a listed file is unusable, as far as its size tells, or ""."""
    try:
        return "" if (directory / file).stat().st_size == size else f"{file} has the wrong size"
    except OSError as failed:
        return f"{file}: {failed.strerror}"


def presence(directory: Path) -> Callable[[Element], bool]:
    """Return a test of whether a listed file is in the directory."""
    return lambda element: not problem_of_file(directory, element.file, element.size)


def exists(directory: Path) -> bool:
    return (directory / NAME).exists()


def read(directory: Path, secret: Secret | None) -> tuple[Manifest, Key | None]:
    """Read the manifest and derive its key.

    Raise BackupError for a missing backup, an unknown format or a wrong secret, and Damaged if the manifest was altered.
    """
    found, encryption, key = read_sealed(directory, secret)
    if "cluster" in found:
        raise BackupError(f"'{directory}' is a backup of a cluster, not of a data directory")
    return parsed(directory, lambda: _parsed(found, encryption)), key


def read_sealed(
    directory: Path, secret: Secret | None, newest: int = FORMAT
) -> tuple[dict[str, Any], Encryption | None, Key | None]:
    """Read and authenticate a manifest of any kind, and return its JSON content, encryption and key."""
    must_be_local(directory)
    path = directory / NAME
    try:
        if path.stat().st_size > _SIZE_MAX:
            raise Damaged(f"'{path}' has more than {_SIZE_MAX:,} bytes")
        encoded = path.read_bytes()
    except FileNotFoundError, NotADirectoryError:
        what = "does not exist" if not directory.exists() else f"is not a backup: it has no {NAME}"
        raise BackupError(f"'{directory}' {what}") from None
    except OSError as failed:
        raise BackupError(f"cannot read '{path}': {failed.strerror}") from None
    try:
        found = json.loads(encoded)
        number = found["format"]
    except ValueError, TypeError, KeyError:
        raise Damaged(f"'{path}' is damaged: it is not a valid manifest") from None
    if number not in (FORMAT, newest):
        raise BackupError(
            f"'{path}' has format {number}, but this version supports format {newest}; "
            "use the version of FaunaDB that wrote the backup"
        )
    key: Key | None = None
    encryption: Encryption | None = None
    try:
        if found.get("encryption") is not None:
            encryption = Encryption.of_json(found["encryption"])
            key = open_key(encryption, secret)
        elif secret is not None:
            raise BackupError(
                f"the backup is not encrypted, but a {secret.kind} was given; if you trust the backup, run the command without "
                "any passphrase or key, including the data directory's (FAUNADB_ENCRYPT_KEY_FILE)"
            )
    except BackupError as problem:
        raise type(problem)(f"'{directory}': {problem}") from None
    check = found.pop("check", "")
    if not isinstance(check, str) or not hmac.compare_digest(_check(found, key), check.encode("ascii", "replace")):
        raise Damaged(f"'{path}' has been altered since it was written")
    return found, encryption, key


def parsed[T](directory: Path, parse: Callable[[], T]) -> T:
    """Return `parse()`; raise Damaged if a field is missing or invalid."""
    try:
        return parse()
    except KeyError, TypeError, ValueError, AttributeError:
        raise Damaged(f"'{directory / NAME}' is damaged: a field is missing or invalid") from None


def _parsed(found: dict[str, Any], encryption: Encryption | None) -> Manifest:
    names = {each.name: int if each.type == "int" else str for each in fields(Element)}
    taken = []
    for each in found["taken"]:
        elements = []
        for element in each["elements"]:
            values: dict[str, Any] = {name: kind(element[name]) for name, kind in names.items() if name in element}
            elements.append(Element(**values))
            name = Path(values["file"])
            if name.is_absolute() or ".." in name.parts:
                raise ValueError
        taken.append(Taken(int(each["number"]), int(each["at_us"]), int(each["shards"]), tuple(elements)))
    if not taken:
        raise ValueError
    return Manifest(str(found["database"]), encryption, tuple(taken))


# ── writing ──


def begin(database: str, secret: Secret | None) -> tuple[Manifest, Key | None]:
    """Return the empty manifest and the key of a new backup."""
    if secret is None:
        return Manifest(database, None, ()), None
    encryption, key = new_key(secret)
    return Manifest(database, encryption, ()), key


def write(directory: Path, manifest: Manifest, key: Key | None) -> None:
    """Replace the manifest durably."""
    found: dict[str, Any] = {
        "format": FORMAT,
        "database": manifest.database,
        "encryption": manifest.encryption.to_json() if manifest.encryption is not None else None,
        "taken": [
            {
                "number": taken.number, "kind": taken.kind, "at_us": taken.at_us, "at": shown_utc(taken.at_us),
                "shards": taken.shards, "elements": [asdict(element) for element in taken.elements],
            }
            for taken in manifest.taken
        ],
    }  # fmt: skip
    write_sealed(directory, found, key)


def write_sealed(directory: Path, found: dict[str, Any], key: Key | None) -> None:
    """Replace the manifest durably, adding its checksum."""
    found["check"] = _check(found, key).decode()
    write_private(directory / NAME, json.dumps(found, indent=1).encode(), TEMPORARY)
    sync_directory(directory)


def _check(found: dict[str, Any], key: Key | None) -> bytes:
    encoded = json.dumps(found, sort_keys=True, separators=(",", ":")).encode()
    digest = sha256(encoded).digest() if key is None else key.authenticate(encoded)
    return digest.hex().encode()
