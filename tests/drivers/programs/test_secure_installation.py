"""`mariadb-secure-installation`, as it comes with MariaDB, and what older tutorials say instead."""

from __future__ import annotations

import os
import pty
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pymysql
import pytest

from tests.harness import Server, faunadb, mariadb

ANSWERS = ("n", "y", "new password", "new password", "y", "y", "y", "y")
"""No unix_socket; another password for root; no accounts without a name, no root from elsewhere, no database test; reload."""


def harden(server: Server, directory: Path) -> str:
    """Run the script on a terminal, answering its prompts one line at a time."""
    program = shutil.which("mariadb-secure-installation")
    if program is None:
        pytest.skip("mariadb-secure-installation is not installed")
    leader, follower = pty.openpty()
    arguments = [program, "--protocol=tcp", f"--host={server.host}", f"--port={server.port}"]
    running = subprocess.Popen(
        arguments, stdin=follower, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=directory, text=True
    )
    os.close(follower)
    os.write(leader, "".join(f"{line}\n" for line in (server.password, *ANSWERS)).encode())
    output, _ = running.communicate(timeout=60)
    os.close(leader)
    assert running.returncode == 0, output
    return output


@pytest.mark.parametrize("start", [faunadb.start, pytest.param(mariadb.start, marks=pytest.mark.long)])
def test_it_hardens_a_server(start: Callable[[], Server], tmp_path: Path) -> None:
    with start() as server:
        with server.connect(autocommit=True) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE USER ''@'%' IDENTIFIED BY 'x'")
            cursor.execute("CREATE DATABASE IF NOT EXISTS test")
            cursor.execute("GRANT ALL ON test.* TO ''@'%'")
        output = harden(server, tmp_path)
        assert "Failed" not in output and output.count("... Success!") == 6, output
        with pytest.raises(pymysql.OperationalError, match="1045"):
            server.connect()
        server.password = "new password"
        with server.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT DISTINCT User FROM mysql.user WHERE User <> 'mariadb.sys'")
            assert cursor.fetchall() == (("root",),)
            cursor.execute("SELECT Host FROM mysql.user WHERE User = 'root' AND Host NOT IN ('localhost', '127.0.0.1', '::1')")
            assert cursor.fetchall() == ()
            cursor.execute("SHOW DATABASES LIKE 'test'")
            assert cursor.fetchall() == ()
