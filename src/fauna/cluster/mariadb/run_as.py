"""The system user that runs MariaDB's programs: the agent's user, or an unprivileged one if the agent runs as root.

`setpriv` switches user first and then sets the parent-death signal; in the other order the kernel clears the signal. If the
node's directory is below one that other users cannot enter, such as root's home, the programs see it through a private bind
mount. The mount point is a system directory, because a mount on a temporary directory disappears as soon as any process
removes that directory.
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
# Mount points: they hold nothing that a server needs, and every system has at least one of them.
_PLACES: Final = (Path("/media"), Path("/mnt"), Path("/srv"))
# The mount is in a private namespace and disappears with the program.
_ELSEWHERE: Final = ("--mount", "--propagation", "private", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"')


def client_environment() -> dict[str, str]:
    """Return the environment for MariaDB's client programs, without the operator's own login (MYSQL_PWD, MYSQL_HOST)."""
    return {name: value for name, value in os.environ.items() if not name.startswith("MYSQL_")}


def must_find(program: str) -> str:
    """Return a program's path; raise StartError with the package to install if it is missing."""
    found = shutil.which(program, path=_PATH)
    if found is None:
        raise StartError(f"{program} is not installed", f"Debian and Ubuntu: apt install {PACKAGES[program]}")
    return found


def must_find_all(programs: Iterable[str]) -> None:
    """Raise StartError, with one command that installs them all, if any of the programs is missing."""
    missing = [program for program in programs if shutil.which(program, path=_PATH) is None]
    if missing:
        packages = " ".join(dict.fromkeys(PACKAGES[program] for program in missing))
        raise StartError(f"{' and '.join(missing)} {'is' if len(missing) == 1 else 'are'} not installed",
                         f"Debian and Ubuntu: apt install {packages}")  # fmt: skip


@dataclass(frozen=True, slots=True)
class RunAs:
    """The user and file system view with which a server's programs run.

    user       the user's name; "" for the current user
    directory  the node's directory
    place      the path at which the programs see that directory
    prefix     the command prefix that switches to the user
    """

    user: str
    directory: Path
    place: Path
    prefix: tuple[str, ...]

    @classmethod
    def of(cls, directory: Path) -> RunAs:
        """Choose a user that can work in an existing directory."""
        if os.geteuid() != 0:
            return cls("", directory, directory, ())
        user = next((name for name in ("mysql", "nobody") if _exists(name)), None)
        if user is None:
            raise StartError("there is no user to run MariaDB as", "MariaDB must not run as root: create the system user mysql")
        entry = pwd.getpwnam(user)
        become: tuple[str, ...] = (must_find("setpriv"), f"--reuid={entry.pw_uid}", f"--regid={entry.pw_gid}", "--clear-groups")
        directory.chmod(directory.stat().st_mode | 0o011)
        if _reaches(become, directory):
            return cls(user, directory, directory, become)
        place = next((each for each in _PLACES if each.is_dir()), directory)
        become = (must_find("unshare"), *_ELSEWHERE, str(directory), str(place), *become)
        if not _reaches(become, place):
            raise StartError(
                f"the user {user}, which runs MariaDB, cannot reach {directory}",
                "choose another directory, or make its parent directories searchable: chmod o+x",
            )
        return cls(user, directory, place, become)

    def seen(self, path: Path) -> str:
        """Return a path under the node's directory as the programs see it."""
        return str(self.place / path.relative_to(self.directory))

    def command(self, program: str, *arguments: str) -> list[str]:
        return [*self.prefix, must_find(program), *arguments]

    def with_parent(self, program: str, *arguments: str) -> list[str]:
        """Return a command line whose process is killed when the thread or process that starts it ends."""
        prefix = self.prefix or (must_find("setpriv"),)
        return [*prefix, "--pdeathsig", "KILL", must_find(program), *arguments]

    def own(self, path: Path) -> None:
        """Make the user the owner of a file or directory tree."""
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
