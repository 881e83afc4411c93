"""Scheduled export of checkpoints to a witness: a directory, file or server that the database's operators cannot change.

    target                      how a checkpoint is exported
    /mnt/witness/               as its own file, checkpoint-20261101T120000.123456Z.json, written atomically
    /mnt/witness/shop.jsonl     as a line of that file
    s3://bucket/path            as its own object, with the same name
    https://host/path           as the body of a POST; any 2xx response is success, and redirects are not followed

A failed export is retried with increasing delays before the next checkpoint is made. `outcomes()` has the results.
"""

from __future__ import annotations

import datetime
import http.client
import logging
import ssl
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import SplitResult, urlsplit

from fauna.chain.checkpoint import Checkpoint
from fauna.chain.lines import append_line, replace_file
from fauna.clock import Clock, SystemClock
from fauna.errors import FaunaError
from fauna.settings import problem_of_target
from fauna.stores.bucket_url import SCHEME, BadLocation
from fauna.stores.location import store_at
from fauna.tls_client import verifying_context

log = logging.getLogger("fauna.witness")

ATTEMPTS_MAX: Final = 8
"""The number of attempts to export one checkpoint, including the first."""
RETRY_FIRST_S: Final = 1.0
RETRY_MAX_S: Final = 60.0
OUTCOMES_MAX: Final = 1000
TIMEOUT_S: Final = 20.0
"""The timeout for each step of a request: connecting, sending and reading the response."""
CLOSE_WAIT_S: Final = 5.0
ANSWER_MAX: Final = 64 * 1024
"""The maximum number of response bytes that are read."""


class WitnessError(FaunaError):
    """A failed export or an invalid target. The message gives the reason."""


Export = Callable[[Checkpoint], None]


def exporter(target: str, ca_file: str = "") -> Export:
    """Return a function that exports a checkpoint to `target`; raise WitnessError if the target is invalid.

    ca_file  a PEM file with the certificate authority of an https target, used instead of the system's
    """
    if problem := problem_of_target(target):
        raise WitnessError(problem)
    if "://" not in target:
        return _to_path(target)
    if target.startswith(SCHEME):
        return _to_bucket(target)
    parts = urlsplit(target)
    return partial(_post, parts, _tls(ca_file) if parts.scheme == "https" else None)


def _tls(ca_file: str) -> ssl.SSLContext:
    try:
        context = verifying_context(ca_file)
    except (OSError, ssl.SSLError) as problem:
        raise WitnessError(f"cannot read the certificate authority {ca_file!r}: {problem}") from None
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    return context


def _to_path(target: str) -> Export:
    path = Path(target)

    def to_directory(checkpoint: Checkpoint) -> None:
        replace_file(path / file_name(checkpoint), f"{checkpoint.to_text()}\n".encode("ascii"))

    def to_file(checkpoint: Checkpoint) -> None:
        append_line(path, checkpoint.to_text().encode("ascii"))

    def export(checkpoint: Checkpoint) -> None:
        try:
            (to_directory if target.endswith("/") or path.is_dir() else to_file)(checkpoint)
        except OSError as problem:
            raise WitnessError(f"cannot write '{path}': {problem.strerror}") from None

    return export


def _to_bucket(target: str) -> Export:
    try:
        store = store_at(target)
        store.must_be_configured()
    except BadLocation as problem:
        raise WitnessError(str(problem)) from None
    except OSError as problem:
        raise WitnessError(problem.strerror) from None

    def export(checkpoint: Checkpoint) -> None:
        try:
            store.write(file_name(checkpoint), f"{checkpoint.to_text()}\n".encode("ascii"))
        except OSError as problem:
            raise WitnessError(f"cannot write to '{store}': {problem.strerror}") from None

    return export


def file_name(checkpoint: Checkpoint) -> str:
    """Return a checkpoint's file name. The names sort in time order."""
    seconds, microseconds = divmod(checkpoint.made_us, 1_000_000)
    moment = datetime.datetime.fromtimestamp(seconds, datetime.UTC)
    return f"checkpoint-{moment:%Y%m%dT%H%M%S}.{microseconds:06}Z.json"


