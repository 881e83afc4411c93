"""The audit trail's records for each way of making a change, on one shard and on several."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.session.audit import table
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustWait
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on
from tests.unit.session.work import Meter, metered_node

pytestmark = pytest.mark.configurations("node")

Open = Callable[[], Session]


def connect(node: Instance, number: int = 7) -> Session:
    node.accounts.set_password("root", "%", "x")
    return Session(node, ClientInfo(number, "root", "localhost", None, account=Name("root", "%")))


@pytest.fixture(params=[1, 4])
def node(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Instance]:
    settings = Settings(data=tmp_path / "data", shards=request.param, server_audit_logging=True, server_audit_events="QUERY")
    node = Instance.open(tmp_path / "data", settings)
    yield node
    node.close()


@pytest.fixture
def session(node: Instance) -> Session:
    session = connect(node)
    run_on(session, "CREATE DATABASE d")
    run_on(session, "USE d")
    run_on(session, "CREATE TABLE t (a INT PRIMARY KEY, b VARCHAR(20))")
    return session


def told(session: Session, like: str) -> list[tuple[Any, ...]]:
    """Text and outcome of the records whose text is like this, once all are written."""
    session.instance.audit._journal.flush()
    return rows(session, f"SELECT statement, outcome FROM fauna.audit WHERE statement LIKE '{like}' ORDER BY id")


def sealed_with(session: Session, text: str) -> bool:
    """Return whether the statement's record exists before the background thread writes anything."""
    session.instance.audit.close()
    run_on(session, text)
    return bool(rows(session, f"SELECT 1 FROM fauna.audit WHERE statement = '{text.replace(chr(39), chr(39) * 2)}'"))


def is_sound(session: Session) -> bool:
    return {row[0] for row in rows(session, "CALL fauna.verify()")} <= {"ok", "note"}


def test_each_change_has_its_record_at_once(session: Session) -> None:
    for text in (
        "INSERT INTO t VALUES (1, 'a')", "INSERT INTO t VALUES (2, 'a'), (3, 'b')", "UPDATE t SET b = 'c' WHERE a = 1", "REPLACE INTO t VALUES (1, 'z')",
        "UPDATE t SET b = 'd'", "DELETE FROM t WHERE a = 2", "INSERT INTO t SELECT a + 10, b FROM t", "CREATE TABLE u SELECT * FROM t",
        "CREATE VIEW v AS SELECT * FROM t", "CREATE INDEX i ON t (b)", "CREATE ROLE r", "GRANT SELECT ON d.* TO r", "DROP ROLE r", "TRUNCATE t", "DROP TABLE u",
    ):  # fmt: skip
        assert sealed_with(session, text), text
    assert is_sound(session)


def test_what_is_undone_leaves_the_trail_as_it_is(session: Session) -> None:
    run_on(session, "INSERT INTO t VALUES (1, 'a')")
    moment = rows(session, "SELECT NOW(6)")[0][0]
    run_on(session, "DELETE FROM t")
    assert sealed_with(session, f"FLASHBACK TABLE t TO TIMESTAMP '{moment}'")
    run_on(session, "UPDATE t SET b = 'z'")
    name = rows(session, "SELECT gtrid, blocks FROM fauna.transactions ORDER BY time DESC LIMIT 1")[0]
    run_on(session, f"FLASHBACK TRANSACTION '{name[0]}'")
    assert rows(session, "SELECT * FROM t") == [(1, "a")]
    assert len(told(session, "%")) >= 9
    assert is_sound(session)


def test_the_trail_waits_for_who_keeps_everybody_out(session: Session) -> None:
    """A transaction may be open, or prepared, for long: that is no reason not to start."""
    other = connect(session.instance, 8)
    run_on(other, "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE")
    run_on(other, "BEGIN")
    run_on(other, "INSERT INTO d.t VALUES (5, 'x')")
    session.instance.audit.table._retention = "5 days"
    run_on(session, "SET GLOBAL server_audit_events = 'CONNECT'")
    run_on(other, "COMMIT")
    assert told(session, "INSERT%") == [("INSERT INTO d.t VALUES (5, 'x')", "OK")]
    found = table.find(session.instance.storage.catalog)
    assert found is not None and found.retention == "5 days"


