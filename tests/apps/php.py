"""PHP's built-in web server, unprivileged and on a loopback port, serving an application from a temporary directory."""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.apps.programs import unprivileged_user
from tests.harness import free_port

START_TIMEOUT_S = 20.0
SETTINGS = {
    "opcache.enable_cli": "1",
    "sendmail_path": "/bin/true",  # nobody gets a letter from a test
    "allow_url_fopen": "0",
    "session.save_path": "{directory}",
    "upload_tmp_dir": "{directory}",
    "display_errors": "1",
    "memory_limit": "512M",
    "date.timezone": "UTC",
}


@dataclass
class Site:
    """A program that is being served; `said` has what PHP wrote, its warnings among it."""

    url: str
    directory: Path

    def said(self) -> str:
        return (self.directory / "php.log").read_text(errors="replace")


def needs(package: str, *files: str) -> None:
    """Skip the test when `package` of Debian, which has these files, or PHP itself is not installed."""
    if not shutil.which("php"):
        pytest.skip("PHP is not installed (Debian: php-cli)")
    found = subprocess.run(["php", "-m"], capture_output=True, text=True, check=False).stdout
    if "mysqli" not in found:
        pytest.skip("PHP has no mysqli (Debian: php-mysql)")
    if not all(Path(each).exists() for each in files):
        pytest.skip(f"{package} is not installed (Debian: {package})")


@contextlib.contextmanager
def site(source: Path, files: dict[str, str]) -> Iterator[Site]:
    """Serve a temporary copy of `source` in which `files` are overwritten; stop the server and remove the copy afterwards."""
    directory = Path(tempfile.mkdtemp(prefix="fauna-php-"))
    try:
        root = directory / "www"
        shutil.copytree(source, root, symlinks=True)
        for name, text in files.items():
            path = root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.unlink(missing_ok=True)
            path.write_text(text.replace("{directory}", str(directory)))
        user = unprivileged_user()
        if user is not None:
            subprocess.run(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", str(directory)], check=True)
        with _served(directory, root, user) as url:
            yield Site(url, directory)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def _served(directory: Path, root: Path, user: pwd.struct_passwd | None) -> Iterator[str]:
    port = free_port()
    settings = [word for name, value in SETTINGS.items() for word in ("-d", f"{name}={value.format(directory=directory)}")]
    credentials = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []} if user else {}
    with open(directory / "php.log", "wb") as log:
        process = subprocess.Popen(
            ["php", *settings, "-S", f"127.0.0.1:{port}", "-t", str(root)], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            cwd=root, env={"PATH": os.environ["PATH"], "TMPDIR": str(directory), "PHP_CLI_SERVER_WORKERS": "3"},
            start_new_session=True, **credentials,
        )  # fmt: skip
    try:
        _wait_for(f"http://127.0.0.1:{port}/", process)
        yield f"http://127.0.0.1:{port}/"
    finally:
        os.killpg(process.pid, signal.SIGTERM)  # and its workers
        process.wait(10)


def _wait_for(url: str, process: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while process.poll() is None and time.monotonic() < deadline:
        try:
            urllib.request.urlopen(url + "no-such-file.txt", timeout=5).close()
        except urllib.error.HTTPError:
            return
        except OSError:
            time.sleep(0.05)
        else:
            return
    raise RuntimeError(f"PHP's server did not start at {url}")
