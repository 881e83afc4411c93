"""The programs that manage accounts."""

from __future__ import annotations

import contextlib
import os
import pty
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pymysql
import pytest

from tests.harness import Server, faunadb, mariadb

# `mariadb-dump --system=users` takes accounts from either server to the other, with their passwords.
OBJECTS = ("CREATE TABLE drivers.t (a INT, b INT)", "CREATE PROCEDURE drivers.p() SELECT 1")
ACCOUNTS = (
    "CREATE USER dump_a IDENTIFIED BY 'pw/*1*/'",
    "CREATE USER 'dump b'@'10.%' IDENTIFIED BY 'p''w2' REQUIRE SSL WITH MAX_USER_CONNECTIONS 3 PASSWORD EXPIRE INTERVAL 9 DAY",
    "GRANT SELECT, INSERT (a) ON drivers.t TO dump_a WITH GRANT OPTION",
    r"GRANT ALL ON `dri\_%`.* TO dump_a",
    "GRANT EXECUTE ON PROCEDURE drivers.p TO 'dump b'@'10.%'",
    "CREATE ROLE dump_r, dump_s",
    "GRANT dump_r TO dump_s",
    "GRANT dump_s TO dump_a",
    "SET DEFAULT ROLE dump_s FOR dump_a",
    "GRANT SELECT ON drivers.* TO dump_r",
    "GRANT RELOAD ON *.* TO dump_s",
)
STATISTICS = (  # histograms, which a dump of `mysql` holds as raw bytes
    "INSERT INTO drivers.t SELECT seq, seq * seq FROM drivers.seq_1_to_100",
    "ANALYZE TABLE drivers.t PERSISTENT FOR ALL",
)
NOT_OURS = ("--ignore-database=fauna_cluster",)  # a query node that other tests have on this server keeps its own things there
GONE = ("DROP USER IF EXISTS dump_a, 'dump b'@'10.%'", "DROP ROLE IF EXISTS dump_r, dump_s")


