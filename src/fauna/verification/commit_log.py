"""The commits that are in `commits.log`, and perhaps not in the shards' files. Nothing here changes the data directory."""

from __future__ import annotations

import errno
import shutil
import struct
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import apsw

from fauna.chain.encoding import decode_header
from fauna.directories import LOCK_FILE
from fauna.encryption import keyring
from fauna.errors import FaunaError
from fauna.execute.engine import apply_commit_log
from fauna.shard.data_directory import COMMIT_LOG, DataDirectory
from fauna.shard.sqlite.transactions.commit_log import BLOCK, CommitLog, split_block
from fauna.shard.sqlite.writer import READ_LOG_NUMBER
from fauna.verification.files import open_to_read, shard_files
from fauna.verification.findings import CannotVerify


def logged_transactions(directory: Path, shard: int) -> set[str]:
    """Return the names of a shard's blocks in the log of a running server. Those that it drops meanwhile may be missing."""
    names = set()
    with suppress(FileNotFoundError), closing(CommitLog(directory, to_read=True)) as log:
        for frame in log.frames:
            if (frame.shard, frame.kind) == (shard, BLOCK):
                with suppress(FaunaError, ValueError, struct.error):  # it has been overwritten
                    names.add(decode_header(split_block(log.read(frame))[0]).gtrid)
    return names


def damage_of_log(directory: Path) -> str:
    """Return a sentence about the damage in the log of a stopped server, or ""."""
    with suppress(FileNotFoundError), closing(CommitLog(directory, to_read=True)) as log:
        return str(log.broken or "")
    return ""


@contextmanager
def with_logged_commits(directory: Path, *, at_rest: bool) -> Iterator[tuple[Path, str]]:
    """Yield a directory whose files have all commits, and "". After a crash that may be a temporary copy.

    If the log cannot be applied, yield the directory itself and the reason.
    """
    if not at_rest or not _is_ahead(directory):
        yield directory, ""
        return
    with TemporaryDirectory(prefix="faunadb-verify-") as name:
        copy = Path(name)
        try:
            problem = _complete(directory, copy)
            yield directory if problem else copy, problem
        finally:
            keyring.forget(copy)


def _is_ahead(directory: Path) -> bool:
    try:
        with closing(CommitLog(directory, to_read=True)) as log:
            latest = {frame.shard: frame.number for frame in log.frames}
    except FileNotFoundError:
        return False
    except OSError as problem:
        raise CannotVerify(f"'{directory / COMMIT_LOG}' cannot be read: {problem.strerror}") from None
    for number, path in shard_files(directory).items():
        with suppress(apsw.Error, ValueError, TypeError):  # the check of that file reports it
            with closing(open_to_read(path, lambda connection: None, at_rest=True)) as connection:
                if latest.get(number, 0) > int(connection.execute(READ_LOG_NUMBER).get or 0):
                    return True
    return False


def _complete(directory: Path, copy: Path) -> str:
    """Copy the directory's files and apply the log to them. Return why that is impossible, or ""."""
    files = [path for path in directory.iterdir() if path.is_file() and path.name != LOCK_FILE and path.suffix != ".pem"]
    try:
        if (
            2 * (directory / COMMIT_LOG).stat().st_size + sum([path.stat().st_size for path in files])
            > shutil.disk_usage(copy).free
        ):
            raise OSError(errno.ENOSPC, "there is too little space")
        for path in files:
            shutil.copyfile(path, copy / path.name)
    except OSError as failed:
        raise CannotVerify(
            f"after a crash, some commits are only in '{directory / COMMIT_LOG}', and the files cannot be copied to "
            f"'{copy.parent}' to apply them: {failed.strerror}. Start and stop the server first, or set TMPDIR"
        ) from None
    key = keyring.key_of(directory / COMMIT_LOG)
    try:
        with closing(DataDirectory(copy)) as opened:
            if key is not None:
                keyring.use(copy, key)
            apply_commit_log(opened)
    except (FaunaError, apsw.Error) as problem:
        return f"the commits in {COMMIT_LOG} cannot be applied: {str(problem).replace(str(copy), str(directory))}"
    if key is not None:
        keyring.use(copy, key)  # closing has dropped it
    return ""
