"""The decisions of archiving: which increments to merge, when to copy again, what expires and which files to delete. Pure.

All ages count from the backup's latest run, so nothing expires from a backup that no longer grows.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final

from fauna.backup.manifest import BLOCKS, FULL, Element, Manifest, Taken
from fauna.backup.restorable import covers, restorable
from fauna.backup.target import is_tagged, kind_and_number

MINUTE_US: Final = 60_000_000
_HOUR_US: Final = 60 * MINUTE_US
_DAY_US: Final = 24 * _HOUR_US
_MERGED_BYTES_MAX: Final = 8 << 20  # merging a larger run saves a request, which costs less than sending the run again
_KEPT_FOR_READERS_US: Final = 10 * MINUTE_US
_KEPT_IF_REPLACED_US: Final = 30 * _DAY_US  # they make restores of recent times faster, and survive damage to a later copy
# What a restore applies in about a second on a slow machine.
_BLOCKS_PER_S: Final = 5_000
_CONTENT_PER_S: Final = 1 << 20  # of narrow rows
_REPLAY_S_MAX: Final = 10


def runs_to_merge(manifest: Manifest, unusable: Collection[str]) -> Sequence[Taken]:
    """Return the oldest consecutive increments of one finished hour, or else of one finished minute; or nothing."""

    def is_mergeable(run: Taken) -> bool:
        return (
            run.kind == BLOCKS
            and sum(each.size for each in run.elements) <= _MERGED_BYTES_MAX
            and not any(each.pruned_until_us or each.file in unusable for each in run.elements)
        )

    for width_us in (_HOUR_US, MINUTE_US):
        periods = [run.at_us // width_us if is_mergeable(run) else None for run in manifest.taken]
        for period, group in groupby(zip(periods, manifest.taken, strict=True), lambda each: each[0]):
            runs = [run for _, run in group]
            if period is not None and period < manifest.newest_us // width_us and len(runs) > 1:
                return runs
    return ()


def with_merged(manifest: Manifest, runs: Sequence[Taken], elements: Iterable[Element]) -> Manifest:
    """Return the manifest with consecutive runs replaced by one that has these files."""
    first, last = runs[0].number, runs[-1].number
    merged = replace(runs[-1], elements=tuple(elements))
    kept = [merged if run.number == last else run for run in manifest.taken if not first <= run.number < last]
    return replace(manifest, taken=tuple(kept))


def is_copy_due(manifest: Manifest, retention_us: int) -> bool:
    """Return whether a restore would be slow without a new full copy, or nothing could expire.

    Within a day of the last copy, the increments must also have reached half its size, which bounds the bytes sent for copies.
    """
    latest = next(run for run in reversed(manifest.taken) if run.kind == FULL)
    copies = {each.shard: each for each in latest.elements if each.kind == FULL}
    replay_s = size = 0.0
    for shard in range(manifest.shards):
        height = copies[shard].last if shard in copies else 0
        for each in manifest.elements(BLOCKS, shard):
            share = max(each.last - max(each.first - 1, height), 0) / (each.last - each.first + 1)
            replay_s += share * ((each.last - each.first + 1) / _BLOCKS_PER_S + each.content / _CONTENT_PER_S)
            size += share * each.size
    age_us = manifest.newest_us - latest.at_us
    if replay_s > _REPLAY_S_MAX and (age_us > _DAY_US or 2 * size > sum(each.size for each in copies.values())):
        return True
    return 0 < retention_us < age_us


def without_expired(manifest: Manifest, retention_us: int, unusable: Collection[str]) -> Manifest:
    """Return the manifest from the latest usable full copy that is older than the retention period.

    With a period of 0, only a copy from which every earlier moment can be restored in full replaces the runs before it.
    """
    age_us = retention_us or _KEPT_IF_REPLACED_US
    for place in reversed(range(1, len(manifest.taken))):
        run = manifest.taken[place]
        if run.at_us <= manifest.newest_us - age_us and run.kind == FULL and (retention_us or _has_all_history(run)):
            shortened = _beginning_at(manifest, place)
            spans = restorable(shortened, lambda each: each.file not in unusable, exact=True)
            if covers(spans, run.at_us, run.at_us) and not any(each.file in unusable for each in run.elements):
                return shortened
    return manifest


def _has_all_history(run: Taken) -> bool:
    """Return whether a run's copies have their whole chains, unpruned. The entry of an untagged file may not record pruning."""
    return all(
        each.first == 1 and not each.pruned_until_us and is_tagged(each.file) for each in run.elements if each.kind == FULL
    )


def _beginning_at(manifest: Manifest, place: int) -> Manifest:
    """Drop the runs before a full one. It takes over their files that its copies do not replace, such as those of keys."""
    run = manifest.taken[place]
    copies = {each.shard: each for each in run.elements if each.kind == FULL}

    def is_needed(element: Element) -> bool:
        copy = copies.get(element.shard) if element.kind in (FULL, BLOCKS) else None
        return copy is None or element is copy or element.last > copy.last

    elements = [each for earlier in manifest.taken[: place + 1] for each in earlier.elements if is_needed(each)]
    return replace(manifest, taken=(replace(run, elements=tuple(elements)), *manifest.taken[place + 1 :]))


def files_to_delete(manifest: Manifest, listed: Collection[str], found: Iterable[str]) -> list[str]:
    """Return the files that were merged, have expired or were left by a failed run, and that no reader is likely to want.

    The caller has written this manifest. A file that another writer may yet list is named after a later run.
    """
    old = max([run.number for run in manifest.taken if run.at_us < manifest.newest_us - _KEPT_FOR_READERS_US], default=0)
    return [name for name in found if name not in listed and (named := kind_and_number(name)) and named[1] <= old]
