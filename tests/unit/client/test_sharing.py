"""Several processes on one directory: joining, handing over, kills and forks. The other files also run their tests joined."""

from __future__ import annotations

import contextlib
import enum
import os
import pickle
import random
import shutil
import signal
import socket
import stat
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pymysql
import pytest

from fauna import database
from fauna.client.sharing import channel, joined
from fauna.client.sharing.moves import AUTOCOMMIT, IMMOVABLE, IN_TRANSACTION, Moved, Repeat, after_move
from fauna.errors import StartError
from fauna.settings import Settings
from tests.extent import extent
from tests.harness import faunadb
from tests.harness.program import Program

KEY = "k" * 64


@pytest.fixture
def path(tmp_path):
    return tmp_path / "data"


@pytest.fixture
def owner(path):
    with Program(path) as program:
        program.run("db.execute('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT)')")
        yield program


@pytest.fixture
def db(owner, path):
    with database.connect(path=path, database="d") as connection:
        yield connection


def owner_of(path):
    return int((path / "LOCK").read_text())


def command(*args):
    done = subprocess.run([sys.executable, "-m", "fauna", *map(str, args)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def until(is_true):
    deadline = time.monotonic() + 30
    while not is_true():
        assert time.monotonic() < deadline
        time.sleep(0.005)


@contextlib.contextmanager
def fails(errno, text=""):
    with pytest.raises(database.Error, match=text or None) as raised:
        yield raised
    assert raised.value.errno == errno


# ── joining ──


def test_a_process_that_joins_loads_no_engine(db, path):
    code = "import sys, fauna; fauna.connect(path=sys.argv[1]).cursor().execute('DO 1'); print('apsw' in sys.modules)"
    assert subprocess.check_output([sys.executable, "-c", code, path], text=True) == "False\n"


def test_parameters_of_derived_types_arrive_as_in_the_owner(db):
    class Text(str): ...

    class Size(enum.IntEnum):
        LARGE = 3

    values = [Text("é"), Size.LARGE, bytearray(b"\0"), memoryview(b"a"), Decimal("1.50"), object(), {"a": 1}, 1 << 70]

    def outcomes(connection):
        for value in values:
            try:
                yield connection.query("SELECT %(v)s", {Text("v"): value, "unused": object()})
            except database.Error as problem:
                yield type(problem), problem.args

    with database.connect(path=":memory:") as own:
        assert list(outcomes(db)) == list(outcomes(own))


def test_only_users_who_can_write_the_directory_can_open_its_sockets(owner, path):
    assert {each.name: stat.S_IMODE(each.stat().st_mode) for each in path.iterdir() if each.is_socket()} == {
        "owner.sock": 0o600, "mysql.sock": 0o600,
    }  # fmt: skip
    owner.exit()
    assert not [each for each in path.iterdir() if each.is_socket()]


def test_a_message_cannot_name_code():
    with pytest.raises(ConnectionError, match="posix.getpid"):
        channel.decoded(pickle.dumps(os.getpid))


def test_long_paths(tmp_path):
    path = tmp_path / ("é" * 100) / ("x" * 200)
    with Program(path) as owner, database.connect(path=path, database="d") as db:
        assert owner_of(path) == owner.pid
        with pymysql.connect(**db.connection_options()) as other, other.cursor() as cursor:
            assert cursor.execute("SELECT DATABASE()") == 1 and cursor.fetchone() == ("d",)


def test_another_protocol_is_refused_with_both_versions(owner, path, monkeypatch):
    monkeypatch.setattr(joined, "PROTOCOL", -1)
    monkeypatch.setattr(joined, "VERSION", "99.0")
    with pytest.raises(StartError, match=rf"process {owner.pid} with FaunaDB \d.*, which 99.0 cannot join"):
        database.connect(path=path)


def test_joining_needs_the_key(path):
    with Program(path, encrypt_key=KEY) as owner:
        for key, problem in ((None, "is encrypted"), ("wrong", "wrong key")):
            with pytest.raises(StartError, match=problem):
                database.connect(path=path, encrypt_key=key)
        with pytest.MonkeyPatch.context() as patch, fails(1045):  # the owner checks too
            patch.setattr(joined.key_proofs, "keys_of_process", lambda *_: {})
            database.connect(path=path)
        with database.connect(path=path, database="d", encrypt_key=KEY) as db:
            options = db.connection_options()
            with pytest.raises(pymysql.OperationalError, match="1045"):
                pymysql.connect(**options | {"password": ""})
            pymysql.connect(**options).close()
            owner.exit()
            assert db.connection_options() == options


def test_joining_needs_the_master_key(path):
    with Program() as owner:
        owner.run(f"os.environ['FAUNADB_MASTER_KEY'] = {KEY!r}; db = database.connect(path={str(path)!r})")
        with pytest.raises(StartError, match="has a master key"):
            database.connect(path=path)
        with fails(1045):
            database.connect(path=path, settings=Settings(master_key="x" * 64))
        database.connect(path=path, settings=Settings(master_key=KEY)).close()


def test_functions_run_in_the_process_that_registered_them(owner, db, path):
    owner.run("db.create_function('pid', os.getpid, returns=int)")
    with fails(1305):
        db.query("SELECT pid()")
    db.create_function("pid", os.getpid, returns=int)
    db.create_function("inverse", lambda n: 1 / n, arguments=[int], returns=float)
    with database.connect(path=path, database="d") as other:
        assert other.query("SELECT pid(), inverse(seq) FROM seq_1_to_2") == [(os.getpid(), 1), (os.getpid(), 0.5)]
    with fails(3200, "ZeroDivisionError"):
        db.execute("INSERT INTO t (n) SELECT inverse(2 - seq) FROM seq_1_to_2")
    assert owner.run("db.query('SELECT pid()').scalar()") == owner.pid
    owner.kill()
    assert db.query("SELECT pid(), COUNT(*) FROM t") == [(os.getpid(), 0)]


def test_local_files_are_read_by_the_process_that_joined(owner, path, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "rows").write_text("".join(f"{n}\t{n}\n" for n in range(1, 20_001)))
    with database.connect(path=path, database="d", local_infile=True) as db:
        with fails(2, "No such file"):
            db.execute("LOAD DATA LOCAL INFILE 'missing' INTO TABLE t")
        assert db.execute("LOAD DATA LOCAL INFILE 'rows' INTO TABLE t") == 20_000


def test_ctrl_c_stops_the_statement_and_keeps_the_transaction(owner, db):
    owner.run("db.execute('INSERT INTO t VALUES (1, 0)'); db.execute('BEGIN'); db.execute('UPDATE t SET n = 1 WHERE id = 1')")
    with db.transaction():
        db.execute("INSERT INTO t VALUES (2, 0)")
        threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT)).start()
        with pytest.raises(KeyboardInterrupt):
            db.execute("UPDATE t SET n = 2 WHERE id = 1")
    assert db.query("SELECT * FROM t") == [(1, 0), (2, 0)]


