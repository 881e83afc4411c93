"""Settings for Django's own tests: the databases that SUITE_DATABASES has as JSON; outcomes go to the file SUITE_OUTCOMES."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from django.test.runner import DiscoverRunner, iter_test_cases

DATABASES = json.loads(os.environ["SUITE_DATABASES"])
SECRET_KEY = "for these tests only"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
TEST_RUNNER = "suite_settings.Runner"


class Runner(DiscoverRunner):
    def run_suite(self, suite: Any, **options: Any) -> Any:
        outcomes = {test.id(): "passed" for test in iter_test_cases(suite)}
        result = super().run_suite(suite, **options)
        outcomes |= {_name(test): "skipped" for test, _ in result.skipped}
        outcomes |= {_name(test): trace.strip().splitlines()[-1][:300] for test, trace in [*result.failures, *result.errors]}
        Path(os.environ["SUITE_OUTCOMES"]).write_text(json.dumps(outcomes))
        return result


def _name(test: Any) -> str:
    """Return a test's name; for a subtest, that of its test."""
    return str(getattr(test, "test_case", test).id())