def test_a_transaction_has_all_or_none(session: Session) -> None:
    for word in ("ROLLBACK", "COMMIT"):
        run_on(session, "BEGIN")
        for number in range(3):
            run_on(session, f"INSERT INTO t VALUES ({number}, '{word}')")
        run_on(session, word)
    assert told(session, "INSERT INTO t%ROLLBACK%") == [
        (f"INSERT INTO t VALUES ({n}, 'ROLLBACK')", "ROLLED BACK") for n in range(3)
    ]
    assert told(session, "INSERT INTO t%COMMIT%") == [(f"INSERT INTO t VALUES ({n}, 'COMMIT')", "OK") for n in range(3)]
    assert is_sound(session)


def test_without_autocommit_and_in_xa(session: Session) -> None:
    run_on(session, "SET autocommit = 0")
    run_on(session, "INSERT INTO t VALUES (1, 'a')")
    run_on(session, "SET autocommit = 1")
    assert told(session, "INSERT%") == [("INSERT INTO t VALUES (1, 'a')", "OK")]
    for number, end in ((2, "XA COMMIT 'x'"), (3, "XA ROLLBACK 'x'")):
        run_on(session, "XA START 'x'")
        run_on(session, f"INSERT INTO t VALUES ({number}, 'x')")
        run_on(session, "XA END 'x'")
        run_on(session, "XA PREPARE 'x'")
        run_on(session, end)
    run_on(session, "XA START 'y'")
    run_on(session, "INSERT INTO t VALUES (4, 'y')")
    run_on(session, "XA END 'y'")
    run_on(session, "XA COMMIT 'y' ONE PHASE")
    assert told(session, "INSERT%")[1:] == [
        ("INSERT INTO t VALUES (2, 'x')", "PREPARED"), ("INSERT INTO t VALUES (3, 'x')", "PREPARED"), ("INSERT INTO t VALUES (4, 'y')", "OK"),
    ]  # fmt: skip
    assert rows(session, "SELECT a FROM t ORDER BY a") == [(1,), (2,), (4,)]
    assert is_sound(session)


def test_a_procedure_tells_what_it_does(session: Session) -> None:
    run_on(session, "CREATE PROCEDURE p() BEGIN INSERT INTO t VALUES (1, 'p'); SELECT * FROM t; END")
    run_on(session, "CALL p()")
    assert ("CALL p()", "OK") in told(session, "CALL%")


def test_every_way_to_read_a_table_names_it(session: Session) -> None:
    run_on(session, "SET GLOBAL server_audit_events = 'QUERY_DML'")
    run_on(session, "PREPARE s FROM 'SELECT ?'")
    reads = [
        "EXECUTE s USING (SELECT MAX(a) FROM t)",
        "EXECUTE IMMEDIATE (SELECT CONCAT('DO ', COUNT(*)) FROM t)",
        "CHECKSUM TABLE t",
        "ANALYZE SELECT a FROM t",
    ]
    for text in reads:
        run_on(session, text)
    session.instance.audit._journal.flush()
    recorded = rows(session, "SELECT statement FROM fauna.audit WHERE object = 'd.t' AND event = 'QUERY_DML'")
    assert sorted(text for (text,) in recorded) == sorted(reads)


def test_a_failed_execute_is_recorded_once(session: Session) -> None:
    run_on(session, "INSERT INTO t VALUES (1, 'a')")
    run_on(session, "SET GLOBAL server_audit_events = 'QUERY_DML'")
    for _ in range(3):
        with pytest.raises(SqlError):
            run_on(session, "EXECUTE IMMEDIATE 'INSERT INTO t VALUES (1, NULL)'")
    session.instance.audit._journal.flush()
    assert rows(session, "SELECT COUNT(*) FROM fauna.audit WHERE statement LIKE 'INSERT%NULL)'") == [(3,)]


