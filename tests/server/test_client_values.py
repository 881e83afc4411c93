"""The Python package and the commands return every value as SQL has it."""

import json
import subprocess
import sys

from fauna import database
from tests.harness import faunadb


def test_a_float_has_its_declared_decimals_on_every_path(tmp_path):
    with faunadb.start() as server:
        for target in ({"path": tmp_path / "data"}, {"uri": f"mysql://root:{server.password}@{server.host}:{server.port}"}):
            with database.connect(**target) as db:
                db.query("CREATE DATABASE d")
                db.query("CREATE TABLE d.t (g FLOAT(9,2)) SELECT 12345.67 g")
                for _ in range(5):
                    assert db.query("SELECT g FROM d.t")[0]["g"] == 12345.67
                    assert db.query("SELECT g FROM d.t WHERE g > %s", [0])[0]["g"] == 12345.67


def test_json_output_keeps_repeated_names_and_times(tmp_path):
    def run(command, *arguments):
        line = [sys.executable, "-m", "fauna", command, "--data", tmp_path / "data", "--json", *arguments]
        return json.loads(subprocess.check_output(line, timeout=120))

    script = """CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, op TIME(1), n DECIMAL(20,10));
        INSERT INTO d.t VALUES (1, '-25:00:00.5', 0); SELECT op x, n x FROM d.t"""
    assert run("sql", "-e", script)[-1]["rows"] == [{"x": "-25:00:00.500000", "x_2": "0.0000000000"}]
    [version] = run("history", "d.t", "1")
    assert (version["op"], version["op_2"]) == ("INSERT", "-25:00:00.500000")
