"""Wrapper that runs sysbench on one server and parses its output."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from bench import processor
from bench.figures import Speed
from tests.harness import NotAvailable, Server

DATABASE: Final = "sbtest"
TESTS: Final = ("oltp_point_select", "oltp_read_only", "oltp_read_write", "oltp_write_only")
# Errors that sysbench retries instead of failing: deadlock, "changed since last read" and lock wait timeout.
IGNORED_ERRORS: Final = "1213,1020,1205"


@dataclass(frozen=True)
class Workload:
    tables: int = 1
    size: int = 100_000
    time_s: int = 10


@dataclass(frozen=True)
class Measured:
    """The result of one run.  `failed` is sysbench's error output; `ignored_errors_s` is the rate of retried transactions."""

    server: str
    test: str
    threads: int
    transactions_s: float = 0.0
    queries_s: float = 0.0
    latency_ms_avg: float = 0.0
    latency_ms_p95: float = 0.0
    ignored_errors_s: float = 0.0
    reconnects: int = 0
    server_cpu: float = 0.0
    failed: str = ""


def prepare(server: Server, work: Workload) -> None:
    """Recreate and fill the tables."""
    server.query(f"DROP DATABASE IF EXISTS {DATABASE}")
    server.query(f"CREATE DATABASE {DATABASE}")
    done = _on_tables(server, work, "oltp_read_write", 1, "prepare")
    if done.returncode:
        raise RuntimeError(f"sysbench could not fill {server.name}:\n{_complaint(done)}")


def measure(server: Server, work: Workload, test: str, threads: int) -> Measured:
    cpu_before = processor.cpu_ns(server)
    done = _on_tables(server, work, test, threads, "run")
    cpu = (processor.cpu_ns(server) - cpu_before) / 1e9 / work.time_s
    if done.returncode:
        return Measured(server.name, test, threads, failed=_complaint(done))
    return _parse(server.name, test, threads, cpu, done.stdout)


def in_turns(servers: tuple[Server, Server], work: Workload, test: str, threads: int, rounds: int) -> list[tuple[Speed, Speed]]:
    """Measure both servers in each round, in alternating order.  Raise RuntimeError if sysbench fails."""
    found = []
    for turn in range(rounds):
        speeds = {}
        for which in (0, 1) if turn % 2 else (1, 0):
            one = measure(servers[which], work, test, threads)
            if one.failed or not one.transactions_s:
                raise RuntimeError(f"{test} on {servers[which].name}: {one.failed or 'no transaction was done'}")
            speeds[which] = Speed(one.transactions_s, one.server_cpu / one.transactions_s * 1e6)
        found.append((speeds[0], speeds[1]))
    return found


def measure_script(server: Server, script: Path, database: str, threads: int, time_s: int, **options: object) -> Measured:
    """Run a custom script once with its `options`.  The caller adds the CPU time."""
    own = [f"--{name}={value}" for name, value in options.items()]
    done = _sysbench(server, str(script), database, threads, time_s, "run", *own)
    if done.returncode:
        return Measured(server.name, script.stem, threads, failed=_complaint(done))
    return _parse(server.name, script.stem, threads, 0.0, done.stdout)


def fill(login: Sequence[str], work: Workload) -> None:
    """Create and fill the tables on the server that the `login` options name."""
    done = _run(login, "oltp_read_write", DATABASE, 1, work.time_s, "prepare", *_tables(work))
    if done.returncode:
        raise RuntimeError(f"sysbench could not fill the tables:\n{_complaint(done)}")


def transactions_s(login: Sequence[str], work: Workload, test: str, threads: int, rate: int = 0) -> float:
    """Return the measured rate.  rate: the transactions that are started in each second, or 0 for no limit."""
    done = _run(login, test, DATABASE, threads, work.time_s, "run", f"--rate={rate}", *_tables(work))
    if done.returncode:
        raise RuntimeError(f"{test} failed:\n{_complaint(done)}")
    return _parse("", test, threads, 0.0, done.stdout).transactions_s


def run_times(login: Sequence[str], work: Workload, test: str, threads: int, options: Sequence[str], count: int) -> None:
    """Run so many transactions."""
    done = _run(login, test, DATABASE, threads, 0, "run", f"--events={count}", *options, *_tables(work))
    if done.returncode:
        raise RuntimeError(f"{test} failed:\n{_complaint(done)}")


def _tables(work: Workload) -> list[str]:
    return [f"--tables={work.tables}", f"--table-size={work.size}", "--rand-type=uniform"]


def _on_tables(server: Server, work: Workload, test: str, threads: int, command: str) -> subprocess.CompletedProcess[str]:
    return _sysbench(server, test, DATABASE, threads, work.time_s, command, *_tables(work))


def _sysbench(
    server: Server, test: str, database: str, threads: int, time_s: int, command: str, *options: str
) -> subprocess.CompletedProcess[str]:
    return _run(login(server.host, server.port, server.user, server.password), test, database, threads, time_s, command, *options)


def login(host: str, port: int, user: str, password: str) -> list[str]:
    """Return sysbench's connection options for a server."""
    return [f"--mysql-host={host}", f"--mysql-port={port}", f"--mysql-user={user}", f"--mysql-password={password}"]


def _run(
    login: Sequence[str], test: str, database: str, threads: int, time_s: int, command: str, *options: str
) -> subprocess.CompletedProcess[str]:
    program = shutil.which("sysbench")
    if program is None:
        raise NotAvailable("sysbench is not installed (Debian: sysbench)")
    arguments = [
        program, test, "--db-driver=mysql", "--mysql-ssl=off", *login, f"--mysql-db={database}",
        f"--mysql-ignore-errors={IGNORED_ERRORS}", f"--threads={threads}", f"--time={time_s}", "--report-interval=0",
        *options, command,
    ]  # fmt: skip
    return subprocess.run(arguments, capture_output=True, text=True, timeout=time_s + 600, check=False)


def _complaint(done: subprocess.CompletedProcess[str]) -> str:
    lines = [line for line in (done.stdout + done.stderr).splitlines() if "FATAL" in line or "rror" in line]
    return "\n".join(lines[:5]) or done.stderr[-300:]


def _parse(server: str, test: str, threads: int, cpu: float, text: str) -> Measured:
    def number(pattern: str) -> float:
        found = re.search(pattern, text)
        return float(found[1]) if found else 0.0

    return Measured(
        server, test, threads,
        transactions_s=number(r"transactions:\s+\d+\s+\(([\d.]+) per sec"),
        queries_s=number(r"queries:\s+\d+\s+\(([\d.]+) per sec"),
        latency_ms_avg=number(r"avg:\s+([\d.]+)"),
        latency_ms_p95=number(r"95th percentile:\s+([\d.]+)"),
        ignored_errors_s=number(r"ignored errors:\s+\d+\s+\(([\d.]+) per sec"),
        reconnects=int(number(r"reconnects:\s+(\d+)")),
        server_cpu=cpu,
    )  # fmt: skip
