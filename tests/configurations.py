"""A pytest plugin that runs each case of a test in one of its configurations, and leaves the others to `make test-long`.

`@pytest.mark.configurations("shards")` names the parameters or parametrized fixtures that only repeat a test, such as the number
of shards. The choice depends on the test's name and the case's position alone, so every run makes the same one.
"""

from __future__ import annotations

import random
from collections import defaultdict

import pytest

from tests.extent import FULL


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if FULL:  # long tests repeat the short ones under sanitizers, and need every configuration
        return
    tests = defaultdict(lambda: defaultdict(list))
    for item in items:
        names = {name for marker in item.iter_markers("configurations") for name in marker.args}
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        if names & parameters.keys() and not item.get_closest_marker("long"):
            case = tuple(id(value) for name, value in parameters.items() if name not in names)
            tests[item.nodeid.partition("[")[0]][case].append(item)
    for test, cases in tests.items():
        for position, repeats in enumerate(cases.values()):
            kept = random.Random(f"{test} {position}").choice(repeats)
            for item in repeats:
                if item is not kept:
                    item.add_marker(pytest.mark.long)
