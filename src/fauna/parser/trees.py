"""Traversal and rewriting of syntax trees, which consist of immutable dataclasses and tuples."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import fields, is_dataclass, replace
from typing import Final


class _FieldNames(dict[type, tuple[str, ...]]):
    """The field names of each class, which are none unless it is a dataclass. `fields` is too slow to call for every node."""

    def __missing__(self, kind: type) -> tuple[str, ...]:
        names = self[kind] = tuple([each.name for each in fields(kind)]) if is_dataclass(kind) else ()
        return names


_FIELDS: Final = _FieldNames()


def walk(node: object, *, without: tuple[type, ...] = ()) -> Iterator[object]:
    """Yield `node` and then every node under it.  Subtrees whose class is in `without` are skipped."""
    stack = [node]  # nested generators would pass each node through all its ancestors
    while stack:
        part = stack.pop()
        if isinstance(part, without):
            continue
        yield part
        if isinstance(part, tuple):
            stack += reversed(part)
        elif names := _FIELDS[type(part)]:
            stack += [getattr(part, name) for name in reversed(names)]


def replaced(node: object, change: Callable[[object], object | None]) -> object:
    """Rewrite a tree top-down.  If `change` returns None, the node stays and its children are visited."""
    found = change(node)
    if found is not None:
        return found
    if isinstance(node, tuple):
        return tuple([replaced(item, change) for item in node])
    if _FIELDS[type(node)]:
        return _with_parts(node, lambda part: replaced(part, change))
    return node


def rebuilt(node: object, change: Callable[[object], object], *, without: tuple[type, ...] = ()) -> object:
    """Rewrite a tree bottom-up with `change`.  Nodes whose class is in `without` stay unchanged."""
    if isinstance(node, without):
        return node
    if isinstance(node, tuple):
        return tuple([rebuilt(item, change, without=without) for item in node])
    if _FIELDS[type(node)]:
        node = _with_parts(node, lambda part: rebuilt(part, change, without=without))
    return change(node)


def _with_parts(node: object, change: Callable[[object], object]) -> object:
    changes = {}
    for name in _FIELDS[type(node)]:
        before = getattr(node, name)
        if before is not None and (isinstance(before, tuple) or _FIELDS[type(before)]):
            after = change(before)
            if after is not before and after != before:
                changes[name] = after
    return replace(node, **changes) if changes else node  # type: ignore[type-var]
