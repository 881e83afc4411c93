"""The concrete syntax tree of a definition: the lexer's tokens, nested by parentheses, with a table's columns and keys.

Unlike `parser.ast`, it holds any statement, with its comments and with clauses that FaunaDB does not know, and prints it
exactly.  An edit changes only what a node prints; `Tree.edited` returns the tree of the result.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fauna.parser import lexer

SKIPPED: Final = "skipped"
"""The kind of a comment with a version from 5.7.0 to 9.99.99, which only MySQL executes.  It belongs to no phrase."""
PROGRAMS: Final = frozenset({"FUNCTION", "PROCEDURE", "TRIGGER", "EVENT"})
_KINDS: Final = PROGRAMS | {"TABLE", "VIEW", "SEQUENCE", "DATABASE", "SCHEMA", "INDEX"}
_COMMENT: Final = re.compile(r"/\*!(?:50[7-9]\d\d|[6-9]\d{4})\s(.*?)\*/|/\*(?!M?!).*?\*/|(?:--|#)[^\n]*", re.DOTALL)
_CONSTRAINTS: Final = frozenset({"PRIMARY", "UNIQUE", "FOREIGN", "CHECK"})


class Node:
    """A token, or a pair of parentheses with the key "(" and the phrase `inner`.  A missing node is `NOTHING`, which is false.

    gap, text       the spaces and comments before the token, and its spelling
    prev, next, up  its neighbours in the same parentheses, and those parentheses
    """

    __slots__ = ("kind", "key", "value", "gap", "text", "inner", "prev", "next", "up", "last", "following")

    def __init__(self, kind: str, key: str, value: str, gap: str, text: str) -> None:
        self.kind, self.key, self.value, self.gap, self.text, self.inner = kind, key, value, gap, text, Phrase()
        self.prev: Node = NOTHING if kind else self
        self.next = self.up = self.following = self.prev  # `following` is the next token at any depth
        self.last = self  # or the closing parenthesis

    def __bool__(self) -> bool:
        return bool(self.kind)

    @property
    def is_call(self) -> bool:
        return self.kind == lexer.WORD and self.next.key == "(" and self.prev.key != "."

    def to(self, last: Node) -> Phrase:
        """Return the phrase from this node to a later neighbour, or to the end if `last` is `NOTHING`."""
        found = Phrase([self])
        while found[-1] is not last and found[-1].next:
            found.append(found[-1].next)
        return found


class Phrase(list[Node]):
    """Consecutive nodes at one depth."""

    def find(self, *keys: str) -> Node:
        """Return the first of the nodes that have these keys in a row."""
        matches = (node for at, node in enumerate(self) if tuple([each.key for each in self[at : at + len(keys)]]) == keys)
        return next(matches, NOTHING)

    def has(self, *keys: str) -> bool:
        """Tell whether a node has one of these keys."""
        return any(node.key in keys for node in self)

    def split(self) -> list[Phrase]:
        """Return the parts between commas."""
        parts = [Phrase()]
        for node in self:
            if node.key == ",":
                parts.append(Phrase())
            else:
                parts[-1].append(node)
        return [part for part in parts if part]

    def tokens(self) -> Iterator[Node]:
        """Yield the tokens at all depths."""
        token, end = (self[0], self[-1].last.following) if self else (NOTHING, NOTHING)
        while token and token is not end:
            yield token
            token = token.following

    def calls(self, *names: str) -> list[Phrase]:
        """Return the calls of these functions at all depths, each as its name and its parentheses."""
        return [token.to(token.next) for token in self.tokens() if token.key in names and token.is_call]

    def __str__(self) -> str:
        """Return the text on one line, without comments."""
        return "".join([" " * bool(token.gap) + token.text for token in self.tokens() if token.kind != SKIPPED]).strip()

    def replace(self, text: str = "") -> None:
        """Print `text` instead.  Comments stay, because a versioned one may begin or end outside the phrase."""
        for token in self.tokens():
            is_needed = token.gap.strip() or text and token is self[0]
            token.gap, token.text = token.gap if is_needed else "", ""
        self[0].text = text

    def wrap(self, before: str, after: str) -> None:
        self[0].text = before + self[0].text
        self[-1].last.text += after


NOTHING: Final[Node] = Node("", "", "", "", "")


class Element(Phrase):
    """A column, key or constraint of CREATE TABLE or ALTER TABLE.

    kind   COLUMN, CHECK, FOREIGN, PERIOD, or that of a key: PRIMARY, UNIQUE, KEY, FULLTEXT, SPATIAL, VECTOR
    name   of a column or a constraint
    type   of a column; its size or members follow it
    whole  the element with ADD or MODIFY before it
    """

    def __init__(self, nodes: list[Node], whole: Phrase) -> None:
        super().__init__(nodes)
        self.whole, first = whole, nodes[0]
        self.name = self.type = NOTHING
        if first.key == "CONSTRAINT":
            first = next((node for node in nodes if node.key in _CONSTRAINTS), first)
            self.name = first.prev if first.prev.key not in ("CONSTRAINT", "EXISTS") and first is not nodes[0] else NOTHING
        self.kind = "KEY" if first.key == "INDEX" else first.key
        is_newer = (first.key, first.next.key) in (("PERIOD", "FOR"), ("VECTOR", "KEY"), ("VECTOR", "INDEX"))
        if not is_newer and self.kind not in (*_CONSTRAINTS, "CONSTRAINT", "KEY", "FULLTEXT", "SPATIAL", "PARTITION"):
            self.kind, self.name, self.type = "COLUMN", first, first.next

    @property
    def parts(self) -> list[Phrase]:
        """Return what the first parentheses list: a key's parts, or a type's size or members."""
        return (self.type.next if self.type else self.find("(")).inner.split()

    @property
    def expression(self) -> Phrase:
        """Return the expression of a generated column."""
        return self.find("AS", "(").next.inner

    @property
    def check(self) -> Phrase:
        """Return the condition of a check, also of a column's."""
        return self.find("CHECK").next.inner

    @property
    def is_json(self) -> bool:
        """Tell whether it is a JSON column as MariaDB and FaunaDB print one."""
        return self.type.key == "LONGTEXT" and str(self.check) == f"json_valid({self.name.text})"

    @property
    def is_functional_key(self) -> bool:
        return self.kind in ("KEY", "UNIQUE") and any(part[0].key == "(" for part in self.parts)

    @property
    def is_shown(self) -> bool:
        """Tell whether it is laid out as by SHOW CREATE TABLE, in which an omitted attribute has a meaning."""
        return self[0].gap.endswith("\n  ") and self.type.text.islower()

    def drop(self) -> str:
        """Remove the element with one comma, and return its text."""
        text, comma = str(self), self.whole[-1].next
        if comma.key != "," or not comma.text:
            comma = self.whole[0].prev
            while comma and (comma.key != "," or not comma.text):
                comma = comma.prev
        self.whole.replace()
        if comma:
            comma.text = ""
        return text


