"""JSON as rows: objects or arrays, one on each line or all in an array, which may be a member of an enclosing object."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

from fauna.importing.files import numbers
from fauna.importing.files.cells import Cells, Document, JsonString, Malformed, Notices, Number, Text
from fauna.importing.files.text_file import TextFile
from fauna.link.exceptions import InterfaceError

ARRAY_CHARS_MAX: Final = 1 << 28
NAMES_MAX: Final = 4096
WHOLE: Final = "."
"""The --rows path that imports the file's only object as a single row."""
_DEPTH_MAX: Final = 31  # of values in a JSON column
_WRAPPERS_MAX: Final = 3
_BEGINNING: Final = re.compile(r'\{\s*(?:["}]|$)|\[\s*(?:[\[{"]|$)')
_COMMENT: Final = ("#", "//", "`" * 3)  # with the fence that Markdown has around a block
_SPACE: Final = re.compile(r"\s*")


class NoRows(InterfaceError):
    """A JSON file without rows, which names no columns either.  `left_out` lists its other members."""

    def __init__(self, message: str, left_out: list[str]) -> None:
        super().__init__(0, message)
        self.left_out = left_out


class _Raw(str):
    """A number as it was written."""

    __slots__ = ()


class _Object(dict[str, Any]):
    """An object with a repeated name, of which the last value counts."""

    repeated = ""


def _object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) == len(pairs):
        return found
    marked, names = _Object(found), sorted(name for name, _ in pairs)
    marked.repeated = next(name for name, following in zip(names, names[1:], strict=False) if name == following)
    return marked


_DECODER: Final = json.JSONDecoder(parse_float=_Raw, parse_int=_Raw, parse_constant=_Raw, object_pairs_hook=_object)


def _endings(file: TextFile) -> set[str]:
    return set(file.name.lower().rsplit("/", 1)[-1].split(".")[1:])


def _content(file: TextFile) -> Iterator[tuple[int, str]]:
    return ((number, line) for number, line in enumerate(file.lines(), 1) if line.strip() and not line.startswith(_COMMENT))


def is_json(file: TextFile) -> bool:
    first = next(_content(file), (0, ""))[1].strip()
    named = bool(_endings(file) & {"json", "jsonl", "ndjson"})
    return _BEGINNING.match(first) is not None or first == "[]" or first[:1] in ("[", "{", "") and named