def test_kill_releases_the_locks_of_a_joined_connection(owner, db):
    db.execute("BEGIN")
    db.execute("INSERT INTO t VALUES (1, 1)")
    owner.run(f"db.execute('KILL {db.query('SELECT CONNECTION_ID()').scalar()}'); db.execute('INSERT INTO t VALUES (1, 2)')")
    with fails(1927):
        db.execute("COMMIT")


def test_the_statement_of_a_killed_process_is_stopped(db, path):
    db.execute("INSERT INTO t VALUES (1, 0)")
    with Program(path) as other:
        other.begin("db.execute('UPDATE t SET n = 1 + SLEEP(600)')")
        until(lambda: db.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE info LIKE 'UPDATE%'"))
    until(lambda: not db.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE info LIKE 'UPDATE%'"))
    assert db.query("SELECT n FROM t FOR UPDATE").scalar() == 0


@pytest.mark.parametrize("remove", [shutil.rmtree, lambda path: path.rename(path.with_name("old"))])
def test_a_deleted_directory_takes_no_commits_and_can_be_made_again(owner, db, path, remove):
    remove(path)
    time.sleep(0.01)
    with fails(1180, "was deleted"):
        db.execute("INSERT INTO t (n) VALUES (1)")
    with Program(path) as fresh:
        fresh.run("db.execute('CREATE TABLE t SELECT 2 AS n')")
        with fails(1180, "was deleted"):
            db.query("SELECT * FROM t FOR SYSTEM_TIME ALL")
        assert not list(path.glob("*.history.db"))
        assert owner.run(f"database.connect(path={str(path)!r}).query('SELECT n FROM d.t').scalar()") == 2
        assert {"commits.log", "owner.sock", "shard-0.db-wal"} <= {each.name for each in path.iterdir()}
        fresh.run("db.execute('INSERT INTO t VALUES (3)')")
    assert db.query("SELECT n FROM t") == [(2,), (3,)]


def test_the_mysql_socket_outlives_the_owner(owner, db, path):
    options = db.connection_options()
    owner.exit()
    until(lambda: owner_of(path) == os.getpid() and (path / "owner.sock").exists())
    pymysql.connect(**options).close()


def test_a_suspended_owner_is_reported(owner, path):
    with database.connect(path=path, database="d", connect_timeout=1) as db:
        assert db.query("SELECT SLEEP(1.2)").scalar() == 0  # a long statement is no silence
        owner.suspend()
        with pytest.raises(StartError, match=f"in use by process {owner.pid}.*suspended"):
            database.connect(path=path, connect_timeout=0.1)
        with fails(2013, f"{owner.pid}.*has not answered.*may or may not"):
            db.execute("INSERT INTO t (n) VALUES (1)")
        owner.process.send_signal(signal.SIGCONT)
        assert db.query("SELECT COUNT(*) FROM t").scalar() in (0, 1)


# ── handing over ──

STATE = (
    "SELECT DATABASE(), @@time_zone, @@sql_mode, @@collation_connection, @@transaction_isolation, @@autocommit, @a, @b, "
    "LAST_INSERT_ID(), LASTVAL(d.s), @@last_commit, CURRENT_ROLE()"
)


@pytest.mark.parametrize("end", [Program.exit, Program.kill, lambda owner: owner.run("db.close()")])
def test_an_idle_connection_carries_on(owner, db, path, end):
    for sql in (
        "CREATE SEQUENCE s", "DO NEXTVAL(s)", "CREATE DATABASE e", "PREPARE p FROM 'SELECT COUNT(*) + ? FROM t'",
        "INSERT INTO t (n) VALUES (7)", "SELECT n / 3, UUID() INTO @a, @b FROM t", "USE e", "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
        "SET time_zone = '+05:30', sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES')",
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    ):  # fmt: skip
        db.execute(sql)
    before = db.query(STATE)
    db.execute("SET TRANSACTION READ ONLY")
    end(owner)
    with fails(1792):
        db.execute("DELETE FROM d.t")
    assert owner_of(path) == os.getpid()
    assert db.query(STATE) == before
    assert db.query("EXECUTE p USING 1").scalar() == 2


def test_an_owner_that_exits_waits_for_a_transaction_and_serves_the_others(owner, db, path):
    with database.connect(path=path, database="d") as other, db.transaction():
        db.execute("INSERT INTO t VALUES (1, 1)")
        owner.begin_exit()
        for n in range(2, 12):
            other.execute("INSERT INTO t VALUES (%s, 0)", (n,))
            time.sleep(0.05)
        assert owner.process.poll() is None
    owner.exit()
    assert db.query("SELECT COUNT(*) FROM t").scalar() == 11


def test_closing_does_not_wait_for_another_process(owner, db, path):
    with db.transaction():
        db.execute("INSERT INTO t VALUES (1, 1)")
        owner.run("db.close()")
    until(lambda: db.query("SELECT n FROM t") == [(1,)] and owner_of(path) == os.getpid())


def test_an_exit_gives_up_on_an_idle_transaction(owner, db):
    owner.run("import fauna.client.sharing.owner as o; o.IDLE_S = 0.2")
    db.execute("BEGIN")
    db.execute("INSERT INTO t VALUES (1, 1)")
    owner.exit()
    with fails(1213):
        db.execute("COMMIT")
    assert db.query("SELECT * FROM t") == []


def test_a_sharded_query_runs_while_its_owner_exits(path):
    with Program() as owner:
        owner.run(f"from fauna.settings import Settings; db = database.connect(path={str(path)!r}, settings=Settings(shards=3))")
        with database.connect(path=path, database="d") as db:
            db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
            db.execute("INSERT INTO t SELECT seq, seq FROM seq_1_to_3000")
            db.execute("DO GET_LOCK('stay', 0)")
            owner.begin_exit()
            time.sleep(0.3)
            db.execute("CREATE INDEX n ON t (n)")
            assert db.query("SELECT COUNT(DISTINCT n % 7) FROM t").scalar() == 7 and owner_of(path) == owner.pid
        owner.exit()


def test_after_a_kill_an_open_transaction_gets_one_retryable_error(owner, db):
    attempts = []

    def work(tx):
        attempts.append(tx.execute("INSERT INTO t (n) VALUES (1)"))
        owner.kill()
        tx.execute("INSERT INTO t (n) VALUES (2)")

    db.run(work)
    assert len(attempts) == 2 and db.query("SELECT n FROM t") == [(1,), (2,)]


@pytest.mark.parametrize("sql", ["CREATE TEMPORARY TABLE t (n INT)", "DO GET_LOCK('a', 0)", "LOCK TABLES t WRITE"])
def test_the_loss_of_temporary_tables_and_locks_is_an_error(owner, db, sql):
    db.execute(sql)
    owner.kill()
    with fails(1927) as raised:
        db.execute("INSERT INTO t (n) VALUES (1)")
    assert not raised.value.retryable and db.query("SELECT COUNT(*) FROM t").scalar() == 0


@pytest.mark.parametrize(
    ("sql", "errno"), [("INSERT INTO t (n) VALUES (stop())", 2013), ("SELECT stop(), adds()", 2013), ("SELECT stop() + 1", None)]
)
def test_only_a_statement_that_writes_nothing_is_repeated(owner, db, sql, errno):
    db.execute("CREATE FUNCTION adds() RETURNS INT BEGIN INSERT INTO t (n) VALUES (1); RETURN 1; END")
    db.create_function("stop", lambda: owner.kill() or 0, returns=int)
    with fails(errno, "may or may not") if errno else contextlib.nullcontext():
        assert db.query(sql).scalar() == 1
    assert db.query("SELECT COUNT(*) FROM t").scalar() == 0 and db.execute("INSERT INTO t (n) VALUES (1)") == 1


def test_a_stream_does_not_end_silently_with_its_owner(owner, db):
    rows = db.stream("SELECT seq FROM seq_1_to_1000")
    next(rows)
    owner.kill()
    with fails(2013):
        list(rows)
    assert db.query("SELECT 1").scalar() == 1


@pytest.mark.parametrize(
    ("sql", "flags", "verdict"),
    [
        ("UPDATE t SET n = 1", AUTOCOMMIT, 2013), ("UPDATE t SET n = 1", 0, Repeat.PLAINLY), ("CALL p()", 0, 2013),
        ("UPDATE t SET n = 1", IN_TRANSACTION | AUTOCOMMIT, 1213), ("COMMIT", IN_TRANSACTION, 2013),
        ("COMMIT", 0, Repeat.PLAINLY), ("ROLLBACK", IN_TRANSACTION, Repeat.PLAINLY), ("ROLLBACK TO a", IN_TRANSACTION, 1213),
        ("DROP TABLE t", IN_TRANSACTION, 2013), ("SET autocommit = 1", IN_TRANSACTION, 2013), ("BEGIN", IN_TRANSACTION, 2013),
        ("BEGIN", AUTOCOMMIT, Repeat.PLAINLY), ("BEGIN NOT ATOMIC DELETE FROM t; END", AUTOCOMMIT, 2013),
        ("SET @a = f()", AUTOCOMMIT, Repeat.READ_ONLY), ("SET STATEMENT a = 1 FOR DELETE FROM t", AUTOCOMMIT, 2013),
        ("SET  STATEMENT a = 1 FOR DROP TABLE t", IN_TRANSACTION, 2013), ("/*!50000 DELETE FROM t */", AUTOCOMMIT, 2013),
        ("SELECT 1", AUTOCOMMIT | IMMOVABLE, 1927), ("CALL fauna.changes(%s, %s, %s, %s)", AUTOCOMMIT, Repeat.PLAINLY),
    ],
)  # fmt: skip
def test_a_statement_that_may_have_run(sql, flags, verdict):
    found = after_move(Moved(may_have_run=True), flags, sql, is_script=False)
    assert getattr(found, "errno", found) == verdict


WRITER = """
import itertools, select, sys
acknowledged, unknown, errors = [], [], set()
for n in itertools.count(1):
    if select.select([sys.stdin], [], [], 0)[0]:
        break
    def add(tx):
        tx.execute("INSERT INTO log VALUES (%s, %s)", (os.getpid(), n))
    try:
        db.run(lambda tx: (add(tx), tx.execute("UPDATE t SET n = n + 1"))) if n % 2 else add(db)
        os.write(acks, b"%d %d\\n" % (os.getpid(), n))
    except database.Error as problem:
        os.write(acks, b"%d -%d\\n" % (os.getpid(), problem.errno))
"""


@pytest.mark.parametrize(("end", "allowed"), [("kill", {2013}), ("exit", set())])
def test_writers_through_many_owners(path, tmp_path, end, allowed):
    acks, chance = tmp_path / "acks", random.Random(1)
    with database.connect(path=path, database="d") as db:
        db.execute("CREATE TABLE log (pid INT, n INT)")
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT) SELECT 1 AS id, 0 AS n")
    with contextlib.ExitStack() as stack:

        def start():
            writer = stack.enter_context(Program(path))
            writer.run(f"acks = os.open({str(acks)!r}, os.O_WRONLY | os.O_APPEND | os.O_CREAT)")
            writer.begin(WRITER)
            return writer.pid, writer

        writers = dict(start() for _ in range(4))
        for _ in range(extent(3, 100)):
            time.sleep(chance.uniform(0, 0.1))
            getattr(writers.pop(owner_of(path)), end)()
            size = acks.stat().st_size
            until(lambda: acks.stat().st_size > size + 100 and owner_of(path) in writers)  # noqa: B023
            writers.update([start()])
        for writer in writers.values():
            writer.exit()
    told = [tuple(map(int, line.split())) for line in acks.read_text().splitlines()]
    with database.connect(path=path, database="d") as db:
        stored = db.query("SELECT * FROM log")
        assert db.query("SELECT n FROM t").scalar() == sum(n % 2 for _, n in stored)
    assert {-n for _, n in told if n < 0} <= allowed
    assert len(set(stored)) == len(stored) and {each for each in told if each[1] > 0} <= set(stored)
    command("verify", "--data", path, "--processes", "1")


def test_verify_is_clean_after_a_kill_that_follows_the_first_commit(owner, path):
    owner.exit()
    with Program(path) as program:
        program.run("db.execute('INSERT INTO t (n) VALUES (1)')")
    command("verify", "--data", path, "--processes", "1")


def test_connections_for_each_request_in_several_processes(owner, path):
    owner.run("db.close()")
    code = f"""
for _ in range(25):
    with database.connect(path={str(path)!r}, database='d') as db, db.transaction():
        db.execute('INSERT INTO t (n) VALUES (1)')"""
    with Program() as second, Program() as third:
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda program: (program.run(code), program.exit()), (owner, second, third)))
    with database.connect(path=path, database="d") as db:
        assert db.query("SELECT COUNT(*) FROM t").scalar() == 75


