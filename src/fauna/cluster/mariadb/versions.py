"""The MariaDB version of a server's files. A newer server upgrades its system tables; an older one must not open them."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import Final

from fauna.cluster.mariadb.process import ServerProcess
from fauna.cluster.mariadb.run_as import client_environment
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.errors import StartError

_FILE: Final = "mariadb-release"
_NUMBERS: Final = re.compile(r"(\d+)\.(\d+)\.\d+")
# The files in which mariadb-backup records the version of a copy.
_COPIED: Final = ("mariadb_backup_info", "xtrabackup_info")
_COPIED_FROM: Final = re.compile(r"^server_version = (.*)$", re.MULTILINE)

Release = tuple[int, int]


def refuse_downgrade(process: ServerProcess) -> None:
    """Raise StartError if the installed MariaDB is older than the one that wrote the files."""
    known = _known(process.place.data)
    if known is None:
        return
    asked = process.run_as.command("mariadbd", "--no-defaults", "--version")
    now = release_of(subprocess.run(asked, capture_output=True, text=True, check=False).stdout)
    if now is not None and now < known:
        raise StartError(
            f"the files in {process.place.data} were written by MariaDB {_shown(known)}, but {_shown(now)} is installed",
            "an older version cannot read them: reinstall the newer one",
        )


def upgrade_system_tables(process: ServerProcess, sql: ServerSql) -> None:
    """Run mariadb-upgrade on the running server if needed. Each member does so itself, so the changes skip the binlog."""
    version = str(sql.run("SELECT VERSION() AS version")[0]["version"])
    known, now = _known(process.place.data), release_of(version)
    if known is not None and known != now:
        done = subprocess.run(
            process.run_as.command("mariadb-upgrade", "--no-defaults", "--socket=socket", "--user=root", "--silent"),
            cwd=process.place.data, capture_output=True, text=True, check=False, env=client_environment(),
        )  # fmt: skip
        if done.returncode:
            raise ServerFailed(f"mariadb-upgrade failed: {(done.stdout + done.stderr)[-400:].strip()}")
    (process.place.data / _FILE).write_text(version)


def _known(data: Path) -> Release | None:
    """Return the version that wrote the files, or None for a server that has never run."""
    if (data / _FILE).exists():
        return release_of((data / _FILE).read_text())
    for name in _COPIED:
        if (data / name).exists() and (found := _COPIED_FROM.search((data / name).read_text("utf-8", "replace"))):
            return release_of(found[1])
    return None


def release_of(version: str) -> Release | None:
    found = _NUMBERS.search(version)
    return (int(found[1]), int(found[2])) if found else None


def _shown(release: Release) -> str:
    return ".".join(map(str, release))