class Records:
    """The rows of a JSON file.

    path      the member of the file's only object that holds the rows, with dots between nested names
    arrays    the rows are arrays instead of objects
    left_out  what the file has beside the rows"""

    def __init__(self, file: TextFile, path: str | None) -> None:
        self._file = file
        self._loaded: list[Any] | None = None
        self.path = path
        self.left_out: list[str] = []
        head = [_loaded(line) for _, line in islice(_content(file), 2)]
        one_per_line = len(head) == 2 and (not isinstance(head[0], ValueError) or isinstance(head[1], dict) and not self._opens())
        if not one_per_line:
            documents = _documents(file)
            if path not in (None, WHOLE) and not (len(documents) == 1 and isinstance(documents[0], dict)):
                raise InterfaceError(0, f"{file.name}: --rows applies only to a file with a single JSON object; omit it")
            self._loaded = self._rows_in(documents[0]) if len(documents) == 1 else documents
        elif path not in (None, WHOLE):
            raise InterfaceError(
                0, f"{file.name}: --rows applies only to a file with a single JSON object, but this file has one row per line"
            )
        self.arrays = isinstance(next((each for _, each in self._values(Notices())), None), list)

    def _opens(self) -> bool:
        return next(_content(self._file))[1].strip().startswith("[") or next(_content(self._file))[1].rstrip().endswith("[")

    def _rows_in(self, document: Any) -> list[Any]:
        if isinstance(document, list):
            nested = any(isinstance(each, dict | list) for each in document)
            return document if nested else [{"value": each} for each in document]
        if (
            not isinstance(document, dict)
            or self.path == WHOLE
            or self.path is None
            and _endings(self._file) & {"jsonl", "ndjson"}
        ):
            return [document]
        members: dict[str, Any] = {}
        for member, value in _members(document, ""):
            while member in members:  # a name with a dot can spell the path of a nested member
                member += "_2"
            members[member] = value
        self.path = self.path or self._only_table(document, members)
        if self.path is None:
            return [document]
        if not isinstance(members.get(self.path), list):
            arrays = ", ".join(path for path, value in members.items() if isinstance(value, list)) or "none"
            raise InterfaceError(0, f"{self._file.name}: --rows {self.path}: no such array; the arrays are {arrays}")
        others = [path for path in members if path != self.path and not _is_expanded(path, members[path])]
        if others:
            shown = ", ".join(others[:10]) + " …" * (len(others) > 10)
            self.left_out.append(f"the members other than {self.path}: {shown}; --rows . imports the whole object")
        self.left_out += [
            f"all but the last value of the duplicate member {each.repeated!r}"
            for each in (document, *members.values())
            if isinstance(each, _Object)
        ]
        return self._rows_in(members[self.path])

    def _only_table(self, document: dict[str, Any], members: dict[str, Any]) -> str | None:
        """Return the path of the only array of objects, or None for an object that is a row itself."""
        tables = [
            path for path, value in members.items() if isinstance(value, list) and value and isinstance(value[0], dict | list)
        ]
        if len(tables) == 1 and isinstance(members[tables[0]][0], dict):
            return tables[0]
        if tables:
            options = " or ".join(f"--rows {path}" for path in tables[:5])
            options += " (without column names; pandas keeps them with orient='records')" * ("columns" in members)
            raise InterfaceError(
                0, f"{self._file.name}: cannot tell which member holds the rows: {options}; --rows . imports one row"
            )
        if document and all(isinstance(value, dict | list) for value in document.values()):
            raise InterfaceError(
                0, f"{self._file.name}: the file is a single object with no array of rows. Write one object per row "
                "(pandas: orient='records'); --rows . imports it as one row"
            )  # fmt: skip
        return None

    def _values(self, notices: Notices) -> Iterator[tuple[int, Any]]:
        """Yield what is on each line, or in the array: then numbered by its place."""
        for number, line in enumerate(self._file.lines(), 1):
            if line.startswith(_COMMENT):
                notices.add("comment lines are left out", number, line.strip())
            elif self._loaded is None and line.strip():
                yield number, _loaded(line)
        yield from enumerate(self._loaded or (), 1)

    def names(self) -> dict[str, int]:
        """Return the names that the objects have, in order of appearance, with their places."""
        found: dict[str, int] = {}
        for _, each in self._values(Notices()):
            if isinstance(each, dict):
                for name in each:
                    found.setdefault(name, len(found))
            if len(found) > NAMES_MAX:
                raise InterfaceError(0, f"{self._file.name}: its objects have more than {NAMES_MAX:,} distinct member names")
        if not found:
            message = f"{self._file.name}: the file contains no objects with members"
            raise NoRows(message, self.left_out) if self._loaded == [] else InterfaceError(0, message)
        if not _is_unicode("".join(found)):
            raise InterfaceError(
                0, f"{self._file.name}: a member name contains half of a surrogate pair, which is not valid Unicode"
            )
        return found

    def rows(self, places: dict[str, int] | None, notices: Notices) -> Iterator[tuple[int, Cells | Malformed]]:
        """Yield the numbered rows.  `places` comes from `names`, or is None if the rows are arrays."""
        for number, each in self._values(notices):
            try:
                yield number, _cells(each, places, number, notices)
            except (ValueError, RecursionError) as problem:
                yield number, Malformed(_reason(problem))


def _cells(row: Any, places: dict[str, int] | None, number: int, notices: Notices) -> Cells:
    if isinstance(row, ValueError):
        raise row
    if places is None:
        if not isinstance(row, list):
            raise ValueError("expected a JSON array, […]")
        return [_cell(value, number, notices) for value in row]
    if not isinstance(row, dict):
        raise ValueError("expected a JSON object, {…}")
    _notice_repeated(row, number, notices)
    cells: Cells = [None] * len(places)
    for name, value in row.items():
        cells[places[name]] = _cell(value, number, notices)
    return cells


