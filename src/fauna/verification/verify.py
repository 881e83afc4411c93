"""The driver of `faunadb verify` and `CALL fauna.verify`: it distributes tasks, merges their results and compares them."""

from __future__ import annotations

import os
import secrets
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import closing, nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import apsw

from fauna.catalog.slot_map import ONE_SHARD
from fauna.chain.merkle import EMPTY_ROOT
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.verification import wal_check
from fauna.verification.across_shards import check_across, check_coordinator
from fauna.verification.commit_log import damage_of_log, with_logged_commits
from fauna.verification.engine_tables import check_engine, check_objects
from fauna.verification.files import hold_offline, log_of, open_to_read, shard_files
from fauna.verification.findings import UNCOMPARED, CannotVerify, Finding, ProgressCallback, Report, Stop, Stopped, never
from fauna.verification.names import Names, read_catalog
from fauna.verification.retention import check_retention
from fauna.verification.row_versions import check_pruned, check_row_versions
from fauna.verification.rows import check_rows
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import ShardResults, take
from fauna.verification.tasks import tasks, weight
from fauna.verification.work import Setup, ShardView, Worker
from fauna.verification.worker_pool import InProcessPool, SubprocessPool, WorkerPool

_IN_PROCESS_BYTES_MAX: Final = 8 << 20
_ATTEMPTS: Final = 2


@dataclass(frozen=True, slots=True)
class Request:
    """The options of a verification.

    tables       each as database.table: check only these tables' rows and the chains that they depend on
    roots_at     by shard, the heights whose Merkle roots go into `Report.roots`. A checkpoint's root must equal the root at its
                 height, or the chain was rewritten
    now_us       the time for the retention check, in microseconds since 1970; None for the system time
    shards_only  look only for damage in the shards' files. Row versions then serve only to check rows whose changes are pruned
    """

    tables: tuple[str, ...] = ()
    roots_at: Mapping[int, Iterable[int]] = field(default_factory=dict)
    now_us: int | None = None
    shards_only: bool = False


EVERYTHING: Final = Request()


def verify(
    directory: Path,
    configure: Configure,
    request: Request = EVERYTHING,
    *,
    at_rest: bool | None = None,
    processes: int | None = None,
    stop: Stop = never,
    on_progress: ProgressCallback = lambda done, what: None,
) -> Report:
    """Check a data directory without changing it. Raise CannotVerify if no check is possible.

    configure   registers the functions and collations that definitions use; must be a module-level function
    at_rest     False if this or another process has the directory open; None to detect that
    processes   the number of workers; None for one per core, or just this process if there is little to read
    stop        polled constantly; once it returns true, Stopped is raised
    """
    started = time.monotonic()
    with hold_offline(directory) if at_rest is None else nullcontext(at_rest) as alone:
        with with_logged_commits(directory, at_rest=alone) as (complete, problem):
            report = _Verification(complete, configure, request, alone, processes, stop, on_progress).run()
        if problem:
            report.add(Finding(-1, problem))
        if alone:  # a server reads its WALs through an in-memory index, and so does verification
            for finding in _in_logs(directory, [each.shard for each in report.shards]):
                report.add(finding)
        # Pruning may have come between the workers' snapshots, or been in the middle of a block.
        for _ in range(0 if alone else _ATTEMPTS):
            if tables := tuple(sorted([name for name in report.uncompared if "." in name])):
                with suppress(CannotVerify):  # DDL has removed one of them
                    again = _Verification(
                        directory, configure, Request(tables, shards_only=True), False, 0, stop, on_progress
                    ).run()
                    report.findings += [each for each in again.findings if each not in report.findings]
                    report.uncompared = again.uncompared
    report.notes += [f"the changes of table {name} are pruned, {UNCOMPARED}" for name in sorted(report.uncompared)]
    report.seconds = time.monotonic() - started
    return report


def _in_logs(directory: Path, shards: Collection[int]) -> Iterator[Finding]:
    """Yield the damage in the logs, which would end them early."""
    if damage := damage_of_log(directory):
        yield Finding(-1, damage)
    for number, path in shard_files(directory).items():
        if number in shards:
            yield from (Finding(number, problem) for problem in wal_check.problems(log_of(path)))
            for problem in wal_check.problems(log_of(versions_file(path))):
                yield Finding(number, f"row versions: {problem}", source="history")


def _stored_bytes(path: Path, at_rest: bool) -> int:
    """Return the size of a shard's pages. That of its WAL says little: it repeats pages, and has room for more."""
    with suppress(apsw.Error), closing(open_to_read(path, lambda connection: None, at_rest=at_rest)) as connection:
        return int(connection.execute("PRAGMA page_count").get * connection.execute("PRAGMA page_size").get)
    return 0  # the check of that file reports it


