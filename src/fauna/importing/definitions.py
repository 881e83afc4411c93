"""Definitions of other servers: what FaunaDB has not is taken out, and told."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final

from fauna.link.exceptions import Error

NOT_SUPPORTED: Final = 1235
UNKNOWN_COLLATION: Final = 1273
KNOWN_COLLATIONS: Final = ("utf8mb4_nopad_bin", "utf8mb4_0900_ai_ci")
"""By characters, and by letters."""
# By the word that the refusal has: what a table does without, though slower.
_OPTIONAL: Final = {
    "SPATIAL": re.compile(r",\s*\n\s*SPATIAL\s+(?:KEY|INDEX)\b[^\n]*?(?=,?\s*\n)", re.IGNORECASE),
    "PARTITION": re.compile(r"\s*(?:/\*!\d+\s*)?PARTITION\s+BY\s(?!\s*KEY\b)[\s\S]*\Z", re.IGNORECASE),
}


def make(run: Callable[[str], object], definition: str) -> list[str]:
    """Run a CREATE or ALTER, if need be without what there is not; returns what was taken out or changed."""
    told: list[str] = []
    while True:
        try:
            run(definition)
            return told
        except Error as problem:
            changed = _with_known_collation(definition, problem) or _without_option(definition, problem)
            if changed is None:
                raise
            definition, what = changed
            told.append(what)


def _with_known_collation(definition: str, problem: Error) -> tuple[str, str] | None:
    """MySQL 8 has a collation for each language: here they are the general one, or the one by characters."""
    found = re.search(r"'(\w+)'", problem.message) if problem.errno == UNKNOWN_COLLATION else None
    if found is None or "0900" not in found[1] or found[1] in KNOWN_COLLATIONS:
        return None
    known = KNOWN_COLLATIONS[found[1].endswith("_ci")]
    return re.sub(rf"\b{found[1]}\b", known, definition), f"{found[1]} is {known} here"


def _without_option(definition: str, problem: Error) -> tuple[str, str] | None:
    word = next((word for word in _OPTIONAL if word in problem.message.upper()), None)
    found = _OPTIONAL[word].search(definition) if word and problem.errno == NOT_SUPPORTED else None
    if found is None:
        return None
    return definition[: found.start()] + definition[found.end() :], " ".join(found[0].strip(", \n").split())[:80]


def in_any_order(statements: Mapping[str, str], run: Callable[[str], str]) -> dict[str, str]:
    """Run statements that may need each other, such as views; `run` says why one failed, or ''.  Returns those that always do."""
    waiting = dict(statements)
    while waiting:
        problems = {name: run(sql) for name, sql in waiting.items()}
        failed = {name: sql for name, sql in waiting.items() if problems[name]}
        if len(failed) == len(waiting):
            return {name: problems[name] for name in failed}
        waiting = failed
    return {}
