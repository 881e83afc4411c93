"""Contractions: sequences of two or three characters that a collation weighs as one.

Examples are the Czech 'ch', a Cyrillic 'и' followed by a combining breve, which equals 'й', and a Thai vowel that is written
before its consonant but sorted after it.  The longest sequence wins.  If no sequence continues with an ASCII character, one that
begins with an ASCII character has that character's primary weights; the comparison in C relies on this.
"""

from __future__ import annotations

import json
import re
import zlib
from collections.abc import Callable
from functools import cache
from pathlib import Path


class Contractions:
    """The contractions of one level.  weights: sequence -> its weights; heads, tails: its first and its later characters."""

    def __init__(self, weights: dict[str, str]) -> None:
        self.weights = weights
        self.heads = frozenset(sequence[0] for sequence in weights)
        self.tails = frozenset(char for sequence in weights for char in sequence[1:])
        self.has_ascii_tails = any(map(str.isascii, self.tails))
        self._candidate = re.compile(f"[{''.join(sorted(self.heads))}](?=[{''.join(sorted(self.tails))}])")

    def weigh(self, text: str, weigh_characters: Callable[[str], str]) -> str:
        """Return the weights of a text; `weigh_characters` weighs the stretches between contractions."""
        parts, done = [], 0
        for candidate in self._candidate.finditer(text):
            start = candidate.start()
            sequence = text[start : start + 3]
            if sequence not in self.weights:
                sequence = sequence[:2]
            if start >= done and sequence in self.weights:
                parts += [weigh_characters(text[done:start]), self.weights[sequence]]
                done = start + len(sequence)
        return "".join(parts) + weigh_characters(text[done:])


@cache
def uca1400_contractions(level: int) -> Contractions:
    """Load the contractions of level 0, 1 or 2, which tools/uca_weights.py has generated."""
    packed = Path(__file__).parents[1].joinpath("collation_weights/uca1400_contractions.bin").read_bytes()
    found = json.loads(zlib.decompress(packed))
    return Contractions({sequence: "".join(map(chr, levels[level])) for sequence, levels in found.items()})


@cache
def language_contractions(language: str) -> Contractions | None:
    """Load the letter pairs of a language, which tools/collation_weights.py has generated; None if it has none."""
    packed = Path(__file__).parents[1].joinpath("collation_weights/language_contractions.bin").read_bytes()
    found = json.loads(zlib.decompress(packed)).get(language)
    return found and Contractions({pair: "".join(map(chr, weights)) for pair, weights in found.items()})
