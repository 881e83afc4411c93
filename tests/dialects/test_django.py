"""ENGINE = "fauna.dialects.django": a directory in Django's own process, or a server."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from fauna import database

pytestmark = pytest.mark.configurations("run")

pytest.importorskip("django")
PROJECT = Path(__file__).parents[1] / "drivers" / "django_shop"

Run = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(params=["embedded", "server"])
def run(request: pytest.FixtureRequest, tmp_path: Path) -> Run:
    """Runs a program of the shop's project: `run("manage.py", "migrate")`."""
    shop = shutil.copytree(PROJECT, tmp_path / "shop", ignore=shutil.ignore_patterns("migrations", "__pycache__"))
    where = ["", "", "", "", str(tmp_path / "data")]
    if request.param == "server":
        server = request.getfixturevalue("faunadb_server")
        server.query("DROP DATABASE IF EXISTS dialects")
        server.query("CREATE DATABASE dialects")
        where = [server.host, str(server.port), server.user, server.password, "dialects"]

    def run(program: str, *arguments: str, database: list[str] = where) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, program, *database, *arguments], cwd=shop, capture_output=True, text=True, timeout=250, check=False,
            env=os.environ | {"DJANGO_ENGINE": "fauna.dialects.django"},
        )  # fmt: skip

    return run


embedded = pytest.mark.parametrize("run", ["embedded"], indirect=True)


def test_story(run: Run) -> None:
    told = run("story.py")
    assert told.stdout.strip().endswith("told"), told.stderr[-6000:]


@embedded
def test_in_memory(run: Run) -> None:
    """The tables that one thread has made are there for another."""
    code = (
        "import threading; from django.core.management import call_command; from django.contrib.auth.models import User; "
        "call_command('migrate', verbosity=0); found = []; "
        "thread = threading.Thread(target=lambda: found.append(User.objects.count())); thread.start(); thread.join(); print(found)"
    )
    told = run("manage.py", "shell", "-c", code, database=["", "", "", "", ":memory:"])
    assert "[0]" in told.stdout, told.stderr[-3000:]


def test_commands(run: Run, tmp_path: Path) -> None:
    assert run("manage.py", "makemigrations", "shop").returncode == 0
    migrated = run("manage.py", "migrate")
    assert "Applying shop.0001_initial... OK" in migrated.stdout, migrated.stderr[-3000:]
    tested = run("manage.py", "test", "--noinput")
    assert "Ran 4 tests" in tested.stderr and tested.returncode == 0, tested.stderr[-3000:]
    shell = run("manage.py", "dbshell", "--", "-e", "SELECT COUNT(*) AS n FROM shop_order", "--json")
    assert '"n": 0' in shell.stdout, shell.stderr[-3000:]


BAD_MIGRATION = """
import importlib
from decimal import Decimal
from pathlib import Path
from django.core.management import call_command
from django.db import connection

def sql(text):
    with connection.cursor() as cursor:
        cursor.execute(text)
        return list(cursor.fetchall()) if cursor.description else []

def migration(name, dependencies, operations):
    Path(f"shop/migrations/{name}.py").write_text(
        f"from django.db import migrations as m, models as f\\nclass Migration(m.Migration):\\n"
        f"    dependencies = {dependencies}\\n    operations = [{operations}]\\n"
    )
    importlib.invalidate_caches()

Path("shop/migrations").mkdir()
Path("shop/migrations/__init__.py").touch()
fields = '("note", f.CharField(max_length=9)), ("price", f.DecimalField(max_digits=6, decimal_places=2))'
migration("0001_initial", [], f'm.CreateModel("Item", [("id", f.AutoField(primary_key=True)), {fields}])')
call_command("migrate", "shop", verbosity=0)
sql("INSERT INTO shop_item (note, price) VALUES ('kept', 9.5)")
[(before, database)] = sql("SELECT CAST(NOW(6) AS CHAR), DATABASE()")
operations = 'm.RemoveField("Item", "note"), m.AlterField("Item", "price", f.IntegerField())'
migration("0002_bad", [("shop", "0001_initial")], operations)
call_command("migrate", "shop")
sql(f"FLASHBACK DATABASE {database} TO TIMESTAMP '{before}'")
assert sql("SELECT * FROM shop_item") == [(1, "kept", Decimal("9.50"))]
call_command("migrate", "shop")
assert sql("SELECT * FROM shop_item") == [(1, 10)]
"""


