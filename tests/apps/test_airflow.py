"""Apache Airflow with its metadata on the server: migrated, then its scheduler runs a DAG every minute for ten minutes.

FAUNA_AIRFLOW_VENV names a virtual environment with apache-airflow, mysqlclient and aiomysql.
The test does not run on MariaDB 10.11, which lacks the `WITH ... DELETE` that the scheduler sends every minute.
"""

from __future__ import annotations

import contextlib
import re
import secrets
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest

from tests.apps import programs
from tests.harness import Server, free_port

pytestmark = pytest.mark.long
SCHEDULING_S = 600
START_TIMEOUT_S = 300
# One worker and long pauses.  Airflow sends no mail, metrics or traces, and listens on loopback only.
SETTINGS = """
[core]
load_examples = False
dags_are_paused_at_creation = False
executor = LocalExecutor
parallelism = 1
execution_api_server_url = http://127.0.0.1:{port}/execution/
hostname_callable = socket.gethostname
[database]
sql_alchemy_conn = {url}
[api]
host = 127.0.0.1
port = {port}
base_url = http://127.0.0.1:{port}
workers = 1
secret_key = {secret}
[api_auth]
jwt_secret = {secret}
[scheduler]
scheduler_idle_sleep_time = 3
enable_health_check = False
[dag_processor]
parsing_processes = 1
min_file_process_interval = 120
[email]
default_email_on_retry = False
default_email_on_failure = False
[metrics]
statsd_on = False
otel_on = False
[traces]
otel_on = False
[sentry]
sentry_on = False
"""
DAG = """
import datetime

from airflow.sdk import Asset, dag, task

@dag(schedule="* * * * *", start_date=datetime.datetime(2024, 1, 1), catchup=False)
def orders():
    @task(outlets=[Asset("draft")])
    def fetch():
        return {"prices": [1, 2.5], "shop": "café"}

    @task(outlets=[Asset("total")])
    def add(found):
        assert found == {"prices": [1, 2.5], "shop": "café"}, found
        return sum(found["prices"])

    add(fetch())

orders()
"""
DATABASE_ERROR = re.compile(r".*(?:MySQLdb|pymysql\.err|sqlalchemy\.exc)\.\w*Error.*")


@pytest.fixture
def server(faunadb_server: Server) -> Server:
    return faunadb_server


@pytest.fixture
def airflow(server: Server) -> Iterator[programs.Home]:
    with programs.home(programs.installed("FAUNA_AIRFLOW_VENV", "airflow")) as home, server.database("airflow"):
        home.environment["AIRFLOW_HOME"] = str(home.directory)
        url = server.url("mysql+mysqldb", "airflow")
        home.write("airflow.cfg", SETTINGS.format(port=free_port(), url=url, secret=secrets.token_hex(32)))
        home.write("dags/orders.py", DAG)
        home.run("airflow", "db", "migrate")
        yield home


def active_assets(server: Server) -> set[str]:
    return {name for (name,) in server.query("SELECT name FROM airflow.asset_active")}


def test_the_scheduler_runs_for_ten_minutes(airflow: programs.Home, server: Server) -> None:
    components: dict[str, subprocess.Popen[bytes]] = {}

    def wait_until(done: Callable[[], object], timeout_s: float) -> None:
        deadline = time.monotonic() + timeout_s
        while not done():
            for name, process in components.items():
                assert process.poll() is None, f"{name} ended:\n{airflow.log(name)[-6000:]}"
            assert time.monotonic() < deadline, [airflow.log(name)[-2000:] for name in components]
            time.sleep(2)

    with contextlib.ExitStack() as stack:

        def start(name: str, *options: str) -> None:
            components[name] = stack.enter_context(airflow.running(name, "airflow", name, *options))

        start("api-server", "--apps", "execution")
        start("dag-processor")
        wait_until(lambda: "Uvicorn running" in airflow.log("api-server"), START_TIMEOUT_S)
        start("scheduler", "--skip-serve-logs")  # the log server would listen on every address
        # The scheduler deactivates an asset that no DAG mentions any more, by `WITH ... DELETE`.
        wait_until(lambda: active_assets(server) == {"draft", "total"}, START_TIMEOUT_S)
        airflow.write("dags/orders.py", DAG.replace('Asset("draft")', ""))
        lifetime = (
            "SELECT 1 FROM airflow.job WHERE job_type = 'SchedulerJob' AND latest_heartbeat >= start_date + INTERVAL %s SECOND"
        )
        wait_until(lambda: server.query(lifetime, (SCHEDULING_S,)), SCHEDULING_S + START_TIMEOUT_S)
        runs = dict(server.query("SELECT state, COUNT(*) FROM airflow.dag_run GROUP BY state"))
        tasks = dict(server.query("SELECT state, COUNT(*) FROM airflow.task_instance GROUP BY state"))
        errors = [line for name in components for line in DATABASE_ERROR.findall(airflow.log(name))]

    print(f"DAG runs: {runs}, tasks: {tasks}")
    assert not errors
    assert active_assets(server) == {"total"}
    assert runs.get("success", 0) >= SCHEDULING_S // 60 - 1 and "failed" not in runs, runs
    assert not tasks.keys() & {"failed", "up_for_retry", "upstream_failed"}, tasks
    assert server.query("SELECT COUNT(*) FROM airflow.asset_event")[0][0] >= runs["success"]
