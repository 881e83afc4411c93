"""Every golden script on FaunaDB and, in the long run, on MariaDB: that checks the recorded answers."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.conftest import running_mariadb
from tests.golden import compatibility, deployments, run, script
from tests.harness import Server

SHOWN_DIFFERENCES = 12
RECORDED_ON = "10.11."


@pytest.fixture(scope="module")
def mariadb_server() -> Iterator[Server]:
    """Start a separate server: some information_schema tables open every view, and warn about views that other tests left."""
    yield from running_mariadb()


@pytest.mark.parametrize("server", [pytest.param("mariadb", marks=pytest.mark.long), "faunadb"], indirect=True)
@pytest.mark.parametrize("name", script.names())
def test_script(server: Server, name: str) -> None:
    version = server.query("SELECT VERSION()")[0][0]
    if not version.startswith(RECORDED_ON):
        pytest.skip(f"the answers were recorded on MariaDB {RECORDED_ON}, this is {version}")
    found = run.differences(server, script.load(name))
    shown = "\n\n".join(str(d) for d in found[:SHOWN_DIFFERENCES])
    assert not found, f"{len(found)} statements of {name} answered otherwise:\n\n{shown}"


@pytest.mark.long  # test_replay.py checks the chain of a sample of the scripts
def test_what_the_scripts_have_stored_is_as_it_was_sealed(faunadb_server: Server) -> None:
    """Also what each row was, of tables that are gone: the versions are made when somebody first asks for the past."""
    with faunadb_server.database("of_old"):
        faunadb_server.query("CREATE TABLE of_old.t (n INT)")
        faunadb_server.query("SELECT * FROM of_old.t FOR SYSTEM_TIME AS OF NOW(6)")
        found = [row for row in faunadb_server.query("CALL fauna.verify(NULL)") if row[0] != "ok"]
        assert not found, found


def test_known_differences_are_still_there() -> None:
    """A difference that is gone must leave the list, and each says why it is one."""
    assert not run.obsolete_differences()
    assert all(entry["reason"].strip() for entry in run.all_known_differences())


def test_each_difference_of_a_deployment_names_one_statement() -> None:
    for known in deployments.SHARDS, deployments.QUERY_NODE, deployments.PLANNED, deployments.CLUSTER_SHARDS:
        for name, statements in known.items():
            assert len(deployments.different_lines(name, known)) == len(statements), name
    assert {*deployments.NOT_ON_SHARDS, *deployments.NOT_ON_CLUSTER_SHARDS} <= set(script.names())
    privilege_tests = (Path(__file__).parents[1] / "oracle" / "test_privilege_changes.py").read_text(encoding="utf-8")
    assert [name for name in deployments.PRIVILEGE_DIFFERENCES if f"def {name.partition('[')[0]}(" not in privilege_tests] == []


def test_a_name_follows_its_statement_and_must_identify_it() -> None:
    story = script.parse("story", "# added later\n> COMMIT\nOK\n> DO 1\nOK\n> COMMIT\nOK\n")
    assert [deployments.line_of(story, name) for name in ("DO", ("COMMIT", 2))] == [4, 6]
    for name in "ROLLBACK", "COMMIT", ("COMMIT", 3):
        with pytest.raises(LookupError):
            deployments.line_of(story, name)


@pytest.mark.parametrize("name", script.names())
def test_script_is_written_as_the_runner_would_write_it(name: str) -> None:
    story = script.load(name)
    assert script.write(story) == script.path_of(name).read_text(encoding="utf-8")
    assert all(s.answer for s in story.statements), "a statement without an answer: record it with --rewrite"


def test_compatibility_page_is_current() -> None:
    page = Path(__file__).resolve().parents[2] / "docs" / "reference" / "compatibility.md"
    assert page.read_text(encoding="utf-8") == compatibility.markdown(), (
        "python -m tests.golden.compatibility > docs/reference/compatibility.md"
    )
