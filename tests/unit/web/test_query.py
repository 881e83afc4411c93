"""POST /query on a server: requests, responses and termination."""

from __future__ import annotations

import base64
import http.client
import json
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from fauna.access.server_keys import CERTIFICATE_FILE
from tests.harness import Server, faunadb
from tests.harness.faunadb import http_port
from tests.unit.web.running_web import basic

pytestmark = pytest.mark.configurations("server")


@pytest.fixture(scope="module", params=[1, 4])
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    with faunadb.start("--shards", str(request.param), "--max-connections", "40") as server:
        server.query("CREATE DATABASE shop")
        yield server


def eventually(true: Callable[[], bool], seconds: float = 30.0) -> None:
    end = time.monotonic() + seconds
    while not true():
        assert time.monotonic() < end, "it did not happen"
        time.sleep(0.01)


def connect(server: Server) -> http.client.HTTPSConnection:
    context = ssl.create_default_context(cafile=str(server.directory / CERTIFICATE_FILE))
    return http.client.HTTPSConnection("127.0.0.1", http_port(server), context=context, timeout=60)


def post(server: Server, body: object, user: tuple[str, str] | None = None, **headers: str) -> tuple[int, list[Any]]:
    """The status and the lines of the answer."""
    connection = connect(server)
    try:
        sent = body if isinstance(body, bytes) else json.dumps(body).encode()
        connection.request("POST", "/query", sent, basic(user or (server.user, server.password)) | headers)
        response = connection.getresponse()
        return response.status, [json.loads(line) for line in response.read().splitlines()]
    finally:
        connection.close()


def ask(server: Server, sql: str, *params: object, database: str | None = "shop") -> list[Any]:
    status, lines = post(server, {"sql": sql, "params": list(params), "database": database})
    assert status == 200, lines
    return lines


def test_rows_come_as_lines(server: Server) -> None:
    assert ask(server, "SELECT 1 AS one, 'é' AS text, NULL AS nothing") == [
        {"columns": [{"name": "one", "type": "int"}, {"name": "text", "type": "varchar"}, {"name": "nothing", "type": "null"}]},
        [1, "é", None],
        {"done": {"rows": 1, "warnings": 0, "more": False}},
    ]


def test_parameters_of_every_kind(server: Server) -> None:
    given = [None, True, 7, 1 << 63, "O'Brien; --", {"base64": base64.b64encode(b"\x00\xff").decode()}]
    _, row, _ = ask(server, "SELECT ?, ?, ?, ?, ?, ?", *given)
    assert row == [None, 1, 7, 1 << 63, "O'Brien; --", "AP8="]
    _, row, _ = post(server, b'{"sql": "SELECT ? + 0.1", "params": [0.2]}')[1]
    assert row == ["0.3"]


def test_a_write_is_kept_and_told(server: Server) -> None:
    ask(server, "CREATE TABLE person (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20), data JSON)")
    (told,) = ask(server, "INSERT INTO person (name, data) VALUES (?, ?), ('Bo', NULL)", "Ann", '{"a": [1, 2.5]}')
    assert told["done"] | {"info": ""} == {"affected_rows": 2, "insert_id": 1, "warnings": 0, "info": "", "more": False}
    _, *rows, _ = ask(server, "SELECT * FROM person ORDER BY id")
    assert rows == [[1, "Ann", {"a": [1, 2.5]}], [2, "Bo", None]]


def test_numbers_in_json_keep_their_digits(server: Server) -> None:
    sql = """SELECT JSON_EXTRACT('{"d": 1.10,\n "e": 0.12345678901234567890123, "s": "a b"}', '$'), 'x y'"""
    connection = connect(server)
    try:
        connection.request("POST", "/query", json.dumps({"sql": sql}).encode(), basic((server.user, server.password)))
        lines = connection.getresponse().read().splitlines()
    finally:
        connection.close()
    assert lines[1] == b'[{"d":1.10,"e":0.12345678901234567890123,"s":"a b"},"x y"]'


