"""TLS certificates: renewal while the server runs, expiry warnings, and client certificates."""

from __future__ import annotations

import re
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pymysql
import pytest
from cryptography import x509
from cryptography.x509.oid import NameOID

from fauna import database
from tests.harness import Server, faunadb
from tests.server.authority import Authority


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


@pytest.fixture
def server(authority: Authority, tmp_path: Path) -> Iterator[Server]:
    certificate, key = authority.sign("first", "server")
    options = ["--tls-cert", certificate, "--tls-key", key, "--tls-ca", authority.file]
    with faunadb.start(*map(str, options), data=tmp_path / "data") as server:
        yield server


def shown(server: Server, authority: Authority) -> str:
    """The name in the certificate that new connections get."""
    with pymysql.connect(**server.connect_options() | {"host": "localhost"}, ssl={"ca": str(authority.file)}) as connection:
        return _common_name(connection._sock.getpeercert(binary_form=True))  # type: ignore[attr-defined]


def _common_name(certificate: bytes) -> str:
    (name,) = x509.load_der_x509_certificate(certificate).subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(name.value)


def test_a_new_certificate_is_taken_while_clients_go_on(server: Server, authority: Authority) -> None:
    assert shown(server, authority) == "first"
    with server.connect(ssl={"ca": str(authority.file)}, host="localhost") as old:
        authority.sign("second", "server")
        deadline = time.monotonic() + 30
        while shown(server, authority) != "second":
            assert time.monotonic() < deadline
            time.sleep(0.2)
        certificate, _ = authority.sign("third", "server")
        server.query("FLUSH SSL")
        assert shown(server, authority) == "third"
        certificate.write_text("broken")
        with pytest.raises(pymysql.err.MySQLError, match="Failed to refresh SSL, error: ") as raised:
            server.query("FLUSH SSL")
        assert raised.value.args[0] == 1105
        authority.sign("of another", "server", days=30)
        (certificate.parent / "server-key.pem").write_text("broken too")
        deadline = time.monotonic() + 30
        while not any("is refused; the previous one stays in use" in line for line in server.output):
            assert time.monotonic() < deadline
            time.sleep(0.2)
        assert shown(server, authority) == "third"
        with old.cursor() as cursor:
            assert cursor.execute("SELECT 1") == 1


def test_an_expired_certificate_is_told(authority: Authority, tmp_path: Path) -> None:
    for days, told in ((-1, "expired on .* renew it"), (5, r"expires on .* in \d days: renew it")):
        certificate, key = authority.sign("old", "server", days=days)
        with faunadb.start("--tls-cert", str(certificate), "--tls-key", str(key), data=tmp_path / "data") as server:
            assert re.search(f"WARNING fauna: the TLS certificate '{certificate}' {told}", "".join(server.output))


def test_accounts_may_require_a_certificate(server: Server, authority: Authority, tmp_path: Path) -> None:
    server.query("CREATE USER ann IDENTIFIED BY 'pw' REQUIRE SUBJECT '/O=Shop/CN=ann' AND ISSUER '/O=Shop/CN=An Authority'")
    server.query("CREATE USER any_one IDENTIFIED BY 'pw' REQUIRE X509")
    own = authority.sign("ann", "ann")
    bob = authority.sign("bob", "bob")
    (tmp_path / "others").mkdir()
    late = authority.sign("ann", "late", days=-1)
    foreign = Authority(tmp_path / "others", "Another").sign("ann", "ann")

    def comes_in(user: str, files: tuple[Path, Path] | None) -> bool:
        options = {"ca": str(authority.file)} | ({"cert": str(files[0]), "key": str(files[1])} if files is not None else {})
        try:
            with pymysql.connect(host="localhost", port=server.port, user=user, password="pw", ssl=options) as connection:
                return connection.open
        except pymysql.err.MySQLError, ssl.SSLError, OSError:
            return False

    assert [comes_in("ann", files) for files in (own, bob, foreign, late, None)] == [True, False, False, False, False]
    assert [comes_in("any_one", files) for files in (own, bob, foreign, late, None)] == [True, True, False, False, False]


def test_our_own_clients_may_have_one(server: Server, authority: Authority) -> None:
    server.query("CREATE USER ann IDENTIFIED BY 'pw' REQUIRE SUBJECT '/O=Shop/CN=ann'")
    certificate, key = authority.sign("ann", "ann")
    given = {"host": "localhost", "port": server.port, "user": "ann", "password": "pw"}
    for options in ({}, {"tls_ca": authority.file}):
        with database.connect(**given, tls_cert=certificate, tls_key=key, **options) as db:
            assert [row.one for row in db.query("SELECT 1 AS one")] == [1]
        with pytest.raises(database.OperationalError):
            database.connect(**given, **options).close()
    with pytest.raises(database.InterfaceError, match="tls_cert='/nowhere'"):
        database.connect(**given, tls_cert="/nowhere")
