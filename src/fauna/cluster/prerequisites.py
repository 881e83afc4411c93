"""Reasons why the installed MariaDB cannot run a data node: its version, and AppArmor."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import Final

from fauna.cluster.mariadb import apparmor
from fauna.cluster.mariadb.apparmor import Obstacle
from fauna.cluster.mariadb.run_as import must_find
from fauna.errors import StartError

# By series, the first patch release with innodb_snapshot_isolation.  Series after the last one always have it.
_OLDEST_PATCH: Final = {(10, 6): 18, (10, 11): 8, (11, 0): 6, (11, 1): 5, (11, 2): 4, (11, 4): 2, (11, 5): 1}
_VERSION: Final = re.compile(r"(\d+)\.(\d+)\.(\d+)")
_ANSWER_S_MAX: Final = 10


def obstacles(directory: Path) -> dict[str, Obstacle]:
    """Return the obstacles by check name; none if MariaDB is not installed. `directory` is the path that MariaDB sees."""
    try:
        program = Path(must_find("mariadbd")).resolve()
    except StartError:
        return {}
    found = {"MariaDB": unsupported(_version(program)), "AppArmor": apparmor.obstacle(program, directory.resolve())}
    return {check: obstacle for check, obstacle in found.items() if obstacle is not None}


def explained(error: StartError, directory: Path) -> StartError:
    """Add the first obstacle, if there is one, to the error of a failed start."""
    for problem, advice in obstacles(directory).values():
        return StartError(f"{problem}; {error.message}", advice)
    return error


def unsupported(version: str) -> Obstacle | None:
    """Check a text that contains MariaDB's version number."""
    found = _VERSION.search(version)
    if found is None:
        return None
    series, patch = (int(found[1]), int(found[2])), int(found[3])
    oldest = _OLDEST_PATCH.get(series)
    if series > max(_OLDEST_PATCH) or oldest is not None and patch >= oldest:
        return None
    newer = f"{found[1]}.{found[2]}.{oldest} or later, or " if oldest is not None else ""
    return Obstacle(
        f"MariaDB {found[0]} is not supported: it lacks innodb_snapshot_isolation",
        f"install MariaDB {newer}a current release of 10.11 or 11.8",
    )


def _version(program: Path) -> str:
    try:
        done = subprocess.run(
            [program, "--no-defaults", "--version"], capture_output=True, text=True, check=False, timeout=_ANSWER_S_MAX
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    return done.stdout.partition(" Ver ")[2]  # the program's path comes first, and may contain numbers
