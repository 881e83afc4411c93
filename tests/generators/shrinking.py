"""Delta debugging: reduces a failing script to a small one that still fails."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence


def shrink[Step](
    steps: Sequence[Step],
    fails: Callable[[list[Step]], bool],
    simpler: Callable[[Step], Iterable[Step]] = lambda step: (),
    attempts_max: int = 500,
) -> list[Step]:
    """Return a short list of steps, in their original order, for which `fails` is true.

    `fails` runs a candidate from a clean state; it must be true of `steps`.  `simpler` proposes replacements for one step, each
    strictly smaller than it.  `fails` is called at most `attempts_max` times; the best result so far is returned then.
    """
    attempts = 0

    def still_fails(candidate: list[Step]) -> bool:
        nonlocal attempts
        attempts += 1
        return attempts <= attempts_max and fails(candidate)

    current = list(steps)
    while attempts < attempts_max:
        reduced = _simplify(_remove_chunks(current, still_fails), still_fails, simpler)
        if reduced == current:
            break
        current = reduced
    return current


def _remove_chunks[Step](steps: list[Step], fails: Callable[[list[Step]], bool]) -> list[Step]:
    """Remove ever smaller chunks, last first, because later steps depend on earlier ones."""
    size = len(steps) // 2
    while size:
        for end in range(len(steps), 0, -size):
            candidate = steps[: max(end - size, 0)] + steps[end:]
            if candidate and fails(candidate):
                steps = candidate
        size //= 2
    return steps


def _simplify[Step](
    steps: list[Step], fails: Callable[[list[Step]], bool], simpler: Callable[[Step], Iterable[Step]]
) -> list[Step]:
    for index in range(len(steps)):
        while True:
            candidates = ([*steps[:index], step, *steps[index + 1 :]] for step in simpler(steps[index]))
            found = next(filter(fails, candidates), None)
            if found is None:
                break
            steps = found
    return steps