def _post(parts: SplitResult, tls: ssl.SSLContext | None, checkpoint: Checkpoint) -> None:
    """Send a checkpoint to a URL in a POST request."""
    connect = http.client.HTTPConnection if tls is None else partial(http.client.HTTPSConnection, context=tls)
    connection = connect(str(parts.hostname), parts.port, timeout=TIMEOUT_S)
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    body = f"{checkpoint.to_text()}\n".encode("ascii")
    try:
        connection.request("POST", path, body, {"Content-Type": "application/json", "Connection": "close"})
        answer = connection.getresponse()
        answer.read(ANSWER_MAX)
    except (OSError, http.client.HTTPException) as problem:  # ssl.SSLError is an OSError
        raise WitnessError(f"{parts.geturl()}: {problem or type(problem).__name__}") from None
    finally:
        connection.close()
    if not 200 <= answer.status < 300:
        raise WitnessError(f"{parts.geturl()} answered {answer.status} {answer.reason}")


def retry_delay_s(attempts: int) -> float:
    """Return the delay after `attempts` failures: 1, 2, 4 … seconds, up to a minute."""
    return min(RETRY_MAX_S, RETRY_FIRST_S * 2.0 ** min(attempts - 1, 16))


class Witness:
    """A thread that makes and exports a checkpoint at startup and then every `interval_s`.

    make    returns a new checkpoint; a FaunaError counts as a failed attempt
    export  the function that `exporter` returned
    wait    sleeps for the given seconds, or returns True early if the thread must stop; tests supply their own clock here
    """

    def __init__(
        self,
        make: Callable[[], Checkpoint],
        export: Export,
        target: str,
        interval_s: float,
        *,
        wait: Callable[[float], bool] | None = None,
        clock: Clock | None = None,
    ) -> None:
        self._make = make
        self._export = export
        self._interval_s = interval_s
        self._stopping = threading.Event()
        self._wait = wait or self._stopping.wait
        self._clock = clock or SystemClock()
        self._target = target
        self._outcomes: dict[int, str] = {}
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        assert self._thread is None
        self._thread = threading.Thread(target=self.run, name="fauna-witness", daemon=True)
        self._thread.start()

    def outcomes(self) -> dict[int, str]:
        """Return the outcomes of the latest checkpoints by time: the last attempt's error, or ""."""
        return dict(self._outcomes)

    def close(self) -> None:
        """Stop the thread, waiting a few seconds for a request in progress. Idempotent."""
        self._stopping.set()
        if self._thread is not None:
            self._thread.join(CLOSE_WAIT_S)  # after that, the thread is left to end with its request
            self._thread = None

    def run(self) -> None:
        """Run the thread's loop."""
        while not self._stopping.is_set():
            due = self._clock.monotonic_s() + self._interval_s
            self.export_one()
            if self._wait(max(0.0, due - self._clock.monotonic_s())):
                return

    def export_one(self) -> bool:
        """Make and export a checkpoint with retries. Return False if every attempt failed or the thread must stop."""
        made: Checkpoint | None = None
        for attempt in range(1, ATTEMPTS_MAX + 1):
            try:
                made = made or self._make()
                self._export(made)
            except Exception as problem:  # noqa: BLE001 (whatever it is, the next attempt is due)
                text = str(problem) if isinstance(problem, FaunaError) else f"{type(problem).__name__}: {problem}"
            else:
                self._remember(made, "")
                return True
            if made is not None:
                self._remember(made, text)
            log.warning("checkpoint export failed (attempt %d of %d): %s", attempt, ATTEMPTS_MAX, text)
            if self._stopping.is_set() or (attempt < ATTEMPTS_MAX and self._wait(retry_delay_s(attempt))):
                return False
        log.error("cannot export the checkpoint to %s: %s", self._target, text)
        return False

    def _remember(self, made: Checkpoint, problem: str) -> None:
        latest = {**self._outcomes, made.made_us: problem}
        while len(latest) > OUTCOMES_MAX:
            del latest[next(iter(latest))]
        self._outcomes = latest  # replaced atomically for readers in other threads