# ── fork ──

FORK = """
import warnings; warnings.simplefilter("ignore")
db.execute("SET @a = 5")
(go, going), (done, doing) = os.pipe(), os.pipe()
if os.fork() == 0:
    try:
        os.close(going)
        db.execute("INSERT INTO t (n) VALUES (@a)")
        os.write(doing, b".")
        os.read(go, 1)
        db.execute("INSERT INTO t (n) VALUES (@a + 1)")
        db.close()
        Path({done!r}).touch()
    finally:
        os._exit(0)
os.close(doing)
os.read(done, 1)
"""


@pytest.mark.parametrize("end", [Program.exit, Program.kill])
def test_a_forked_child_goes_on_with_its_connection_after_its_parent(owner, path, tmp_path, end):
    assert owner.run(FORK.format(done=str(tmp_path / "done"))) == b"."
    end(owner)
    until((tmp_path / "done").exists)
    with database.connect(path=path, database="d") as db:
        assert db.query("SELECT n FROM t") == [(5,), (6,)]
    until(lambda: not (path / "owner.sock").exists())


def test_a_forked_child_cannot_end_the_transaction_of_its_parent(owner, path):
    code = """
import warnings; warnings.simplefilter("ignore")
db.execute("BEGIN"); db.execute("INSERT INTO t (n) VALUES (1)")
if os.fork() == 0:
    try:
        db.execute("COMMIT")
    except database.Error as problem:
        db.close()
        os._exit(problem.errno % 256)
    os._exit(0)
os.waitstatus_to_exitcode(os.wait()[1]), db.query("SELECT COUNT(*) FROM t").scalar(), db.execute("ROLLBACK")"""
    with Program(path) as joiner:
        assert joiner.run(code) == owner.run(code) == (1213 % 256, 1, 0)


