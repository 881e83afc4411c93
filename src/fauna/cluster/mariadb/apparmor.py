"""Detection of an AppArmor profile that denies MariaDB's server access to a data node's directory.

The rules are read from the profile and its local additions.  Variables and other included files are not expanded.
"""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final, NamedTuple

CONFINED_PROGRAM: Final = Path("/usr/sbin/mariadbd")
_PROFILES: Final = Path("etc/apparmor.d")
_FILE_NAMES: Final = ("mariadbd", "usr.sbin.mariadbd")
_ENFORCED: Final = re.compile(r"^(?:/usr/sbin/)?mariadbd \((?:enforce|kill)\)$", re.MULTILINE)
_HEAD: Final = re.compile(r"^[^#\n]*\bmariadbd\b[^#\n]*\{", re.MULTILINE)
_TREE_RULE: Final = re.compile(r"""^\s*(?:(?:allow|owner)\s+)*"?(/[^"\n]*?)/(?:\*\*|\{,\*\*\})"?\s+(\w+)\s*,""", re.MULTILINE)


class Obstacle(NamedTuple):
    """The reason why MariaDB cannot run, and the remedy."""

    problem: str
    advice: str


def obstacle(program: Path, directory: Path, root: Path = Path("/")) -> Obstacle | None:
    """Return None unless an enforced profile confines `program` and has no rule for `directory`.

    Both paths are absolute, without symbolic links.  `root` is the directory that holds sys/ and etc/."""
    if program != CONFINED_PROGRAM or _read(root / "sys/module/apparmor/parameters/enabled").strip() != "Y":
        return None
    name = next((name for name in _FILE_NAMES if _HEAD.search(_read(root / _PROFILES / name))), None)
    if name is None or not _is_enforced(root, name):
        return None
    profile, additions = _PROFILES / name, _PROFILES / "local" / name
    if _allows(_read(root / profile) + "\n" + _read(root / additions), directory):
        return None
    return Obstacle(
        f"the AppArmor profile /{profile} has no rule that lets MariaDB write in {directory}",
        f'add the lines `"{directory}/" r,` and `"{directory}/**" rwk,` to /{additions}, then run: apparmor_parser -r /{profile}',
    )


def _is_enforced(root: Path, name: str) -> bool:
    """Ask the kernel.  Only root may read its list, so other users go by the files that are loaded at boot."""
    try:
        return _ENFORCED.search((root / "sys/kernel/security/apparmor/profiles").read_text("utf-8", "replace")) is not None
    except OSError:
        head = _HEAD.search(_read(root / _PROFILES / name))
        links = [root / _PROFILES / folder / name for folder in ("disable", "force-complain")]
        return head is not None and "complain" not in head[0] and not any(link.is_symlink() or link.exists() for link in links)


def _allows(rules: str, directory: Path) -> bool:
    trees = [tree for tree, modes in _TREE_RULE.findall(rules) if set("rwk") <= set(modes)]
    return any(fnmatchcase(str(path), tree) for tree in trees for path in (directory, *directory.parents))


def _read(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""
