"""Apache Superset with its metadata on the server: upgraded, initialised, then queried through the REST API of SQL Lab.

FAUNA_SUPERSET_VENV names a virtual environment with apache-superset and mysqlclient.
The test does not run on MariaDB 10.11, which refuses the `CREATE SEQUENCE ... NO CYCLE` of Superset's installation.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from typing import Any

import pytest

from tests.apps import programs
from tests.harness import Server

pytestmark = pytest.mark.long
# No port is opened, and no browser loads the pages, which have Superset's telemetry.  There are no examples, workers or mail.
SETTINGS = """
SECRET_KEY = {secret!r}
SQLALCHEMY_DATABASE_URI = {url!r}
CELERY_CONFIG = None
ALERT_REPORTS_NOTIFICATION_DRY_RUN = True
TALISMAN_ENABLED = False
WTF_CSRF_ENABLED = False
"""
SQL_LAB = """
import json, sys
from superset.app import create_app

client = create_app().test_client()
token = client.post("/api/v1/security/login", json={"username": "ann", "password": "Lab-pass-1", "provider": "db"}).json["access_token"]
headers = {"Authorization": f"Bearer {token}"}
known = client.get("/api/v1/database/", headers=headers).json["ids"]
if not known:
    made = client.post("/api/v1/database/", headers=headers, json={"database_name": "shop", "sqlalchemy_uri": sys.argv[1]})
    assert made.status_code == 201, made.text
    known = [made.json["id"]]
answers = []
for sql in sys.argv[2:]:
    answer = client.post("/api/v1/sqllab/execute/", headers=headers, json={"database_id": known[0], "schema": "shop", "sql": sql})
    answers.append([answer.status_code, answer.json.get("data", answer.text)])
with open("answers.json", "w") as file:
    json.dump(answers, file)
"""
QUERIES = {
    "SELECT id, name FROM products ORDER BY id": [{"id": 1, "name": "lamp"}, {"id": 2, "name": "café"}],
    "SELECT COUNT(*) AS n, COUNT(price) AS priced FROM products": [{"n": 2, "priced": 1}],
    "WITH ranked AS (SELECT name, RANK() OVER (ORDER BY name) AS place FROM products) SELECT name FROM ranked WHERE place = 1": [
        {"name": "café"}
    ],
}


@pytest.fixture
def server(faunadb_server: Server) -> Server:
    return faunadb_server


@pytest.fixture
def superset(shop: Server) -> Iterator[programs.Home]:
    with programs.home(programs.installed("FAUNA_SUPERSET_VENV", "superset")) as home, shop.database("superset"):
        home.environment |= {"SUPERSET_CONFIG_PATH": str(home.directory / "settings.py"), "SCARF_ANALYTICS": "false"}
        home.write("settings.py", SETTINGS.format(secret=secrets.token_hex(32), url=shop.url("mysql", "superset")))
        home.write("sql_lab.py", SQL_LAB)
        home.run("superset", "db", "upgrade")
        home.run("superset", "init")
        person = ("--username=ann", "--firstname=Ann", "--lastname=Lee", "--email=ann@example.org", "--password=Lab-pass-1")
        home.run("superset", "fab", "create-admin", *person)
        yield home


def ask_sql_lab(superset: programs.Home, shop: Server) -> Any:
    """The HTTP status and the rows, or the error, for each of QUERIES."""
    superset.run("python", "sql_lab.py", shop.url("mysql", "shop"), *QUERIES)
    return json.loads((superset.directory / "answers.json").read_text())


def test_sql_lab_needs_snapshot_isolation_off(superset: programs.Home, shop: Server) -> None:
    """A request reads the row of its query, changes it on a second connection, and then changes it on the first."""
    with programs.snapshot_isolation(shop, "ON"):
        refused = ask_sql_lab(superset, shop)
        log = superset.log("command")
    assert [status for status, _ in refused] == [500] * len(QUERIES), refused
    assert "(1213, " in log

    with programs.snapshot_isolation(shop, "OFF"):
        assert ask_sql_lab(superset, shop) == [[200, rows] for rows in QUERIES.values()]
    history = shop.query("SELECT status, `rows` FROM superset.query ORDER BY id DESC LIMIT %s", (len(QUERIES),))
    assert history[::-1] == tuple(("success", len(rows)) for rows in QUERIES.values())
