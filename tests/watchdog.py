"""A pytest plugin that ends a process whose test outlives its time limit, and prints the stacks of its threads.

pytest-timeout raises one exception in the test. That does not end a test whose clean-up then blocks, or one that is stuck in C.
"""

from __future__ import annotations

import faulthandler
import os
import sys
from collections.abc import Iterator

import pytest

_STDERR = pytest.StashKey[int]()
_LIMITED = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("timeout_grace", "seconds that a test has to clean up after its time limit or a failure", default="300")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_STDERR] = stderr = os.dup(sys.__stderr__.fileno())  # descriptor 2 is captured while a test runs
    config.add_cleanup(lambda: os.close(stderr))


def _arm(config: pytest.Config, limit_s: float) -> None:
    if not config.getoption("usepdb"):
        seconds = limit_s + float(config.getini("timeout_grace"))
        faulthandler.dump_traceback_later(seconds, file=config.stash[_STDERR], exit=True)


@pytest.hookimpl(tryfirst=True)
def pytest_timeout_set_timer(item: pytest.Item, settings) -> None:
    item.stash[_LIMITED] = True
    _arm(item.config, settings.timeout)


@pytest.hookimpl(trylast=True)
def pytest_exception_interact(node: pytest.Item | pytest.Collector) -> None:
    """Limit the teardown of a failed test, for which pytest has just cancelled both timers."""
    if node.stash.get(_LIMITED, False):
        _arm(node.config, 0)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol() -> Iterator[None]:
    try:
        return (yield)
    finally:
        faulthandler.cancel_dump_traceback_later()
