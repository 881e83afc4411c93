"""Benchmark of opening and reading a long chain: `python -m bench.long_chain`.

opening    a database with a long chain, against one with a short chain and the same rows
AS OF      a past version of a row by its key, against the current version, over the MySQL protocol
verify     the whole chain, against just reading the file
restore    from a backup: a copy of the files, then the later blocks
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import pymysql

# Import the product and the test harness from this checkout.
ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "src")]

from fauna.execute.engine import configure, equal_key  # noqa: E402
from fauna.session.instance.instance import Instance  # noqa: E402
from fauna.settings import Settings  # noqa: E402
from fauna.shard.data_directory import DataDirectory  # noqa: E402
from fauna.shard.shard import Isolation, TransactionOptions, lock_now  # noqa: E402
from fauna.shard.sqlite.shard import Callbacks, SqliteShard  # noqa: E402
from tests.harness import faunadb  # noqa: E402
from tests.unit.session.running import run_on  # noqa: E402

DATABASE: Final = "bench"
TABLE: Final = "CREATE TABLE kv (id INT PRIMARY KEY, n INT NOT NULL, v VARCHAR(100) NOT NULL)"
ROWS: Final = 10_000
SHORT_BLOCKS: Final = 1_000
ROWS_AT_ONCE: Final = 100
OPENED: Final = 5
UPDATES: Final = 20
ASKED_S: Final = 0.5
_NOT_THERE: Final = 2  # the exit code of a command that is not part of a release
_NO_SUCH_SQL: Final = (1064, 1235)
_READ_BYTES: Final = 1 << 20


@dataclass(frozen=True)
class Plan:
    """The parameters of a run.  blocks: length of the long chain."""

    blocks: int = 1_000_000


@dataclass(frozen=True)
class Figure:
    """A row of the result table: the workload, its result, the baseline, their ratio and the target."""

    what: str
    value: str
    beside: str = ""
    ratio: float = 0.0
    aim: str = ""
    skipped: str = ""


@dataclass
class Results:
    plan: Plan
    figures: list[Figure] = field(default_factory=list)

    def add(self, what: str, value: str, beside: str = "", ratio: float = 0.0, aim: str = "", *, skipped: str = "") -> None:
        figure = Figure(what, value, beside, round(ratio, 3), aim, skipped)
        print(f"chain: {what}: {skipped or f'{value} {beside} {figure.ratio or str()} {aim}'.strip()}", flush=True)
        self.figures.append(figure)


class _NotThere(Exception):
    """The feature to be measured is not part of this release."""


def run(plan: Plan) -> Results:
    """Measure everything."""
    results = Results(plan)
    with tempfile.TemporaryDirectory(prefix="fauna-bench-") as scratch:
        long, short, wide = (Path(scratch) / name for name in ("long", "short", "wide"))
        _fill(short, SHORT_BLOCKS)
        started = time.perf_counter()
        _fill(long, plan.blocks)
        print(f"chain: {plan.blocks:,} blocks written in {time.perf_counter() - started:.0f} s, without syncs", flush=True)
        _opening(results, long, short)
        _or_skipped(results, "verify", lambda: _verify(results, long, "1 row change per block"))
        _fill(wide, plan.blocks // ROWS_AT_ONCE, ROWS_AT_ONCE)
        _or_skipped(results, "verify", lambda: _verify(results, wide, f"{ROWS_AT_ONCE} row changes per block"))
        _or_skipped(results, "restore", lambda: _restore(results, long, Path(scratch)))
    _or_skipped(results, "AS OF", lambda: _as_of(results))
    return results


def _or_skipped(results: Results, what: str, measure: Callable[[], None]) -> None:
    try:
        measure()
    except _NotThere as reason:
        results.add(what, "", skipped=f"not measured: {reason}")


# ── a long chain ──


def _fill(path: Path, blocks: int, rows: int = 1) -> None:
    """Create a database with `blocks` commits of `rows` rows each, without syncing."""
    settings = Settings(data=path)
    node = Instance.open(path, settings)
    _run_all(node, f"CREATE DATABASE {DATABASE}", f"USE {DATABASE}", TABLE, _insert(ROWS))
    relation = node.storage.catalog.relation(DATABASE, "kv")
    assert relation is not None
    physical = relation.physical  # type: ignore[union-attr]
    node.close()
    _commit(path, physical, blocks, rows)


def _insert(rows: int) -> str:
    return "INSERT INTO kv VALUES " + ",".join(f"({i}, 0, '{i:-<60}')" for i in range(rows))


def _run_all(node: Instance, *statements: str) -> None:
    from fauna.session.client_info import ClientInfo
    from fauna.session.session import Session

    session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    for statement in statements:
        result = run_on(session, statement)
        if result.durable is not None:
            result.durable.wait()
    session.close()


def _commit(path: Path, physical: str, blocks: int, rows: int = 1) -> None:
    directory = DataDirectory(path)
    shard = SqliteShard(directory, callbacks=Callbacks(configure, equal_key), sync=lambda descriptor: None)
    update = f"UPDATE {physical} SET c2 = c2 + 1 WHERE c1 BETWEEN ? AND ?"
    for i in range(blocks):
        branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
        lock_now(branch)  # the checkpointer may hold the write lock briefly
        first = i * 7919 % (ROWS - rows)
        branch.statements.write(update, (first, first + rows - 1))
        branch.commit().wait()
    shard.close()
    directory.close()


def _opening(results: Results, long: Path, short: Path) -> None:
    times: dict[Path, list[float]] = {long: [], short: []}
    for _ in range(OPENED):
        for path, taken in times.items():
            started = time.perf_counter()
            node = Instance.open(path, Settings(data=path))
            taken.append(time.perf_counter() - started)
            node.close()
    a, b = (statistics.median(times[path]) * 1000 for path in (long, short))
    results.add(f"opening, {results.plan.blocks:,} blocks", f"{a:,.1f} ms", f"{b:,.1f} ms with {SHORT_BLOCKS:,}", a / b)


# ── reading it ──


def _command(*words: str) -> tuple[float, dict[str, Any]]:
    """Run a `faunadb` command and return its duration and its JSON output."""
    environment = os.environ | {"PYTHONPATH": str(Path(__file__).resolve().parents[1] / "src")}
    started = time.perf_counter()
    done = subprocess.run(
        [sys.executable, "-m", "fauna", *words, "--json"], env=environment, capture_output=True, text=True, check=False
    )
    taken = time.perf_counter() - started
    if done.returncode == _NOT_THERE:
        raise _NotThere(f"faunadb {words[0]}: {(done.stderr or done.stdout).strip()[:200]}")
    try:
        said: dict[str, Any] = json.loads(done.stdout)
    except ValueError:
        raise RuntimeError(f"faunadb {' '.join(words)}: {done.stdout[-300:]}{done.stderr[-300:]}") from None
    return taken, said


def _reading_s(path: Path) -> float:
    """Return the time that it takes to read the file."""
    started = time.perf_counter()
    with path.open("rb", buffering=0) as file:
        while file.read(_READ_BYTES):
            pass
    return time.perf_counter() - started


def _verify(results: Results, path: Path, what: str) -> None:
    taken, said = _command("verify", "--data", str(path))
    changes = results.plan.blocks + ROWS
    clean = "" if said.get("clean") else ", with findings"
    results.add(f"verify, {what}{clean}", f"{changes / taken:,.0f}/s", f"{taken:,.1f} s in all", aim=">= 200,000/s")
    reading = _reading_s(path / "shard-0.db")
    size = (path / "shard-0.db").stat().st_size
    mib = size / (1 << 20)
    results.add(
        f"verify, {what}: file throughput", f"{mib / taken:,.0f} MiB/s", f"{mib / reading:,.0f} MiB/s reading it", reading / taken
    )


def _restore(results: Results, path: Path, scratch: Path) -> None:
    backup, more = scratch / "backup", results.plan.blocks // 10
    size = (path / "shard-0.db").stat().st_size / (1 << 20)
    taken, _ = _command("backup", str(backup), "--data", str(path))
    results.add("backup, first", f"{size / taken:,.0f} MiB/s", f"{taken:,.1f} s in all")
    copied, _ = _command("restore", str(backup), "--data", str(scratch / "restored"))
    results.add("restore of a copy", f"{size / copied:,.0f} MiB/s", f"{copied:,.1f} s in all")
    shutil.rmtree(scratch / "restored")
    started = time.perf_counter()
    _commit(path, _physical(path), more)
    making = time.perf_counter() - started
    taken, _ = _command("backup", str(backup), "--data", str(path))
    results.add("incremental backup, blocks", f"{more / taken:,.0f}/s", f"{taken:,.1f} s in all")
    taken, _ = _command("restore", str(backup), "--data", str(scratch / "restored"))
    blocks_s = max(taken - copied, 0.001)
    results.add(
        "restore of blocks after the copy", f"{more / blocks_s:,.0f}/s", f"{more / making:,.0f}/s committing them",
        making / blocks_s,
    )  # fmt: skip


def _physical(path: Path) -> str:
    node = Instance.open(path, Settings(data=path))
    relation = node.storage.catalog.relation(DATABASE, "kv")
    node.close()
    return relation.physical  # type: ignore[union-attr]


# ── history ──


def _as_of(results: Results) -> None:
    with faunadb.start() as server:
        server.query(f"CREATE DATABASE {DATABASE}")
        with contextlib.closing(server.connect(database=DATABASE)) as connection, connection.cursor() as cursor:
            cursor.execute(TABLE)
            cursor.execute(_insert(ROWS))
            moment = ""
            for turn in range(UPDATES):
                cursor.execute("UPDATE kv SET n = n + 1")
                if turn == UPDATES // 2:
                    cursor.execute("SELECT NOW(6)")
                    moment = str(cursor.fetchone()[0])
                    time.sleep(0.001)  # the next commit must be later than `moment`
            connection.commit()
            then = f"SELECT n FROM kv FOR SYSTEM_TIME AS OF TIMESTAMP '{moment}' WHERE id = %s"
            started = time.perf_counter()
            _must_ask(cursor, then)
            taken = time.perf_counter() - started
            results.add("row versions built from blocks", f"{ROWS * (UPDATES + 1) / taken:,.0f}/s", f"{taken:,.1f} s in all")
            times: dict[str, list[float]] = {"SELECT n FROM kv WHERE id = %s": [], then: []}
            for _ in range(OPENED):
                for query, asked in times.items():
                    asked.append(_asked_us(cursor, query))
            live, past = (statistics.median(asked) for asked in times.values())
            results.add(
                f"AS OF by key, {UPDATES + 1} versions of each row",
                f"{past:,.0f} µs",
                f"{live:,.0f} µs for the current row",
                past / live,
                "<= 3",
            )


def _must_ask(cursor: Any, query: str) -> None:
    try:
        cursor.execute(query, (1,))
    except pymysql.MySQLError as problem:
        if problem.args and problem.args[0] in _NO_SUCH_SQL:
            raise _NotThere(str(problem)) from None
        raise
    if cursor.fetchall() != ((UPDATES // 2 + 1,),):
        raise RuntimeError(f"{query}: wrong row version returned")


def _asked_us(cursor: Any, query: str) -> float:
    """Return the median latency of a query."""
    times: list[float] = []
    end = time.perf_counter() + ASKED_S
    while (started := time.perf_counter()) < end:
        cursor.execute(query, (len(times) * 7919 % ROWS,))
        assert cursor.fetchall()
        times.append(time.perf_counter() - started)
    return statistics.median(times) * 1e6


# ── report ──


def table(results: Results) -> str:
    lines = ["| workload | result | baseline | ratio | target |", "|---|---:|---:|---:|---:|"]
    for each in results.figures:
        if each.skipped:
            lines.append(f"| {each.what} | {each.skipped} | | | |")
        else:
            lines.append(
                f"| {each.what} | {each.value} | {each.beside} | {f'{each.ratio:.2f}' if each.ratio else ''} | {each.aim} |"
            )
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m bench.long_chain", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--blocks", type=int, default=1_000_000, help="length of the long chain")
    print("\n" + table(run(Plan(parser.parse_args().blocks))))


if __name__ == "__main__":
    main()
