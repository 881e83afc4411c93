"""Offline repair: damaged tables are rebuilt from the chain, in a new copy of the shard's file.

The chain is not changed, so checkpoints, backups and followers stay valid. The new files replace the damaged ones only if the
whole directory then verifies, and those are kept as `shard-N.db.damaged`. Damaged row versions are set aside too,
and derived again.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final, Literal

import apsw

from fauna.backup import row_versions
from fauna.backup.errors import BackupError
from fauna.backup.progress import Step, Watcher, unwatched
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.directories import remove_database, sync_directory
from fauna.encryption.key_source import KeySource
from fauna.errors import FaunaError
from fauna.execute.engine import apply_commit_log, configure, open_directory
from fauna.operating_system import sync_file
from fauna.shard.sqlite import copying, full_text
from fauna.shard.sqlite.columns import read_columns
from fauna.shard.sqlite.history.versions import Versions
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.shard.sqlite.schema_edits import writable_schema
from fauna.shard.sqlite_files import connect, engine_transaction
from fauna.shard.statement_thread import leniently
from fauna.verification.files import open_to_read, register, shard_files
from fauna.verification.findings import Finding, Report, Source
from fauna.verification.names import Names, read_catalog
from fauna.verification.verify import Request, verify

KEPT_SUFFIX: Final = ".damaged"
_DISPUTES_SHOWN_MAX: Final = 10
_OF_TABLE: Final = "(tbl_name = ?1 OR tbl_name GLOB ?2)"  # with its full-text indexes
_NO_REMEDY: Final = "The directory is unchanged: restore a backup, or save the undamaged tables with faunadb export"

Trust = Literal["table", "history"]
"""The side that is right where a row differs from its row version and the chain cannot decide."""


@dataclass(frozen=True, slots=True)
class Repaired:
    """The result of a repair: the findings that it removed, the tables that it rebuilt, and the damaged files that it kept.

    unconfirmed  the tables whose older rows rest on a single copy, because their changes are pruned
    """

    findings: Sequence[Finding]
    tables: Sequence[str]
    kept: Sequence[Path]
    unconfirmed: Sequence[str]


def repair(data: Path, key: KeySource, watcher: Watcher = unwatched, trust: Trust | None = None) -> Repaired:
    """Repair the shards of a directory that no process has open; raise BackupError, changing nothing, if that is impossible."""
    files = shard_files(data)
    with closing(open_directory(data, key)) as directory:
        with suppress(FaunaError, apsw.Error):  # then the log stays, and continues the repaired files
            apply_commit_log(directory)
        before = _verified(data, watcher, Request(shards_only=True))
        findings = [each for each in before.findings if each.source != "history"]
        findings += [each for each in _verified(data, watcher, Request()).findings if each.source == "history"]
        if not (findings := _attributed(findings, trust)):
            return Repaired((), (), (), sorted(before.uncompared))
        in_shards, in_history = _tables_by_shard(findings, "shard", files), _tables_by_shard(findings, "history", files)
        new = {files[number]: files[number].with_name(f"repaired-{number}.db") for number in in_shards}
        try:
            with closing(open_to_read(files[0], configure, at_rest=True)) as first:
                names = Names(read_catalog(first))
            for number, labels in in_shards.items():
                tables = sorted([names.physical(label) or label for label in labels - {""}])
                has_history = in_history.get(number, set()).isdisjoint(labels | {""})
                _rebuild(files[number], new[files[number]], tables, watcher, has_history=has_history)
            with _exchanged(new) as kept, _set_aside([versions_file(files[number]) for number in in_history]) as histories:
                for path in filter(row_versions.is_pruned, [files[number] for number in in_history]):
                    row_versions.build(path, watcher)
                if left := _verified(data, watcher, Request(shards_only=True)).findings:
                    raise BackupError(str(left[0]))
        except (apsw.Error, FaunaError, OSError) as problem:
            raise BackupError(f"'{data}' cannot be repaired from its chain ({problem}). {_NO_REMEDY}") from None
        finally:
            for path in new.values():
                remove_database(path)
        disputed = {each.table for each in before.findings if each.source == "either"}
        rebuilt = sorted(set().union(*in_shards.values()) - {""})
        return Repaired(findings, rebuilt, [*kept, *histories], sorted(before.uncompared | disputed))


def _attributed(findings: Sequence[Finding], trust: Trust | None) -> list[Finding]:
    """Return the findings with a file to blame for each; raise BackupError if only the operator can name it."""
    if trust is None and (disputed := [str(each) for each in findings if each.source == "either"]):
        raise BackupError(
            "\n".join(disputed[:_DISPUTES_SHOWN_MAX]) + "\nNothing was changed. Decide which values are right, for example from "
            "a backup, and repeat the command with --trust table or --trust history"
        )
    blamed: Source = "history" if trust == "table" else "shard"
    return [replace(each, source=blamed) if each.source == "either" else each for each in findings]


def _tables_by_shard(findings: Sequence[Finding], source: Source, shards: Iterable[int]) -> dict[int, set[str]]:
    found = {number: {each.table for each in findings if (each.shard, each.source) == (number, source)} for number in shards}
    return {number: tables for number, tables in found.items() if tables}


def _verified(data: Path, watcher: Watcher, request: Request) -> Report:
    def report(done: float, what: str) -> None:
        watcher(Step("verifying", round(done * 100), 100, "percent"))

    return verify(data, configure, request, at_rest=True, on_progress=report)


@contextmanager
def _set_aside(paths: Sequence[Path]) -> Iterator[list[Path]]:
    """Rename database files with their logs, and yield the new names. Undo that if the block fails."""
    kept = {path: path.with_name(path.name + KEPT_SUFFIX) for path in paths}
    for path, old in kept.items():
        _rename(path, old)
    try:
        yield list(kept.values())
    except BaseException:
        for path, old in kept.items():
            _rename(old, path)
        raise


def _rename(path: Path, new: Path) -> None:
    remove_database(new)
    for suffix in ("", "-wal", "-shm"):
        with suppress(FileNotFoundError):
            os.rename(f"{path}{suffix}", f"{new}{suffix}")
    sync_directory(path.parent)


@contextmanager
def _exchanged(new: Mapping[Path, Path]) -> Iterator[list[Path]]:
    """Put new files in the place of old ones, and yield where those are kept. Undo that if the block fails."""
    kept: dict[Path, Path] = {}
    try:
        for path, replacement in new.items():
            old = path.with_name(path.name + KEPT_SUFFIX)
            old.unlink(missing_ok=True)
            os.link(path, old)  # so that a crash never leaves the shard without a file
            kept[path] = old
            replacement.replace(path)
            sync_directory(path.parent)
        yield list(kept.values())
    except BaseException:
        for path, old in kept.items():
            old.replace(path)
            sync_directory(path.parent)
        raise


def _rebuild(path: Path, new: Path, tables: Sequence[str], watcher: Watcher, *, has_history: bool) -> None:
    """Write a copy of a shard's file in which these tables have the rows that the chain gives them, and no page is lost."""
    draft = new.with_name(f"draft-{new.name}")
    scratch = (draft, versions_file(draft))
    for each in (new, *scratch):
        remove_database(each)
    try:
        _copy(path, draft)
        if has_history and row_versions.is_pruned(draft) and versions_file(path).exists():
            _copy(versions_file(path), versions_file(draft))
        if tables:
            row_versions.build(draft, watcher, tables)
        with closing(connect(draft)) as connection:
            register(connection, configure)
            with closing(Versions(draft, configure)) as versions:
                for table in tables:
                    _refill(connection, versions, table)
            copying.rewrite_file(connection, new, lambda done, total: watcher(Step(f"writing {path.name}", done, total)))
        with new.open("rb") as written:
            sync_file(written.fileno())
    finally:
        for each in scratch:
            remove_database(each)


