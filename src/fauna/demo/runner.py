"""The demo runner, which runs the scenarios on a temporary server or on a given one."""

from __future__ import annotations

import os
import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from fauna import database
from fauna.database import Database
from fauna.demo import blog, inventory, ledger, shop
from fauna.demo.story import DemoError, Story

SCENARIOS: Final[tuple[tuple[str, str, Callable[[Story], None]], ...]] = (
    ("blog", "a blog: users, posts, comments", blog.run),
    ("shop", "a shop: users, products, orders", shop.run),
    ("inventory", "an inventory: books in two warehouses", inventory.run),
    ("ledger", "a ledger: loans, a mistake, and the chain", ledger.run),
)
READY: Final = "ready for connections"
SHARDS: Final = 4
START_TIMEOUT_S: Final = 60
STOP_TIMEOUT_S: Final = 30
PATIENCE_S: Final = 3  # silence after which a progress line is printed

Connect = Callable[[str | None], Database]


def run_all(connect: Connect, say: Callable[[str], None], wanted: Collection[str] = ()) -> list[dict[str, Any]]:
    """Run all scenarios, or those in `wanted`, and return their results. A failure raises DemoError or a database error."""
    results = []
    for name, title, scenario in SCENARIOS:
        if wanted and name not in wanted:
            continue
        story = Story(name, f"demo_{name}", connect, say)
        say(f"{name}: {title}")
        scenario(story)
        results.append({"scenario": name, "checks": story.checks, "seconds": round(story.seconds, 3), **story.facts})
    return results


@contextmanager
def fresh_server(say: Callable[[str], None]) -> Iterator[Connect]:
    """Run a server on a new temporary directory and a free port for the duration of the block."""
    password = secrets.token_urlsafe(12)
    with tempfile.TemporaryDirectory(prefix="faunadb-demo-") as directory:
        say("starting a server in a temporary directory")
        port = _free_port()
        server = _Server(Path(directory), port, password)
        try:
            took = server.wait_ready(say)
            say(f"started a fresh embedded server ({SHARDS} shards) on port {port} in {took:.2f} s")

            def connect(name: str | None) -> Database:
                return database.connect(host="127.0.0.1", port=port, user="root", password=password, database=name)

            yield connect
        finally:
            server.stop()
    say("stopped the server and removed its directory")


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


class _Server:
    """A `faunadb serve` child process. Its output is collected and shown if it fails."""

    def __init__(self, directory: Path, port: int, password: str) -> None:
        environment = {k: v for k, v in os.environ.items() if not k.startswith("FAUNADB_")}
        environment["FAUNADB_ROOT_PASSWORD"] = password
        command = [sys.executable, "-m", "fauna", "serve", "--data", "data", "--host", "127.0.0.1", "--port", str(port)]
        command += ["--shards", str(SHARDS), "--http", "off"]
        self._begun = time.perf_counter()
        # Start it in its own directory, so that a faunadb.toml in the user's working directory does not affect the demo.
        self._process = subprocess.Popen(
            command, cwd=directory, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        self._lines: list[str] = []
        self._ready = threading.Event()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            self._lines.append(line.rstrip())
            if READY in line:
                self._ready.set()
        self._ready.set()

    def wait_ready(self, say: Callable[[str], None]) -> float:
        while not self._ready.wait(PATIENCE_S) and (waited := time.perf_counter() - self._begun) < START_TIMEOUT_S:
            say(f"  {waited:3.0f} s")
        if not any(READY in line for line in self._lines):
            raise DemoError("the server did not start:\n" + "\n".join(self._lines[-20:]))
        return time.perf_counter() - self._begun

    def stop(self) -> None:
        if self._process.poll() is None:
            self._process.send_signal(signal.SIGTERM)
            try:
                self._process.wait(STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
                raise DemoError(f"the server did not stop within {STOP_TIMEOUT_S} s") from None
        self._reader.join(5)
        assert self._process.stdout is not None
        self._process.stdout.close()
        if self._process.returncode != 0:
            raise DemoError(f"the server ended with exit code {self._process.returncode}:\n" + "\n".join(self._lines[-20:]))
