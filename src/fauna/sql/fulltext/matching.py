"""Translation of a search to an FTS5 expression, with the weight of each phrase in a row's relevance.

InnoDB evaluates a search on a set of rows: it adds the matches of the words without + or -, intersects with the matches of
each +, and subtracts those of each -.  A parenthesized group has its own set.  This module takes the same steps with
expressions instead of sets, so that the same rows match even where the order of the steps is surprising.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Final, Literal, NamedTuple, cast

from fauna.nodes import immutable
from fauna.sql.fulltext.syntax import Group, Items, Mode, Node, Phrase, Prefix, Term, parse
from fauna.sql.fulltext.words import Rules, border, is_found

NOTHING: Final = '""'
"""An expression that no row matches."""
_ADDS: Final = {"": 0.0, ">": 1.0, "<": -1.0, "~": -1.0}
Step = Literal["", "+", "-"]
_AGAIN: Final = "again "  # before a + or - that is met for the second time
# A leaf, or (operator, its operands); None: no rows.
Rows = Term | Phrase | tuple[str, "list[Rows]"] | None


class Weight(NamedTuple):
    """The contribution of a phrase to a row's relevance.

    counts  1 if its frequency and rarity count, otherwise 0
    adds    the amount added if it is present
    alone   the expression for this phrase alone
    """

    counts: int
    adds: float
    alone: str


@immutable
class Search:
    """A compiled full-text search.

    expression  the FTS5 expression for MATCH
    weights     the weight of each phrase, in order
    is_any_word the phrases are whole words, any of which makes a row match
    """

    expression: str
    weights: tuple[Weight, ...]
    is_any_word: bool = False


class _Steps:
    """The state of InnoDB's evaluation steps.

    rows     the current result
    kept     whether a + has been seen
    steered  the words that affect only relevance, with their operators
    """

    def __init__(self) -> None:
        self.rows: Rows = None
        self.kept = False
        self.steered: list[tuple[Term | Phrase, str]] = []
        self._done: set[int] = set()
        self._of_lists: dict[int, str] = {}  # the operator before a list in which something was left for later

    def visit(self, operator: str, items: Items, step: Step = "") -> bool:
        """Process one level of the tree under `operator`; return whether anything was left for a later step."""
        left = left_below = again = False
        for node in items.items:
            if isinstance(node, Items):
                if not step:
                    left_below = self.visit(operator, node) or left_below
                    if left_below:
                        again = True
                        self._of_lists[id(node)] = operator
            elif isinstance(node, Prefix):
                operator = _AGAIN + node.sign if node.met else node.sign
                node.met = node.sign in "+-"
            elif id(node) in self._done:
                continue
            elif operator in ("+", "-"):
                left = True
            elif operator == _AGAIN + step and step or not step:
                self._take(operator.removeprefix(_AGAIN), node)
        if again:
            lists = [node for node in items.items if isinstance(node, Items)]
            for each in lists:
                if self._of_lists.get(id(each)) != "-":
                    self.visit(_AGAIN + "+", each, "+")
            for each in lists:
                self.visit(_AGAIN + "-", each, "-")
        return left

    def _take(self, operator: str, node: Node) -> None:
        self._done.add(id(node))
        if isinstance(node, Group):
            before, kept = self.rows, self.kept
            self.rows, self.kept = None, False
            self.visit("", node.items)
            found, self.rows, self.kept = self.rows, before, kept
        else:
            found = _leaf(cast("Term | Phrase", node))
        if operator == "+":
            if not self.kept:
                self.steered += [(leaf, "") for leaf in _leaves(self.rows)]  # they need not be there any more
            self.rows = _both(self.rows, found) if self.kept else found
            self.kept = True
        elif operator == "-":
            self.rows = ("NOT", [self.rows, found]) if self.rows is not None and found is not None else self.rows
        elif operator != "~":
            self.rows = _either(self.rows, found)
        if operator in ("~", "<", ">") and isinstance(found, (Term, Phrase)):
            self.steered.append((found, operator))


def _leaf(node: Term | Phrase) -> Rows:
    if isinstance(node, Term):
        return node if node.begins or is_found(node.word) else None
    words = list(node.words)
    while words and not is_found(words[0]):
        del words[0]
    if node.distance:
        words = [word for word in dict.fromkeys(words) if is_found(word)]
    if not words or 0 < node.distance < len(words):
        return None
    return Term(words[0]) if len(words) == 1 else Phrase(words, node.distance)


def _both(one: Rows, other: Rows) -> Rows:
    return None if one is None or other is None else ("AND", [one, other])


def _either(one: Rows, other: Rows) -> Rows:
    return other if one is None else one if other is None else ("OR", [one, other])


def _leaves(rows: Rows) -> Iterator[Term | Phrase]:
    """Yield the terms and phrases that count in favor of a row."""
    if isinstance(rows, tuple):
        operator, operands = rows
        for each in operands[:1] if operator == "NOT" else operands:
            yield from _leaves(each)
    elif rows is not None:
        yield rows


class _Writer:
    """A builder of the FTS5 expression, which records the weight of each phrase."""

    def __init__(self, columns: int) -> None:
        self.weights: list[Weight] = []
        self._columns = columns

    def write(self, rows: Rows) -> str:
        """Write `rows` with flat chains, because FTS5 rejects deep nesting."""
        if not isinstance(rows, tuple):
            assert rows is not None
            return self._leaf(rows, 1, 0.0)
        operator, _ = rows
        operands: list[Rows] = []
        while isinstance(rows, tuple) and rows[0] == operator:
            operands.append(rows[1][1])
            rows = rows[1][0]
        first, others = self.write(rows), [self.write(each) for each in reversed(operands)]
        if operator == "NOT":
            return f"({first} NOT ({' OR '.join(others)}))"
        return f"({f' {operator} '.join([first, *others])})"

    def steered(self, rows: Rows, steered: list[tuple[Term | Phrase, str]]) -> str:
        """Write the FTS5 expression for `rows`, with further words that affect only the relevance."""
        text, first = self.write(rows), len(self.weights)
        again = self.write(rows)
        self.weights[first:] = [weight._replace(counts=0, adds=0.0) for weight in self.weights[first:]]
        words = [self._leaf(leaf, int(sign in ("", "~")), _ADDS[sign]) for leaf, sign in steered]
        return f"({text} OR ({again} AND ({' OR '.join(words)})))"

    def _leaf(self, leaf: Term | Phrase, counts: int, adds: float) -> str:
        if isinstance(leaf, Term):
            return self._word(f'"{leaf.word}"{" *" if leaf.begins else ""}', counts, adds)
        # What counts are the words, as often as they are there; the phrase only says whether.
        if leaf.distance:
            text = self._near(leaf, adds)
        else:
            text = self._word(f'"{" ".join(leaf.words)}"', 0, adds)
        return "(" + " AND ".join([text, *[self._word(f'"{word}"', counts, 0.0) for word in leaf.words if is_found(word)]]) + ")"

    def _near(self, phrase: Phrase, adds: float) -> str:
        """Return the expression for all words within a distance, which may span columns; column boundaries do not count."""
        found: list[str] = []
        for crossed in _borders(self._columns):
            borders = [self._word(f'"{border(number)}"', 0, 0.0) for number in crossed]
            words = [self._word(f'"{word}"', 0, 0.0 if at or found else adds) for at, word in enumerate(phrase.words)]
            found.append(f"NEAR({' '.join(borders + words)}, {phrase.distance - 2 + len(borders)})")
        return f"({' OR '.join(found)})"

    def _word(self, text: str, counts: int, adds: float) -> str:
        self.weights.append(Weight(counts, adds, text))
        return text


def _borders(columns: int) -> Iterator[range]:
    """Yield the ranges of column boundaries that a match may span."""
    yield range(0)
    for first in range(1, columns):
        for end in range(first + 1, columns + 1):
            yield range(first, end)


@lru_cache(maxsize=512)
def search(text: str, rules: str, mode: Mode) -> Search:
    """Compile a search; raise error 1064 for invalid syntax."""
    steps = _Steps()
    loaded = Rules.load(rules)
    steps.visit("", parse(text, loaded, mode))
    if steps.rows is None:
        return Search(NOTHING, ())
    writer = _Writer(loaded.columns)
    expression = writer.steered(steps.rows, steps.steered) if steps.steered else writer.write(steps.rows)
    return Search(expression, tuple(writer.weights), not steps.steered and _is_any_word(steps.rows))


def _is_any_word(rows: Rows) -> bool:
    left = [rows]
    while left:
        each = left.pop()
        if isinstance(each, tuple) and each[0] == "OR":
            left += each[1]
        elif not isinstance(each, Term) or each.begins:
            return False
    return True
