"""A dead background thread or task ends its process with a log line that names it."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from fauna.background import EXIT_STATUS

PROGRAM = """
import asyncio, threading
from fauna import background
from fauna.printable import start_logging

async def fails(): 1 / 0
async def returns(): pass
async def waits(): await asyncio.sleep(60)

def thread():
    started = threading.Thread(target=lambda: 1 / 0, name="renewer")
    started.start()
    started.join()

async def task(work):
    started = background.start_task(work(), "poller")
    await asyncio.sleep(0.01)
    started.cancel()

start_logging("INFO", "", "json")
background.supervise()
"""


def run(last_line: str) -> tuple[int, list[dict[str, str]]]:
    done = subprocess.run([sys.executable, "-c", PROGRAM + last_line], capture_output=True, text=True, timeout=60)
    return done.returncode, [json.loads(line) for line in done.stderr.splitlines()]


@pytest.mark.parametrize(
    ("last_line", "said"),
    [
        ("thread()", "thread 'renewer' failed with ZeroDivisionError: division by zero"),
        ("asyncio.run(task(fails))", "task 'poller' failed with ZeroDivisionError: division by zero"),
        ("asyncio.run(task(returns))", "task 'poller' ended unexpectedly"),
    ],
)
def test_a_dead_task_ends_the_process(last_line: str, said: str) -> None:
    status, [entry] = run(last_line)
    assert (status, entry["level"]) == (EXIT_STATUS, "critical")
    assert entry["message"] == f"the background {said}; this process exits with status 70"
    assert ("Traceback" in entry.get("exception", "")) is ("failed" in said)


def test_cancellation_and_failures_during_shutdown_do_not() -> None:
    status, [entry] = run("asyncio.run(task(waits)); background.begin_shutdown(); thread()")
    assert (status, entry["level"]) == (0, "error")
