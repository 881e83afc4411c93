"""ExtractValue and UpdateXML.

The document is read as MariaDB reads it: as a fragment, with entities left as they are written.  Paths are a subset of XPath 1.0:
`/`, `//`, `|`, names, `*`, `@name`, `.`, `..`, text(), count(path), and predicates that are a position, last(), a path, or a
comparison of a path or position() with a constant.  Anything else is error 1235.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final

from fauna import deferred
from fauna.errors import error, unsupported
from fauna.plan.context import current
from fauna.sql.functions.collate import compare_key
from fauna.sql.functions.limits import bounded, fits, size_of, when_affordable
from fauna.sql.functions.registry import Arg, Function, register
from fauna.sql.functions.results import BLOB_WIDTH, text_of
from fauna.sql.functions.string import to_float

_NAME: Final = r"[^\W\d][\w.:-]*+"
_QUOTED: Final = r"""(?:"[^"]*+"|'[^']*+')"""
_ATTRIBUTE: Final = deferred.pattern(rf"({_NAME})\s*=\s*({_QUOTED})")
_MARKUP: Final = deferred.pattern(
    rf"(?P<text>[^<]+)|<!\[CDATA\[(?P<data>.*?)\]\]>|<!--.*?-->|<[?!][^>]*+>|</(?P<close>{_NAME})\s*>"
    rf"|<(?P<open>{_NAME})(?P<attributes>(?:\s+{_NAME}\s*=\s*{_QUOTED})*+)\s*(?P<empty>/?)>",
    re.DOTALL,
)
_TOKEN: Final = deferred.pattern(rf"\s*(//|\.\.|[!<>]=|\d+(?:\.\d+)?|{_QUOTED}|@\*|@?{_NAME}(?:\(\))?|\S)")
_TESTS: Final[dict[str, Callable[[Any, Any], bool]]] = {
    "=": operator.eq, "!=": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge,
}  # fmt: skip
_NESTING_MAX: Final = 32
_STEPS_PER_CHARACTER: Final = 16
_WIDENING: Final = deferred.pattern(r"//|\.\.|[\[|]\s*/")
_PATH_MAX: Final = 65_535


@dataclass(slots=True, eq=False)
class _Node:
    """An XML element, or an attribute if its name begins with @. `start`, `end` and the keys of `texts` are text offsets."""

    name: str
    parent: _Node | None
    start: int
    end: int = 0
    children: list[_Node] = field(default_factory=list)
    texts: list[tuple[int, str]] = field(default_factory=list)

    def subtree(self) -> Iterator[_Node]:
        waiting = [self]
        while waiting:
            node = waiting.pop()
            yield node
            waiting += reversed(node.children)


def _document(text: str) -> _Node | None:
    """Parse a fragment; None, with warning 1525, if it is malformed."""
    node = root = _Node("", None, -1, len(text))
    at = 0
    while found := _MARKUP.match(text, at):
        if found["open"]:
            child = _Node(found["open"], node, at, found.end())
            for each in _ATTRIBUTE.finditer(text, *found.span("attributes")):
                child.children.append(_Node("@" + each[1], child, *each.span(), texts=[(each.start(2), each[2][1:-1])]))
            node.children.append(child)
            node = node if found["empty"] else child
        elif found["close"]:
            if found["close"] != node.name or node.parent is None:
                break
            node.end, node = found.end(), node.parent
        elif content := found["text"] or found["data"]:
            node.texts.append((at, content))
        at = found.end()
    if at == len(text) and node is root:
        return root
    line, column = text.count("\n", 0, at) + 1, at - text.rfind("\n", 0, at)
    current().warn("WRONG_TEMPORAL_LITERAL", "XML", f"parse error at line {line} pos {column}")
    return None


_Select = Callable[[_Node], list[_Node]]
_Predicate = Callable[[_Node, int, int], bool]


def _in_order(nodes: list[_Node]) -> list[_Node]:
    return sorted(set(nodes), key=lambda node: node.start)


def _text(nodes: list[_Node]) -> str:
    return " ".join(text for _, text in sorted(each for node in nodes for each in node.texts))


def _root(node: _Node) -> list[_Node]:
    while node.parent is not None:
        node = node.parent
    return [node]


