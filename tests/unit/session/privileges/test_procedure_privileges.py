"""Every `CALL fauna.…` takes a privilege, or EXECUTE on that very procedure."""

from __future__ import annotations

import pytest

from fauna.access.privileges import GrantedPrivileges, Grants
from fauna.errors import SqlError
from fauna.session.call.system_procedures import NAMES
from fauna.session.session import Session
from tests.unit.session.conftest import Open
from tests.unit.session.running import run_on

ON_SERVER = "Access denied; you need (at least one of) the {} privilege(s) for this operation"
ON_TABLE = "{} command denied to user 'root'@'localhost' for table `d`.`t`"
# With arguments that it takes, and what who has been granted nothing is told.
CALLS = {
    "archive_status()": ON_SERVER.format("SUPER"),
    "backup('/nowhere')": ON_SERVER.format("SUPER"),
    "backup_periods('/nowhere')": ON_SERVER.format("SUPER"),
    "backup_runs('/nowhere')": ON_SERVER.format("SUPER"),
    "backup_status()": ON_SERVER.format("SUPER"),
    "backup_stop()": ON_SERVER.format("SUPER"),
    "block_proof(1)": ON_SERVER.format("SELECT"),
    "change_proof('1.1')": ON_SERVER.format("SELECT"),
    "create_token('n', 'read', 9)": "A token belongs to an account, and there is no account 'root'@'localhost'; "
    "create one with CREATE USER and log in with it",
    "revoke_token('0')": "There is no token with this id; CALL fauna.tokens() lists them",
    "tokens()": "",
    "blocks(0, 1, 0, 0)": ON_SERVER.format("REPLICATION SLAVE"),
    "chain_heads()": ON_SERVER.format("REPLICATION SLAVE"),
    "changes(NULL, 1, 0)": ON_SERVER.format("SELECT"),
    "changes(NULL, 1, 0, 'd.t')": ON_TABLE.format("SELECT"),
    "checkpoint()": ON_SERVER.format("SUPER"),
    "checkpoint_key()": "",
    "session_state()": "",
    "confine()": "",
    "changed_rows('DO 1')": "fauna.changed_rows needs an open transaction; run START TRANSACTION before the write",
    "commits(1, 'd', 't')": ON_TABLE.format("SELECT"),
    "consistency('')": ON_SERVER.format("SELECT"),
    "history('d.t', 1)": ON_TABLE.format("SELECT"),
    "lock_waits()": ON_SERVER.format("PROCESS"),
    "origin()": ON_SERVER.format("SELECT"),
    "proof(1)": ON_SERVER.format("SELECT"),
    "compact()": ON_SERVER.format("DELETE HISTORY"),
    "prune()": ON_SERVER.format("DELETE HISTORY"),
    "rotate_master_key()": ON_SERVER.format("SUPER"),
    "row_keys(0, 0)": ON_SERVER.format("REPLICATION SLAVE"),
    "shard_file(0)": ON_SERVER.format("REPLICATION SLAVE"),
    "shards_add(1)": ON_SERVER.format("SUPER"),
    "shards_move('0', 0)": ON_SERVER.format("SUPER"),
    "shards_remove(2)": ON_SERVER.format("SUPER"),
    "shards_split(0)": ON_SERVER.format("SUPER"),
    "shards_status()": ON_SERVER.format("PROCESS"),
    "shards_stop()": ON_SERVER.format("SUPER"),
    "shred('d.t', 1)": ON_TABLE.format("DELETE, DELETE HISTORY"),
    "verify()": ON_SERVER.format("SELECT"),
    "verify('d.t')": ON_TABLE.format("SELECT"),
}


def told(session: Session, call: str) -> str:
    try:
        list(run_on(session, f"CALL fauna.{call}").rows)
    except SqlError as problem:
        return problem.message
    return ""


def test_every_procedure_is_listed() -> None:
    assert {call.partition("(")[0] for call in CALLS} == NAMES


@pytest.mark.parametrize("call", CALLS)
def test_who_has_been_granted_nothing(session: Session, call: str) -> None:
    session.security.granted_privileges = GrantedPrivileges(())
    assert told(session, call) == CALLS[call]


def test_execute_on_the_procedure_will_do(session: Session) -> None:
    session.security.granted_privileges = GrantedPrivileges(
        (Grants(routines={("fauna", "PROCEDURE", "shards_status"): frozenset({"EXECUTE"})}),)
    )
    assert told(session, "shards_status()") == ""
    assert told(session, "shards_stop()") == ON_SERVER.format("SUPER")


@pytest.mark.parametrize("table", ["blocks", "changes", "checkpoints", "follower", "shards", "transactions"])
def test_tables_of_fauna_take_select(open_session: Open, table: str) -> None:
    session = open_session()
    session.security.granted_privileges = GrantedPrivileges((Grants(databases={"d": frozenset({"SELECT"})}),))
    with pytest.raises(SqlError, match=f"SELECT command denied to user 'root'@'localhost' for table `fauna`.`{table}`"):
        run_on(session, f"SELECT COUNT(*) FROM fauna.{table}")
    session.security.granted_privileges = GrantedPrivileges((Grants(tables={("fauna", table): frozenset({"SELECT"})}),))
    assert len(list(run_on(session, f"SELECT COUNT(*) FROM fauna.{table}").rows)) == 1
