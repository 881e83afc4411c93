"""The creation of an adapted definition on its target."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final

from fauna.foreign import Context, Tree, adapt
from fauna.foreign.collations import yield_to_column
from fauna.foreign.tables import omitted
from fauna.link.exceptions import Error

Run = Callable[[str], object]
MIXED_COLLATIONS: Final = (1267, 1270)
_REFUSED_FUNCTION: Final = (1305, 1901)  # it does not exist, or is not allowed in a table's definition


def make(run: Run, definition: str | Tree, context: Context | None = None) -> list[str]:
    """Adapt and run a statement; return the losses."""
    tree, losses = adapt(Tree(definition) if isinstance(definition, str) else definition, context or Context())
    return losses + create(run, tree)


def create(run: Run, tree: Tree) -> list[str]:
    """Run an adapted statement; return the losses that only the target can decide, because it binds the expressions.

    If it refuses a table, the functional keys and the checks with unknown functions are added one by one instead."""
    try:
        run(str(tree))
        return []
    except Error as problem:
        tree = tree.copy()
        if problem.errno in MIXED_COLLATIONS:
            if loss := yield_to_column(tree, set(re.findall(r"\((\w+),IMPLICIT\)", problem.message))):
                return [loss, *create(run, tree.edited())]
        optional = [each for each in tree.elements if each.is_functional_key]
        for check in tree.of_kind("CHECK"):
            if problem.errno in _REFUSED_FUNCTION or check.calls("REGEXP_LIKE"):  # which a cluster's data nodes lack
                optional.append(check)
        if tree.verb != "CREATE" or not optional:
            raise
    texts = [element.drop() for element in optional]
    losses = create(run, tree.edited())
    for element, text in zip(optional, texts, strict=True):
        try:
            losses += create(run, Tree(f"ALTER TABLE {tree.qualified_name} ADD {text}"))
        except Error as refusal:
            losses.append(omitted(element, text, refusal.message))
    return losses


def run_in_dependency_order(statements: Mapping[str, str], run: Callable[[str], str]) -> dict[str, str]:
    """Run statements that may depend on each other, such as CREATE VIEW; return the errors of those that fail in every order.

    `run` returns an error message, or '' on success."""
    waiting = dict(statements)
    while waiting:
        problems = {name: run(sql) for name, sql in waiting.items()}
        failed = {name: sql for name, sql in waiting.items() if problems[name]}
        if len(failed) == len(waiting):
            return {name: problems[name] for name in failed}
        waiting = failed
    return {}
