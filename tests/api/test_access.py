"""Logins, CSRF protection, tokens and limits."""

from __future__ import annotations

import base64
import gzip
import io
import time
from dataclasses import replace

import openpyxl
import pytest

from tests.api.client import Client, reply_on
from tests.harness import Server, faunadb
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD

SELECT = {"sql": "SELECT 1"}


@pytest.fixture
def user(root: Client, name: str) -> Client:
    """An account with all privileges on a database of its own name."""
    for sql in (
        f"CREATE DATABASE {name}", f"CREATE TABLE {name}.t (id INT PRIMARY KEY)", f"GRANT ALL ON {name}.* TO {name} IDENTIFIED BY 'pw'",
    ):  # fmt: skip
        root.query(sql)
    return root.logged_in(name, "pw")


def new_token(client: Client, scope: str = "write", expires_in_s: int = 3600) -> dict[str, str]:
    return client.ok("POST", "/api/tokens", {"name": "a test", "scope": scope, "expires_in_s": expires_in_s})


def test_without_a_login_there_is_no_data_and_no_browser_login_box(root: Client) -> None:
    nobody = root.anonymous()
    me = nobody.ok("GET", "/api/me")
    assert (me["user"], me["csrf"], me["mysql"], me["deployment"], me["logins"]) == (None, None, None, "server", ["password"])
    for path, methods in nobody.ok("GET", "/api/openapi.json")["paths"].items():
        for method in (method for method, described in methods.items() if described.get("security") != []):
            reply = nobody.ask(method.upper(), path.replace("{id}", "x"))
            assert (reply.refusal, reply.headers["WWW-Authenticate"]) == ((401, 1045), 'Bearer realm="FaunaDB"'), path
    for wrong in ({"user": "nobody", "password": "x"}, {"token": ""}, {"token": "x"}):
        reply = nobody.ask("POST", "/api/login", wrong)
        assert (reply.refusal, reply.headers["WWW-Authenticate"]) == ((401, 1045), 'Bearer realm="FaunaDB"')


def test_the_cookie_needs_the_csrf_token_and_the_same_origin(root: Client) -> None:
    cookie = root.anonymous().ask("POST", "/api/login", {"user": "root", "password": PASSWORD}).headers["Set-Cookie"]
    assert cookie.split("; ")[1:] == ["HttpOnly", "SameSite=strict", "Secure"]
    assert root.ok("GET", "/api/me")["csrf"] == root.headers["X-CSRF-Token"]
    for refused in (
        root.having(X_CSRF_Token=""), root.having(X_CSRF_Token=root.logged_in().headers["X-CSRF-Token"]),
        root.having(Origin="https://other.example"), root.having(Sec_Fetch_Site="same-site"),
    ):  # fmt: skip
        assert refused.ask("POST", "/api/query", SELECT).status == 403
    basic = root.anonymous().having(Authorization="Basic " + base64.b64encode(f"root:{PASSWORD}".encode()).decode())
    assert basic.rows("SELECT CURRENT_USER()") == [["root@%"]]


def test_logout_ends_the_cookie_its_sessions_and_its_stream(root: Client, user: Client) -> None:
    connection_id = user.ok("POST", "/api/sessions")["connection_id"]
    with user.events() as events:
        user.ok("POST", "/api/logout")
        assert events.next("end")["error"]["errno"] == 1045
    assert user.ask("POST", "/api/query", SELECT).status == 401
    until(lambda: str(connection_id) not in [row[0] for row in root.rows("SHOW PROCESSLIST")], "the session stays")


def test_sessions_cursors_and_streams_belong_to_their_login(root: Client, user: Client) -> None:
    session = root.session()
    cursor = root.query("SELECT 1 UNION SELECT 2", rows=1, session=session)["cursor"]
    with root.events() as events:
        for method, path, body in (
            ("POST", "/api/query", SELECT | {"session": session}), ("POST", f"/api/sessions/{session}/cancel", None),
            ("DELETE", f"/api/sessions/{session}", None), ("POST", f"/api/cursors/{cursor}", None),
            ("DELETE", f"/api/cursors/{cursor}", None), ("POST", "/api/sessions", events.next("hello")),
        ):  # fmt: skip
            assert user.ask(method, path, body).refusal == (404, 2006)
    assert root.ok("POST", f"/api/cursors/{cursor}")["results"][0]["rows"] == [["2"]]