class _Verification:
    def __init__(
        self, directory: Path, configure: Configure, request: Request, at_rest: bool, processes: int | None, stop: Stop,
        on_progress: ProgressCallback,
    ) -> None:  # fmt: skip
        self._directory = directory
        self._request = request
        self._stop = stop
        self._progress = on_progress
        self._report = Report()
        self._files = shard_files(directory)
        if processes is None:
            size = sum([_stored_bytes(path, at_rest) for path in self._files.values()])
            processes = 0 if size < _IN_PROCESS_BYTES_MAX else os.cpu_count() or 1
        self._processes = processes
        self._setup = Setup(self._files, secrets.token_bytes(32), configure, at_rest)
        self._own = Worker(self._setup, stop, is_alone=not processes)

    def run(self) -> Report:
        self._report_progress(0.0, "opening the files")
        with closing(self._own):
            own = self._own.open()
            scope = self._scope(own)
            pool: WorkerPool = (
                InProcessPool(self._own) if not self._processes else SubprocessPool(self._setup, self._processes, self._stop)
            )
            with closing(pool):
                seen = [own, *pool.open()]
                roots_at = self._request.roots_at
                shards = [ShardResults(n, [each[n] for each in seen], roots_at.get(n, ())) for n in sorted(self._files)]
                usable = {shard.number: shard for shard in shards if self._is_usable(scope, shard)}
                self._read(scope, usable, pool)
            for shard in usable.values():
                self._conclude(scope, shard)
            check_across(scope, usable)
            if not scope.shards_only:
                check_retention(scope, usable, self._request.now_us)
            check_coordinator(scope)
        self._report.shards = [shard.report for shard in shards]
        self._report_progress(1.0, "done")
        return self._report

    def _report_progress(self, done: float, what: str) -> None:
        if self._stop():
            raise Stopped
        self._progress(done, what)

    # -- discovery

    def _scope(self, own: Mapping[int, ShardView]) -> Scope:
        """Build the scope from the catalog, if it is readable, and drop the files that are not shards."""
        catalog = None
        if 0 not in own:
            self._report.add(Finding(-1, f"'{self._directory / 'shard-0.db'}' is missing"))
        elif not own[0].problem:
            catalog = read_catalog(self._own.connections(0)[0])
            if catalog is None and "catalog_entries" in own[0].tables:
                self._report.add(Finding(0, "the catalog cannot be read", table="catalog_entries"))
        names, only = Names(catalog), set[str]()
        for table in self._request.tables:
            if (physical := names.physical(table)) is None:
                raise CannotVerify(f"there is no table {table}")
            only.add(physical)
        slots = catalog.slots if catalog is not None else ONE_SHARD
        for number in range(1, slots.shards):
            if number not in self._files:
                self._report.add(Finding(-1, f"'{self._directory / f'shard-{number}.db'}' is missing"))
        for number in [n for n in self._files if n >= slots.shards and catalog is not None]:
            self._report.notes.append(
                f"shard-{number}.db is not a shard of this database: it was left incomplete, and is not read"
            )
            del self._files[number]
        has_one_shard = catalog is not None and slots.shards == 1
        return Scope(
            self._directory, self._setup, self._own, names, frozenset(only) or None, self._request.shards_only, has_one_shard,
            self._report, self._stop,
        )  # fmt: skip

    def _is_usable(self, scope: Scope, shard: ShardResults) -> bool:
        for opened in shard.seen:
            if opened.problem:
                if "unable to open" in opened.problem or "readonly" in opened.problem:
                    raise CannotVerify(f"'{self._files[shard.number]}' cannot be opened: {opened.problem}")
                scope.find(shard.number, f"the file cannot be read: {opened.problem}")
                return False
        for problem in sorted(
            {opened.versions_problem for opened in shard.seen if opened.versions_problem and not scope.shards_only}
        ):
            scope.of("history").find(shard.number, f"the row versions cannot be read: {problem}")
        shard.report.height = shard.height
        return True

    # -- reading and comparing

    def _read(self, scope: Scope, shards: Mapping[int, ShardResults], pool: WorkerPool) -> None:
        todo = [task for shard in shards.values() for task in tasks(scope, shard, self._processes)]
        whole = sum(weight(task) for task in todo) or 1.0
        done = 0.0
        for task, answer in pool.run(todo):
            take(scope, shards[task[1][0]], task, answer)
            done += weight(task)
            self._report_progress(0.95 * done / whole, "reading")

    def _conclude(self, scope: Scope, shard: ShardResults) -> None:
        chain, report = shard.chain, shard.report
        self._report.roots.update({(shard.number, height): root for height, root in chain.roots.items()})
        report.changes, report.hash = chain.changes, chain.states[shard.height].hash.hex()
        report.root = (chain.roots[shard.height] if shard.height else EMPTY_ROOT).hex()
        self._report_progress(0.95 + 0.05 * shard.number / len(self._files), "comparing")
        check_engine(scope, shard)
        check_objects(scope, shard)
        check_rows(scope, shard)
        if shard.has_versions:
            (check_pruned if scope.shards_only else check_row_versions)(scope.of("history"), shard)
        tables = chain.states[shard.height].tables
        left = [name for name in shard.rows.keys() - shard.by_versions if name in tables and tables[name].pruned]
        self._report.uncompared |= {scope.names.table(name) for name in left}
