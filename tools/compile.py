"""Build the C extension, `fauna.native.library`.  setup.py calls this too, so a checkout and a wheel get the same build.

    python tools/compile.py --native    compile it in the source tree if it has changed (a few seconds)

CC names the compiler, and CFLAGS adds options.
"""

from __future__ import annotations

import argparse
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SOURCES = Path(__file__).resolve().parent.parent / "src"
NATIVE = SOURCES / "fauna" / "native"
IN_TREE = NATIVE / "library.abi3.so"
FLAGS = ["-std=c11", "-O2", "-g1", "-Wall", "-Wextra", "-fPIC", "-fvisibility=hidden"]
# Python's own symbols are resolved when the module is loaded.
LINK_FLAGS = ["-bundle", "-undefined", "dynamic_lookup"] if sys.platform == "darwin" else ["-shared", "-pthread"]
ADVICE = """FaunaDB needs a C compiler and Python's headers. Install them, and try again:
  Debian, Ubuntu   apt install gcc libc6-dev python{0}.{1}-dev
  Fedora, RHEL     dnf install gcc python{0}.{1}-devel
  Alpine           apk add gcc musl-dev python3-dev
  macOS            xcode-select --install""".format(*sys.version_info)


class BuildError(Exception):
    """The extension cannot be built; the message gives the cause and what to install."""

    def __init__(self, cause: str) -> None:
        super().__init__(f"cannot build FaunaDB's C extension: {cause}\n{ADVICE}")


def _compiler() -> list[str]:
    """Return the compiler's command with its options."""
    candidates = [shlex.split(os.environ["CC"])] if os.environ.get("CC") else [["cc"], ["gcc"], ["clang"]]
    command = next((each for each in candidates if shutil.which(each[0])), None)
    if command is None:
        raise BuildError("there is no C compiler")
    headers = sysconfig.get_path("include")
    if not Path(headers, "Python.h").exists():
        raise BuildError(f"Python.h is not in {headers}")
    direct_calls = ["-fno-plt"] if sys.platform == "linux" else []
    return [*command, *FLAGS, *direct_calls, "-I", headers, *shlex.split(os.environ.get("CFLAGS", ""))]


def build(target: Path) -> None:
    """Compile the extension's files in parallel, and link them into `target`."""
    compiler = _compiler()

    def run(*arguments: object) -> None:
        done = subprocess.run([*compiler, *map(str, arguments)], capture_output=True, text=True, errors="replace")
        if done.returncode:
            raise BuildError(f"the compiler failed:\n{done.stdout}{done.stderr}")

    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".build-", dir=target.parent) as scratch, ThreadPoolExecutor(os.cpu_count()) as pool:
        objects = {path: Path(scratch, f"{path.stem}.o") for path in sorted(NATIVE.glob("*.c"))}
        list(pool.map(lambda path: run("-c", path, "-o", objects[path]), objects))
        linked = Path(scratch, target.name)
        run(*LINK_FLAGS, "-o", linked, *objects.values())
        linked.replace(target)  # running processes keep the old file


def build_in_tree() -> None:
    """Build the extension next to its sources, unless it is newer than all of them."""
    if not IN_TREE.exists() or IN_TREE.stat().st_mtime <= max(path.stat().st_mtime for path in NATIVE.glob("*.[ch]")):
        IN_TREE.unlink(missing_ok=True)
        build(IN_TREE)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--native", action="store_true", help="compile the C extension (the default)")
    parser.parse_args()
    try:
        build_in_tree()
    except BuildError as problem:
        sys.exit(str(problem))