class Tree:
    """A statement.  `str` prints it.

    verb, kind, name  such as CREATE, TABLE and the last part of the table's name
    options           what follows the elements of CREATE TABLE, or the name in ALTER TABLE
    """

    def __init__(self, sql: str, *, backslash_escapes: bool = True) -> None:
        self._sql, self._backslash_escapes = sql, backslash_escapes
        self.tokens = list(_tokens(sql, 0 if backslash_escapes else lexer.NO_BACKSLASH_ESCAPES))
        self.top = _nested(self.tokens)
        self.verb = self.top[0].key if self.top else ""
        kinds = (node for node in self.top if node.key in _KINDS and node.next.kind != lexer.VARIABLE)  # else a definer's name
        kind = next(kinds, NOTHING) if self.verb in ("CREATE", "ALTER") else NOTHING
        self.kind, self.name = kind.key, kind.next
        while self.name.key in ("IF", "NOT", "EXISTS", ".") or self.name.next.key == ".":
            self.name = self.name.next
        self.qualified_name = self.name.prev.prev.to(self.name) if self.name.prev.key == "." else Phrase([self.name])
        self.elements, self.options = list[Element](), Phrase()
        if self.kind == "TABLE" and (body := self.name.next):
            self.options = body.to(NOTHING)
            if self.verb == "ALTER":
                self.elements = [Element(nodes, each) for each in self.options.split() if (nodes := _defined_by(each))]
            elif not body.inner.has("SELECT", "LIKE"):
                self.elements = [Element(each, each) for each in body.inner.split()]
        self.columns = self.of_kind("COLUMN")

    def of_kind(self, *kinds: str) -> list[Element]:
        return [element for element in self.elements if element.kind in kinds]

    def __str__(self) -> str:
        return "".join([token.gap + token.text for token in self.tokens])

    def text_after(self, node: Node) -> str:
        return "".join([token.gap + token.text for token in self.tokens[self.tokens.index(node.last) + 1 :]])

    def edited(self) -> Tree:
        """Return the tree with its edits."""
        return self if (sql := str(self)) == self._sql else Tree(sql, backslash_escapes=self._backslash_escapes)

    def copy(self) -> Tree:
        return Tree(str(self), backslash_escapes=self._backslash_escapes)


def _tokens(sql: str, flags: int) -> Iterator[Node]:
    at = 0
    for token in lexer.tokenize(sql, flags):
        for comment in _COMMENT.finditer(sql, at, token.start) if token.start - at > 3 else ():
            if comment[1] is not None:
                yield Node(SKIPPED, "", comment[1].strip(), sql[at : comment.start()], comment[0])
                at = comment.end()
        text = sql[token.start : token.end]
        yield Node(token.kind, token.key, token.value if isinstance(token.value, str) else text, sql[at : token.start], text)
        at = token.end


def _nested(tokens: list[Node]) -> Phrase:
    """Link the tokens, and return those outside all parentheses."""
    top, group = Phrase(), NOTHING
    for token, following in zip(tokens, tokens[1:], strict=False):
        phrase = group.inner if group else top
        token.following, token.up, token.prev = following, group, phrase[-1] if phrase else NOTHING
        if token.key == ")" and group:
            group.last, group = token, group.up
        elif token.kind != SKIPPED:
            if phrase:
                phrase[-1].next = token
            phrase.append(token)
            group = token if token.key == "(" else group
    return top


def _defined_by(action: Phrase) -> list[Node]:
    """Return the element that an action of ALTER TABLE defines, if any."""
    nodes = action[1:] if action[0].key in ("ADD", "MODIFY", "CHANGE") else []
    while nodes and nodes[0].key in ("COLUMN", "IF", "NOT", "EXISTS"):
        del nodes[0]
    return nodes[1:] if action[0].key == "CHANGE" else nodes
