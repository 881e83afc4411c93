"""Patterns of LIKE, and tests for texts whose characters are already folded by their collation.  Pure."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

Parts = list[str | None]
"""Literal runs as str, '_' as '' and '%' as None."""
_STEPS_MAX: Final = 1 << 22  # of one match of a regular expression, during which no other thread runs
_EXPRESSION_MAX: Final = 2048  # characters of a pattern that is worth compiling


def without_repeated_percents(pattern: str, escape: str) -> str:
    """Shorten each run of '%' to two, because the first may be escaped."""
    return pattern if escape == "%" else re.sub("%%%+", "%%", pattern)


def like_parts(pattern: str, escape: str) -> Parts:
    parts: Parts = []
    run: list[str] = []
    chars = iter(pattern)
    for char in chars:
        escaped = next(chars, None) if char == escape else None
        if escaped is not None or char not in "%_":
            run.append(escaped or char)
            continue
        if run:
            parts.append("".join(run))
            run.clear()
        if char == "_":
            parts.append("")
        elif not parts or parts[-1] is not None:
            parts.append(None)
    return [*parts, "".join(run)] if run else parts


def like_test(parts: Parts) -> Callable[[str], bool]:
    """Build the test for a LIKE pattern. 'abc', 'abc%', '%abc' and '%abc%' need no regular expression."""
    match parts:
        case []:
            return lambda text: not text
        case [str(word)] if word:
            return lambda text: text == word
        case [str(word), None] if word:
            return lambda text: text.startswith(word)
        case [None, str(word)] if word:
            return lambda text: text.endswith(word)
        case [None, str(word), None] if word:
            return lambda text: word in text
    size = sum(len(part or "_") for part in parts)
    if size > _EXPRESSION_MAX:
        return lambda text: _matches_in_steps(parts, text)
    fullmatch, longest = re.compile(_expression(parts), re.DOTALL).fullmatch, _STEPS_MAX // size
    return lambda text: fullmatch(text) is not None if len(text) <= longest else _matches_in_steps(parts, text)


def _expression(parts: Parts) -> str:
    """Build a regular expression that never backtracks over a '%', because the leftmost match of the next part suffices.

    Without the atomic groups, '%a%a%a%b' would take time beyond all bounds on a long text of a's.
    """
    runs: list[str] = [""]
    for part in parts:
        if part is None:
            runs.append("")
        else:
            runs[-1] += re.escape(part) if part else "."
    first, *others = runs
    if not others:
        return first
    return first + "".join(f"(?>.*?{run})" for run in others[:-1]) + ".*" + others[-1]


class _Run:
    """The part of a pattern between two '%'.  `words` holds its literals with their offsets."""

    def __init__(self) -> None:
        self.size = 0
        self.words: list[tuple[int, str]] = []

    def is_at(self, text: str, start: int) -> bool:
        return all(text.startswith(word, start + offset) for offset, word in self.words)

    def find(self, text: str, start: int, end: int) -> int:
        """Return where it first stands within text[start:end], or -1."""
        if len(self.words) > 1 and self.size <= _EXPRESSION_MAX:
            return self._find_in_windows(text, start, end)
        offset, word = max(self.words, key=lambda each: len(each[1]), default=(0, ""))
        while start + self.size <= end and (found := text.find(word, start + offset, end)) >= 0:
            start = found - offset
            if start + self.size <= end and self.is_at(text, start):
                return start
            start += 1
        return -1

    def _find_in_windows(self, text: str, start: int, end: int) -> int:
        """Search with a regular expression, in windows that are short enough for the search to be stopped between them."""
        expression, length = "", 0
        for offset, word in self.words:
            expression, length = expression + "." * (offset - length) + re.escape(word), offset + len(word)
        search, step = re.compile(expression + "." * (self.size - length), re.DOTALL).search, max(_STEPS_MAX // self.size, 1)
        for at in range(start, end, step):
            if found := search(text, at, min(at + step + self.size - 1, end)):
                return found.start()
        return -1


def _matches_in_steps(parts: Parts, text: str) -> bool:
    """Match as `_expression` does, in a loop that other threads can interrupt."""
    runs = [_Run()]
    for part in parts:
        if part is None:
            runs.append(_Run())
            continue
        if part:
            runs[-1].words.append((runs[-1].size, part))
        runs[-1].size += len(part) or 1
    first, last = runs[0], runs[-1]
    if first is last:
        return len(text) == first.size and first.is_at(text, 0)
    start, end = first.size, len(text) - last.size
    if start > end or not first.is_at(text, 0) or not last.is_at(text, end):
        return False
    for run in runs[1:-1]:
        start = run.find(text, start, end)
        if start < 0:
            return False
        start += run.size
    return True
