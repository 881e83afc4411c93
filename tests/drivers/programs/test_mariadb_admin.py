"""mariadb-admin and mariadb-slap, as they come with MariaDB's client."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from tests.harness import Server, faunadb

LOGS = ("binary", "engine", "error", "general", "relay", "slow")
FLUSHES = ("hosts", "logs", "privileges", "status", "tables", "threads", "ssl", "user-resources", *[f"{log}-log" for log in LOGS])


def run(program: str, server: Server, *arguments: str) -> subprocess.CompletedProcess[str]:
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed")
    options = [
        "--no-defaults",
        "--protocol=tcp",
        f"-h{server.host}",
        f"-P{server.port}",
        f"-u{server.user}",
        f"-p{server.password}",
    ]
    return subprocess.run([program, *options, *arguments], capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize("command", ["ping", "version", "refresh", "reload", "debug", *[f"flush-{what}" for what in FLUSHES]])
def test_a_command(server: Server, command: str) -> None:
    done = run("mariadb-admin", server, command)
    assert (done.returncode, done.stderr) == (0, "")


def test_what_is_going_on(server: Server) -> None:
    assert "Questions: " in run("mariadb-admin", server, "status").stdout
    assert "| max_connections " in run("mariadb-admin", server, "variables").stdout
    assert "| Threads_connected " in run("mariadb-admin", server, "extended-status").stdout
    with server.connect() as connection:
        assert f"| {connection.thread_id()} " in run("mariadb-admin", server, "processlist").stdout
        assert run("mariadb-admin", server, "kill", str(connection.thread_id())).returncode == 0
    assert "Unknown thread id: 99999" in run("mariadb-admin", server, "kill", "99999").stderr


def test_the_password() -> None:
    with faunadb.start() as server:
        assert run("mariadb-admin", server, "password", "another").returncode == 0
        server.password = "another"
        assert run("mariadb-admin", server, "ping").returncode == 0


def test_questions_that_end_in_a_zero_byte(server: Server) -> None:
    arguments = ("--auto-generate-sql", "--concurrency=2", "--number-of-queries=20", "--create-schema=drivers_slap")
    done = run("mariadb-slap", server, *arguments)
    assert (done.returncode, done.stderr) == (0, "")
