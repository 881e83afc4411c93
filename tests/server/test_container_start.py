"""What a container needs at its start: secrets from files, certificate names, initial SQL, SIGTERM and one-line errors."""

from __future__ import annotations

import contextlib
import gzip
import signal
import socket
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from fauna import background
from fauna.access.server_keys import CERTIFICATE_FILE, KEY_FILE, load_keys
from fauna.cluster.certificates import make_authority, make_certificate
from fauna.server.initial_sql import FileMark, InitialSql, scripts_in
from fauna.session.instance.instance import Instance
from fauna.settings import SettingsError, load
from fauna.wire.instance_backend import InstanceBackend
from tests.harness import faunadb
from tests.harness.server import free_port

SCHEMA = """CREATE DATABASE shop; USE shop;
CREATE TABLE items (id INT PRIMARY KEY, name VARCHAR(20));
CREATE USER app IDENTIFIED BY 'app password';
DELIMITER //
CREATE PROCEDURE stock(n INT) BEGIN INSERT INTO items VALUES (n, 'a;b'); END//
"""


def scripts(directory: Path, **files: str) -> str:
    directory.mkdir(exist_ok=True)
    for name, text in files.items():
        (directory / f"{name}.sql").write_text(text)
    return str(directory)


def failure(command: list[str], **environment: str) -> list[str]:
    """Run a command that must fail, and return the lines that it has printed."""
    done = subprocess.run(command, env=faunadb.environment() | environment, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1
    return (done.stdout + done.stderr).splitlines()


@contextlib.contextmanager
def started(command: list[str], **options) -> Iterator[subprocess.Popen]:
    with subprocess.Popen(command, env=faunadb.environment(), text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def stopped_at(command: list[str], words: str, number: signal.Signals) -> int:
    """Send a signal once the command has logged these words, and return its exit status."""
    with started(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        assert words in next(line for line in process.stdout if words in line or faunadb.READY in line)
        process.send_signal(number)
        return process.wait(60)


def test_passwords_come_from_files(tmp_path: Path) -> None:
    (file := tmp_path / "secret").write_bytes(" pä ss \r\nignored".encode())
    settings = load(environment={"FAUNADB_ROOT_PASSWORD_FILE": str(file)}, flags={"backup_passphrase_file": str(file)})
    assert settings.root_password == settings.backup_passphrase == " pä ss " and "pä ss" not in repr(settings)
    with pytest.raises(SettingsError, match="mutually exclusive"):
        load(environment={"FAUNADB_ROOT_PASSWORD_FILE": str(file), "FAUNADB_ROOT_PASSWORD": "other"})
    for content in (b"", b"\n", b"\xff", b"x" * 5000):
        file.write_bytes(content)
        with pytest.raises(SettingsError, match="must hold the password"):
            load(environment={"FAUNADB_ROOT_PASSWORD_FILE": str(file)})


@pytest.mark.parametrize("name", ["root_password", "master_key", "encrypt_key", "backup_key"])
def test_a_missing_secret_is_one_line(tmp_path: Path, name: str) -> None:
    missing = {"FAUNADB_ROOT_PASSWORD": "", f"FAUNADB_{name.upper()}_FILE": str(tmp_path / "missing")}
    [line] = failure(faunadb.command(tmp_path / "data", free_port()), **missing)
    assert f"'{tmp_path / 'missing'}': No such file" in line


@pytest.mark.parametrize("broken", ["--tls-cert", "--tls-key", "--tls-ca"])
def test_an_unusable_tls_file_is_named_before_the_database_is_created(tmp_path: Path, broken: str) -> None:
    load_keys(tmp_path)
    (tmp_path / "bad").write_text("not PEM")
    files = {"--tls-cert": CERTIFICATE_FILE, "--tls-key": KEY_FILE, "--tls-ca": CERTIFICATE_FILE, broken: "bad"}
    flags = [f"{flag}={tmp_path / name}" for flag, name in files.items()]
    [line] = failure(faunadb.command(tmp_path / "data", free_port(), *flags))
    assert str(tmp_path / "bad") in line and not list(tmp_path.glob("data/*"))


def test_one_port_for_both_protocols_is_refused(tmp_path: Path, silent_port: int) -> None:
    [line] = failure(faunadb.command(tmp_path / "data", silent_port, "--http", "on", "--http-port", str(silent_port)))
    assert "port and http_port are both" in line


def test_a_shutdown_that_hangs_is_cut_short() -> None:
    program = "import threading; from fauna import background; background.exit_after(0, 'no answer'); threading.Event().wait()"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0 and "no answer" in done.stderr


@pytest.mark.parametrize(
    "flags",
    [{"tls_names": "db:3306"}, {"tls_names": "a b"}, {"tls_names": "db", "tls_cert": "c", "tls_key": "k"},
     {"advertise_address": "0.0.0.0"}, {"advertise_address": "db:0"}, {"advertise_address": "mysql://db"}],
)  # fmt: skip
def test_unusable_names_are_refused(flags: dict[str, str]) -> None:
    with pytest.raises(SettingsError, match=next(iter(flags))):
        load(flags, environment={})


def test_the_certificate_changes_only_with_its_names(tmp_path: Path) -> None:
    def certificate(*names: str) -> bytes:
        load_keys(tmp_path, names=names)
        return (tmp_path / CERTIFICATE_FILE).read_bytes()

    plain, named = certificate(), certificate("db", "10.0.0.5")
    assert plain != named == certificate("10.0.0.5", "DB") == certificate() != certificate("db")


def test_clients_verify_the_chosen_names(tmp_path: Path) -> None:
    with faunadb.start("--tls-names", "db.example, 10.0.0.5", "--advertise-address", "front:13306", data=tmp_path) as server:
        tls = ssl.create_default_context(cafile=tmp_path / CERTIFICATE_FILE)

        def greet(name: str) -> None:
            with socket.create_connection(("127.0.0.1", faunadb.http_port(server))) as plain:
                tls.wrap_socket(plain, server_hostname=name).close()

        for name in ("db.example", "10.0.0.5", "front", "localhost"):
            greet(name)
        with pytest.raises(ssl.SSLCertVerificationError):
            greet("other")


def test_initial_sql_runs_once_and_wholly_or_not_at_all(tmp_path: Path) -> None:
    data, directory = tmp_path / "data", scripts(tmp_path / "init", a=SCHEMA, c="USE shop;\nCALL stock(1);\nCALL stock(2)")
    latin = "SET NAMES latin1; INSERT INTO shop.items VALUES (2, 'é')".encode("latin-1")
    (tmp_path / "init" / "b.sql.gz").write_bytes(gzip.compress(latin))
    [line] = failure(faunadb.command(data, free_port(), "--init-sql", directory, "--log-level", "error"))
    assert "c.sql', line 3: ERROR 1062" in line
    scripts(tmp_path / "init", c="CALL shop.stock(1)")
    with faunadb.start("--init-sql", directory, data=data) as server:
        assert server.query("SELECT * FROM shop.items") == ((1, "a;b"), (2, "é"))
        assert server.query("SELECT 1", user="app", password="app password") == ((1,),)
        server.query("DROP DATABASE shop")
        assert server.restart().query("SHOW DATABASES LIKE 'shop'") == ()


def test_interrupted_initial_sql_is_never_served_as_complete(tmp_path: Path) -> None:
    command = faunadb.command(
        tmp_path / "data", free_port(), "--init-sql", scripts(tmp_path / "init", a=SCHEMA, b="DO SLEEP(600)")
    )
    assert stopped_at(command, "b.sql", signal.SIGTERM) == 0
    assert stopped_at(command, "b.sql", signal.SIGKILL) == -signal.SIGKILL  # a.sql ran again, so it had been undone
    assert "has not completed, but there are databases: shop" in failure(command)[-1]


@pytest.mark.parametrize("moment", ["before", "during"])
def test_a_stop_around_the_last_statement_undoes_the_initial_sql(tmp_path: Path, moment: str) -> None:
    """SLEEP ends without an error when it is interrupted, and does not see an interrupt from before its start."""
    with contextlib.closing(Instance.open(tmp_path / "data", load(environment={}))) as instance:
        mark = FileMark(tmp_path / "data")
        initial = InitialSql(instance, scripts_in(scripts(tmp_path / "init", a="CREATE DATABASE shop; DO SLEEP(600)")), mark)
        instance.accounts.set_password("root", "%", "secret")

        def open_session(client):
            session = InstanceBackend(instance).open_session(client)

            def execute(text, inline):
                if "SLEEP" in text:
                    stopping = threading.Timer(0 if moment == "before" else 0.2, background.STOP_HOOKS[-1])
                    stopping.start()
                    if moment == "before":
                        stopping.join()
                return session.execute(text, inline=inline)

            return SimpleNamespace(execute=execute, interrupt=session.interrupt, close=session.close)

        with pytest.raises(SystemExit):
            initial.run(open_session, 1)
        assert mark.is_set() and "shop" not in instance.storage.catalog.databases


def node_command(tmp_path: Path, role: str, coordinator: str, data: Path) -> list[str]:
    make_authority(tmp_path / "authority")
    make_certificate(tmp_path / "authority", tmp_path / "a", "a", ["a"])
    common = ["--cluster", coordinator, "--certificates", str(tmp_path / "a"), "--data", str(data), "--port", str(free_port())]
    return [sys.executable, "-m", "fauna", *(["node", "--name", "a"] if role == "data" else ["serve", "--http", "off"]), *common]


@pytest.mark.parametrize("role", ["data", "query"])
def test_a_node_reports_an_unusable_volume_and_exits_cleanly_while_it_waits(tmp_path: Path, role: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(60)
        coordinator = f"etcd://127.0.0.1:{silent.getsockname()[1]}/shop"
        (tmp_path / "file").touch()
        [line] = failure(node_command(tmp_path, role, coordinator, tmp_path / "file" / "data"))
        assert "cannot create the data directory" in line
        with started(node_command(tmp_path, role, coordinator, tmp_path / "data")) as process, silent.accept()[0]:
            process.terminate()
            assert process.wait(60) == 0


@pytest.mark.long
@pytest.mark.parametrize("service", ["etcd", "zookeeper"])
@pytest.mark.parametrize("role", ["data", "query"])
def test_an_unreachable_coordinator_is_one_line(tmp_path: Path, role: str, service: str) -> None:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        [line] = failure(node_command(tmp_path, role, f"{service}://{address}/shop", tmp_path / "data"))
    assert "the coordinator is unreachable" in line and address in line


@pytest.mark.parametrize(
    ("name", "text", "words"),
    [
        ("b.sql.gz", "", "it is empty"),
        ("b.sql", "COMMIT RELEASE; DO 1;", "has ended the session"),
        ("b.sql", "USE shop; XA START 'x'; CALL stock(1); XA END 'x'; XA PREPARE 'x'; wrong;", "b.sql', line 1"),
        ("b.sql", "DELIMITER '//'\nALTER USER CURRENT_USER ACCOUNT LOCK//", "c.sql' cannot run as root"),
    ],
)
def test_a_failure_between_scripts_is_named_and_undone(tmp_path: Path, name: str, text: str, words: str) -> None:
    directory = scripts(tmp_path / "init", a=SCHEMA, c="DO 1;")
    (tmp_path / "init" / name).write_text(text)
    assert words in failure(faunadb.command(tmp_path / "data", free_port(), "--init-sql", directory))[-1]
    with contextlib.closing(Instance.open(tmp_path / "data", load(environment={}))) as instance:
        assert "shop" not in instance.storage.catalog.databases