def test_every_operation_has_the_privileges_of_the_account(root: Client, user: Client, name: str) -> None:
    root.query(f"CREATE DATABASE {name}_other")
    root.query(f"CREATE TABLE {name}_other.t (id INT PRIMARY KEY)")
    for method, path, body in (
        ("POST", "/api/query", {"sql": f"SELECT * FROM {name}_other.t"}), ("GET", f"/api/history?table={name}_other.t&key=1", None),
        ("POST", f"/api/import?database={name}_other&table=u", b"a,b\n1,2\n"), ("POST", "/api/proofs", {"block": 1}),
        ("POST", "/api/sample", None), ("GET", "/api/metrics", None), ("GET", "/api/topology", None),
    ):  # fmt: skip
        assert user.ask(method, path, body).status == 403, path
    with user.events() as hidden, root.events() as shown:
        root.query(f"INSERT INTO {name}_other.t VALUES (1)")
        shown.next("commit")
        shown.next("metrics")
        user.ok("POST", "/api/logout")
        hidden.next("end")
    assert [each for each in hidden.seen if each != "health"] == ["hello", "end"]


def test_a_token_is_shown_once_and_managed_by_its_account(root: Client, user: Client, name: str, server: Server) -> None:
    token, roots = new_token(user), new_token(root)
    assert user.bearing(token["token"]).rows("SELECT CURRENT_USER()") == [[f"{name}@%"]]
    assert user.bearing(token["token"][:-1]).ask("POST", "/api/query", SELECT).status == 401
    secret = token.pop("token").split("_", 2)[2].encode()
    assert user.ok("GET", "/api/tokens") == {"tokens": [token]}
    assert token in root.ok("GET", "/api/tokens")["tokens"]
    assert user.ask("DELETE", f"/api/tokens/{roots['id']}").body == user.ask("DELETE", "/api/tokens/0000").body
    assert root.bearing(roots["token"]).rows("SELECT 1") == [["1"]]
    assert not any(secret in file.read_bytes() for file in server.directory.iterdir() if file.is_file())


@pytest.mark.parametrize(
    "ending",
    [
        "CALL fauna.revoke_token('{id}')",
        "DROP USER {name}",
        "ALTER USER {name} ACCOUNT LOCK",
        "ALTER USER {name} IDENTIFIED BY 'new'",
    ],
)
def test_a_token_ends_at_once_with_its_statement_and_stream(root: Client, user: Client, name: str, ending: str) -> None:
    token = new_token(user)
    bearer, sql = user.bearing(token["token"]), f"SELECT SLEEP(600) AS {name}"
    with bearer.events() as events:
        waiting = bearer.send("POST", "/api/query", {"sql": sql})
        until(lambda: sql in [row[7] for row in root.rows("SHOW FULL PROCESSLIST")], "the statement did not begin")
        root.query(ending.format(id=token["id"], name=name))
        assert bearer.ask("POST", "/api/query", SELECT).status == 401
        events.next("end")
    reply_on(waiting)
    waiting.close()
    assert user.ask("POST", "/api/query", SELECT).status == (200 if "revoke" in ending else 401)


def test_a_tokens_large_transaction_does_not_hold_up_its_revocation(root: Client, user: Client, name: str) -> None:
    token = new_token(user)
    bearer = user.bearing(token["token"])
    session = bearer.session(database=name)
    for sql in ("CREATE TABLE large (n INT)", "BEGIN", "INSERT INTO large SELECT seq FROM seq_1_to_60000"):
        bearer.query(sql, session=session)
    root.ok("DELETE", f"/api/tokens/{token['id']}")
    assert bearer.ask("POST", "/api/query", {"sql": "COMMIT", "session": session}).status == 401
    assert root.rows(f"SELECT COUNT(*) FROM {name}.large") == [["0"]]


