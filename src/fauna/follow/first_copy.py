"""A follower's initial copy: the source's shard files, each checked as a whole. Blocks then bring them to one moment.

A file gets its final name only when it is complete. An interrupted copy resumes with the missing files.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from hashlib import sha256
from pathlib import Path
from typing import IO, Final

import apsw

from fauna.chain.unpacking import DecompressionError, unpack_zstd
from fauna.clock import SystemClock
from fauna.directories import remove_database, sync_directory
from fauna.errors import StartError
from fauna.execute.engine import configure
from fauna.follow.consistent_cut import Cut
from fauna.follow.file_copies import PART_BYTES
from fauna.follow.source import Source, shown, unexpected
from fauna.link.address import Address
from fauna.progress import Progress, shown_bytes
from fauna.shard.data_directory import DataDirectory
from fauna.shard.sqlite import copying
from fauna.verification.findings import CannotVerify
from fauna.verification.verify import Request, verify

_MADE_WITHIN_S: Final = 900.0
"""The time that the source may take to copy one shard's file before it starts sending it."""
_UNFINISHED: Final = ".copying"


def fetch_files(address: Address, cut: Cut, directory: DataDirectory) -> None:
    """Fetch each shard file that is missing.

    Raise StartError if the disk fails, and the client's exceptions or WrongSource if the source does not respond properly.
    """
    missing = [head.shard for head in sorted(cut.heads, key=lambda head: head.shard)
               if not directory.shard_file(head.shard).exists()]  # fmt: skip
    if not missing:
        return
    progress = Progress("follow")
    with closing(Source(address, silent_s=_MADE_WITHIN_S)) as source:
        for number, shard in enumerate(missing):
            what = f"copying shard {shard} of {shown(address)}"
            progress(number / len(missing), what)

            def on_progress(done: int, total: int, number: int = number, what: str = what) -> None:
                progress((number + done / max(total, 1)) / len(missing), f"{what}: {shown_bytes(done)} of {shown_bytes(total)}")

            try:
                _fetch(source, shard, directory.shard_file(shard), on_progress)
            except (OSError, apsw.Error) as failed:
                raise StartError(f"cannot write the copy of shard {shard}: {failed}") from None
    progress.end()


def _fetch(source: Source, shard: int, path: Path, on_progress: Callable[[int, int], None]) -> None:
    unfinished = path.with_name(path.name + _UNFINISHED)
    remove_database(unfinished)
    with copying.received(unfinished, configure) as file:
        _receive(source, shard, file, on_progress)
    copying.drop_transient_state(unfinished)
    copying.complete(unfinished)
    unfinished.rename(path)
    sync_directory(path.parent)


def _receive(source: Source, shard: int, file: IO[bytes], on_progress: Callable[[int, int], None]) -> None:
    digest, done = sha256(), 0
    for part, size, content, whole in source.file(shard):
        if whole:
            if whole != digest.hexdigest():
                raise unexpected(f"a file for shard {shard} whose checksum does not match")
            return
        try:
            data = unpack_zstd(content, PART_BYTES)
        except DecompressionError as problem:
            raise unexpected(f"part {part} of shard {shard}, which cannot be decompressed: {problem}") from None
        digest.update(data)
        file.write(data)
        done += len(data)
        on_progress(done, size)
    raise unexpected(f"an incomplete file for shard {shard}")


def must_be_sealed(directory: DataDirectory, address: Address, now_us: int) -> None:
    """Verify the copied files against their chains; on a mismatch, remove them and raise StartError.

    The files must be closed and at one moment, and the directory locked. `now_us` is the source's time, which may be ahead of
    the local clock and governs its retention.
    """
    progress = Progress("follow")
    try:
        report = verify(
            directory.path, configure, Request(now_us=max(now_us, SystemClock().utc_us())), at_rest=True,
            on_progress=lambda done, what: progress(done, f"verifying the copy: {what}"),
        )  # fmt: skip
        problem = str(report.findings[0]) if report.findings else ""
    except CannotVerify as failed:
        problem = str(failed)
    progress.end()
    if not problem:
        return
    for number in range(directory.shard_files()):
        directory.remove_shard_file(number)
    raise StartError(
        f"the copy from {shown(address)} does not match its chain and has been removed: {problem}",
        "verify the source: CALL fauna.verify()",
    )