class _PathParser:
    """Compiles a path to a function from the context node to the nodes that it selects."""

    def __init__(self, path: str, collation: str) -> None:
        self._path, self._collation = path, collation
        self._tokens: list[str] = ["", *reversed(_TOKEN.findall(path))]
        self._nesting = 0

    def _accept(self, *tokens: str) -> str:
        return self._tokens.pop() if self._tokens[-1] in tokens else ""

    def _expect(self, token: str) -> None:
        if self._tokens.pop() != token:
            raise unsupported(f"the XPath expression '{self._path[:64]}'")

    def whole(self) -> tuple[_Select, bool]:
        """Return the selection, and whether the expression counts its nodes."""
        counts = self._tokens[-2:] == ["(", "count"]
        if counts:
            del self._tokens[-2:]
        select = self._union()
        if counts:
            self._expect(")")
        self._expect("")
        return select, counts

    def _union(self) -> _Select:
        paths = [self._steps()]
        while self._accept("|"):
            paths.append(self._steps())
        return lambda node: _in_order([found for path in paths for found in path(node)])

    def _steps(self) -> _Select:
        separator = self._accept("/", "//")
        steps: list[_Select] = [_root] if separator else []
        while separator != "/" or len(steps) > 1 or self._tokens[-1] not in ("", "|", ")", "]"):
            if separator == "//":
                steps.append(lambda node: list(node.subtree()))
            steps.append(self._step())
            if not (separator := self._accept("/", "//")):
                break

        def select(node: _Node) -> list[_Node]:
            nodes = [node]
            for step in steps:
                nodes = _in_order([found for each in nodes for found in step(each)])
            return nodes

        return select

    def _step(self) -> _Select:
        name = self._tokens[-1]
        if not name:
            raise error("WRONG_ARGUMENTS", "XPath")
        if "::" in name or not re.fullmatch(rf"\.\.?|text\(\)|@?(?:\*|{_NAME})", name):
            raise unsupported(f"the XPath expression '{self._path[:64]}'")
        self._tokens.pop()
        predicates = []
        while self._accept("["):
            predicates.append(self._predicate())
            self._expect("]")

        def select(node: _Node) -> list[_Node]:
            if name in (".", "text()", ".."):
                nodes = [node] if name != ".." else [node.parent] if node.parent else []
            else:
                nodes = [each for each in node.children if name in (each.name, "@*" if each.name[0] == "@" else "*")]
            for holds in predicates:
                nodes = [each for place, each in enumerate(nodes, 1) if holds(each, place, len(nodes))]
            return nodes

        return select

    def _predicate(self) -> _Predicate:
        if self._accept("last()"):
            return lambda node, place, size: place == size
        if self._tokens[-1][:1].isdigit():
            wanted = float(self._tokens.pop())
            return lambda node, place, size: place == wanted
        self._nesting += 1
        if self._nesting > _NESTING_MAX:
            raise unsupported("an XPath expression that is nested this deeply")
        select = None if self._accept("position()") else self._union()
        self._nesting -= 1
        test = _TESTS.get(self._accept(*_TESTS))
        if test is None:
            return lambda node, place, size: select is None or bool(select(node))
        constant = self._tokens[-1]
        is_text = len(constant) > 1 and constant[0] in "'\""
        self._expect(constant if is_text or constant[:1].isdigit() else "a constant")
        key: Callable[[str], Any] = (lambda text: compare_key(text, self._collation)) if is_text else to_float
        value = key(constant[1:-1] if is_text else constant)
        if select is None:
            return lambda node, place, size: test(key(str(place)), value)
        return lambda node, place, size: any(test(key(text), value) for each in select(node) for _, text in each.texts)


@lru_cache(maxsize=128)
def _compiled(path: str, collation: str) -> tuple[_Select, bool]:
    if len(path) > _PATH_MAX:
        raise unsupported(f"an XPath expression of more than {_PATH_MAX} characters")
    return _PathParser(path, collation).whole()


def _steps(text: str, path: str) -> int:
    """Estimate the work of a path: each step down the tree or back up can repeat the whole work."""
    repeats = len(_WIDENING.findall(path))
    return _STEPS_PER_CHARACTER * int(len(text) ** min(repeats + 1, _NESTING_MAX))


def _extract_value(text: str, path: str, collation: str) -> str | None:
    select, counts = _compiled(path, collation)
    root = _document(text)
    if root is None:
        return None
    return when_affordable(_steps(text, path), lambda: str(len(select(root))) if counts else _text(select(root)))


def _update_xml(text: str, path: str, new: str, collation: str) -> str | None:
    """Replace the node that the path selects; the text stays as it is unless there is exactly one."""
    select, counts = _compiled(path, collation)
    root = _document(text)
    if root is None or counts:
        return None

    def updated() -> str | None:
        nodes = select(root)
        result = text[: max(nodes[0].start, 0)] + new + text[nodes[0].end :] if len(nodes) == 1 else text
        return result if fits(size_of(result), "updatexml") else None  # a deferred result does not pass through `bounded`

    return when_affordable(_steps(text, path), updated)


_S: Final = (Arg.STRING,)
register(Function("EXTRACTVALUE", _S, 2, 2, text_of(BLOB_WIDTH), _extract_value, collate_args=True, cost=8))
register(Function("UPDATEXML", _S, 3, 3, text_of(BLOB_WIDTH), bounded("updatexml", _update_xml), collate_args=True, cost=8))
