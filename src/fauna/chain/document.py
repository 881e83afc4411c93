"""Strict parsing of checkpoints and proofs as JSON documents, so that each has exactly one meaning or a clear error.

A document is an object with `type` and `version`. Numbers are JSON numbers; hashes and bytes are lower-case hexadecimal. An
unknown, missing, duplicate or mistyped field is an error, because data that no signature or hash covers must not be trusted.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from fauna.chain.merkle import HASH_BYTES, PATH_MAX
from fauna.errors import FaunaError

DOCUMENT_MAX: Final = 1 << 30
"""The maximum length of a document in characters. A proof holds one whole change, at two digits per byte."""
NUMBER_MAX: Final = (1 << 63) - 1

Given = Mapping[str, Any] | str | Path


class ProofError(FaunaError):
    """A failed verification.

    message  the mismatch, and what was expected
    hint     what to do, or ""
    """

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message if not hint else f"{message} ({hint})")
        self.message = message
        self.hint = hint


class Fields:
    """A reader that consumes each field of a JSON object once. `done` rejects leftovers; `what` is the prefix of errors."""

    def __init__(self, what: str, found: Any) -> None:
        if not isinstance(found, Mapping):
            raise ProofError(f"{what} must be a JSON object, not {_kind(found)}")
        self.what = what
        self._left = dict(found)

    def take(self, name: str) -> Any:
        try:
            return self._left.pop(name)
        except KeyError:
            raise ProofError(f"{self.what} has no field {name!r}") from None

    def number(self, name: str) -> int:
        """Take an integer from 0 to 2^63 - 1."""
        found = self.take(name)
        if not isinstance(found, int) or isinstance(found, bool) or not 0 <= found <= NUMBER_MAX:
            raise ProofError(f"{self.what}: {name!r} must be a whole number from 0 to {NUMBER_MAX}, not {_shown(found)}")
        return found

    def text(self, name: str) -> str:
        found = self.take(name)
        if not isinstance(found, str):
            raise ProofError(f"{self.what}: {name!r} must be a string, not {_kind(found)}")
        return found

    def hexadecimal(self, name: str, size: int | None = None) -> bytes:
        """Take a hexadecimal field, of exactly `size` bytes if that is given."""
        return from_hex(f"{self.what}: {name!r}", self.take(name), size)

    def items(self, name: str, count_max: int) -> Sequence[Any]:
        found = self.take(name)
        if not isinstance(found, list) or len(found) > count_max:
            raise ProofError(f"{self.what}: {name!r} must be a list of at most {count_max} entries")
        return found

    def path(self, name: str) -> tuple[bytes, ...]:
        """Take a Merkle path, which is a list of hashes."""
        return tuple([from_hex(f"{self.what}: {name!r}", each, HASH_BYTES) for each in self.items(name, PATH_MAX)])

    def kind(self, kind: str, *versions: int) -> int:
        """Take `type` and `version`, refuse a document of another type or version, and return the version."""
        found = self.text("type")
        if found != kind:
            raise ProofError(f"expected {self.what}, got a document of type {found!r}", f"the document's type must be {kind!r}")
        number = self.number("version")
        if number not in versions:
            expected = " or ".join(map(str, versions))
            raise ProofError(f"{self.what} has unsupported format version {number} (expected {expected})", "upgrade FaunaDB")
        return number

    def done(self) -> None:
        if self._left:
            raise ProofError(
                f"{self.what} has an unknown field {next(iter(self._left))!r}", "the field is not covered by a signature or hash"
            )


def from_hex(what: str, found: Any, size: int | None = None) -> bytes:
    """Decode lower-case hexadecimal digits."""
    expected = f"{size * 2} hexadecimal digits" if size is not None else "hexadecimal digits, two for each byte"
    try:
        data = bytes.fromhex(found)
    except TypeError, ValueError:
        raise ProofError(f"{what} must be {expected}, not {_shown(found)}") from None
    if (size is not None and len(data) != size) or data.hex() != found:
        raise ProofError(f"{what} must be {expected} in lower case, not {_shown(found)}")
    return data


def read_document(what: str, given: Given, size_max: int = DOCUMENT_MAX) -> Any:
    """Return the JSON value of a document given as a dict, as text that begins with '{', or as the name of a file."""
    if isinstance(given, Mapping):
        return given
    if isinstance(given, str) and given.lstrip()[:1] == "{":
        text = given
    elif isinstance(given, (str, Path)):
        text = _read_file(what, given, size_max)
    else:
        raise ProofError(f"{what} must be a dict, JSON text or the name of a file, not {_kind(given)}")
    if len(text) > size_max:
        raise ProofError(f"{what} is too long: {len(text)} characters, but the limit is {size_max}")
    try:
        return json.loads(text, object_pairs_hook=_object, parse_constant=_no_constant)
    except (ValueError, RecursionError) as problem:
        raise ProofError(f"{what} is not valid JSON: {problem}") from None


def write_document(fields: Mapping[str, Any]) -> str:
    """Return the fields as one line of JSON."""
    return json.dumps(fields, ensure_ascii=True, separators=(", ", ": "))


def _read_file(what: str, path: str | Path, size_max: int) -> str:
    try:
        with open(path, "rb") as file:
            data = file.read(size_max + 1)
        return data.decode("utf-8")
    except UnicodeDecodeError:
        raise ProofError(f"{what}: file '{os.fspath(path)}' is not UTF-8 text") from None
    except (OSError, ValueError) as problem:
        reason = problem.strerror if isinstance(problem, OSError) else problem
        raise ProofError(
            f"{what}: cannot read file '{str(path)[:200]}': {reason}",
            "check the file's name; JSON text must begin with '{'",
        ) from None


def _object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) != len(pairs):
        raise ValueError("duplicate field name")
    return found


def _no_constant(name: str) -> Any:
    raise ValueError(f"{name} is not a JSON number")


def _kind(found: Any) -> str:
    names = {dict: "an object", list: "a list", str: "a string", int: "a number", float: "a number", bool: "true or false"}
    return "null" if found is None else names.get(type(found), type(found).__name__)


def _shown(found: Any) -> str:
    text = repr(found)
    return text if len(text) <= 80 else text[:77] + "..."