def _copy(path: Path, copy: Path) -> None:
    """Copy a file with the commits of its log, which is emptied."""
    with closing(connect(path)) as connection:
        connection.wal_checkpoint(mode=apsw.SQLITE_CHECKPOINT_TRUNCATE)
    copying.must_have_room(path, copy.parent)
    shutil.copy(path, copy)


@leniently()  # a generated value that does not fit its column may have been accepted under IGNORE
def _refill(connection: apsw.Connection, versions: Versions, table: str) -> None:
    """Create a table again and fill it. Its old pages are abandoned, because dropping them would have to read them."""
    layouts, run, own = versions.layouts(table), connection.execute, (table, f"i{table[1:]}_*")
    if not layouts:
        raise BackupError(f"the chain does not hold the rows of {table}")
    objects: list[Any] = run(f"SELECT type, name, sql FROM sqlite_schema WHERE {_OF_TABLE} AND sql NOT NULL", own).fetchall()
    # A virtual table creates the ordinary tables of its index, and the index's triggers fill them.
    virtual = [sql for _, _, sql in objects if sql.startswith("CREATE VIRTUAL")]
    filling = [sql for kind, name, sql in objects if kind == "trigger" and full_text.is_index(name)]
    later = [sql for kind, _, sql in objects if kind != "table" and sql not in filling]
    written = ", ".join([f'"{each.name}"' for each in read_columns(run, table).stored if not each.computed])
    with engine_transaction(connection), writable_schema(connection, run, "fauna_repair"):
        run(f"DELETE FROM sqlite_schema WHERE {_OF_TABLE}", own)
    with engine_transaction(connection), closing(connect(versions.path)) as past:
        configure(past)
        for sql in (*[sql for _, name, sql in objects if name == table], *virtual, *filling):
            run(sql)
        held = layouts[-1].table  # it does not exist if the table has never had rows
        rows = past.execute(f"SELECT {written} FROM {held} WHERE row_end = {CURRENT}") if past.table_exists("main", held) else ()
        connection.executemany(f'INSERT INTO "{table}" ({written}) VALUES ({", ".join("?" * (written.count(",") + 1))})', rows)
        for sql in later:
            run(sql)
