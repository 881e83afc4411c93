"""JSON as text, the way MariaDB keeps it: numbers stay as written, members keep their order, escapes are not undone.

A parsed value is None, True, False, `Num` (a number's own text), str (`Raw` when its text holds escapes), list, or `Obj`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from decimal import Decimal, InvalidOperation
from functools import lru_cache
from typing import Any, Final, NamedTuple

from fauna.long_strings import PIECE, by_pieces, pieces_of, run_end
from fauna.sql.convert.modes import report
from fauna.sql.functions.json_validity import is_plainly_json, nests_below
from fauna.sql.functions.limits import fits

DEPTH_MAX: Final = 32
JSON_COST: Final = 4  # work for each byte of a document, relative to other functions: see `shard.work_meter`


class Num(str):
    """A number, as it was written."""

    __slots__ = ()


class Raw(str):
    """A string whose JSON text (`raw`, without the quotes) is not the string itself."""

    __slots__ = ("raw",)
    raw: str


class Verbatim(str):
    """JSON text that is inserted unchanged."""

    __slots__ = ()


class Obj(list[tuple[str, Any]]):
    """A JSON object: its (key, value) pairs in order, including duplicate keys."""

    __slots__ = ("span",)
    span: tuple[int, int]

    def find(self, key: str) -> int:
        for index, (name, _) in enumerate(self):
            if name == key:
                return index
        return -1

    def places(self) -> dict[str, int]:
        """Return what `find` gives for each key."""
        return {self[index][0]: index for index in reversed(range(len(self)))}


class Arr(list[Any]):
    """A JSON array with its position in the source text, from `_Parser`."""

    __slots__ = ("span",)
    span: tuple[int, int]


class JsonError(Exception):
    """A JSON error.  `condition` is a key of errors.CONDITIONS; `position` counts from 1, and is 0 at the end of the text."""

    def __init__(self, condition: str, position: int = 0) -> None:
        super().__init__(condition)
        self.condition = condition
        self.position = position


def _refuse(_text: str) -> Any:
    raise ValueError


_FAST: Final = json.JSONDecoder(parse_int=Num, parse_float=Num, parse_constant=_refuse, object_pairs_hook=Obj)
# The decoder's C holds the interpreter lock; while it calls Python functions, other threads get a turn.
_YIELDING: Final = json.JSONDecoder(
    parse_int=lambda text: Num(text), parse_float=lambda text: Num(text), parse_constant=_refuse,  # noqa: PLW0108
    object_pairs_hook=lambda pairs: Obj(pairs),  # noqa: PLW0108
)  # fmt: skip
_HUGE: Final = 256 * 1024
_VALUES_MAX: Final = 1 << 21  # strings, for which the decoder calls no Python function; an array costs as much as three

_LONG: Final = 1024  # characters from which on it pays to ask SQLite first


def is_json(text: str) -> bool:
    """Return whether `parse` accepts the text."""

    if len(text) > _LONG and is_plainly_json(text) and nests_below(text, DEPTH_MAX):
        return True
    try:
        parse(text)
    except JsonError:
        return False
    return True


def _has_many_strings(text: str) -> bool:
    """Tell whether so many strings or arrays may follow each other that the decoder would run long without a pause."""
    return text.count('"') // 2 + 3 * text.count("[") > _VALUES_MAX


def parse(text: str) -> Any:
    """Parse a JSON text; raise JsonError if it is invalid."""

    size = len(text)
    if "\\" not in text and not (size > _HUGE and _has_many_strings(text)):
        try:
            value, end = (_YIELDING if size > _HUGE else _FAST).raw_decode(text, 0 if text[:1] > " " else _spaces_end(text, 0))
        except ValueError, RecursionError:
            return parse_carefully(text)
        if (end == size or _spaces_end(text, end) == size) and (size < 2 * DEPTH_MAX or nests_below(text, DEPTH_MAX)):
            return value
    return parse_carefully(text)


_SPACE = re.compile(r"[ \t\r\n]*")
_NUMBER = re.compile(r"-?(?:0|[1-9]\d*)(?:\.\d*)?(?:[eE][-+]?\d+)?", re.ASCII)
_STRING = re.compile(r'"((?:[^"\\\x00-\x1f]{1,4096}+|\\(?!u)[^\x00-\x1f]|\\u[0-9a-fA-F]{4}){0,256}+)"')
# For `run_end`: the inside of a string; the same up to a bad \u; the same up to a control character.
_INSIDE = re.compile(r'(?:[^"\\\x00-\x1f]{1,256}+|\\(?!u)[^\x00-\x1f]|\\u[0-9a-fA-F]{4}){0,4096}+')
_TO_BAD_ESCAPE = re.compile(r'(?:[^"\\\x00-\x1f]{1,256}+|\\(?!u).|\\u[0-9a-fA-F]{4}){0,4096}+', re.DOTALL)
_TO_BAD_CHARACTER = re.compile(r'(?:[^"\\\x00-\x1f]{1,256}+|\\.){0,4096}+', re.DOTALL)
# A piece that ends between escapes.
_ANY_INSIDE = re.compile(r"(?:[^\\]{1,256}+|\\u[0-9a-fA-F]{4}|\\.?){1,4096}+", re.DOTALL)
_BAD_ESCAPE = re.compile(r"\\u[0-9a-fA-F]{0,3}(?=(.))", re.DOTALL)
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_CONTROLS: Final = frozenset(map(chr, range(32)))
_ESCAPES: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t"}


def _spaces_end(text: str, start: int) -> int:
    match = _SPACE.match(text, start)
    assert match is not None
    return match.end()


class _Parser:
    """The slow JSON parser, which reports error positions and keeps escapes and source spans."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.pos = 0

    def document(self) -> Any:
        value = self.value(1)
        self.skip()
        if self.pos < len(self.text):
            raise self.error()
        return value

    def skip(self) -> None:
        if self.text[self.pos : self.pos + 1] <= " ":
            self.pos = _spaces_end(self.text, self.pos)

    def error(self, ahead: int = 0) -> JsonError:
        if self.pos + ahead >= len(self.text):
            return JsonError("JSON_END")
        return JsonError("JSON_SYNTAX", self.pos + ahead + 1)

    def value(self, depth: int) -> Any:
        self.skip()
        char = self.text[self.pos : self.pos + 1]
        if char in ("{", "["):
            if depth >= DEPTH_MAX:
                raise JsonError("JSON_DEPTH", self.pos + 1)
            return self.members(depth) if char == "{" else self.items(depth)
        if char == '"':
            return self.string()
        for word, value in (("true", True), ("false", False), ("null", None)):
            if self.text.startswith(word, self.pos):
                self.pos += len(word)
                return value
        return self.number()

    def number(self) -> Num:
        match = _NUMBER.match(self.text, self.pos)
        if match is None:
            word = re.match(r"[a-z]+", self.text[self.pos : self.pos + len("false")])
            raise self.error(_agreeing(word.group()) if word else 0)
        self.pos = match.end()
        return Num(match.group())

    def string(self) -> str:
        text, start = self.text, self.pos + 1
        short = _STRING.match(text, self.pos)
        end = short.end(1) if short else run_end(_INSIDE, text, start)
        if text[end : end + 1] != '"':
            raise self.string_error(end)
        self.pos = end + 1
        return string_from_raw(text[start:end])

    def string_error(self, valid_end: int) -> JsonError:
        escape_ = _BAD_ESCAPE.match(self.text, run_end(_TO_BAD_ESCAPE, self.text, valid_end))
        if escape_:
            return JsonError("JSON_SYNTAX", escape_.start(1))
        end = run_end(_TO_BAD_CHARACTER, self.text, valid_end)
        return JsonError("JSON_BAD_CHARACTER", end + 1) if self.text[end : end + 1] in _CONTROLS else JsonError("JSON_END")

    def items(self, depth: int) -> Arr:
        start = self.pos
        self.pos += 1
        found = Arr()
        self.skip()
        if self.text[self.pos : self.pos + 1] == "]":
            self.pos += 1
        else:
            while True:
                found.append(self.value(depth + 1))
                if self.separator("]"):
                    break
        found.span = (start, self.pos)
        return found

    def members(self, depth: int) -> Obj:
        start = self.pos
        self.pos += 1
        found = Obj()
        self.skip()
        if self.text[self.pos : self.pos + 1] == "}":
            self.pos += 1
        else:
            while True:
                self.skip()
                if self.text[self.pos : self.pos + 1] != '"':
                    raise self.error()
                key = self.string()
                expected = self.pos
                self.skip()
                if self.text[self.pos : self.pos + 1] != ":":
                    self.pos = expected
                    raise self.error()
                self.pos += 1
                found.append((key, self.value(depth + 1)))
                if self.separator("}"):
                    break
        found.span = (start, self.pos)
        return found

    def separator(self, closing: str) -> bool:
        """Return whether the container ends here; otherwise consume a comma."""
        self.skip()
        char = self.text[self.pos : self.pos + 1]
        if char not in (closing, ",") or not char:
            raise self.error()
        self.pos += 1
        return char == closing


