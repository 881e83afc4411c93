"""Merging of increments. Files of blocks, and of keys, are joined by concatenating their content.

It is read from the backup rather than from the database, where retention may since have removed it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fauna.backup.blocks import check_size_and_hash, opened
from fauna.backup.errors import Damaged
from fauna.backup.manifest import Element, Taken
from fauna.backup.new_files import NewFiles
from fauna.backup.progress import Step, Watcher


class Unmergeable(Damaged):
    """The damage that merging has found in `file`."""

    def __init__(self, problem: Damaged, file: str) -> None:
        super().__init__(str(problem))
        self.file = file


def merge(runs: Sequence[Taken], files: NewFiles, watcher: Watcher) -> list[Element]:
    """Return one file for each shard's blocks in consecutive increments, and one for their keys."""
    groups: dict[tuple[str, int], list[Element]] = {}
    for run in runs:
        for each in run.elements:
            groups.setdefault((each.kind, each.shard), []).append(each)
    return [_joined(parts, files, watcher) if len(parts) > 1 else parts[0] for parts in groups.values()]


def _joined(parts: Sequence[Element], files: NewFiles, watcher: Watcher) -> Element:
    first, last = parts[0], parts[-1]
    with files.writer(first.kind, first.shard, first.first, last.last) as writer:
        for done, part in enumerate(parts):
            watcher(Step("merging", done, len(parts), "files"))
            try:
                with opened(files.store, part, files.database, files.key) as reader:
                    for content in reader.chunks():
                        writer.write(content)
                    check_size_and_hash(reader, part)
            except Damaged as problem:
                raise Unmergeable(problem, part.file) from None
        digest = writer.finish()
    return replace(
        last, file=writer.name, first=first.first, first_us=first.first_us, previous=first.previous, size=writer.size,
        sha256=digest, content=writer.content,
    )  # fmt: skip
