"""A pytest plugin that records test durations, and uses them to select the quick tests.

durations.json holds the seconds of every test file and the ids of the slow tests. `make durations` rewrites it.
A test that the file does not know counts as quick.
"""

from __future__ import annotations

import json
from collections import Counter
from pathlib import Path

import pytest

RECORD = Path(__file__).with_name("durations.json")
QUICK = ("tests/unit/", "tests/golden/test_scripts.py")
"""The paths that `make test-quick` runs."""
SLOW_S = 0.3
"""A test is slow if it takes this long, fixtures included."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="skip the tests that tests/durations.json lists as slow")
    parser.addoption("--record-durations", action="store_true", help="write the durations of this run to tests/durations.json")


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("--record-durations") and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder())


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--quick"):
        slow = set(json.loads(RECORD.read_text(encoding="utf-8"))["slow"])
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in slow])
        items[:] = [item for item in items if item.nodeid not in slow]


def file_of(test: str) -> str:
    return test.partition("::")[0]


class Recorder:
    def __init__(self) -> None:
        self._seconds: Counter[str] = Counter()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds[report.nodeid] += report.duration

    def pytest_sessionfinish(self) -> None:
        files: Counter[str] = Counter()
        for test, seconds in self._seconds.items():
            files[file_of(test)] += seconds
        record = {
            "files": {name: round(seconds) for name, seconds in sorted(files.items()) if seconds >= 1},
            "slow": sorted(name for name, seconds in self._seconds.items() if seconds >= SLOW_S and name.startswith(QUICK)),
        }
        RECORD.write_text(json.dumps(record, indent=1) + "\n", encoding="utf-8")
