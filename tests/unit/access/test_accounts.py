"""Storage of accounts, roles and grants: each statement's changes are atomic."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna.access.acl import AclSnapshot, Document, Name, StoredAccount
from fauna.access.privileges import RequiredPrivilege
from fauna.access.stored_documents import load
from fauna.errors import SqlError, StartError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from tests.unit.session.running import run_on

READ = RequiredPrivilege("SELECT", "shop", "t", ("a",))
WRITE = RequiredPrivilege("INSERT", "shop", "t", ("a",))


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    return tmp_path / "data"


@pytest.fixture
def node(directory: Path) -> Iterator[Instance]:
    node = Instance.open(directory)
    node.accounts.set_password("root", "%", "secret")
    yield node
    node.close()


def session_of(node: Instance, user: str | None = None) -> Session:
    account = Name(user, "%") if user is not None else None
    return Session(node, ClientInfo(len(node.sessions) + 1, user or "root", "localhost", None, account=account))


def lacks(session: Session, need: RequiredPrivilege) -> bool:
    return session.security.granted_privileges is not None and session.security.granted_privileges.lacks(need)


def run(session: Session, *texts: str) -> None:
    for text in texts:
        run_on(session, text)


def test_a_root_of_a_first_start_holds_everything_and_nothing_is_written_of_it(node: Instance) -> None:
    assert session_of(node, "root").security.granted_privileges is None
    assert not list(node.storage.shards[0].autocommit_query("SELECT * FROM catalog_entries", (), inline=False))


def test_all_are_there_after_a_restart(node: Instance, directory: Path) -> None:
    run(
        session_of(node),
        "CREATE DATABASE shop", "CREATE TABLE shop.t (a INT, b INT)", "CREATE PROCEDURE shop.p() SELECT 1",
        "CREATE USER ann IDENTIFIED BY 'x' REQUIRE SSL WITH MAX_STATEMENT_TIME 1.5 ACCOUNT LOCK",
        "GRANT ALL ON `sh%`.* TO ann WITH GRANT OPTION", "GRANT SELECT, UPDATE (a) ON shop.t TO ann",
        "GRANT EXECUTE ON PROCEDURE shop.p TO ann", "CREATE ROLE readers", "GRANT readers TO ann", "SET DEFAULT ROLE readers FOR ann",
        "GRANT RELOAD ON *.* TO readers",
    )  # fmt: skip
    before = node.accounts.acl
    node.close()
    again = Instance.open(directory)
    assert again.accounts.acl == before
    again.close()


def test_a_program_that_knows_no_rights_refuses_the_database(node: Instance) -> None:
    run(session_of(node), "CREATE USER ann IDENTIFIED BY 'x'")
    (definition,) = next(
        iter(node.storage.shards[0].autocommit_query("SELECT definition FROM catalog_entries", (), inline=False))
    )
    assert json.loads(str(definition))["format"] > 1
    run(session_of(node), "DROP USER ann")
    assert not list(node.storage.shards[0].autocommit_query("SELECT * FROM catalog_entries", (), inline=False))


def test_a_newer_document_is_refused() -> None:
    with pytest.raises(StartError, match="newer"):
        load([("role", "readers", "", '{"format": 999}')])


def test_an_open_session_may_at_once_what_is_granted_and_no_more_what_is_revoked(node: Instance) -> None:
    root = session_of(node, "root")
    run(root, "CREATE DATABASE shop", "CREATE TABLE shop.t (a INT)", "CREATE USER ann IDENTIFIED BY 'x'", "CREATE ROLE writers")
    ann = session_of(node, "ann")
    assert lacks(ann, READ)
    run(root, "GRANT SELECT ON shop.* TO ann", "GRANT INSERT ON shop.t TO writers", "GRANT writers TO ann")
    assert not lacks(ann, READ) and lacks(ann, WRITE)
    run(ann, "SET ROLE writers")
    assert not lacks(ann, WRITE)
    run(root, "RENAME USER ann TO bea")
    assert not lacks(ann, WRITE)
    run(root, "DROP ROLE writers")
    assert not lacks(ann, READ) and lacks(ann, WRITE)
    run(root, "GRANT DELETE ON shop.t TO PUBLIC", "DROP USER bea")
    assert lacks(ann, READ) and lacks(ann, RequiredPrivilege("DELETE", "shop", "t"))


def test_a_session_has_its_default_role_from_the_start(node: Instance) -> None:
    run(
        session_of(node), "CREATE USER ann IDENTIFIED BY 'x'", "CREATE ROLE writers", "GRANT INSERT ON *.* TO writers",
        "GRANT writers TO ann", "SET DEFAULT ROLE writers FOR ann",
    )  # fmt: skip
    ann = session_of(node, "ann")
    assert ann.security.role == "writers" and not lacks(ann, WRITE)
    run(ann, "SET ROLE NONE")
    assert lacks(ann, WRITE)
    ann.reset()
    assert not lacks(ann, WRITE)


@pytest.mark.parametrize(
    "text",
    [
        "CREATE USER bea IDENTIFIED BY 'x', ann IDENTIFIED BY 'x'",
        "CREATE USER bea IDENTIFIED BY 'x', cec IDENTIFIED VIA nothing USING 'x'",
        "ALTER USER ann IDENTIFIED BY 'y', nobody IDENTIFIED BY 'x'",
        "DROP USER ann, nobody",
        "RENAME USER ann TO bea, nobody TO cec",
        "GRANT SELECT ON *.* TO ann, nobody",
        "REVOKE SELECT ON shop.* FROM ann, root",
        "REVOKE ALL PRIVILEGES, GRANT OPTION FROM ann, nobody",
        "GRANT readers TO ann, nobody",
        "GRANT readers TO readers",
        "DROP ROLE readers, nothing",
    ],
)
def test_a_statement_that_fails_for_one_account_changes_none(node: Instance, text: str) -> None:
    root = session_of(node)
    run(root, "CREATE USER ann IDENTIFIED BY 'x'", "GRANT SELECT ON shop.* TO ann", "CREATE ROLE readers")
    before = node.accounts.acl
    with pytest.raises(SqlError):
        run(root, text)
    assert node.accounts.acl == before
    node.accounts.reload()
    assert node.accounts.acl == before


def test_nobody_grants_what_he_does_not_hold_with_grant_option(node: Instance) -> None:
    root = session_of(node, "root")
    run(root, "CREATE DATABASE shop", "CREATE TABLE shop.t (a INT)", "CREATE USER ann IDENTIFIED BY 'x', bea IDENTIFIED BY 'x'")
    run(root, "GRANT SELECT ON shop.* TO ann", "GRANT UPDATE ON shop.t TO ann WITH GRANT OPTION", "CREATE ROLE readers")
    run(root, "CREATE TABLE shop.u (a INT, b INT)", "GRANT INSERT (a) ON shop.u TO ann WITH GRANT OPTION")
    ann = session_of(node, "ann")
    run(ann, "GRANT INSERT (a) ON shop.u TO bea")
    run(ann, "GRANT SELECT, UPDATE ON shop.t TO bea", "SET PASSWORD = PASSWORD('new')", "SHOW GRANTS")
    for text, number in (
        ("GRANT SELECT ON *.* TO bea", 1045),
        ("GRANT SELECT ON shop.* TO bea", 1044),
        ("GRANT DELETE ON shop.t TO bea", 1142),
        ("GRANT INSERT (a) ON shop.t TO bea", 1142),
        ("GRANT INSERT (b) ON shop.u TO bea", 1143),
        ("GRANT INSERT ON shop.u TO bea", 1142),
        ("GRANT DELETE ON shop.nothere TO bea", 1142),
        ("GRANT UPDATE ON shop.t TO bea IDENTIFIED BY 'x'", 1044),
        ("GRANT readers TO bea", 1698),
        ("REVOKE SELECT ON shop.* FROM ann", 1044),
        ("SET PASSWORD FOR bea = PASSWORD('x')", 1044),
        ("SHOW GRANTS FOR bea", 1044),
        ("SHOW CREATE USER bea", 1044),
        ("SET ROLE readers", 1959),
        ("SET DEFAULT ROLE readers", 1959),
    ):
        with pytest.raises(SqlError) as problem:
            run(ann, text)
        assert (text, problem.value.errno) == (text, number)


def test_only_changed_accounts_and_roles_are_compared() -> None:
    a, b, c, d = [StoredAccount(user, "%", "", "") for user in "abcd"]
    shared, new_c = Document(), StoredAccount("c", "%", "", "secret")
    before = AclSnapshot({}, {"r": shared}).with_accounts([a, b, c])
    after = AclSnapshot(before.accounts, {"s": shared}).without_accounts([a.name]).with_accounts([new_c, d])
    old, new = before.differing(after)
    assert old == AclSnapshot({a.name: a, c.name: c}, {"r": shared})
    assert new == AclSnapshot({c.name: new_c, d.name: d}, {"s": shared})
