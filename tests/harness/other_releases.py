"""MySQL 8.4, MySQL 9 and MariaDB 11.8 with their own defaults, as tools/test_servers.sh installs them.

FAUNA_TEST_SERVERS names the directory that the script printed; `make test-long` sets it.
"""

from __future__ import annotations

import functools
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.harness import mariadb
from tests.harness.server import PASSWORD, Server, free_port

NAMES = ("mysql84", "mysql9", "mariadb118")
# mysqldump prints the second for every server that lacks terminology_use_previous, and the last two when GTIDs are on.
_HARMLESS = re.compile("password on the command line|Could not set terminology mode|has GTIDs|ensure a consistent backup")


def programs(name: str) -> Path:
    """Return the directory with a release's programs.  Skips the test if the release is not installed."""
    servers = os.environ.get("FAUNA_TEST_SERVERS")
    if not servers or not Path(servers, name, "bin").is_dir():
        pytest.skip(f"{name} is not installed: FAUNA_TEST_SERVERS=$(tools/test_servers.sh {name})")
    return Path(servers, name, "bin")


def start(name: str, *options: str) -> Server:
    """Start an empty server on loopback; `options` are further arguments of it."""
    found = programs(name)
    directory, port = Path(tempfile.mkdtemp(prefix=f"fauna-{name}-")), free_port()
    common = ["--no-defaults", f"--datadir={directory}/data", f"--tmpdir={directory}"]
    if user := mariadb.unprivileged_user():
        shutil.chown(directory, user)
        common.append(f"--user={user}")
    if name.startswith("mysql"):
        install = [found / "mysqld", *common, "--initialize-insecure"]
        command = [found / "mysqld", *common, "--mysqlx=off", "--skip-log-bin"]
        command.append("--character-set-server=utf8mb4")  # the default of MySQL itself; conda-forge builds 8.4 with another
    else:
        install = [found / "mariadb-install-db", *common, "--auth-root-authentication-method=normal", "--skip-test-db"]
        command = [found / "mariadbd", *common]
    done = subprocess.run(install, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    (directory / "init.sql").write_text(
        f"CREATE USER IF NOT EXISTS root@'127.0.0.1';\nALTER USER root@'127.0.0.1' IDENTIFIED BY '{PASSWORD}';\n"
        "GRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n"
    )
    command += [f"--port={port}", "--bind-address=127.0.0.1", f"--socket={directory}/s.sock", "--skip-name-resolve",
                f"--init-file={directory}/init.sql", *options]  # fmt: skip
    run = functools.partial(
        subprocess.Popen, command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    return Server(name, port, run(), directory, run, mariadb.answers).wait_ready()


def client(name: str, server: Server, *arguments: str, dump: bool = False, text: bytes = b"") -> bytes:
    """Run a release's command-line client or dump program against any server, and return its output."""
    program = ("mysql", "mysqldump") if name.startswith("mysql") else ("mariadb", "mariadb-dump")
    login = ["--no-defaults", f"--host={server.host}", f"--port={server.port}", "--user=root", f"--password={PASSWORD}"]
    done = subprocess.run([programs(name) / program[dump], *login, *arguments], input=text, capture_output=True, check=False)
    complaints = [line for line in done.stderr.decode().splitlines() if not _HARMLESS.search(line)]
    assert (done.returncode, complaints) == (0, [])
    return done.stdout