def test_a_token_expires_and_does_not_return_with_a_new_account(root: Client, user: Client, name: str) -> None:
    short, long = new_token(user, expires_in_s=1), new_token(user)
    until(lambda: user.bearing(short["token"]).ask("POST", "/api/query", SELECT).status == 401, "the token does not expire")
    assert [each["id"] for each in user.ok("GET", "/api/tokens")["tokens"]] == [long["id"]]
    root.query(f"CREATE OR REPLACE USER {name} IDENTIFIED BY 'pw'")
    assert user.bearing(long["token"]).ask("POST", "/api/query", SELECT).status == 401


def test_a_read_token_changes_nothing(root: Client, user: Client, name: str) -> None:
    user.query("CREATE FUNCTION f() RETURNS INT BEGIN INSERT INTO t VALUES (9); RETURN 1; END", database=name)
    user.query("CREATE SEQUENCE s", database=name)
    reader = user.bearing(new_token(user, "read")["token"])
    session = reader.session(database=name)
    for sql in (
        "INSERT INTO t VALUES (1)", "/*! DROP TABLE t */", "SET SESSION TRANSACTION READ WRITE", "START TRANSACTION READ WRITE",
        "SET PASSWORD = PASSWORD('x')", "EXECUTE IMMEDIATE 'DELETE FROM t'", "CALL fauna.create_token('x', 'write', 9)", "KILL 1",
    ):  # fmt: skip
        assert reader.errno(sql, session=session) == 1227, sql
    for sql in ("SELECT f()", "SELECT NEXTVAL(s)", "ANALYZE INSERT INTO t VALUES (2)"):
        assert reader.errno(sql, session=session) in (1792, 1235), sql
    assert reader.ask("POST", f"/api/import?database={name}&table=u", b"a,b\n1,2\n").status == 403
    assert reader.rows("SELECT COUNT(*) FROM t", session=session) == [["0"]]
    assert reader.rows("SHOW TABLES", session=session) == [["s"], ["t"]]


@pytest.mark.parametrize(
    ("body", "errno"),
    [
        ("SET GLOBAL max_connections = 1111", 1227), ("SET SESSION tx_read_only = 0", 1227), ("KILL 123456", 1227),
        ("SET GLOBAL TRANSACTION READ ONLY", 1227), ("SET SESSION TRANSACTION READ WRITE", 1227),
        ("SET @a = 1, GLOBAL max_connections = 1111", 1227), ("CALL configure()", 1227),
        ("SET STATEMENT max_statement_time = 1 FOR SET GLOBAL max_connections = 1111", 1227),
        ("SET @a = 1, time_zone = '+01:00'", 0), ("CALL compute()", 0),
    ],
)  # fmt: skip
def test_a_read_token_gains_nothing_through_a_function(root: Client, user: Client, name: str, body: str, errno: int) -> None:
    root.query(f"CREATE PROCEDURE {name}.configure() SET GLOBAL max_connections = 1111")
    root.query(f"CREATE PROCEDURE {name}.compute() DO 1")
    root.query(f"CREATE FUNCTION {name}.g() RETURNS INT BEGIN {body}; RETURN 1; END")
    assert user.bearing(new_token(user, "read")["token"]).errno(f"SELECT {name}.g()") == errno
    assert root.rows("SELECT @@global.max_connections = 1111") == [["0"]]


@pytest.mark.parametrize(
    "body", [b"[", b"[]", b"{}", b'{"sql": 1}', b'{"sql": "", "x": 1}', b'{"sql": "", "rows": 0}', b'{"sql": "\xff"}',
             b'{"sql": "SELECT ?", "params": [[]]}', b'{"sql": "SELECT ?", "params": [{"hex": "f"}]}',
             b'{"sql": "SELECT ?", "params": [1e999999999]}'],
)  # fmt: skip
def test_an_invalid_body_is_400(root: Client, body: bytes) -> None:
    assert root.ask("POST", "/api/query", body).refusal == (400, 1105)


