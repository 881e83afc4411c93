"""The backup manifest (`manifest.json`). It is replaced as a whole, after the files that it lists are durable."""

from __future__ import annotations

import hmac
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from functools import partial
from hashlib import sha256
from itertools import takewhile
from pathlib import Path
from typing import Any, Final, NamedTuple

from fauna.backup import run_index
from fauna.backup.container import SUFFIX
from fauna.backup.errors import BackupError, Busy, Damaged, Missing, NoBackup
from fauna.backup.run_index import IndexFile
from fauna.backup.secrets import Encryption, Key, Secret, new_key, open_key
from fauna.backup.target import MANIFEST, new_tag, reading, store_of
from fauna.clock import shown
from fauna.stores.location import Location
from fauna.stores.store import Store

FORMAT: Final = 1
NEWEST_FORMAT: Final = 2
"""The format of an archive, and of a cluster's backup with several shards."""
NAME: Final = MANIFEST
FULL: Final = "full"
BLOCKS: Final = "blocks"
KEYS: Final = "row keys"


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


@dataclass(frozen=True, slots=True)
class Stored:
    """A manifest as the store has it.

    version  that of `NAME`, or None for a new backup
    index    the files that hold the earlier runs
    """

    manifest: Manifest
    key: Key | None
    version: str | None = None
    index: Sequence[IndexFile] = ()
    format: int = FORMAT

    @property
    def files(self) -> set[str]:
        return {each.file for run in self.manifest.taken for each in run.elements} | {each.file for each in self.index}


class Sealed(NamedTuple):
    """The authenticated JSON content of a manifest of any kind."""

    content: dict[str, Any]
    encryption: Encryption | None
    key: Key | None
    version: str


# ── reading ──


def sizes_in(store: Store) -> dict[str, int]:
    with reading(store):
        return store.sizes()


def problem_of_file(sizes: Mapping[str, int], file: str, size: int) -> str:
    """Return why a listed file is unusable, as far as its size tells, or ""."""
    return f"{file} is missing" if file not in sizes else "" if sizes[file] == size else f"{file} has the wrong size"


def presence(store: Store) -> Callable[[Element], bool]:
    """Return a test of whether a listed file is in the store now."""
    sizes = sizes_in(store)
    return lambda element: sizes.get(element.file) == element.size


def encoded_manifest(store: Store) -> tuple[bytes, str]:
    """Return the manifest's bytes and version. Raise NoBackup if there is none, and BackupError if that is unknown."""
    with reading(store.shown(NAME)):
        try:
            return store.read(NAME)
        except FileNotFoundError:
            is_absent = store.directory is not None and not store.directory.exists()
            raise NoBackup(f"'{store}' " + ("does not exist" if is_absent else f"is not a backup: it has no {NAME}")) from None


def exists(location: Location) -> bool:
    try:
        encoded_manifest(store_of(location))
    except NoBackup:
        return False
    return True


def read(location: Location, secret: Secret | None) -> tuple[Manifest, Key | None]:
    """Read the manifest and derive its key.

    Raise BackupError for a missing backup, an unknown format or a wrong secret, and Damaged if the manifest was altered.
    """
    stored = load(store_of(location), secret)
    return stored.manifest, stored.key


def load(store: Store, secret: Secret | None) -> Stored:
    """Do the work of `read`, and also return what a writer needs."""
    sealed = read_sealed(store, secret)
    if "cluster" in sealed.content:
        raise BackupError(f"'{store}' is a backup of a cluster, not of a data directory")
    try:
        return parsed(store, partial(_stored, store, sealed))
    except Missing:
        if encoded_manifest(store)[1] == sealed.version:
            raise
        return load(store, secret)  # archiving has replaced an index file