def test_indirect_writes_to_an_audited_table_are_recorded(session: Session) -> None:
    run_on(session, "CREATE TABLE pay (id INT PRIMARY KEY, a INT, FOREIGN KEY (a) REFERENCES t (a) ON DELETE CASCADE)")
    run_on(session, "INSERT INTO t VALUES (1, 'a')")
    run_on(session, "INSERT INTO pay VALUES (1, 1)")
    run_on(session, "UPDATE pay SET id = 2")
    undo = f"FLASHBACK TRANSACTION '{rows(session, 'SELECT @@last_commit')[0][0]}'"
    run_on(session, "SET GLOBAL server_audit_incl_tables = 'd.pay'")
    for text in (undo, "UPDATE t SET b = 'unseen'", "DELETE FROM t"):
        run_on(session, text)
    assert [len(told(session, like)) for like in ("FLASHBACK%", "%unseen%", "DELETE FROM t")] == [1, 0, 1]


def test_alter_policy_without_accounts(session: Session) -> None:
    run_on(session, "CREATE POLICY p ON t USING (a = 1)")
    assert sealed_with(session, "ALTER POLICY p ON t USING (a = 3)")


def test_what_fails(session: Session) -> None:
    run_on(session, "INSERT INTO t VALUES (1, 'a')")
    for text in ("INSERT INTO t VALUES (1, 'b')", "INSERT INTO nothing VALUES (1)", "DROP TABLE nothing", "DROP USER nobody"):
        with pytest.raises(SqlError):
            run_on(session, text)
        assert [outcome.partition(" ")[0] for _, outcome in told(session, text.replace("'", "''"))] == ["ERROR"], text


def test_old_records_go(session: Session) -> None:
    for number in range(5):
        run_on(session, f"INSERT INTO t VALUES ({number}, 'old')")
    session.instance.audit.table._retention = "1 second"
    session.instance.audit._journal.flush()
    time.sleep(1.1)
    session.instance.audit._maintain()
    assert told(session, "INSERT%") == []
    time.sleep(1.1)
    pruned = rows(session, "CALL fauna.prune()")
    assert pruned and pruned[0][1:3] == ("fauna", "audit")
    assert is_sound(session)


def test_nothing_is_slower_for_who_is_not_recorded(tmp_path: Path) -> None:
    """Counted, not timed: calls of a read and a write by key, without a trail and with one of log-ins, rights and definitions."""
    meter = Meter()
    with metered_node(tmp_path / "data", meter) as node:
        session = connect(node)
        for text in ("CREATE DATABASE d", "USE d", "CREATE TABLE t (a INT PRIMARY KEY, b INT)", "INSERT INTO t VALUES (1, 1)"):
            run_on(session, text)

        def calls() -> list[int]:
            found = []
            for text in ("SELECT b FROM t WHERE a = 1", "UPDATE t SET b = 1 - b WHERE a = 1"):
                for _ in range(3):
                    session.execute(text, inline=False)
                found.append(meter.of(lambda text=text: session.execute(text, inline=False)).calls)
            return found

        before = calls()
        run_on(session, "SET GLOBAL server_audit_logging = ON")
        assert calls() == before
        session.close()


def test_records_after_a_commit_that_failed(session: Session) -> None:
    """The failed commit's records were written and rolled back with it; the next transaction's must not be mistaken for them."""
    run_on(session, "BEGIN")
    run_on(session, "INSERT INTO t VALUES (1, 'lost')")
    transaction = session.transactions.current
    assert transaction is not None
    session.transactions.attachments.write(transaction)  # and then its commit fails
    run_on(session, "ROLLBACK")
    run_on(session, "BEGIN")
    run_on(session, "INSERT INTO t VALUES (1, 'kept')")
    run_on(session, "COMMIT")
    assert told(session, "INSERT INTO t%") == [
        ("INSERT INTO t VALUES (1, 'lost')", "ROLLED BACK"),
        ("INSERT INTO t VALUES (1, 'kept')", "OK"),
    ]


def test_a_statement_that_cannot_be_prepared_is_recorded(session: Session) -> None:
    with pytest.raises(SqlError):
        session.prepare("DELETE FROM fauna.audit WHERE id = ?")
    assert [outcome[:5] for _, outcome in told(session, "DELETE FROM fauna.audit%")] == ["ERROR"]


