"""An unprivileged Dovecot IMAP server on a loopback port."""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness import free_port

START_TIMEOUT_S = 20.0
SETTINGS = """protocols = imap
listen = 127.0.0.1
base_dir = {run}
state_dir = {run}
log_path = {directory}/dovecot.log
default_login_user = {user}
default_internal_user = {user}
default_internal_group = {group}
ssl = no
disable_plaintext_auth = no
first_valid_uid = 1
mail_location = maildir:{directory}/mail/%u
passdb {{
  driver = static
  args = password={password}
}}
userdb {{
  driver = static
  args = uid={uid} gid={gid} home={directory}/home/%u
}}
service imap-login {{
  chroot =
  inet_listener imap {{
    port = {port}
  }}
  inet_listener imaps {{
    port = 0
  }}
}}
service anvil {{
  chroot =
}}
"""


@contextlib.contextmanager
def mailboxes(password: str) -> Iterator[int]:
    """Start Dovecot and yield its port.  Any user name logs in with `password`."""
    dovecot = shutil.which("dovecot", path=f"{os.environ['PATH']}:/usr/sbin")
    if dovecot is None:
        pytest.skip("Dovecot is not installed (Debian: dovecot-imapd)")
    directory = Path(tempfile.mkdtemp(prefix="fauna-imap-"))
    user = pwd.getpwnam("nobody") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())
    port = free_port()
    try:
        (directory / "run").mkdir()
        group = next(
            line.split(":")[0] for line in Path("/etc/group").read_text().splitlines() if line.split(":")[2] == str(user.pw_gid)
        )
        names = {"run": directory / "run", "directory": directory, "user": user.pw_name, "group": group, "password": password}
        (directory / "dovecot.conf").write_text(SETTINGS.format(**names, uid=user.pw_uid, gid=user.pw_gid, port=port))
        credentials = {}
        if os.geteuid() == 0:
            subprocess.run(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", str(directory)], check=True)
            credentials = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}
        process = subprocess.Popen([dovecot, "-F", "-c", str(directory / "dovecot.conf")], start_new_session=True, **credentials)
        try:
            _wait_for(port, process, directory / "dovecot.log")
            yield port
        finally:
            os.killpg(process.pid, signal.SIGTERM)
            process.wait(10)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def _wait_for(port: int, process: subprocess.Popen[bytes], log: Path) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
            return
        time.sleep(0.05)
    raise RuntimeError(f"Dovecot did not start: {log.read_text() if log.exists() else ''}")
