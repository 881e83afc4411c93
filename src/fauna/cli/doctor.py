"""Check this machine and a data directory for problems, and suggest fixes.

  faunadb doctor --data ./shop-data       run before the first start, or after a failed start

In an existing directory it also reads all keys, and reports duplicates in unique keys, rows without a parent, and copies of a
BROADCAST table that differ. A server may be running meanwhile.

The command changes nothing, and accepts the same settings as `faunadb serve`. Exit code: 0 if nothing is wrong, 1 otherwise.
"""

from __future__ import annotations

import argparse
import contextlib
import importlib
import importlib.metadata
import json
import os
import resource
import shutil
import socket
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final

from fauna.cli.serve import add_settings, settings_of
from fauna.directories.occupied import must_be_free
from fauna.directories.roles import must_not_be_cache
from fauna.errors import StartError
from fauna.operating_system import sync_data
from fauna.settings import Settings

FREE_MIN_BYTES: Final = 1 << 30
SYNC_SLOW_S: Final = 0.02
CLOCK_BEHIND_S_MAX: Final = 10
SYNCS: Final = 20
DESCRIPTORS_OF_A_SNAPSHOT: Final = 2  # per shard, for a transaction that has read from it
DESCRIPTORS_SPARE: Final = 200  # data files, WAL files and non-client sockets
PACKAGES: Final = {"apsw": "apsw-sqlite3mc", "cryptography": "cryptography", "uvicorn": "uvicorn", "uvloop": "uvloop",
                   "httptools": "httptools", "starlette": "starlette",
                   "pymysql": "PyMySQL", "prompt_toolkit": "prompt_toolkit"}  # fmt: skip
KEY_FINDINGS: Final = {
    "duplicates": (
        "unique key", "wrong", "{count} rows of {table} share their value of key {key} with another row",
        "keep one row per value, and UPDATE or DELETE the others; use the listed conditions in WHERE",
    ),
    "misplaced": (
        "shard key", "wrong", "{count} rows of {table} are on the wrong shard, so lookups by {key} miss them",
        "create a table with the same definition, fill it with INSERT … SELECT * FROM {table}, and replace {table} with it",
    ),
    "orphans": (
        "foreign key", "wrong", "{count} rows of {table} have no parent row for {key}",
        "insert the missing parent rows, or UPDATE or DELETE the child rows; use the listed conditions in WHERE",
    ),
    "copies": (
        "BROADCAST copies", "wrong", "{count} copies of rows of {table} are not on every shard",
        "export the table and check these rows; with foreign_key_checks = 0, TRUNCATE TABLE {table} and load it again",
    ),
    "unenforced": (
        "foreign key", "wrong", "{key} of {table} is not enforced completely", "ALTER TABLE {table} FORCE",
    ),
    "unchecked": (
        "foreign key", "warning", "{key} of {table} is not checked, because its columns are encrypted",
        "use a LEFT JOIN to find rows that have no parent",
    ),
    "hidden": (
        "function", "warning", "the stored function {table}.{key} has a built-in's name, so plain calls reach the built-in",
        "call it as {table}.{key}(…), also in views, routines, triggers and row policies",
    ),
    "weights": (
        "collation", "warning", "{table} still uses the approximate weights of {key} from an earlier release",
        "to use the exact weights, run ALTER TABLE {table} CONVERT TO CHARACTER SET with COLLATE {key}, or export "
        "the database and import it into a new one",
    ),
}  # fmt: skip
"""The check's name, state, detail and advice for each kind of broken key."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of one check. `state` is 'ok', 'warning' or 'wrong'; `rows` identifies the offending rows."""

    check: str
    state: str
    detail: str
    advice: str = ""
    rows: tuple[str, ...] = field(default=(), kw_only=True)


