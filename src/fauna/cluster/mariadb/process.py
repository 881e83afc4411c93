"""The process of a MariaDB server: installation, start and stop. SQL commands to it are in `sql`."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fauna.cluster.mariadb.run_as import RunAs
from fauna.cluster.mariadb.settings import FILE_NAME, FOR_CHAIN, defaults, must_be_safe, options
from fauna.cluster.prerequisites import explained
from fauna.cluster.proxy.server_login import USER
from fauna.errors import StartError

START_S_MAX: Final = 600.0  # crash recovery reads the whole redo log
_STOP_S_MAX: Final = 60.0
_SOCKET: Final = "socket"
_FIRST: Final = "first-start.sql"
# Only the agent may log in without a certificate, so a new server's other accounts are dropped.
_ACCOUNTS: Final = f"""SET sql_log_bin = 0;
DELETE FROM mysql.global_priv WHERE User = '' OR User = 'root' AND Host <> 'localhost';
FLUSH PRIVILEGES;
CREATE DATABASE IF NOT EXISTS fauna_cluster;
CREATE TABLE IF NOT EXISTS fauna_cluster.epochs (epoch BIGINT PRIMARY KEY, node VARCHAR(255) NOT NULL);
CREATE TABLE IF NOT EXISTS fauna_cluster.pulse (id INT PRIMARY KEY, beat BIGINT NOT NULL);
CREATE USER IF NOT EXISTS {USER}@localhost;
GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, SHOW DATABASES, PROCESS, CREATE TEMPORARY TABLES,
LOCK TABLES, EXECUTE, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER, DELETE HISTORY, SET USER ON *.* TO
{USER}@localhost;
"""


@dataclass(frozen=True, slots=True)
class Place:
    """The location of a server.

    directory     the agent's directory; the server's data is in its subdirectory `mariadb`
    host, port    the address for replicas
    certificates  the directory with ca.pem, cert.pem and key.pem, with which replicas authenticate
    domain        the GTID domain, which is the number of the shard
    """

    directory: Path
    host: str
    port: int
    server_id: int
    acknowledges: bool
    certificates: Path | None
    domain: int = 0
    has_ledger: bool = False

    @property
    def data(self) -> Path:
        return self.directory / "mariadb"

    @property
    def readable_certificates(self) -> Path:
        return self.directory / "certificates"

    @property
    def log(self) -> Path:
        return self.directory / "mariadb.log"


class ServerProcess:
    """A mariadbd process. The kernel kills it when the thread that started it ends."""

    def __init__(self, place: Place) -> None:
        self.place = place
        place.directory.mkdir(parents=True, exist_ok=True)
        self.run_as = RunAs.of(place.directory)
        self._process: subprocess.Popen[bytes] | None = None
        self.copying = threading.Lock()  # MariaDB allows one copy at a time
        self._log_start = 0
        self._opened = -1, 0  # a descriptor of the server's directory, and its inode

    @property
    def is_installed(self) -> bool:
        return (self.place.data / "mysql").is_dir() and not (self.place.data / "incomplete").exists()

    @property
    def running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def pid(self) -> int | None:
        return self._process.pid if self._process is not None and self.running else None

    @property
    def socket(self) -> str:
        """Return a path to the server's socket that fits the length limit, however long the directory's path is."""
        inode = self.place.data.stat().st_ino
        if self._opened[1] != inode:
            if self._opened[0] >= 0:
                os.close(self._opened[0])
            self._opened = os.open(self.place.data, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC), inode
        return f"/proc/self/fd/{self._opened[0]}/{_SOCKET}"

    # ── life cycle ──

    def install(self) -> None:
        """Install an empty server. A crash in between leaves no server."""
        data = self.place.data
        if (data / "incomplete").exists():  # mariadb-install-db cannot complete an installation that has failed
            for path in data.iterdir():
                if path.is_dir():
                    shutil.rmtree(path)
                elif path.name != "incomplete":
                    path.unlink()
        data.mkdir(mode=0o700, exist_ok=True)
        (data / "incomplete").touch()
        self.run_as.own(data)
        # A starting server deletes the temporary tables in its tmpdir, so the shards of one machine must not share one.
        done = subprocess.run(
            self.run_as.command("mariadb-install-db", "--no-defaults", f"--datadir={self.run_as.seen(data)}", "--skip-test-db",
                                "--skip-name-resolve", "--auth-root-authentication-method=normal",
                                f"--tmpdir={self.run_as.seen(data)}"),
            cwd=data, capture_output=True, text=True, check=False,
        )  # fmt: skip
        if done.returncode:
            failed = StartError(f"mariadb-install-db failed: {(done.stdout + done.stderr)[-600:].strip()}")
            raise explained(failed, self.run_as.place)
        (data / _FIRST).write_text(_ACCOUNTS)
        self.run_as.own(data / _FIRST)
        (data / "incomplete").unlink()

    def start(self, *, is_primary: bool) -> None:
        """Start the server. After a crash, the last primary keeps its whole log; others truncate unacknowledged commits."""
        if self.running:
            return
        self._end_former()
        role = "MASTER" if is_primary else "SLAVE"
        with self.place.log.open("ab") as log:
            self._log_start = log.tell()
            self._process = subprocess.Popen(
                self.run_as.with_parent("mariadbd", *self._options(), f"--init-rpl-role={role}"),
                cwd=self.place.data, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
            )  # fmt: skip

    def _options(self) -> list[str]:
        place, data, seen = self.place, self.place.data, self.run_as.seen
        own = place.directory / FILE_NAME
        if own.exists():
            must_be_safe(own)
        first = data / _FIRST
        files = place.directory / "files"  # the only directory whose files SQL can access
        files.mkdir(mode=0o700, exist_ok=True)
        self.run_as.own(files)
        return [
            f"--defaults-file={seen(own)}" if own.exists() else "--no-defaults",
            f"--datadir={seen(data)}", f"--socket={_SOCKET}", "--pid-file=pid", f"--tmpdir={seen(data)}",
            f"--secure-file-priv={seen(files)}",
            f"--bind-address={place.host}", f"--port={place.port}", f"--server-id={place.server_id}",
            f"--gtid-domain-id={place.domain}",
            *([f"--init-file={seen(first)}"] if first.exists() else ()),
            *self._tls(), *defaults(own), *options(acknowledges=place.acknowledges), *FOR_CHAIN * place.has_ledger,
        ]  # fmt: skip

    def _tls(self) -> list[str]:
        """Copy the certificates to where the server's user can read them, and return the TLS options."""
        if self.place.certificates is None:
            return []
        copies = self.place.readable_certificates
        copies.mkdir(mode=0o700, exist_ok=True)
        for name in ("ca.pem", "cert.pem", "key.pem"):
            (copies / name).write_bytes((self.place.certificates / name).read_bytes())
            (copies / name).chmod(0o600)
        self.run_as.own(copies)
        seen = self.run_as.seen(copies)
        return [f"--ssl-ca={seen}/ca.pem", f"--ssl-cert={seen}/cert.pem", f"--ssl-key={seen}/key.pem"]

    def _end_former(self) -> None:
        """Kill a server that an earlier agent left running with the data files open."""
        try:
            pid = int((self.place.data / "pid").read_text())
            ours = Path(f"/proc/{pid}/cwd").samefile(self.place.data) and b"mariadbd" in Path(f"/proc/{pid}/cmdline").read_bytes()
        except OSError, ValueError:
            return
        if ours:
            os.kill(pid, signal.SIGKILL)
            while Path(f"/proc/{pid}/cwd").exists():
                time.sleep(0.01)

    def started(self) -> None:
        """Remove the first-start script, now that the server has responded."""
        (self.place.data / _FIRST).unlink(missing_ok=True)

    def exits_within(self, wait_s: float) -> bool:
        """Wait for the server to exit, and tell whether it has."""
        if self._process is not None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(wait_s)
        return not self.running

    def kill(self) -> None:
        """Send SIGKILL. Any other way of stopping a primary lets commits succeed that no replica has."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
            self._process.wait()

    def stop(self) -> None:
        """Shut the server down cleanly. This is safe only if no commit is waiting for a replica."""
        if self._process is not None and self.running:
            self._process.terminate()
            try:
                self._process.wait(_STOP_S_MAX)
            except subprocess.TimeoutExpired:
                self.kill()

    def errors(self) -> str:
        """Return the errors that the server has logged since it started."""
        with self.place.log.open("rb") as log:
            log.seek(self._log_start)
            found = [
                line.split("[ERROR]", 1)[1].strip()
                for line in log.read(1 << 20).decode("utf-8", "replace").splitlines()
                if "[ERROR]" in line
            ]
        return " | ".join(found[:3])[:600]
