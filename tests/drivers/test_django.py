from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness import Server

PROJECT = Path(__file__).parent / "django_shop"


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    pytest.importorskip("django")
    pytest.importorskip("MySQLdb", reason="Django's MySQL back end needs mysqlclient")
    return shutil.copytree(PROJECT, tmp_path / "django_shop", ignore=shutil.ignore_patterns("migrations", "__pycache__"))


def run(shop: Path, program: str, server: Server, user: str, password: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, program, server.host, str(server.port), user, password, "drivers", *arguments],
        cwd=shop, capture_output=True, text=True, timeout=200, check=False,
    )  # fmt: skip


def test_story(database: Server, shop: Path) -> None:
    told = run(shop, "story.py", database, database.user, database.password)
    assert told.returncode == 0, told.stderr[-6000:]
    assert told.stdout.strip().endswith("told")


@pytest.mark.long
def test_usual_grants(database: Server, shop: Path) -> None:
    """An account that has one database migrates it; for a test database it needs a right to that, and is told so."""

    def manage(*arguments: str) -> subprocess.CompletedProcess[str]:
        return run(shop, "manage.py", database, "shopkeeper", "Secret-1", *arguments)

    database.query("DROP USER IF EXISTS shopkeeper")
    database.query("CREATE USER shopkeeper IDENTIFIED BY 'Secret-1'")
    database.query("GRANT ALL PRIVILEGES ON drivers.* TO shopkeeper")
    assert manage("makemigrations", "shop").returncode == 0
    migrated = manage("migrate")
    assert "Applying shop.0001_initial... OK" in migrated.stdout, migrated.stderr[-3000:]

    refused = manage("test", "--noinput")
    assert "Access denied for user 'shopkeeper'@'%' to database 'test_drivers'" in refused.stderr
    assert "Traceback" not in refused.stderr
    database.query(r"GRANT ALL PRIVILEGES ON `test\_drivers`.* TO shopkeeper")
    tested = manage("test", "--noinput")
    assert "Ran 4 tests" in tested.stderr and tested.returncode == 0, tested.stderr[-3000:]
    database.query("DROP USER shopkeeper")
