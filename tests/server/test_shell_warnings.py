"""`faunadb sql --show-warnings` prints each warning once, whether a result is streamed or not."""

import subprocess
import sys

import pytest

from tests.harness import faunadb

SCRIPT = "SELECT 1/0; SELECT 2; SET @a = 1; SELECT 1/(5000 - seq) FROM mysql.seq_1_to_5000; DO 1/0; DO 1"


@pytest.mark.parametrize("style", ["--batch", "--table"])
def test_a_warning_is_printed_once(tmp_path, style):
    with faunadb.start() as server:
        for target in (["--data", tmp_path / "data"], ["--uri", f"mysql://root:{server.password}@{server.host}:{server.port}"]):
            command = [sys.executable, "-m", "fauna", "sql", *target, style, "--show-warnings", "-e", SCRIPT]
            done = subprocess.run(command, capture_output=True, text=True, timeout=120)
            assert done.stdout.count("Code 1365") == 3, done.stderr