def test_what_is_left_open_is_rolled_back(server: Server) -> None:
    ask(server, "CREATE TABLE IF NOT EXISTS left_open (id INT PRIMARY KEY)")
    ask(server, "SET autocommit = 0")
    ask(server, "CREATE PROCEDURE unfinished () BEGIN START TRANSACTION; INSERT INTO left_open VALUES (1); END")
    assert "rolled back" in str(post(server, {"sql": "CALL unfinished()", "database": "shop"})[1])
    assert server.query("SELECT COUNT(*) FROM shop.left_open") == ((0,),)
    assert ask(server, "SELECT @@autocommit")[1] == [1]


def test_every_result_of_a_procedure(server: Server) -> None:
    ask(server, "CREATE PROCEDURE two () BEGIN SELECT 1; SELECT 2; END")
    lines = ask(server, "CALL two()")
    assert [line for line in lines if isinstance(line, list)] == [[1], [2]]
    assert [line["done"]["more"] for line in lines if "done" in line] == [True, True, False]


@pytest.mark.parametrize(
    ("body", "status", "errno"),
    [
        ({"sql": "SELEC 1"}, 400, 1064),
        ({"sql": "SELECT 1; SELECT 2"}, 400, 1064),
        ({"sql": "SELECT * FROM nowhere", "database": "shop"}, 404, 1146),
        ({"sql": "SELECT 1", "database": "nowhere"}, 404, 1049),
        ({"sql": "SELECT ?", "params": []}, 400, 1064),
        ({"sql": "SELECT ?", "params": [1, 2]}, 400, 1210),
        ({"sql": ""}, 400, 1065),
        ({"sql": "LOAD DATA LOCAL INFILE 'x' INTO TABLE loaded", "database": "shop"}, 501, 1235),
        ({"sql": 1}, 400, 1105),
        ({"sql": "SELECT 1", "parameters": []}, 400, 1105),
        ({"sql": "SELECT ?", "params": [[1]]}, 400, 1105),
        ({"sql": "SELECT ?", "params": [{"base64": "?"}]}, 400, 1105),
        ({"sql": "SELECT ?", "params": ["\ud800"]}, 400, 1105),
        ({"sql": "SELECT 1", "database": "\ud800"}, 400, 1105),
        (b"SELECT 1", 400, 1105),
        (b'{"sql": "SELECT ?", "params": [NaN]}', 400, 1105),
        (b"[" * 50_000, 400, 1105),
    ],
)
def test_errors_are_those_of_the_mysql_port(server: Server, body: object, status: int, errno: int) -> None:
    ask(server, "CREATE TABLE IF NOT EXISTS loaded (a INT)")
    found, lines = post(server, body)
    assert (found, lines[0]["error"]["errno"]) == (status, errno)


def test_an_error_behind_rows_is_the_last_line(server: Server) -> None:
    ask(server, "CREATE PROCEDURE half () BEGIN SELECT 1; SELECT * FROM nowhere; END")
    lines = ask(server, "CALL half()")
    assert lines[1] == [1]
    assert lines[-1]["error"]["errno"] == 1146


def test_nobody_without_a_password(server: Server) -> None:
    assert post(server, {"sql": "SELECT 1"}, (server.user, "wrong"))[0] == 401
    large = json.dumps({"sql": "SELECT LENGTH(?)", "params": ["x" * 200_000]}).encode()
    assert post(server, large, (server.user, "wrong"))[0] == 401
    assert post(server, large)[1][1] == [200_000]


def test_a_body_is_bounded_by_max_allowed_packet(server: Server) -> None:
    connection = connect(server)
    try:
        connection.putrequest("POST", "/query")
        for name, value in (basic((server.user, server.password)) | {"Content-Length": str(1 << 40)}).items():
            connection.putheader(name, value)
        connection.endheaders()
        assert connection.getresponse().status == 413
    finally:
        connection.close()