def _agreeing(word: str) -> int:
    return max((len(_common(word, known)) for known in ("true", "false", "null")), default=0)


def _common(left: str, right: str) -> str:
    size = 0
    while size < min(len(left), len(right)) and left[size] == right[size]:
        size += 1
    return left[:size]


def parse_carefully(text: str) -> Any:
    return _Parser(text).document()


def _unescape_one(match: re.Match[str]) -> str:
    what = match[1]
    if len(what) == 5:
        return chr(int(what[1:], 16))
    return _ESCAPES.get(what, what)


def unescape(raw: str) -> str:
    if "\\" not in raw:
        return raw
    text = _ESCAPE.sub(_unescape_one, raw) if len(raw) <= PIECE else "".join(_unescaped_pieces(raw))
    has_halves = "\\ud" in raw or "\\uD" in raw  # of characters beyond the BMP
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace") if has_halves else text


def _unescaped_pieces(raw: str) -> Iterator[str]:
    start = 0
    while start < len(raw):
        match = _ANY_INSIDE.match(raw, start)
        assert match is not None
        yield _ESCAPE.sub(_unescape_one, match.group())
        start = match.end()


def string_from_raw(raw: str) -> str:
    if "\\" not in raw:
        return raw
    value = Raw(unescape(raw))
    value.raw = raw
    return value


