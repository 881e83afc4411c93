"""Large results, generated requests, and the formats that other tools read."""

from __future__ import annotations

import subprocess
import sys
from bisect import bisect_right
from pathlib import Path

import pytest

from fauna.metrics.latency import BUCKETS, start_of
from fauna.web.series import SAMPLES_MAX, Reading, Series
from tests.api.client import Client
from tests.api.million_rows import read_a_million_rows
from tests.harness import Server, faunadb
from tests.harness.monitoring import scrape


def bucket_of(duration_us):
    return bisect_right(range(BUCKETS), duration_us, key=start_of) - 1


@pytest.mark.long
def test_a_million_rows_are_read_in_flat_memory() -> None:
    with faunadb.start() as server:
        server.query("CREATE DATABASE d")
        read_a_million_rows(Client(faunadb.http_port(server)).logged_in(), "d", server.pid)


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_schemathesis_finds_no_server_error_and_no_undocumented_response(tmp_path: Path) -> None:
    with faunadb.start("--api-requests-per-s", "0") as server:
        checks = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
        command = [
            sys.executable, "-m", "schemathesis.cli", "run", f"https://127.0.0.1:{faunadb.http_port(server)}/api/openapi.json",
            "--tls-verify", "false", "--checks", checks, "--seed", "1", "--suppress-health-check", "all", "--no-color",
        ]  # fmt: skip
        # The event stream never ends, and each failed login delays the next one.
        others = [
            "--exclude-path",
            "/api/events",
            "--exclude-path",
            "/api/login",
            "--auth",
            f"root:{server.password}",
            "-n",
            "50",
        ]
        for selection in (others, ["--include-path", "/api/login", "--phases", "fuzzing", "-n", "10"]):
            done = subprocess.run([*command, *selection], capture_output=True, text=True, cwd=tmp_path, check=False)
            print(done.stdout[-600:])
            assert done.returncode == 0, done.stdout + done.stderr
        assert not any("Traceback" in line for line in server.output), server.last_words()


def test_the_statements_of_the_api_count_in_the_metrics(root: Client) -> None:
    selects = 'faunadb_statement_duration_seconds_count{kind="select"}'
    before = scrape(root.port)[selects]  # `scrape` also runs promtool
    root.query("SELECT ?", 1)
    assert scrape(root.port)[selects] == before + 1


def test_client_commands_do_not_load_the_http_server(server: Server) -> None:
    uri = f"mysql://root:{server.password}@127.0.0.1:{server.port}"
    command = [sys.executable, "-X", "importtime", "-m", "fauna", "sql", "--uri", uri, "-e", "DO 1"]
    imports = subprocess.run(command, capture_output=True, text=True, env=faunadb.environment(), check=True).stderr
    assert "pymysql" in imports and not any(name in imports for name in ("starlette", "uvicorn", "httptools"))


def test_an_idle_server_has_not_loaded_the_api() -> None:
    code = "import sys, fauna.server.standalone, fauna.server.web_front_end; print(*sys.modules)"
    loaded = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, env=faunadb.environment(), check=True
    ).stdout
    assert [name for name in loaded.split() if name.startswith(("msgspec", "fauna.web.api", "fauna.importing"))] == []


# The metrics in memory.
def test_a_sample_describes_only_its_own_interval() -> None:
    series, buckets = Series(), [0] * BUCKETS
    buckets[bucket_of(5_000_000)] = 1000
    series.add(Reading(1000, 7, None, list(buckets), 1), 100.0)
    buckets[bucket_of(1000)], buckets[bucket_of(64_000)] = 90, 10
    series.add(Reading(1100, 9, None, list(buckets), 3, 4096), 102.0)
    series.add(Reading(1100, 9, None, list(buckets), 3, 4096), 104.0)
    assert series.samples() == [[102, 50, 1, None, 0.96, 61.44, 3, 4096, None], [104, 0, 0, None, None, None, 3, 4096, None]]


def test_the_oldest_samples_are_dropped() -> None:
    series = Series()
    for second in range(SAMPLES_MAX + 10):
        series.add(Reading(0), second)
    assert [each[0] for each in series.samples()] == list(range(10, SAMPLES_MAX + 10))