def client(program: str, server: Server, *arguments: str, text: str | None = None) -> str:
    found = shutil.which(program)
    if found is None:
        pytest.skip(f"{program} is not installed")
    command = [
        found,
        "--no-defaults",
        "--skip-ssl",
        f"-h{server.host}",
        f"-P{server.port}",
        f"-u{server.user}",
        f"-p{server.password}",
    ]
    done = subprocess.run(
        [*command, *arguments], input=text, capture_output=True, encoding="utf-8", errors="surrogateescape", check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def of_tests(dump: str) -> str:
    """A dump without the accounts that the other server has itself."""
    return "\n".join([line for line in dump.split("\n") if not re.search(r"['`](root|mariadb\.sys|PUBLIC)['`]@?", line)])


def told(server: Server) -> list[str]:
    """Return the grants without their password hashes."""
    found = [server.query(f"SHOW GRANTS FOR {name}") for name in ("dump_a", "'dump b'@'10.%'", "dump_s")]
    return sorted([re.sub(r" IDENTIFIED .*?('|\*/)(?= REQUIRE| WITH|$)", "", row[0]) for rows in found for row in rows])


@contextlib.contextmanager
def filled(server: Server) -> Iterator[None]:
    with server.database("drivers"):
        for text in (*GONE, *OBJECTS):
            server.query(text)
        yield
        for text in GONE:
            server.query(text)


@pytest.mark.parametrize("way", ["to MariaDB", "from MariaDB", "to another FaunaDB"])
def test_accounts_move(mariadb_server: Server, faunadb_server: Server, way: str) -> None:
    with contextlib.ExitStack() as stack:
        source, target = (mariadb_server, faunadb_server) if way == "from MariaDB" else (faunadb_server, mariadb_server)
        if way == "to another FaunaDB":
            target = stack.enter_context(faunadb.start())
        stack.enter_context(filled(source))
        stack.enter_context(filled(target))
        for text in ACCOUNTS:
            source.query(text)
        for (host,) in source.query(
            "SELECT Host FROM mysql.user WHERE User = 'root' AND Host NOT IN ('localhost', '127.0.0.1', '%')"
        ):
            source.query("DROP USER root@%s", (host,))  # of MariaDB's installation, which its own dump stumbles over
        client("mariadb", target, text=of_tests(client("mariadb-dump", source, "--system=users")))
        assert told(target) == told(source)
        with contextlib.closing(target.connect(user="dump_a", password="pw/*1*/")) as connection:
            cursor = connection.cursor()
            cursor.execute("SELECT CURRENT_USER(), CURRENT_ROLE()")
            assert cursor.fetchone() == ("dump_a@%", "dump_s")
        with pytest.raises(pymysql.MySQLError):
            target.connect(user="dump_a", password="invalid")


def test_only_who_may_do_everything_gets_mariadb_s_form_of_a_password(faunadb_server: Server) -> None:
    with filled(faunadb_server):
        for text in (*ACCOUNTS[:1], "GRANT SELECT ON *.* TO dump_a"):
            faunadb_server.query(text)
        ((shown,),) = faunadb_server.query("SHOW CREATE USER dump_a")
        ((seen,),) = faunadb_server.query("SHOW CREATE USER dump_a", user="dump_a", password="pw/*1*/")
        assert re.search(r"USING '\*[0-9A-F]{40}' ", shown) and "USING 'invalid' " in seen
        assert shown.count("*/") == seen.count("*/") == 1


def test_a_dump_of_everything_loads(mariadb_server: Server) -> None:
    """`mariadb-dump --all-databases` creates and fills the tables of `mysql`, with or without account statements."""
    with filled(mariadb_server), faunadb.start() as with_rows, faunadb.start() as with_statements:
        for text in (*ACCOUNTS, "CREATE SEQUENCE drivers.s CACHE 10", "SELECT NEXTVAL(drivers.s)", *STATISTICS):
            mariadb_server.query(text)
        for (host,) in mariadb_server.query(
            "SELECT Host FROM mysql.user WHERE User = 'root' AND Host NOT IN ('localhost', '127.0.0.1', '%')"
        ):
            mariadb_server.query("DROP USER root@%s", (host,))
        for target, options in (with_rows, ()), (with_statements, ("--system=all", "--replace")):
            client("mariadb", target, text=client("mariadb-dump", mariadb_server, "--all-databases", *NOT_OURS, *options))
            assert told(target) == told(mariadb_server)
            assert target.query("SELECT NEXTVAL(drivers.s)") == ((11,),)
            assert target.query("CALL drivers.p()") == ((1,),)


ANSWERS = ("n", "y", "new password", "new password", "y", "y", "y", "y")
"""No unix_socket; another password for root; no accounts without a name, no root from elsewhere, no database test; reload."""


def harden(server: Server, directory: Path) -> str:
    """Run the script on a terminal, answering its prompts one line at a time."""
    program = shutil.which("mariadb-secure-installation")
    if program is None:
        pytest.skip("mariadb-secure-installation is not installed")
    leader, follower = pty.openpty()
    arguments = [program, "--protocol=tcp", f"--host={server.host}", f"--port={server.port}"]
    running = subprocess.Popen(
        arguments, stdin=follower, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=directory, text=True
    )
    os.close(follower)
    os.write(leader, "".join(f"{line}\n" for line in (server.password, *ANSWERS)).encode())
    output, _ = running.communicate(timeout=60)
    os.close(leader)
    assert running.returncode == 0, output
    return output


@pytest.mark.parametrize("start", [faunadb.start, pytest.param(mariadb.start, marks=pytest.mark.long)])
def test_it_hardens_a_server(start: Callable[[], Server], tmp_path: Path) -> None:
    """`mariadb-secure-installation`, as it comes with MariaDB, and what older tutorials say instead."""
    with start() as server:
        with server.connect(autocommit=True) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE USER ''@'%' IDENTIFIED BY 'x'")
            cursor.execute("CREATE DATABASE IF NOT EXISTS test")
            cursor.execute("GRANT ALL ON test.* TO ''@'%'")
        output = harden(server, tmp_path)
        assert "Failed" not in output and output.count("... Success!") == 6, output
        with pytest.raises(pymysql.OperationalError, match="1045"):
            server.connect()
        server.password = "new password"
        with server.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT DISTINCT User FROM mysql.user WHERE User <> 'mariadb.sys'")
            assert cursor.fetchall() == (("root",),)
            cursor.execute("SELECT Host FROM mysql.user WHERE User = 'root' AND Host NOT IN ('localhost', '127.0.0.1', '::1')")
            assert cursor.fetchall() == ()
            cursor.execute("SHOW DATABASES LIKE 'test'")
            assert cursor.fetchall() == ()
