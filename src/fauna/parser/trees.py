"""Traversal and rewriting of syntax trees, which consist of immutable dataclasses and tuples."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import fields, is_dataclass, replace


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
        elif is_dataclass(part) and not isinstance(part, type):
            stack += [getattr(part, each.name) for each in reversed(fields(part))]


def replaced(node: object, change: Callable[[object], object | None]) -> object:
    """Rewrite a tree top-down.  If `change` returns None, the node stays and its children are visited."""
    found = change(node)
    if found is not None:
        return found
    if isinstance(node, tuple):
        return tuple([replaced(item, change) for item in node])
    if is_dataclass(node) and not isinstance(node, type):
        return _with_parts(node, lambda part: replaced(part, change))
    return node


def rebuilt(node: object, change: Callable[[object], object], *, without: tuple[type, ...] = ()) -> object:
    """Rewrite a tree bottom-up with `change`.  Nodes whose class is in `without` stay unchanged."""
    if isinstance(node, without):
        return node
    if isinstance(node, tuple):
        return tuple([rebuilt(item, change, without=without) for item in node])
    if is_dataclass(node) and not isinstance(node, type):
        node = _with_parts(node, lambda part: rebuilt(part, change, without=without))
    return change(node)


def _with_parts(node: object, change: Callable[[object], object]) -> object:
    changes = {}
    for each in fields(node):  # type: ignore[arg-type]
        before = getattr(node, each.name)
        if isinstance(before, tuple) or is_dataclass(before):
            after = change(before)
            if after is not before and after != before:
                changes[each.name] = after
    return replace(node, **changes) if changes else node  # type: ignore[type-var]
