"""The web application guide, executed as written: its files, and its commands in order.

Only the ports differ; each program also accepts its port from the environment.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from fauna import database as sdk
from tests.extent import extent
from tests.harness import free_port

GUIDE = (Path(__file__).parents[2] / "docs" / "guide" / "web-application.md").read_text("utf-8")
FILES = re.findall(r"```python\n# (\S+)\n(.*?)```", GUIDE, re.S)
COMMANDS = re.findall(r"^    ([a-zA-Z].*)$", re.sub(r"```.*?```", "", GUIDE, flags=re.S), re.M)
WAIT_S = 120


@pytest.fixture
def here(tmp_path: Path) -> Path:
    """A directory with the guide's files."""
    for name, text in reversed(FILES):  # the first of a name is what the guide begins with
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path


def command(beginning: str) -> str:
    """The one in the guide that begins so."""
    return next(line for line in COMMANDS if line.startswith(beginning))


def begin(here: Path, line: str, port: int, **environment: str) -> subprocess.Popen[str]:
    """Run a command line, variables before it included."""
    words = shlex.split(line)
    while "=" in words[0]:
        name, _, value = words.pop(0).partition("=")
        environment[name] = environment.get(name, value)
    paths = [str(here), os.environ.get("PYTHONPATH", ""), *sys.path]
    return subprocess.Popen(
        words, cwd=here, text=True, stdout=(here / "output").open("a"), stderr=subprocess.STDOUT, start_new_session=True,
        env=os.environ | environment | {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "PYTHONPATH": ":".join(path for path in paths if path),
            "FLASK_RUN_PORT": str(port), "UVICORN_PORT": str(port), "GUNICORN_CMD_ARGS": f"--bind 127.0.0.1:{port}",
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": "-p fauna.client.pytest_plugin -p no:cacheprovider",
        },
    )  # fmt: skip


def done(here: Path, line: str) -> str:
    """Run a command that must succeed, and return its output."""
    process = begin(here, line, 0)
    output = here / "output"
    assert process.wait(WAIT_S) == 0, output.read_text()[-3000:]
    return output.read_text()


@contextmanager
def running(here: Path, line: str, port: int, **environment: str) -> Iterator[subprocess.Popen[str]]:
    process = begin(here, line, port, **environment)
    try:
        yield process
    finally:
        os.killpg(process.pid, signal.SIGTERM)
        with suppress(subprocess.TimeoutExpired):
            process.wait(WAIT_S)


def ask(port: int, path: str, data: Any = None) -> Any:
    """The answer, once somebody listens."""
    body = None if data is None else json.dumps(data).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, {"Content-Type": "application/json"})
    deadline = time.monotonic() + WAIT_S
    while True:
        try:
            with urllib.request.urlopen(request, timeout=WAIT_S) as answer:
                text = answer.read().decode()
                return json.loads(text) if "json" in answer.headers["Content-Type"] else text
        except urllib.error.HTTPError:
            raise
        except urllib.error.URLError as problem:
            if not isinstance(problem.reason, ConnectionRefusedError) or time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def told(here: Path, text: str) -> bool:
    """Return whether the expected text appears in the output in time."""
    deadline = time.monotonic() + WAIT_S
    while text not in (here / "output").read_text():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


def test_flask(here: Path) -> None:
    pytest.importorskip("flask")
    pytest.importorskip("gunicorn")
    port = free_port()
    done(here, command("flask --app flask_app create"))
    with running(here, command("flask --app flask_app run"), port):
        assert ask(port, "/notes", {"text": "Grüße"}) == {"id": 1}
        assert ask(port, "/notes") == ["Grüße"]
    port = free_port()
    with running(here, command("gunicorn --workers 4 flask_app"), port):
        assert ask(port, "/notes", {"text": "second"}) == {"id": 2}
        assert ask(port, "/notes") == ["Grüße", "second"]