def test_a_large_write_is_undone_if_it_is_stopped_at_its_record(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    run_on(session, "INSERT INTO t VALUES " + ", ".join(f"({i}, 'old')" for i in range(8000)))
    session.instance.audit.close()  # so that no background thread runs the endless INSERT
    insertion, endless = table.insertion, "(WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT 1 FROM r) SELECT min(i) + ? FROM r)"
    with monkeypatch.context() as patch, pytest.raises(SqlError) as stopped:
        patch.setattr(table, "insertion", lambda found: insertion(found).replace("?", endless, 1))
        run_on(session, "SET STATEMENT max_statement_time = 2 FOR UPDATE t SET b = 'new'")
    assert stopped.value.errno == 1969
    assert rows(session, "SELECT COUNT(*) FROM t WHERE b = 'old'") == [(8000,)]


def call_to_the_end(session: Session, text: str) -> None:
    result = run_on(session, text)
    while result.then is not None:
        list(result.rows)
        result = result.then(inline=False)


@pytest.mark.parametrize(
    "body",
    ["SELECT 1; SELECT * FROM t", "SELECT 1; SELECT 2; SET @n = (SELECT MAX(a) FROM t)", "DO (SELECT a FROM t); CREATE ROLE r"],
)
def test_every_read_of_a_procedure_is_recorded(session: Session, body: str) -> None:
    run_on(session, f"CREATE PROCEDURE p() BEGIN {body}; END")
    run_on(session, "SET GLOBAL server_audit_events = 'QUERY_DML,QUERY_DCL'")
    call_to_the_end(session, "CALL p()")
    session.instance.audit._journal.flush()
    assert rows(session, "SELECT COUNT(*) FROM fauna.audit WHERE statement = 'CALL p()' AND object LIKE 'd.t%'") == [(1,)]


def test_a_late_failure_of_a_procedure_is_recorded_once(session: Session) -> None:
    run_on(session, "CREATE PROCEDURE p() BEGIN SELECT 1; SELECT * FROM missing; END")
    with pytest.raises(SqlError):
        call_to_the_end(session, "CALL p()")
    assert sorted(outcome for _, outcome in told(session, "CALL p%")) == ["ERROR 1146", "OK"]


@pytest.mark.parametrize("first", ["SELECT * FROM t", "INSERT INTO t VALUES (1, 'a')", "CREATE ROLE r"])
def test_an_argument_is_masked_before_the_procedure_reaches_the_secret_column(session: Session, first: str) -> None:
    run_on(session, "CREATE TABLE login (password VARCHAR(200) HASHED)")
    run_on(session, f"CREATE PROCEDURE p(x TEXT) BEGIN {first}; DELETE FROM login WHERE password = x; END")
    run_on(session, "SET GLOBAL server_audit_events = 'QUERY_DML,QUERY_DCL'")
    call_to_the_end(session, "CALL p('hunter2')")
    assert {text for text, _ in told(session, "CALL p%")} == {"CALL p('<secret>')"}


@pytest.mark.parametrize("following", ["DO 0", "SELECT * FROM t", "SELECT * FROM missing"])
def test_a_handled_denial_keeps_its_record(session: Session, following: str) -> None:
    denial = "SIGNAL SQLSTATE '42000' SET MYSQL_ERRNO = 1142"
    run_on(
        session, f"CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR 1142, 1146 DO 1; SELECT 1; {denial}; {following}; END"
    )
    call_to_the_end(session, "CALL p()")
    assert [outcome for _, outcome in told(session, "CALL p%")].count("ERROR 1142") == 1


@pytest.mark.parametrize("events", ["QUERY", "QUERY_DML_NO_SELECT"])
def test_a_waiting_procedure_is_recorded_with_its_outcome(node: Instance, session: Session, events: str) -> None:
    other = connect(node, 8)
    run_on(session, "CREATE PROCEDURE p() INSERT INTO t VALUES (1, 'a')")
    run_on(session, f"SET GLOBAL server_audit_events = '{events}'")
    run_on(other, "BEGIN")
    run_on(other, "INSERT INTO d.t VALUES (1, 'b')")
    with pytest.raises(MustWait):
        session.execute("CALL p()", inline=False)
    run_on(other, "COMMIT")
    with pytest.raises(SqlError):
        run_on(session, "CALL p()")
    assert told(session, "CALL p%") == [("CALL p()", "ERROR 1062")]