_NEEDS_ESCAPE = re.compile(r'["\\\x00-\x1f]')
_SHORT: Final = {'"': '\\"', "\\": "\\\\", "\b": "\\b", "\f": "\\f", "\n": "\\n", "\r": "\\r", "\t": "\\t"}


def escape(text: str) -> str:
    """Return `text` as the inside of a JSON string."""
    return by_pieces(_escaped, text)


def _escaped(text: str) -> str:
    return _NEEDS_ESCAPE.sub(lambda match: _SHORT.get(match.group()) or f"\\u{ord(match.group()):04X}", text)


def string_value(text: str) -> str:
    """Return an SQL string as a parsed JSON string."""
    if not (_NEEDS_ESCAPE.search(text) if len(text) <= PIECE else any(map(_NEEDS_ESCAPE.search, pieces_of(text)))):
        return text
    value = Raw(text)
    value.raw = escape(text)
    return value


def dump(value: Any, comma: str = ", ", colon: str = ": ") -> str:
    """Return the text of a parsed value, in MariaDB's loose form unless told otherwise."""
    if not isinstance(value, list):
        return scalar_text(value)
    parts: list[str] = []
    _write(value, comma, colon, parts.append)
    return "".join(parts)


def scalar_text(value: Any) -> str:
    kind = type(value)
    if kind is Num or kind is Verbatim:
        return str(value)
    if kind is str:
        return f'"{value}"'
    if kind is Raw:
        return f'"{value.raw}"'
    return "null" if value is None else "true" if value else "false"


def _write(value: Any, comma: str, colon: str, add: Callable[[str], None]) -> None:
    if not isinstance(value, list):
        add(scalar_text(value))
        return
    between = ""
    if isinstance(value, Obj):
        add("{")
        for key, member in value:
            add(between + scalar_text(key) + colon)
            _write(member, comma, colon, add)
            between = comma
        add("}")
        return
    add("[")
    for item in value:
        add(between)
        _write(item, comma, colon, add)
        between = comma
    add("]")


def dump_detailed(value: Any, indent: int = 4) -> str | None:
    """Format for JSON_DETAILED, one member or item per line. Warn and return None beyond max_allowed_packet."""
    if not fits(_indentation(value, indent, 0), "json_detailed"):
        return None
    parts: list[str] = []
    _write_detailed(value, indent, 0, parts.append)
    return "".join(parts)


def _indentation(value: Any, indent: int, depth: int) -> int:
    """Return a lower bound for the spaces before the lines of a value."""
    if not isinstance(value, list):
        return 0
    inner = [member for _, member in value] if isinstance(value, Obj) else value
    own = len(value) * indent * (depth + 1) if len(value) > 1 else 0
    return own + sum(_indentation(each, indent, depth + 1) for each in inner if isinstance(each, list))