def test_a_long_answer_is_streamed(server: Server) -> None:
    connection = connect(server)
    try:
        sql = "SELECT seq, REPEAT('x', 1000) FROM seq_1_to_100000"
        connection.request("POST", "/query", json.dumps({"sql": sql, "database": "shop"}), basic((server.user, server.password)))
        response = connection.getresponse()
        assert json.loads(response.readline())["columns"][0]["name"] == "seq"
        assert json.loads(response.readline())[0] == 1
        rest = [json.loads(line) for line in response]
        assert rest[-1] == {"done": {"rows": 100_000, "warnings": 0, "more": False}}
    finally:
        connection.close()


def test_a_client_of_http_1_0_gets_no_chunks(server: Server) -> None:
    connection = connect(server)
    connection._http_vsn, connection._http_vsn_str = 10, "HTTP/1.0"
    connection.request("POST", "/query", '{"sql": "SELECT 7"}', basic((server.user, server.password)))
    with connection.getresponse() as response:
        assert not response.chunked and response.read().splitlines()[1] == b"[7]"


def test_a_header_cannot_change_the_clients_host(server: Server) -> None:
    assert post(server, {"sql": "SELECT USER()"}, **{"X-Forwarded-For": "192.0.2.1"})[1][1] == ["root@localhost"]


@pytest.mark.parametrize("padding", [0, 100_000])
def test_closing_the_connection_stops_the_statement(server: Server, padding: int) -> None:
    connection = connect(server)
    body = json.dumps({"sql": "SELECT SLEEP(1000) /* closed */"}) + padding * " "
    connection.request("POST", "/query", body, basic((server.user, server.password)))
    running = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE '%SLEEP(1000) /* closed */%' AND INFO NOT LIKE '%LIKE%'"
    eventually(lambda: server.query(running) == ((1,),))
    assert connection.sock is not None
    connection.sock.close()
    eventually(lambda: server.query(running) == ((0,),))


def test_a_lock_is_waited_for_and_a_client_that_goes_waits_no_more(server: Server) -> None:
    server.query("CREATE TABLE IF NOT EXISTS shop.locked (id INT PRIMARY KEY, v INT)")
    server.query("REPLACE INTO shop.locked VALUES (1, 0)")
    with server.connect() as other, other.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute("UPDATE shop.locked SET v = 1 WHERE id = 1")
        answers: list[Any] = []
        waiting = threading.Thread(target=lambda: answers.append(ask(server, "UPDATE locked SET v = v + 1 WHERE id = 1")))
        waiting.start()
        eventually(lambda: len(server.query("SHOW PROCESSLIST")) >= 3)
        assert not answers
        cursor.execute("COMMIT")
        waiting.join(30)
    assert answers[0][0]["done"]["affected_rows"] == 1
    assert server.query("SELECT v FROM shop.locked") == ((2,),)


def test_one_connection_asks_again(server: Server) -> None:
    connection = connect(server)
    try:
        for number in range(3):
            body = json.dumps({"sql": "SELECT ?", "params": [number]})
            connection.request("POST", "/query", body, basic((server.user, server.password)))
            response = connection.getresponse()
            assert json.loads(response.read().splitlines()[1]) == [number]
            assert not response.will_close
    finally:
        connection.close()


def test_pages_of_other_sites_are_refused(server: Server) -> None:
    """A browser that knows the password would send it with them."""
    host = f"127.0.0.1:{http_port(server)}"
    for headers in (
        {"Origin": "https://elsewhere.example"}, {"Origin": "null"}, {"Origin": f"https://{host}0"}, {"Origin": "https://[x"},
        {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site", "Origin": f"https://{host}"},
    ):  # fmt: skip
        status, lines = post(server, {"sql": "DO 1"}, **headers)
        assert (status, lines[0]["error"]["errno"]) == (403, 1105), headers
    for headers in {"Origin": f"https://{host}"}, {"Sec-Fetch-Site": "same-origin", "Origin": "https://proxy.example"}, {}:
        assert post(server, {"sql": "DO 1"}, **headers)[0] == 200
