"""Audit rules: the recorded events, the redaction of statement text, and the aggregation of failures."""

from __future__ import annotations

import pytest

from fauna.access.redaction import Hidden, masked, secrets_in, without_secrets
from fauna.errors import SqlError
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.session.audit.journal import COUNTED_MAX, WAITING_MAX, Journal
from fauna.session.audit.rate_limit import MINUTE_S, OWN_MAX, RateLimiter
from fauna.session.audit.record import FAILED_CONNECT, Record
from fauna.session.audit.rules import DCL, DDL, DML, OTHER, events, rules_of, table_patterns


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
