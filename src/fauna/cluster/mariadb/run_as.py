"""Whom a server's programs run as: its agent's user, or when that is root, one without rights.

`setpriv` becomes that user first and then asks the kernel to end the program with its parent; the other way round the
kernel forgets it.  Below a directory that is closed to others, as root's home is, the programs see the node's directory
in another place, which only they have.  That is a directory of the system's: a mount on one made for it is gone as soon as
somebody cleans that away, whoever has it mounted.
"""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fauna.errors import StartError

# MariaDB's server is often in /usr/sbin, which is not on everyone's PATH.
_PATH: Final = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/usr/local/sbin:/sbin"
PACKAGES: Final = {
    "mariadb-upgrade": "mariadb-server",
    "mariadbd": "mariadb-server", "mariadb-install-db": "mariadb-server", "mariadb-backup": "mariadb-backup",
    "mbstream": "mariadb-backup", "mariadb": "mariadb-client", "mariadb-binlog": "mariadb-client",
    "setpriv": "util-linux", "unshare": "util-linux", "sh": "dash", "env": "coreutils",
    "etcd": "etcd-server", "java": "default-jre-headless",
}  # fmt: skip
# Nothing that a server needs is there, and one of them is on every system.
_PLACES: Final = (Path("/media"), Path("/mnt"), Path("/srv"))
# In a mount namespace of its own: what is mounted there goes with the program.
_ELSEWHERE: Final = ("--mount", "--propagation", "private", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"')


def client_environment() -> dict[str, str]:
    """Return the environment for MariaDB's client programs, without the operator's own login (MYSQL_PWD, MYSQL_HOST)."""
    return {name: value for name, value in os.environ.items() if not name.startswith("MYSQL_")}


def must_find(program: str) -> str:
    """Where it is; StartError with what to install when it is not."""
    found = shutil.which(program, path=_PATH)
    if found is None:
        raise StartError(f"{program} is not installed", f"Debian and Ubuntu: apt install {PACKAGES[program]}")
    return found


def must_find_all(programs: Iterable[str]) -> None:
    """StartError with one line that installs all that is missing."""
    missing = [program for program in programs if shutil.which(program, path=_PATH) is None]
    if missing:
        packages = " ".join(dict.fromkeys(PACKAGES[program] for program in missing))
        raise StartError(f"{' and '.join(missing)} {'is' if len(missing) == 1 else 'are'} not installed",
                         f"Debian and Ubuntu: apt install {packages}")  # fmt: skip


@dataclass(frozen=True, slots=True)
class RunAs:
    """user       "" for our own
    directory  of the node
    place      where the programs see it
    prefix     of a command line, which makes it run as that user
    """

    user: str
    directory: Path
    place: Path
    prefix: tuple[str, ...]

    @classmethod
    def of(cls, directory: Path) -> RunAs:
        """Who can work in a directory that is there."""
        if os.geteuid() != 0:
            return cls("", directory, directory, ())
        user = next((name for name in ("mysql", "nobody") if _exists(name)), None)
        if user is None:
            raise StartError("there is no user to run MariaDB as", "root must not run it: make the user mysql")
        entry = pwd.getpwnam(user)
        become: tuple[str, ...] = (must_find("setpriv"), f"--reuid={entry.pw_uid}", f"--regid={entry.pw_gid}", "--clear-groups")
        directory.chmod(directory.stat().st_mode | 0o011)
        if _reaches(become, directory):
            return cls(user, directory, directory, become)
        place = next((each for each in _PLACES if each.is_dir()), directory)
        become = (must_find("unshare"), *_ELSEWHERE, str(directory), str(place), *become)
        if not _reaches(become, place):
            raise StartError(
                f"the user {user}, who runs MariaDB, cannot reach {directory}",
                "take another directory, or let others pass through those above it: chmod o+x",
            )
        return cls(user, directory, place, become)

    def seen(self, path: Path) -> str:
        """A path below the node's directory as the programs have it."""
        return str(self.place / path.relative_to(self.directory))

    def command(self, program: str, *arguments: str) -> list[str]:
        return [*self.prefix, must_find(program), *arguments]

    def with_parent(self, program: str, *arguments: str) -> list[str]:
        """Killed when the thread that starts it ends, or its process is killed."""
        prefix = self.prefix or (must_find("setpriv"),)
        return [*prefix, "--pdeathsig", "KILL", must_find(program), *arguments]

    def own(self, path: Path) -> None:
        """Give a file, or a directory with all in it, to that user."""
        if self.user:
            entry = pwd.getpwnam(self.user)
            for each in (path, *(path.rglob("*") if path.is_dir() else ())):
                os.chown(each, entry.pw_uid, entry.pw_gid, follow_symlinks=False)


def _reaches(become: tuple[str, ...], directory: Path) -> bool:
    return not subprocess.run([*become, "test", "-x", directory], check=False, stderr=subprocess.DEVNULL).returncode


def _exists(name: str) -> bool:
    try:
        return bool(pwd.getpwnam(name))
    except KeyError:
        return False