def _write_detailed(value: Any, indent: int, depth: int, add: Callable[[str], None]) -> None:
    if not isinstance(value, list):
        add(scalar_text(value))
        return
    inner, outer = "\n" + " " * (indent * (depth + 1)), "\n" + " " * (indent * depth)
    between = ""
    if isinstance(value, Obj):
        add("{")
        for key, member in value:
            add(between + inner + scalar_text(key) + ": ")
            if isinstance(member, list):
                add(inner)
            _write_detailed(member, indent, depth + 1, add)
            between = ","
        add(outer + "}")
        return
    if len(value) < 2 and not any(isinstance(item, list) for item in value):
        add(f"[{scalar_text(value[0])}]" if value else "[]")
        return
    add("[")
    for item in value:
        add(between + inner)
        _write_detailed(item, indent, depth + 1, add)
        between = ","
    add(outer + "]")


def normalize(value: Any) -> Any:
    """Format for JSON_NORMALIZE, with sorted keys and numbers as d.dE0."""
    if isinstance(value, Obj):
        return Obj(sorted(((key, normalize(member)) for key, member in value), key=lambda pair: str(pair[0])))
    if isinstance(value, list):
        return [normalize(item) for item in value]
    return Num(_scientific(value)) if isinstance(value, Num) else value


def _scientific(text: str) -> str:
    try:
        sign, digits, exponent = Decimal(text.rstrip(".") if text.endswith(".") else text.replace(".e", "e")).as_tuple()
    except InvalidOperation:
        return text
    assert isinstance(exponent, int)
    whole = "".join(map(str, digits)).lstrip("0")
    if not whole:
        return "0.0E0"
    exponent += len(whole) - 1
    fraction = whole[1:].rstrip("0") or "0"
    return f"{'-' if sign else ''}{whole[0]}.{fraction}E{exponent}"


def equal(left: Any, right: Any) -> bool:
    """Compare JSON values: 1 equals 1.0, and the order of members does not matter."""
    if isinstance(left, Num) and isinstance(right, Num):
        return left == right or _scientific(left) == _scientific(right)
    if isinstance(left, list) and isinstance(right, list):
        return dump(normalize(left)) == dump(normalize(right))
    return type(left) is type(right) and left == right or (_is_string(left) and _is_string(right) and str(left) == str(right))


def equality_key(value: Any) -> object:
    """Return a hashable key that is the same exactly for values that are `equal`."""
    if isinstance(value, Num):
        return Num, _scientific(value)
    return (list, dump(normalize(value))) if isinstance(value, list) else value


def _is_string(value: Any) -> bool:
    return isinstance(value, str) and not isinstance(value, Num)


# --- paths ------------------------------------------------------------------------------------------------------

Step = tuple[str, Any]  # ('key', name) ('keys', None) ('index', n) ('items', None) ('range', (a, b)) ('any', None)
_INDEX_DIGITS_MAX: Final = 18
_KEY = re.compile(r'\.\s*(?:(\*)|"((?:[^"\\]++|\\.)*+)"|([^.\["*]+))')
_INDEX = re.compile(r"\[\s*(?:(\*)|(last(?:\s*-\s*\d+)?|-?\d+)(?:\s+to\s+(last(?:\s*-\s*\d+)?|-?\d+))?)\s*\]", re.ASCII)


def _index(text: str) -> int:
    """Read an array index. A negative one counts from the end, so `last` is -1."""
    if text.startswith("last"):
        return -1 - int(text[4:].strip().lstrip("-").strip()[:_INDEX_DIGITS_MAX] or "0")
    return int(text[:_INDEX_DIGITS_MAX])


def parse_path(path: str) -> tuple[Step, ...]:
    """Parse a path into its steps; raise JsonError if it is invalid."""
    return _cached_path(path) if len(path) <= _LONG else _parse_path(path)


def _parse_path(path: str) -> tuple[Step, ...]:
    text = path.lstrip().removeprefix("lax ").lstrip()  # the default mode
    offset = len(path) - len(text)
    if not text:
        raise JsonError("JSON_PATH_END")
    if text[0] != "$":
        raise JsonError("JSON_PATH_SYNTAX", offset + 1)
    steps: list[Step] = []
    position = depth = 1
    while position < len(text):
        if text.startswith("**", position):
            steps += [] if steps[-1:] == [("any", None)] else [("any", None)]
            position += 2
            continue
        match = _KEY.match(text, position) or _INDEX.match(text, position)
        if match is None:
            raise _path_error(text, position, offset)
        depth += 1
        if depth > DEPTH_MAX:
            raise JsonError("JSON_PATH_DEPTH", position + offset + 2)
        steps.append(_step(match))
        position = match.end()
        while position < len(text) and text[position].isspace():
            position += 1
    if steps and steps[-1][0] == "any":
        raise JsonError("JSON_PATH_END")
    return tuple(steps)