def configure(parser: argparse.ArgumentParser) -> None:
    add_settings(parser)
    parser.add_argument(
        "--skip-keys", action="store_true", help="skip the check of unique and foreign keys, which reads the tables"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON document")


def run(args: argparse.Namespace) -> int:
    settings = settings_of(args)
    findings = list(examine(settings))
    can_read = not any(each.state == "wrong" and each.check in (*PACKAGES.values(), "engine") for each in findings)
    if can_read and not args.skip_keys:
        findings += _keys(settings, quiet=args.json)
    return show(findings, as_json=args.json)


def show(findings: list[Finding], *, as_json: bool) -> int:
    """Print the findings and return the exit code."""
    if as_json:
        print(json.dumps([asdict(finding) for finding in findings], indent=1))
    else:
        for finding in findings:
            print(f"{finding.state:<8} {finding.check}: {finding.detail}")
            for row in finding.rows:
                print(f"{'':<11} {row}")
            if finding.advice:
                print(f"{'':<8} -> {finding.advice}")
    return 1 if any(finding.state == "wrong" for finding in findings) else 0


def examine(settings: Settings) -> Iterator[Finding]:
    """Run every check, in the order in which a starting server would meet the problems."""
    yield _python()
    yield from _packages()
    yield _engine()
    yield _descriptors(settings)
    yield _port("port", settings.host, settings.port)
    if settings.http:
        yield _port("http-port", settings.host, settings.http_port)
    yield _directory(settings.data)
    yield _space(settings.data)
    yield _sync(settings.data)
    yield _certificate(settings)
    yield from data_node_findings(settings.data, "warning")  # only a cluster needs MariaDB


def data_node_findings(directory: Path, state: str) -> list[Finding]:
    """Report what keeps this machine's MariaDB from running a data node in `directory`."""
    from fauna.cluster.prerequisites import obstacles

    return [Finding(f"{check}, for a cluster", state, *obstacle) for check, obstacle in obstacles(directory).items()]


def _keys(settings: Settings, *, quiet: bool) -> list[Finding]:
    """Check the keys of an existing database."""
    from fauna.encryption import keyring
    from fauna.execute.engine import configure as configure_connection
    from fauna.progress import Progress
    from fauna.upgrade.directory_check import outdated_definitions
    from fauna.verification.broken_keys import find_broken_keys
    from fauna.verification.findings import CannotVerify

    if not os.path.exists(settings.data / "shard-0.db"):
        return []
    progress = Progress("doctor", quiet=quiet)
    try:
        must_not_be_cache(settings.data)
        keyring.unlock_to_read(settings.data, settings.key)
        broken = find_broken_keys(settings.data, configure_connection, progress)
        findings = list(_clock(settings.data))
        for advice in outdated_definitions(settings.data):
            detail, _, step = advice.partition("; ")
            findings.append(Finding("upgrade", "warning", detail, step))
    except StartError as problem:
        return [Finding("keys", "warning", f"not checked: {problem.message}", problem.hint)]
    except CannotVerify as problem:
        return [
            Finding("keys", "warning", f"not checked: {problem}", "run `faunadb verify` to find what is wrong with the files")
        ]
    finally:
        progress.end()
    for each in broken:
        check, state, detail, advice = KEY_FINDINGS[each.kind]
        more = f" (the first {len(each.rows)} are listed)" if each.count > len(each.rows) else ""
        words = {"table": each.table, "key": each.key, "count": each.count}
        findings.append(Finding(check, state, detail.format(**words) + more, advice.format(**words), rows=each.rows))
    if not broken:
        findings.append(Finding("keys", "ok", "shard keys, unique keys, foreign keys and BROADCAST copies are consistent"))
    return findings


def _clock(data: Path) -> Iterator[Finding]:
    """Report a system clock that is behind the latest commit."""
    from fauna.clock import shown
    from fauna.execute.engine import configure as configure_connection
    from fauna.shard.sqlite.chain.blocks import BlockReader
    from fauna.verification.files import hold_offline, open_to_read, shard_files

    latest_us = 0
    with hold_offline(data) as alone:
        for path in shard_files(data).values():
            with contextlib.closing(open_to_read(path, configure_connection, at_rest=alone)) as connection:
                head = BlockReader(connection).head()
            latest_us = max(latest_us, head.time_us if head is not None else 0)
    if latest_us / 1e6 > time.time() + CLOCK_BEHIND_S_MAX:
        yield Finding(
            "clock", "warning", f"the latest commit is dated {shown(latest_us)} UTC, ahead of the system clock",
            "correct the clock if it is wrong. If it is right, AS OF and FLASHBACK work with real times, but new commits are "
            "shown with that date and expire by it; faunadb export and import give a database with the right dates",
        )  # fmt: skip


def _python() -> Finding:
    return Finding("Python", "ok", ".".join(map(str, sys.version_info[:3])))  # an unsupported version would have failed earlier


def _packages() -> Iterator[Finding]:
    for module, package in PACKAGES.items():
        try:
            importlib.import_module(module)
            yield Finding(package, "ok", importlib.metadata.version(package))
        except ImportError as problem:
            yield Finding(package, "wrong", str(problem), f"pip install {package}")


def _engine() -> Finding:
    try:
        import apsw
    except ImportError:
        return Finding("engine", "wrong", "SQLite is not installed", "pip install apsw-sqlite3mc")
    from fauna.shard.sqlite import library

    version = apsw.sqlite_lib_version()
    threads = "THREADSAFE=1" in apsw.compile_options
    session = hasattr(apsw, "Session")
    if not (threads and session):
        return Finding(
            "engine", "wrong", f"SQLite {version} was built without thread or session support", "pip install apsw-sqlite3mc"
        )
    if problem := library.unusable(version) or library.unsound(version):
        return Finding("engine", "wrong", problem, library.ADVICE)
    return Finding("engine", "ok", f"SQLite {version}")


def _descriptors(settings: Settings) -> Finding:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    clients = settings.max_connections + settings.http * settings.http_connections_max
    requirement = clients + settings.max_connections * DESCRIPTORS_OF_A_SNAPSHOT * max(settings.shards, 1) + DESCRIPTORS_SPARE
    if soft < requirement and hard < requirement:
        return Finding("open files", "warning", f"limit {hard}, but the allowed connections may need {requirement}",
                       f"ulimit -n {requirement}, or LimitNOFILE={requirement} in the service file")  # fmt: skip
    return Finding("open files", "ok", f"limit {soft} (may be raised to {hard})")


def _port(name: str, host: str, port: int) -> Finding:
    where = f"{host}:{port}"
    try:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        with socket.socket(family) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host, port))
    except OSError as problem:
        advice = f"a server may be running already; otherwise choose another port with --{name}"
        return Finding(name, "warning", f"{where}: {problem.strerror}", advice)
    return Finding(name, "ok", f"{where} is free")


