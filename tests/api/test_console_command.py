"""`faunadb console`, `faunadb demo --console` and the static files."""

from __future__ import annotations

import base64
import gzip
import hashlib
import re
import subprocess
import sys
from pathlib import Path

from fauna.web.static_files import DIRECTORY
from tests.api.client import Client, Console
from tests.harness import Server, faunadb
from tests.harness.program import Program


def test_the_link_works_once_and_only_on_loopback_names(tmp_path: Path) -> None:
    with Console("console", "--data", str(tmp_path)) as console:
        owner = console.client.logged_in(token=console.token)
        assert console.client.ask("POST", "/api/login", {"token": console.token}).refusal == (401, 1045)
        me = owner.ok("GET", "/api/me")
        assert (me["deployment"], me["user"], me["data"], me["mysql"]) == ("embedded", "root", str(tmp_path), None)
        for host, status in (("localhost:1", 200), ("other.example", 403), ("127.0.0.1.other.example", 403), ("[", 403)):
            assert owner.having(Host=host).ask("GET", "/api/me").status == status

        assert owner.ok("POST", "/api/sample") == {"database": "shop"}
        assert owner.ask("POST", "/api/sample").status == 409
        assert owner.rows("SELECT COUNT(*) FROM shop.orders") == [["39"]]
        assert owner.rows("SELECT count FROM fauna.statements WHERE statement LIKE 'SELECT COUNT(*) FROM shop%'") == [["1"]]
        owner.query("GRANT SELECT ON shop.products TO ann IDENTIFIED BY 'pw'")
        assert console.client.logged_in("ann", "pw").errno("SELECT * FROM shop.orders") == 1142

        owner.ok("POST", "/api/logout")
        replaced = console.next_token()
        print(file=console.process.stdin, flush=True)
        latest = console.next_token()
        assert console.client.ask("POST", "/api/login", {"token": replaced}).status == 401
        assert console.client.logged_in(token=latest).rows("SELECT 1") == [["1"]]


def test_the_demo_has_a_past_with_several_authors() -> None:
    with Console("demo", "--console") as console:
        owner = console.client.logged_in(token=console.token)
        authors = {row[0] for row in owner.rows("SELECT DISTINCT user FROM fauna.changes WHERE `table` = 'products'")}
        assert {"pricing@localhost", "storefront@localhost", "warehouse@localhost"} <= authors
        assert {row[0] for row in owner.rows("CALL fauna.verify()")} == {"ok"}


def test_a_directory_in_use_is_joined(tmp_path: Path) -> None:
    with Program(tmp_path) as program, Console("console", "--data", str(tmp_path)) as console:
        program.run("db.execute('CREATE TABLE t SELECT 7 AS n')")
        assert console.client.logged_in(token=console.token).rows("SELECT n FROM d.t") == [["7"]]


def test_a_wrong_password_ends_with_one_line(server: Server) -> None:
    command = [sys.executable, "-m", "fauna", "console", "--no-browser", "--uri", f"mysql://nobody:wrong@127.0.0.1:{server.port}"]
    done = subprocess.run(command, capture_output=True, text=True, env=faunadb.environment(), timeout=60, check=False)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (1, "", 1) and "1045" in done.stderr


def test_static_files_have_a_strict_policy_and_are_cacheable(server: Server) -> None:
    client = Client(faunadb.http_port(server))
    page = client.ask("GET", "/")
    policy = page.headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy and "script-src 'self';" in policy and "unsafe" not in policy
    [nonce] = re.findall("'nonce-(.+?)'", policy)
    assert nonce.encode() in page.body and nonce.encode() not in client.ask("GET", "/").body
    assert page.headers["Cache-Control"] == "no-store"
    checker = client.ask("GET", "/verify.html")
    digest = hashlib.sha256(re.findall(rb"(?s)<script.*?>(.*?)</script>", checker.body)[0]).digest()
    assert f"script-src 'sha256-{base64.b64encode(digest).decode()}'" in checker.headers["Content-Security-Policy"]
    [file] = DIRECTORY.glob("assets/console-*.js")
    script = client.having(Accept_Encoding="br, gzip").ask("GET", f"/assets/{file.name}")
    assert gzip.decompress(script.body) == file.read_bytes()
    assert "immutable" in script.headers["Cache-Control"] and script.headers["X-Content-Type-Options"] == "nosniff"
    assert client.having(If_None_Match=script.headers["ETag"]).ask("GET", f"/assets/{file.name}").status == 304
    for path in ("/../server.py", "/%2e%2e/server.py", "/assets/", "/missing.js", "/%00"):
        assert client.ask("GET", path).refusal == (404, 1105)
    assert client.ask("POST", "/").refusal == (405, 1105)


def test_a_login_to_another_server_ends_with_its_account(server: Server) -> None:
    server.query("CREATE USER starter IDENTIFIED BY 'pw'")
    with Console("console", "--uri", f"mysql://starter:pw@127.0.0.1:{server.port}") as console:
        for revoking in ("ALTER USER bo IDENTIFIED BY 'other'", "ALTER USER bo ACCOUNT LOCK", "DROP USER bo"):
            for way in ("session", "cursor", "statement"):
                server.query("CREATE OR REPLACE USER bo IDENTIFIED BY 'pw'")
                bo = console.client.logged_in("bo", "pw")
                path = (
                    f"/api/cursors/{bo.query('SELECT 1 UNION SELECT 2', rows=1)['cursor']}" if way == "cursor" else "/api/query"
                )
                body = {} if way == "cursor" else {"sql": "SELECT 1", "session": bo.session() if way == "session" else None}
                server.query(revoking)
                assert bo.ask("POST", path, body).status == 401, (revoking, way)
                assert bo.ok("GET", "/api/me")["user"] is None
        with console.client.logged_in(token=console.token).events() as events:
            server.query("ALTER USER starter ACCOUNT LOCK")
            events.next("end")