@embedded
def test_a_migration_is_undone_and_runs_again(run: Run) -> None:
    told = run("manage.py", "shell", "-c", BAD_MIGRATION)
    assert told.returncode == 0 and told.stdout.count("Applying shop.0002_bad... OK") == 2, told.stderr[-3000:]


@embedded
def test_parallel_tests(run: Run, tmp_path: Path) -> None:
    assert run("manage.py", "makemigrations", "shop").returncode == 0
    (tmp_path / "shop" / "shop" / "tests_more.py").write_text(
        "from django.test import TransactionTestCase\nfrom shop.models import Tag\n"
        + "".join(
            f"class T{n}(TransactionTestCase):\n    def test(self):\n        Tag.objects.create(name='x')\n"
            "        self.assertEqual(Tag.objects.count(), 1)\n" for n in range(4)
        )
    )  # fmt: skip
    tested = run("manage.py", "test", "--noinput", "--parallel", "2", "--pattern", "tests*.py")
    assert "Ran 8 tests" in tested.stderr and tested.returncode == 0, tested.stderr[-3000:]


@embedded
def test_a_second_process_joins(run: Run, tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data", database="main") as db:
        done = run(
            "manage.py", "shell", "-c", "from django.db import connection as c; c.cursor().execute('CREATE TABLE t (n INT)')"
        )
        assert db.query("SHOW TABLES") == [("t",)], done.stderr


@embedded
def test_a_server_without_its_host(run: Run) -> None:
    refused = run("manage.py", "migrate", database=["", "", "root", "secret", "shop"])
    assert "ImproperlyConfigured: USER and PASSWORD require HOST; without HOST" in refused.stderr


SETTINGS_AND_RETRY = """
import datetime, numpy, fauna
from django.db import connection, transaction
connection.settings_dict["OPTIONS"] |= {
    "time_zone": "+09:00", "transaction_isolation": "REPEATABLE-READ", "init_command": "SET @a = 1; SET @b = 2",
}
other, attempts = connection.copy().cursor(), []
other.execute("CREATE TABLE stock (id INT PRIMARY KEY, n INT) SELECT 1 id, 0 n")

@fauna.retry
@transaction.atomic
def increment():
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute("SELECT n FROM stock")
        attempts.append(cursor.fetchone()[0])
        if len(attempts) == 1:
            other.execute("UPDATE stock SET n = 5")
        cursor.execute("UPDATE stock SET n = n + %s", [numpy.int64(1)])

increment()
other.execute("SELECT n, @@time_zone, @b, CAST(%s AS CHAR) FROM stock", [datetime.datetime.fromisoformat("2024-01-01T03+01")])
print(attempts, other.fetchone())
"""


def test_session_settings_and_retry(run: Run) -> None:
    """A datetime goes to the zone in which Django stores its own, whatever the session's is."""
    told = run("manage.py", "shell", "-c", SETTINGS_AND_RETRY)
    assert "[0, 5] (6, '+09:00', 2, '2024-01-01 02:00:00')" in told.stdout, told.stderr[-3000:]


BULK_CREATE = r"""
from django.db import connection
values = ["it's \\", "%s ?", "é\0", b"\xff'", None, -1.5, 7]
with connection.cursor() as cursor:
    cursor.execute("CREATE TABLE many (id INT AUTO_INCREMENT PRIMARY KEY, v BLOB)")
    for mode in ("", "NO_BACKSLASH_ESCAPES"):
        cursor.execute("SET sql_mode = %s", [mode])
        for given in (values, values * 20):
            cursor.execute("INSERT INTO `many` (`v`) VALUES " + ", ".join(["(%s)"] * len(given)), given)
    cursor.execute("SELECT v FROM many ORDER BY id")
    rows = cursor.fetchall()
print(rows == rows[:7] * 42)
"""


@embedded
def test_an_insert_of_many_values_stores_what_one_of_few_does(run: Run) -> None:
    told = run("manage.py", "shell", "-c", BULK_CREATE)
    assert "True" in told.stdout, told.stderr[-3000:]