# ── servers, commands and other drivers ──


def test_a_server_takes_the_directory_from_a_program_and_gives_it_back(owner, db, path, tmp_path):
    owner.run("db.execute('SET @a = 5')")
    address = str(tmp_path / "s") if len(str(tmp_path)) < 90 else f"/tmp/faunadb-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX) as left_over:
        left_over.bind(address)
    with faunadb.start("--socket", address, "--require-secure-transport", "on", data=path) as server:
        assert owner_of(path) != owner.pid
        assert owner.run("db.execute('INSERT INTO t (n) VALUES (@a)')") == db.query("SELECT COUNT(*) FROM t").scalar() == 1
        with pytest.raises(pymysql.OperationalError, match="1045"):
            pymysql.connect(unix_socket=address, user="root")
        with database.connect(unix_socket=address, password=server.password) as client:
            assert client.query("SELECT @@socket, n FROM d.t") == [(address, 5)]
            pymysql.connect(**client.connection_options()).close()
        pymysql.connect(**db.connection_options()).close()
    assert not os.path.exists(address)
    assert owner.run("db.query('SELECT @a + n FROM t').scalar()") == 10
    assert owner_of(path) in (owner.pid, os.getpid())  # whichever of the two programs asks first


def test_commands_join(db, path, tmp_path):
    command("sql", "--data", path, "d", "-e", "INSERT INTO t (n) VALUES (7)")
    (tmp_path / "passphrase").write_text("secret")
    secret = ("--passphrase-file", tmp_path / "passphrase")
    assert "backup 1" in command("backup", tmp_path / "backup", "--data", path, *secret)
    command("restore", tmp_path / "backup", "--data", tmp_path / "restored", *secret)
    with database.connect(path=tmp_path / "restored") as restored:
        assert restored.query("SELECT n FROM d.t") == [(7,)]


def test_other_drivers_reach_a_database_in_memory_with_their_accounts():
    with database.connect(path=":memory:", database="d") as db:
        db.create_function("seven", lambda: 7, returns=int)
        db.execute("CREATE USER app IDENTIFIED BY 'secret'")
        options = db.connection_options()
        with pymysql.connect(**options) as root, root.cursor() as cursor:
            assert cursor.execute("SELECT seven()") == 1 and cursor.fetchone() == (7,)
        for password, errno in (("", 1045), ("secret", 1044)):
            with pytest.raises(pymysql.OperationalError, match=str(errno)):
                pymysql.connect(**options | {"user": "app", "password": password})
