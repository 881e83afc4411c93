"""Position automata (Glushkov) for simple regular expressions, which native/scalar_regex.c runs on printable ASCII.

A simple pattern has characters and classes with quantifiers, alternatives, groups that are at most optional, and anchors at the
ends of its outermost alternatives.  PCRE2 decides which characters each class matches.  An automaton takes only subjects so short
that PCRE2 could not reach its match limit, because that limit is visible as a warning.
"""

from __future__ import annotations

import math
import re
from array import array
from functools import lru_cache
from typing import Final, NamedTuple

from fauna.sql.functions.regex import compile_pattern

_STATES: Final = 64
_PATTERN_MAX: Final = 200
_STEPS_MAX: Final = 5_000_000  # half of PCRE2's match limit
_SUBJECT_LENGTHS: Final = (1024, 256, 128, 64, 48, 32, 16)
_TEXT_START: Final = b"\0"
_TEXT_END: Final = b"\1"
_ESCAPE: Final = r"\\[dDsSwW\W]"
_ATOM: Final = re.compile(
    rf"([^\\\[\](){{}}|^$*+?]|{_ESCAPE}|\[\^?+(?:[^\\\[\]]|{_ESCAPE}|\[:[a-z]+:\])+\])(?:([*+?])|\{{(\d\d?)(?:(,)(\d\d?)?)?\}})?"
)
_COUNTS: Final = {None: (1, 1), "?": (0, 1), "*": (0, None), "+": (1, None)}


class _NotSimple(Exception):
    """A signal that the pattern needs PCRE2."""


class _Part(NamedTuple):
    """A subexpression: the sets of states that can begin and end it, and whether it matches the empty text."""

    first: int = 0
    last: int = 0
    optional: bool = True


@lru_cache(maxsize=512)
def _characters(atom: str, collation: str) -> bytes:
    """Return the printable characters that a pattern of one character matches."""
    search = compile_pattern(atom, collation).first.search
    return bytes([code for code in range(32, 127) if search(chr(code))])


class _Builder:
    """The parser of one pattern.  `choices` and `loops` bound the paths that a backtracking matcher can take."""

    def __init__(self, pattern: str, collation: str) -> None:
        self.rest = pattern
        self.collation = collation
        self.accepting = [0] * 128
        self.following: list[int] = []
        self.choices = 1
        self.loops = 0

    def alternatives(self, *, outermost: bool) -> _Part:
        parts = [self._sequence(outermost)]
        while self._take("|"):
            parts.append(self._sequence(outermost))
        self.choices *= len(parts)
        first, last, optional = zip(*parts, strict=True)
        return _Part(sum(first), sum(last), any(optional))

    def _take(self, token: str) -> bool:
        found = self.rest.startswith(token)
        self.rest = self.rest.removeprefix(token)
        return found

    def _sequence(self, outermost: bool) -> _Part:
        part = self._state(_TEXT_START) if outermost and self._take("^") else _Part()
        while self.rest[:1] not in ("", "|", ")", "$"):
            part = self._joined(part, self._group() if self._take("(?:") or self._take("(") else self._repeated_atom())
        return self._joined(part, self._state(_TEXT_END)) if outermost and self._take("$") else part

    def _group(self) -> _Part:
        part = self.alternatives(outermost=False)
        if not self._take(")"):
            raise _NotSimple
        if not self._take("?"):
            return part
        self.choices *= 2
        return part._replace(optional=True)

    def _repeated_atom(self) -> _Part:
        found = _ATOM.match(self.rest)
        if found is None:
            raise _NotSimple
        self.rest = self.rest[found.end() :]
        atom, sign, least, comma, most = found.groups()
        low, high = _COUNTS[sign] if least is None else (int(least), None if comma and not most else int(most or least))
        part = _Part()
        for count in range(max(low, 1) if high is None else high):
            part = self._joined(part, self._state(_characters(atom, self.collation))._replace(optional=count >= low))
        if high is None:
            self.following[-1] |= part.last
            self.loops += 1
        else:
            self.choices *= high - low + 1
        return part

    def _state(self, characters: bytes) -> _Part:
        if len(self.following) == _STATES:
            raise _NotSimple
        state = 1 << len(self.following)
        self.following.append(0)
        for code in characters:
            self.accepting[code] |= state
        return _Part(state, state, False)

    def _joined(self, left: _Part, right: _Part) -> _Part:
        for state in range(len(self.following)):
            if left.last >> state & 1:
                self.following[state] |= right.first
        first = left.first | (right.first if left.optional else 0)
        return _Part(first, right.last | (left.last if right.optional else 0), left.optional and right.optional)


@lru_cache(maxsize=64)
def automaton(pattern: str, collation: str) -> bytes | None:
    """Return the `Automaton` of native/scalar_regex.c, or None unless the pattern is simple.  May raise error 1139."""
    if len(pattern) > _PATTERN_MAX or not (pattern.isascii() and pattern.isprintable()):
        return None
    compile_pattern(pattern, collation)
    builder = _Builder(pattern, collation)
    try:
        whole = builder.alternatives(outermost=True)
    except _NotSimple:
        return None
    steps = builder.choices * len(pattern)
    lengths = [each for each in _SUBJECT_LENGTHS if steps * math.comb(each + builder.loops, each) <= _STEPS_MAX]
    if builder.rest or whole.optional or not lengths:
        return None
    unused = [0] * (_STATES - len(builder.following))
    return array("Q", [lengths[0], whole.first, whole.last, *builder.accepting, *builder.following, *unused]).tobytes()
