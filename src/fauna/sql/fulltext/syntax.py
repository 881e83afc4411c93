"""The parser of AGAINST strings, which follows InnoDB and returns a tree of words, phrases and operators.

    search  =  { item }
    item    =  [prefix] ( word ['*'] | '"' text '"' ['@' distance] | '(' search ')' )
    prefix  =  + - ~ < >

A search word may contain non-word characters: `well-known,fact` is `well`, minus `known` and `fact`. Without IN BOOLEAN MODE
there are only words and phrases.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final, Literal

from fauna.errors import SqlError, unsupported
from fauna.sql.fulltext.words import MARK, Rules, cut, runs, spelled

_TOKENS: Final = r'(?P<skip>[\t ]+|\n)|(?P<text>"[^"\n]*")|{}|(?P<odd>.)'
_BOOLEAN: Final = re.compile(_TOKENS.format(r'(?P<term>[^" \n*()+\-<>~@%]+)|(?P<sign>[*()+\-<>~@])'), re.DOTALL)
_NATURAL: Final = re.compile(_TOKENS.format(r'(?P<sign>\*(?=[ \t\n"%]|$))|(?P<term>[^" \n%]+)'), re.DOTALL)
PREFIXES: Final = frozenset("+-~<>")
NESTED_MAX: Final = 31

Mode = Literal["NATURAL", "BOOLEAN"]


@dataclass(slots=True, eq=False)
class Term:
    """A search term, in the index's encoding. `begins` makes it a prefix search."""

    word: str
    begins: bool = False


@dataclass(slots=True, eq=False)
class Phrase:
    """A phrase. With a `distance`, its words may occur in any order within that many words; 0 requires the exact sequence."""

    words: list[str]
    distance: int = 0


@dataclass(slots=True, eq=False)
class Group:
    """A parenthesized subexpression."""

    items: Items


@dataclass(slots=True, eq=False)
class Items:
    """A sequence of words and operators. Each operator applies to the item after it."""

    items: list[Node] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class Prefix:
    """A prefix operator. `met` records that the traversal has visited it, which matters for + and -."""

    sign: str
    met: bool = False


Node = Term | Phrase | Group | Items | Prefix


class _Reader:
    def __init__(self, text: str, rules: Rules, mode: Mode) -> None:
        pattern = _BOOLEAN if mode == "BOOLEAN" else _NATURAL
        self._tokens = [(str(m.lastgroup), m[0]) for m in pattern.finditer(text) if m.lastgroup not in ("skip", "odd")]
        self._rules = rules
        self._mode = mode
        self._at = 0

    def read(self) -> Items:
        items = self._items(0)
        if self._at < len(self._tokens):
            raise self._unexpected("$end")
        return items

    def _next(self) -> str:
        """Peek at the next token: return its operator or its kind, or "" at the end."""
        if self._at >= len(self._tokens):
            return ""
        kind, text = self._tokens[self._at]
        return text if kind == "sign" else kind

    def _take(self) -> str:
        self._at += 1
        return self._tokens[self._at - 1][1]

    def _items(self, depth: int) -> Items:
        if depth > NESTED_MAX:
            raise unsupported(f"a full-text search with parentheses nested more than {NESTED_MAX} deep")
        items = Items()
        while (found := self._next()) not in ("", ")", "@"):
            prefix = self._take() if found in PREFIXES else ""
            node: Node | None
            if self._next() == "(":
                self._take()
                inner = self._items(depth + 1)
                if self._next() != ")":
                    raise self._unexpected()
                self._take()
                node = Group(inner) if inner.items else None
                items = Items([items])  # what stands before is done first
            elif self._next() == "text":
                node = self._phrase()
            else:
                node = self._term()
            if prefix:
                node = Items([Prefix(prefix)] if node is None else [Prefix(prefix), node])
            if node is not None:
                items.items.append(node)
        return items

    def _term(self) -> Node | None:
        while self._next() == "*":
            self._take()
            if self._next() not in ("term", "*"):
                raise self._unexpected("FTS_TERM or FTS_NUMB or '*'")
        if self._next() != "term":
            raise self._unexpected()
        text, begins = self._take(), False
        if self._next() == "*" and self._mode == "BOOLEAN":
            self._take()
            begins = True
        return self._runs(text, begins) if self._rules.ngram else self._words(text, begins)

    def _words(self, text: str, begins: bool) -> Node | None:
        rules = self._rules
        words = [word for word in cut(text) if len(word) <= rules.longest]
        words = words[:1] + [word for word in words[1:] if len(word) >= rules.shortest]
        terms: list[Node] = [Term(word) for word in spelled(rules, words)]
        if terms and begins:
            last = terms[-1]
            assert isinstance(last, Term)
            terms[-1] = Term(last.word.removeprefix(MARK), begins=True)
        return Items(terms) if len(terms) > 1 else terms[0] if terms else None

    def _runs(self, text: str, begins: bool) -> Node | None:
        """Split a text into n-grams. Boolean mode searches for them as a phrase, and natural language mode for any of them."""
        rules = self._rules
        found = spelled(rules, runs(text, rules.ngram))
        if not found:
            short = spelled(Rules(rules.collation, rules.ngram, stops=False), [text])
            return Term(short[0], begins) if begins and short and short[0] else Term(MARK)
        if self._mode == "BOOLEAN":
            return Phrase(found)
        return Items([Term(run) for run in found])

    def _phrase(self) -> Node | None:
        text = self._take()[1:-1]
        rules, distance = self._rules, 0
        if self._next() == "@":
            self._take()
            if self._next() != "term" or not self._tokens[self._at][1].isdecimal():
                raise self._unexpected("FTS_NUMB")
            distance = int(self._take())
        if not text:
            return None
        return Phrase(spelled(rules, runs(text, rules.ngram) if rules.ngram else cut(text)), distance)

    def _unexpected(self, expected: str = "") -> SqlError:
        found = self._next()
        kinds = {"": "$end", "text": "FTS_TEXT", "term": "FTS_TERM"}
        text = f"syntax error, unexpected {kinds.get(found) or repr(found)}"
        return SqlError(1064, "42000", f"{text}, expecting {expected}" if expected else text)


def parse(text: str, rules: Rules, mode: Mode) -> Items:
    """Parse a search; raise error 1064 for syntax that InnoDB rejects."""
    return _Reader(text, rules, mode).read()
