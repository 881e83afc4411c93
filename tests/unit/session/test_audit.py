"""The audit trail's records for each way of making a change, on one shard and on several."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fauna.access.acl import Name
from fauna.access.redaction import Hidden, masked, secrets_in, without_secrets
from fauna.errors import SqlError
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.session.audit import table
from fauna.session.audit.journal import COUNTED_MAX, WAITING_MAX, Journal
from fauna.session.audit.rate_limit import MINUTE_S, OWN_MAX, RateLimiter
from fauna.session.audit.record import FAILED_CONNECT, Record
from fauna.session.audit.rules import DCL, DDL, DML, OTHER, events, rules_of, table_patterns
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

        def counted(text: str) -> int:
            results = []
            work = meter.of(lambda: results.append(session.execute(text, inline=False)))
            if results[0].durable is not None:
                results[0].durable.wait()  # the next write would have to look at a commit that is under way
            return work.calls

        def calls() -> list[int]:
            """A run also pays for whatever a background thread has just left to it, so the cheapest one counts."""
            texts = "SELECT b FROM t WHERE a = 1", "UPDATE t SET b = 1 - b WHERE a = 1"
            return [min(counted(text) for _ in range(50)) for text in texts]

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


# Audit rules: the recorded events, the redaction of statement text, and the aggregation of failures.
def rules(**given: object):  # type: ignore[no-untyped-def]
    values = {
        "server_audit_logging": True, "server_audit_events": "", "server_audit_incl_users": "", "server_audit_excl_users": "",
        "server_audit_incl_tables": "", "server_audit_query_log_limit": 1024,
    }  # fmt: skip
    return rules_of(values | {f"server_audit_{name}": value for name, value in given.items()})


def test_kinds_of_statement() -> None:
    assert rules().wants("ann", OTHER) and rules().connections
    few = rules(events="CONNECT,QUERY_DDL,QUERY_DCL")
    assert few.wants("ann", DDL) and few.wants("ann", DCL) and not few.wants("ann", OTHER) and not few.asks_of_rows("ann")
    writes = rules(events="QUERY_DML_NO_SELECT")
    assert writes.wants("ann", DML, writes=True) and not writes.wants("ann", DML) and writes.asks_of_rows("ann")
    assert not rules(logging=False).on


def test_users_and_tables() -> None:
    assert rules(incl_users="ann, bob", excl_users="ann").wants("ann", DDL)
    assert not rules(incl_users="bob").wants("ann", DDL) and rules(incl_users="bob").connections
    assert not rules(excl_users="ann").wants("ann", DDL)
    some = rules(incl_tables="shop.users,*.secret?")
    assert some.wants("ann", DML, tables=["shop.orders", "shop.users"]) and some.wants("ann", DML, tables=["x.secrets"])
    assert not some.wants("ann", DML, tables=["shop.orders"]) and some.wants("ann", DDL)


def test_what_cannot_be_a_rule() -> None:
    assert events("x", "connect, query_ddl,") == "CONNECT,QUERY_DDL" and table_patterns("x", "a.b, c.*") == "a.b,c.*"
    with pytest.raises(SqlError, match="1231"):
        events("x", "CONNECT,LOGIN")
    with pytest.raises(SqlError, match="1231"):
        table_patterns("x", "users")


@pytest.mark.parametrize(
    ("text", "hidden", "shown"),
    [
        ("SELECT 'x' /* don't */ FROM t", "passwords", "SELECT 'x' /* don't */ FROM t"),
        ("SET PASSWORD FOR 'ann'@'%' = PASSWORD('geheim')", "passwords", "SET PASSWORD FOR 'ann'@'%' = PASSWORD('<secret>')"),
        ("CREATE USER 'ann'@'%' IDENTIFIED BY 'geheim'", "passwords", "CREATE USER 'ann'@'%' IDENTIFIED BY '<secret>'"),
        ("ALTER USER ann IDENTIFIED /* don't */ BY 'geheim'", "passwords", "ALTER USER ann IDENTIFIED BY '<secret>'"),
        ("INSERT INTO u VALUES (1, 'it''s', 0xAB, N'x')", "values",
         "INSERT INTO u VALUES ('<secret>', '<secret>', '<secret>', '<secret>')"),
        ("ALTER TABLE u ADD c VARCHAR(9) DEFAULT 'geheim'", "strings", "ALTER TABLE u ADD c VARCHAR(9) DEFAULT '<secret>'"),
        ("INSERT INTO u VALUES ('a', 'geheim", "values", "INSERT INTO u VALUES (<secret>"),
        ("INSERT INTO u VALUES ('O'Hara', 'geheim', 'D'Arcy')", "values", "INSERT INTO u VALUES (<secret>"),
        ("INSERT INTO u VALUES ('l' ', 'geheim')", "values", "INSERT INTO u VALUES (<secret>"),
        ("SELECT /*! 'geheim', */ `a'b`", "values", "SELECT '<secret>', `a'b`"),
    ],
)  # fmt: skip
def test_secrets_in_texts(text: str, hidden: Hidden, shown: str) -> None:
    assert masked(text, 0, hidden=hidden, characters_max=1024) == shown


@pytest.mark.parametrize("flags", [0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES, ANSI_QUOTES | NO_BACKSLASH_ESCAPES])
@pytest.mark.parametrize("values", ['"geheim"', r"'O\'Hara', 'geheim'", r"'a\', 'geheim'", r'"a\" geheim"'])
def test_secrets_are_hidden_whichever_sql_mode_parsed_the_text(values: str, flags: int) -> None:
    assert "geheim" not in masked(f"INSERT INTO u VALUES ({values})", flags, hidden="values", characters_max=1024)


def test_a_text_is_read_as_the_server_read_it() -> None:
    """If backslash escapes are off, the string ends at the next quote."""
    found = masked(r"INSERT INTO u VALUES ('a\', 'geheim')", NO_BACKSLASH_ESCAPES, hidden="values", characters_max=1024)
    assert "geheim" not in found
    assert masked("SELECT 1234567890", 0, hidden="passwords", characters_max=10) == "SELECT 123"


def test_what_a_text_tells_and_how_it_is_shown() -> None:
    """The text is checked as the process list shows it."""
    names = frozenset({"users", "balance"})
    assert [secrets_in(text, names) for text in ("SELECT 1", "SET PASSWORD = 'x'", "SELECT Balance", "x" * 70_000)] == [
        None, "passwords", "values", "values",
    ]  # fmt: skip
    assert without_secrets("SELECT 'it''s' -- don't", 0, names) == "SELECT 'it''s' -- don't"
    assert without_secrets("UPDATE t SET balance = 12.5 /* don't */ WHERE id = 'x'", 0, names) == (
        "UPDATE t SET balance = '<secret>' WHERE id = '<secret>'"
    )
    assert "geheim" not in without_secrets("EXECUTE change USING 'geheim'", 0, names)
    for password in ("`geheim`", "geheim", "'x'geheim"):
        assert "geheim" not in without_secrets(f"ALTER USER a IDENTIFIED BY {password}", 0)
    assert "geheim" not in without_secrets(r"INSERT INTO users VALUES ('a\', 'geheim')", NO_BACKSLASH_ESCAPES, names)


def failure(user: str, host: str = "h") -> Record:
    return Record(1, user, host, 0, FAILED_CONNECT, outcome="ERROR 1045")


def test_the_same_failure_is_a_record_and_then_a_number() -> None:
    floods = RateLimiter()
    assert floods.add(failure("ann"), 0.0) == [failure("ann")]
    assert [floods.add(failure("ann"), float(second)) for second in range(1, 59)] == [[]] * 58
    assert floods.due(59.0) == [] and floods.due_s == MINUTE_S
    assert floods.due(MINUTE_S) == [failure("ann")._replace(alike=58)]
    assert floods.due(99.0) == [] and floods.due_s is None


def test_a_flood_of_names_and_hosts_stays_small_and_is_counted() -> None:
    floods = RateLimiter()
    written = [each for n in range(10_000) for each in floods.add(failure(f"u{n}", f"h{n % 500}"), 1.0)]
    written += floods.due(1.0, at_once=True)
    assert sum(each.alike for each in written) == 10_000
    assert len(written) <= 2 * OWN_MAX + 1


def test_the_journal_is_bounded_and_leaves_nothing_out() -> None:
    written: list[Record] = []
    failing = [True]

    def write(records: object) -> None:
        if failing:
            raise OSError("the disk is full")
        written.extend(records)  # type: ignore[arg-type]

    journal = Journal(write, lambda: None)
    for n in range(WAITING_MAX + 5_000):
        journal.add(Record(n, f"u{n}", "h", n, "QUERY", "t", "SELECT 1"))
    with pytest.raises(OSError, match="full"):
        journal.flush()
    failing.clear()
    journal.close()
    assert len(written) <= WAITING_MAX + COUNTED_MAX + 1
    assert sum(each.alike for each in written) == WAITING_MAX + 5_000