def _notice_repeated(value: dict[str, Any], number: int, notices: Notices) -> None:
    if isinstance(value, _Object):
        notices.add("an object has a duplicate member name; the last value is used", number, value.repeated)


def _is_expanded(path: str, value: Any) -> bool:
    """Tell whether `_members` also yields the members of this value."""
    return isinstance(value, dict) and bool(value) and path.count(".") < _WRAPPERS_MAX


def _members(value: dict[str, Any], prefix: str) -> Iterator[tuple[str, Any]]:
    for name, each in value.items():
        yield prefix + name, each
        if _is_expanded(prefix + name, each):
            yield from _members(each, f"{prefix}{name}.")


def _documents(file: TextFile) -> list[Any]:
    """Parse the whole file, which may have several values one after another, as jq writes them."""
    parts: list[str] = []
    size = 0
    for line in file.lines():
        parts.append("\n" if line.startswith(_COMMENT) else line)
        size += len(line)
        if size > ARRAY_CHARS_MAX:
            raise InterfaceError(
                0,
                f"{file.name}: the JSON array is larger than {ARRAY_CHARS_MAX >> 20} MiB; convert it to one object "
                "per line with jq -c '.[]'",
            )
    text, found, at = "".join(parts), [], 0
    while (space := _SPACE.match(text, at)) and space.end() < len(text):
        try:
            value, at = _DECODER.raw_decode(text, space.end())
        except (ValueError, RecursionError) as problem:
            raise InterfaceError(0, f"{file.name}: invalid JSON: {_reason(problem)}") from None
        found.append(value)
    return found


def _loaded(text: str) -> Any:
    """Return the value, or the error."""
    try:
        return _DECODER.decode(text)
    except (ValueError, RecursionError) as problem:
        return ValueError(f"invalid JSON: {_reason(problem)}")


def _cell(value: Any, number: int, notices: Notices) -> str | None:
    if value is None:
        return None
    if isinstance(value, _Raw):
        if value == "NaN":  # Python writes it for a missing value of any type
            notices.add("NaN is read as NULL", number, value)
            return None
        return Number(value) if numbers.FORMS.fullmatch(value) else str(value)  # Infinity is no JSON number
    if isinstance(value, bool):
        return "true" if value else "false"
    found: str
    if isinstance(value, str):
        found = JsonString(value)
    else:
        writer = _Writer(number, notices)
        text = writer.text(value, 1)
        found = Document(text) if writer.valid else Text(text)
        if not writer.valid:
            notices.add(f"JSON with NaN, Infinity or over {_DEPTH_MAX} levels is read as text", number, text)
    if not _is_unicode(found):
        raise ValueError("a string contains half of a surrogate pair, which is not valid Unicode")
    return found


def _is_unicode(text: str) -> bool:
    return text.isascii() or re.search(r"[\ud800-\udfff]", text) is None


class _Writer:
    """A serializer for nested values that keeps numbers as written; `valid` says whether a JSON column accepts the result."""

    def __init__(self, number: int, notices: Notices) -> None:
        self._number = number
        self._notices = notices
        self.valid = True

    def text(self, value: Any, depth: int) -> str:
        if isinstance(value, _Raw):
            self.valid = self.valid and value[-1].isdigit()
            return value
        if not isinstance(value, dict | list):
            return json.dumps(value, ensure_ascii=False)
        self.valid = self.valid and depth <= _DEPTH_MAX
        if isinstance(value, list):
            return f"[{', '.join([self.text(each, depth + 1) for each in value])}]"
        _notice_repeated(value, self._number, self._notices)
        members = [f"{self.text(name, depth)}: {self.text(each, depth + 1)}" for name, each in value.items()]
        return f"{{{', '.join(members)}}}"


def _reason(problem: Exception) -> str:
    return "arrays or objects are nested too deeply" if isinstance(problem, RecursionError) else str(problem)