_cached_path: Final = lru_cache(maxsize=1024)(_parse_path)


def _path_error(text: str, position: int, offset: int) -> JsonError:
    rest = text[position:]
    if rest in (".", "[") or re.fullmatch(r"\[[^\]]*|\.\"[^\"]*", rest):
        return JsonError("JSON_PATH_END")
    return JsonError("JSON_PATH_SYNTAX", position + offset + (2 if rest[0] in ".[" else 1))


def _step(match: re.Match[str]) -> Step:
    if match.re is _KEY:
        if match[1]:
            return "keys", None
        return "key", unescape(match[2]) if match[2] is not None else match[3]
    if match[1]:
        return "items", None
    if match[3]:
        return "range", (_index(match[2]), _index(match[3]))
    return "index", _index(match[2])


def is_wild(steps: tuple[Step, ...]) -> bool:
    for kind, _ in steps:  # noqa: SIM110 (it runs for every row, and a generator takes three times as long)
        if kind in ("keys", "items", "range", "any"):
            return True
    return False


class _Nothing:
    """The result of a path that matches nothing."""


NOTHING: Final = _Nothing()


def find_one(value: Any, steps: tuple[Step, ...]) -> Any:
    """Return the value at a path without wildcards, or NOTHING."""
    for kind, what in steps:
        if kind == "key":
            index = value.find(what) if isinstance(value, Obj) else -1
            if index < 0:
                return NOTHING
            value = value[index][1]
        elif isinstance(value, list) and not isinstance(value, Obj):
            at = what if what >= 0 else what + len(value)
            if not 0 <= at < len(value):
                return NOTHING
            value = value[at]
        elif what not in (0, -1):
            return NOTHING
    return value


class Hit(NamedTuple):
    """A path match: its own path, the positions of its ancestors among their siblings, and the value."""

    path: str
    value: Any
    order: tuple[int, ...] = ()


def find_all(value: Any, steps: tuple[Step, ...]) -> list[Hit]:
    """Return everything a path with wildcards matches, each once, in document order."""
    hits, wrap = [Hit("$", value)], True
    for kind, what in steps:
        hits = _with_descendants(hits) if kind == "any" else [each for at in hits for each in _step_from(at, kind, what, wrap)]
        wrap = kind != "any"  # a scalar counts as an array of itself, but not directly behind `**`
    return sorted(hits, key=lambda hit: hit.order)


def _with_descendants(hits: list[Hit]) -> list[Hit]:
    """Return the hits and their descendants, each once however many of its ancestors are hits."""
    found: dict[tuple[int, ...], Hit] = {}
    while hits:
        at = hits.pop()
        if at.order not in found:
            found[at.order] = at
            hits += children(at)
    return list(found.values())


def _step_from(at: Hit, kind: str, what: Any, wrap: bool) -> list[Hit]:
    if kind == "key":
        index = at.value.find(what) if isinstance(at.value, Obj) else -1
        return [Hit(f"{at.path}.{what}", at.value[index][1], (*at.order, index))] if index >= 0 else []
    if kind == "keys":
        return children(at) if isinstance(at.value, Obj) else []
    if isinstance(at.value, list) and not isinstance(at.value, Obj):
        return _chosen(children(at), kind, what)
    return _chosen([at], kind, what) if wrap and kind != "items" else []


def _chosen(items: list[Hit], kind: str, what: Any) -> list[Hit]:
    if kind == "items":
        return items
    size = len(items)
    low, high = what if kind == "range" else (what, what)
    low = low if low >= 0 else low + size
    high = high if high >= 0 else high + size
    return items[max(low, 0) : max(high, -1) + 1] if low >= 0 or kind == "range" else []


def children(at: Hit) -> list[Hit]:
    """Return the members of an object or the items of an array."""
    if isinstance(at.value, Obj):
        return [Hit(f"{at.path}.{key}", member, (*at.order, index)) for index, (key, member) in enumerate(at.value)]
    if isinstance(at.value, list):
        return [Hit(f"{at.path}[{index}]", item, (*at.order, index)) for index, item in enumerate(at.value)]
    return []


def warn(err: JsonError, argument: int, function: str) -> None:
    """Report a bad document or path in argument number `argument` of `function`; a strict write fails."""
    if err.condition in ("JSON_DEPTH", "JSON_PATH_DEPTH"):
        report(err.condition, DEPTH_MAX, argument, function, err.position)
    elif err.position:
        report(err.condition, argument, function, err.position)
    else:
        report(err.condition, argument, function)