@pytest.mark.long
def test_moving_to_a_server(here: Path) -> None:
    pytest.importorskip("flask")
    pytest.importorskip("gunicorn")
    done(here, command("flask --app flask_app create"))
    database, port = free_port(), free_port()
    with running(here, command("FAUNADB_ROOT_PASSWORD"), port, FAUNADB_PORT=str(database), FAUNADB_HTTP_PORT=str(free_port())):
        assert told(here, "ready for connections")
        with running(here, command("DATABASE_URL").replace("3306", str(database)), port):
            ids = [ask(port, "/notes", {"text": "shared"})["id"] for _ in range(12)]
            assert ids == list(range(1, 13))
            assert ask(port, "/notes") == ["shared"] * 12


def test_fastapi(here: Path) -> None:
    pytest.importorskip("fastapi")
    pytest.importorskip("uvicorn")
    pytest.importorskip("greenlet")
    port = free_port()
    with running(here, command("uvicorn"), port):
        assert [ask(port, "/visits", {"page": "/"})["visits"] for _ in range(3)] == [1, 2, 3]


@pytest.mark.long
def test_django(here: Path) -> None:
    pytest.importorskip("django")
    pytest.importorskip("gunicorn")
    embedded, server = (text for name, text in FILES if name == "shop/settings.py")
    (here / "shop" / "settings.py").unlink()
    (here / "shop").rmdir()
    project = re.search(r"`(django-admin startproject [^`]*)`", GUIDE)
    assert project is not None
    done(here, project[1])
    settings = here / "shop" / "settings.py"
    made = settings.read_text()
    settings.write_text(made + embedded)
    assert "Applying auth.0001_initial... OK" in done(here, command("python manage.py migrate"))
    assert "Found 0 test(s)" in done(here, command("python manage.py test") + " --verbosity 2")
    port = free_port()
    with running(here, command("gunicorn --workers 4 shop"), port):
        assert "Log in" in ask(port, "/admin/login/")
    database = free_port()
    with running(here, command("FAUNADB_ROOT_PASSWORD"), port, FAUNADB_PORT=str(database), FAUNADB_HTTP_PORT=str(free_port())):
        assert told(here, "ready for connections")
        settings.write_text(made + server.replace("3306", str(database)))
        assert "No migrations to apply" in done(here, command("python manage.py migrate"))


VIEWS = """
from django.contrib.auth.models import Group
from django.db import transaction
from django.http import JsonResponse

@transaction.atomic
def add(request, name):
    Group.objects.create(name=name)
    return JsonResponse({"found": Group.objects.filter(name=name).count()})

urlpatterns.append(path("add/<name>", add))
"""
WORKER = "for n in range(3000): Group.objects.create(name=f'task {n}')"


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("preload", ["", "--preload"])
def test_django_through_restarts_of_its_workers(tmp_path: Path, preload: str) -> None:
    pytest.importorskip("django")
    pytest.importorskip("gunicorn")
    here, port, requests = tmp_path, free_port(), extent(2_000, 20_000)
    done(here, "django-admin startproject shop .")
    added = {
        "settings.py": next(text for name, text in FILES if name == "shop/settings.py"),
        "urls.py": VIEWS,
        "wsgi.py": "from django.contrib.auth.models import Group; Group.objects.count()" * bool(preload),
    }
    for name, text in added.items():
        with (here / "shop" / name).open("a") as file:
            file.write(text)
    done(here, "python manage.py migrate")
    beside = ["python manage.py migrate", f'python manage.py shell -c "{WORKER}"', "faunadb backup copy --data data"]
    with (
        running(here, f"gunicorn -w 4 --max-requests 50 {preload} shop.wsgi", port) as gunicorn,
        ThreadPoolExecutor(8) as threads,
    ):
        answers = []
        for number in range(requests):
            if number == requests // 2:
                threads.submit(gunicorn.send_signal, signal.SIGHUP)
            if number % (requests // 4) == requests // 8 and beside:
                answers.append(threads.submit(lambda line: done(here, line) and {"found": 1}, beside.pop()))
            answers.append(threads.submit(ask, port, f"/add/{number}"))
        assert all(answer.result() == {"found": 1} for answer in answers)
    with sdk.connect(path=here / "data", database="main") as db:
        assert db.query("SELECT COUNT(*) FROM auth_group").scalar() == requests + 3000
    assert "Traceback" not in done(here, "faunadb verify --data data")


def test_the_fixtures(here: Path) -> None:
    pytest.importorskip("flask")
    assert "2 passed" in done(here, command("pytest"))
