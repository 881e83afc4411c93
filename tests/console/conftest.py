from __future__ import annotations

import itertools
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.harness import faunadb
from tests.harness.server import Server

_numbers = itertools.count()


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    from tests.console.browser import playwright

    program = os.environ.get("FAUNA_TEST_CHROMIUM") or shutil.which("chromium") or shutil.which("google-chrome")
    if not program:
        pytest.skip("Chromium is not installed")
    quiet = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update"]
    offline = ["--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with playwright.sync_playwright() as driver:
        started = driver.chromium.launch(executable_path=program, args=quiet + offline)
        yield started
        started.close()


@pytest.fixture
def visit(browser: Any, request: pytest.FixtureRequest) -> Iterator[Callable[..., Any]]:
    """A function that opens a tab for a base URL, in a new profile. The browser's time zone is never the server's."""
    from tests.console.browser import Tab

    problems: list[str] = []
    contexts = []

    def opened(base: str, **options: Any) -> Tab:
        usual = {"viewport": {"width": 1280, "height": 760}, "locale": "en-US", "timezone_id": "America/St_Johns"}
        contexts.append(browser.new_context(ignore_https_errors=True, **(usual | options)))
        return Tab(contexts[-1].new_page(), base, problems)

    yield opened
    for context in contexts:
        for page in context.pages[:1]:
            Tab(page, "", []).photograph(f"end-of-{request.node.originalname}")
        context.close()
    assert not problems, "\n".join(dict.fromkeys(problems))


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FAUNADB_MASTER_KEY", "5a" * 32)
        started = faunadb.start("--shards", "2")
    with started:
        yield started


@pytest.fixture
def base(server: Server) -> str:
    return f"https://127.0.0.1:{faunadb.http_port(server)}/"


@pytest.fixture
def tab(visit: Callable[..., Any], base: str) -> Any:
    """A tab that is logged in to `server` as root."""
    return visit(base).log_in()


@pytest.fixture
def db(server: Server) -> str:
    name = f"d{next(_numbers)}"
    server.query(f"CREATE DATABASE {name}")
    return name


@pytest.fixture
def sql(server: Server, db: str) -> Callable[..., Any]:
    """A function that runs statements in `db` and returns the rows of the last one."""
    return lambda *statements: [server.query(each, database=db) for each in statements][-1]


@pytest.fixture(scope="session")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of the console's sources, with exactly the packages of the lock file."""
    if not shutil.which("npm"):
        pytest.skip("npm is not installed")
    root = tmp_path_factory.mktemp("console")
    copy = root / "clients" / "console"
    shutil.copytree(faunadb.ROOT / "clients" / "console", copy, ignore=shutil.ignore_patterns("node_modules", "build"))
    (root / "docs").symlink_to(faunadb.ROOT / "docs")
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=copy, check=True)
    return copy


@pytest.fixture(scope="session")
def axe(request: pytest.FixtureRequest) -> str:
    """The source of the accessibility checker."""
    script, own = "node_modules/axe-core/axe.min.js", faunadb.ROOT / "clients" / "console"
    return ((own if (own / script).exists() else request.getfixturevalue("sources")) / script).read_text()