def test_the_sessions_of_a_login_are_bounded(user: Client) -> None:
    sessions = [user.session() for _ in range(32)]
    assert user.ask("POST", "/api/sessions").refusal == (429, 1226)
    assert user.rows("SELECT 1") == [["1"]]
    user.ok("DELETE", f"/api/sessions/{sessions[0]}")
    user.session()
    user.ok("POST", "/api/logout")


def test_rate_and_size_are_limited_and_tokens_survive_a_restart() -> None:
    with faunadb.start("--api-requests-per-s", "1", "--max-allowed-packet", "1048576") as server:
        token = server.query("CALL fauna.create_token('kept', 'write', 600)")[0][-1]
        server.stop()
        server.output.clear()
        client = Client(faunadb.http_port(server.restart())).bearing(token)
        long = {"sql": f"SELECT LENGTH('{'x' * 100_000}')"}
        assert client.ok("POST", "/api/query", long)["results"][0]["rows"] == [["100000"]]
        assert client.anonymous().ask("POST", "/api/query", long).status == 401
        assert client.anonymous().ask("POST", "/api/login", long).status == 413
        assert client.ask("POST", "/api/import?database=d&table=t", b"x" * 1_100_000).status == 413
        assert client.ask("POST", "/api/import?database=d&table=t", gzip.compress(b"x" * 5_000_000)).status == 413
        began_s, allowed = time.monotonic(), 0
        while (reply := client.ask("GET", "/api/me")).status == 200:
            allowed += 1
        assert 3 <= allowed <= 6 + time.monotonic() - began_s
        assert (reply.refusal, reply.headers["Retry-After"]) == ((429, 1226), "1")


def test_watching_commits_does_not_feed_the_audit_trail_and_sessions_are_bounded() -> None:
    with faunadb.start("--server-audit-logging", "on", "--max-connections", "3") as server:
        root = Client(faunadb.http_port(server)).logged_in()
        with root.events() as events:
            root.query("CREATE DATABASE d")
            events.next("commit")
            for _ in range(2):
                events.next("metrics")
        assert events.seen.count("commit") == 1
        until(lambda: root.rows("SELECT COUNT(*) FROM information_schema.processlist") == [["1"]], "a session stays")
        assert [root.ask("POST", "/api/sessions").status for _ in range(4)] == [201, 201, 201, 503]


@pytest.mark.parametrize(
    ("options", "content"),
    [("", b""), ("", b"PK\3\4"), ("", b"CREATE TABLE t (a INT);"), ("&header=maybe", b"a\n1\n"),
     *((f"&encoding={name}", b"a\n\xff\n") for name in ("rot13", "%00", "punycode", "undefined", "utf-8"))],
)  # fmt: skip
def test_an_unreadable_upload_is_400(root: Client, options: str, content: bytes) -> None:
    assert root.ask("POST", f"/api/import?database=d&table=t{options}", content).refusal == (400, 1105)


def test_a_multipart_form_is_refused(root: Client) -> None:
    form = replace(root, headers=root.headers | {"Content-Type": "multipart/form-data; boundary=b"})
    assert form.ask("POST", "/api/import?database=d&table=t", b"--b\r\n\r\na\r\n1\r\n--b--\r\n").refusal == (400, 1105)


def test_a_workbook_is_imported(root: Client, name: str) -> None:
    workbook, content = openpyxl.Workbook(), io.BytesIO()
    for row in (["id", "name"], [1, "Ann"]):
        workbook.active.append(row)
    workbook.save(content)
    root.ok("POST", f"/api/import?database={name}&table=t", content.getvalue())
    assert root.rows(f"SELECT * FROM {name}.t") == [["1", "Ann"]]


def test_an_upload_reports_the_error_number_of_a_refused_row(user: Client, name: str) -> None:
    user.query(f"CREATE TABLE {name}.keyed (id INT PRIMARY KEY)")
    assert user.ask("POST", f"/api/import?database={name}&table=keyed", b"id\n1\n1\n").refusal[1] == 1062