def _existing(data: Path) -> Path:
    """Return the directory if it exists, otherwise its nearest existing ancestor."""
    path = data.absolute()
    while not path.exists():
        path = path.parent
    return path


def _directory(data: Path) -> Finding:
    path = _existing(data)
    if not path.is_dir():
        return Finding("data directory", "wrong", f"{path} is not a directory", "choose another with --data")
    if not os.access(path, os.W_OK | os.X_OK):
        return Finding("data directory", "wrong", f"{path} is not writable", "change its owner, or choose another with --data")
    try:
        must_be_free(data)
    except StartError as problem:
        return Finding("data directory", "wrong", problem.message, problem.hint)
    return Finding(
        "data directory", "ok", f"{data}" + ("" if path == data.absolute() else " (does not exist yet; it can be created)")
    )


def _space(data: Path) -> Finding:
    free = shutil.disk_usage(_existing(data)).free
    detail = f"{free / (1 << 30):.1f} GiB free"
    if free < FREE_MIN_BYTES:
        return Finding("disk space", "warning", detail, "a full disk makes commits fail (error 1021); reads keep working")
    return Finding("disk space", "ok", detail)


def _sync(data: Path) -> Finding:
    """Measure the latency of one small durable write, which every commit waits for."""
    took: list[float] = []
    with contextlib.ExitStack() as stack:
        try:
            file = stack.enter_context(tempfile.TemporaryFile(dir=_existing(data)))
            for _ in range(SYNCS):
                file.write(b"\0" * 512)
                file.flush()
                begun = time.perf_counter()
                sync_data(file.fileno())
                took.append(time.perf_counter() - begun)
        except OSError as problem:
            return Finding("durable write", "wrong", str(problem.strerror), "transactions cannot be committed in this directory")
    median = sorted(took)[len(took) // 2]
    detail = f"{median * 1000:.2f} ms (median of {SYNCS})"
    if median > SYNC_SLOW_S:
        advice = "each commit takes at least this long; concurrent commits share one write"
        return Finding("durable write", "warning", detail, advice)
    return Finding("durable write", "ok", detail)


def _certificate(settings: Settings) -> Finding:
    if not settings.tls_cert:
        return Finding("TLS", "ok", "a self-signed certificate is generated at the first start")
    from fauna.access.tls_files import problem_of, read_certificate

    try:
        until = read_certificate(Path(settings.tls_cert)).not_valid_after_utc
    except (OSError, ValueError) as problem:
        return Finding("TLS", "wrong", f"{settings.tls_cert}: {problem}", "give a certificate in PEM format")
    if trouble := problem_of(Path(settings.tls_cert)):
        return Finding("TLS", "wrong" if until.timestamp() < time.time() else "warning", f"{settings.tls_cert} {trouble}")
    return Finding("TLS", "ok", f"{settings.tls_cert} is valid until {until:%Y-%m-%d}")