def read_sealed(store: Store, secret: Secret | None) -> Sealed:
    path = store.shown(NAME)
    encoded, version = encoded_manifest(store)
    try:
        found = json.loads(encoded)
        number = found["format"]
    except ValueError, TypeError, KeyError:
        raise Damaged(f"'{path}' is damaged: it is not a valid manifest") from None
    if number not in (FORMAT, NEWEST_FORMAT):
        raise BackupError(
            f"'{path}' has format {number}, but this version supports format {NEWEST_FORMAT}; "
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
        raise type(problem)(f"'{store}': {problem}") from None
    check = found.pop("check", "")
    if not isinstance(check, str) or not hmac.compare_digest(_check(found, key), check.encode("ascii", "replace")):
        raise Damaged(f"'{path}' has been altered since it was written")
    return Sealed(found, encryption, key, version)


def parsed[T](store: Store, parse: Callable[[], T]) -> T:
    """Return `parse()`; raise Damaged if a field is missing or invalid."""
    try:
        return parse()
    except KeyError, TypeError, ValueError, AttributeError:
        raise Damaged(f"'{store.shown(NAME)}' is damaged: a field is missing or invalid") from None


def _stored(store: Store, sealed: Sealed) -> Stored:
    found = sealed.content
    index, runs = run_index.read(store, found, sealed.key)
    names = {each.name: int if each.type == "int" else str for each in fields(Element)}
    taken = []
    for each in runs:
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
    manifest = Manifest(str(found["database"]), sealed.encryption, tuple(taken))
    return Stored(manifest, sealed.key, sealed.version, index, found["format"])


# ── writing ──


def begin(database: str, secret: Secret | None) -> Stored:
    """Return the empty manifest and the key of a new backup."""
    encryption, key = (None, None) if secret is None else new_key(secret)
    return Stored(Manifest(database, encryption, ()), key)


def write(store: Store, before: Stored, manifest: Manifest, *, of_archive: bool) -> Stored:
    """Replace the manifest, as `write_sealed` does. Only archiving moves runs to index files."""
    runs, pairs = manifest.taken, zip(before.manifest.taken, manifest.taken, strict=False)
    unchanged = sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], pairs))
    index, grows = run_index.planned(before.index, unchanged, len(runs), may_grow=of_archive)
    runs = runs[sum(each.runs for each in index) :]
    if grows:
        name = f"{run_index.KIND}-{runs[-1].number}{new_tag()}{SUFFIX}"
        index.append(run_index.write(store, name, index, list(map(_encoded_run, runs[:-1])), before.key))
        runs = runs[-1:]
    found: dict[str, Any] = {
        "format": NEWEST_FORMAT if of_archive else before.format,
        "database": manifest.database,
        "encryption": manifest.encryption.to_json() if manifest.encryption is not None else None,
        **run_index.link(index),
        "taken": list(map(_encoded_run, runs)),
    }
    return Stored(manifest, before.key, write_sealed(store, found, before.key, before.version), index, found["format"])


def _encoded_run(taken: Taken) -> dict[str, Any]:
    return {
        "number": taken.number, "kind": taken.kind, "at_us": taken.at_us, "at": shown_utc(taken.at_us), "shards": taken.shards,
        "elements": [asdict(element) for element in taken.elements],
    }  # fmt: skip


def write_sealed(store: Store, found: dict[str, Any], key: Key | None, version: str | None) -> str:
    """Replace the manifest of this version durably, adding its checksum, and return the new version.

    Raise Busy if another writer has replaced it first. After an OSError it may or may not have been replaced.
    """
    found["check"] = _check(found, key).decode()
    try:
        return store.swap(NAME, json.dumps(found).encode(), version)
    except FileExistsError:
        raise Busy(f"another process has written to '{store}' during this run, so the run was not added") from None


def _check(found: dict[str, Any], key: Key | None) -> bytes:
    encoded = json.dumps(found, sort_keys=True, separators=(",", ":")).encode()
    digest = sha256(encoded).digest() if key is None else key.authenticate(encoded)
    return digest.hex().encode()
